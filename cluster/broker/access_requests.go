package broker

import (
	"time"

	"github.com/millstream-io/millstream/proto/access"
)

// Access is the part of Port that manages users, ACLs and quotas. A change completes when it is in the metadata table of the node
// that received the request. It fails with fault.UnsupportedVersion while any node runs a build without them.
type Access interface {
	// Authorize checks an operation that has no request of its own, such as reading metrics or publishing to a plain subject. The
	// result changes only with MetadataVersion, or when the authentication expires. Below the authorizer, everything is allowed.
	Authorize(who Who, op access.Operation, r access.Resource) error
	// Operations returns all operations that the caller may perform on a resource.
	Operations(who Who, r access.Resource) access.Operations
	// Explain reports whether the ACLs allow an operation, and why.
	Explain(who Who, q access.Question) (access.Explanation, error)

	// DescribeUsers lists the users that have a password, sorted by name.
	DescribeUsers(who Who) ([]access.User, error)
	// AlterUsers returns results in the order of c. Errors: fault.UnacceptableCredential, fault.UnsupportedSASLMechanism,
	// fault.DuplicateResource, and fault.ResourceNotFound for the removal of a credential that does not exist.
	AlterUsers(who Who, c []access.UserChange, deadline time.Time, done func([]error))

	// DescribeRules lists the ACLs that match a filter, sorted by resource and principal.
	DescribeRules(who Who, f access.Filter) ([]access.Rule, error)
	// CreateRules creates ACLs and returns results in the order of r. An ACL that already exists is not an error.
	CreateRules(who Who, r []access.Rule, deadline time.Time, done func([]error))
	// DeleteRules deletes the ACLs that match the filters, and returns results in the order of f.
	DeleteRules(who Who, f []access.Filter, deadline time.Time, done func([]DeletedRules))

	// DescribeQuotas lists all quotas, sorted by user and client id. The caller owns the result.
	DescribeQuotas(who Who) ([]access.Quota, error)
	// AlterQuotas returns results in the order of c. With validateOnly it changes nothing.
	AlterQuotas(who Who, c []access.QuotaChange, validateOnly bool, deadline time.Time, done func([]error))
}

// DeletedRules is the result of one filter of DeleteRules.
type DeletedRules struct {
	Rules []access.Rule
	Err   error
}
