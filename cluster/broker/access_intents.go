package broker

import (
	"time"

	"github.com/millstream-io/millstream/proto/access"
)

// Access is the intents about users, rules and quotas. A change is answered when it is in the table of the member that was asked.
// It is refused with fault.UnsupportedVersion while a member has a build that does not know them.
type Access interface {
	// Authorize says whether who may do something that no other intent stands for, such as reading metrics or publishing to a plain
	// subject. Its answer changes only with MetadataVersion, or when the login ends. Behind the guard everybody may do everything.
	Authorize(who Who, op access.Operation, r access.Resource) error
	// Operations is all that who may do to a resource.
	Operations(who Who, r access.Resource) access.Operations
	// Explain says whether the rules allow something, and why.
	Explain(who Who, q access.Question) (access.Explanation, error)

	// DescribeUsers lists those who have a password, ascending by name.
	DescribeUsers(who Who) ([]access.User, error)
	// AlterUsers answers in the order of c. Errors: fault.UnacceptableCredential, fault.UnsupportedSASLMechanism,
	// fault.DuplicateResource, and fault.ResourceNotFound for the removal of what is not there.
	AlterUsers(who Who, c []access.UserChange, deadline time.Time, done func([]error))

	// DescribeRules lists the rules that a filter selects, by resource and principal.
	DescribeRules(who Who, f access.Filter) ([]access.Rule, error)
	// CreateRules answers in the order of r. One that is there already is no error.
	CreateRules(who Who, r []access.Rule, deadline time.Time, done func([]error))
	// DeleteRules removes what the filters select, and answers in their order.
	DeleteRules(who Who, f []access.Filter, deadline time.Time, done func([]DeletedRules))

	// DescribeQuotas lists all quotas, by user and client id. They are the caller's.
	DescribeQuotas(who Who) ([]access.Quota, error)
	// AlterQuotas answers in the order of c. With validateOnly it only says what would be refused.
	AlterQuotas(who Who, c []access.QuotaChange, validateOnly bool, deadline time.Time, done func([]error))
}

// DeletedRules answers one filter of DeleteRules.
type DeletedRules struct {
	Rules []access.Rule
	Err   error
}
