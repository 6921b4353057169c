package mirror

import (
	"context"

	"github.com/millstream-io/millstream/proto/access"
)

// Access gives access to the ACLs, quotas and users of a Target. A method that takes a slice returns one result for each element, in
// order. The caller owns what a method returns.
type Access interface {
	// ACLs lists the ACLs that Kafka's protocol can express. It fails unless the mirror's owner may change ACLs.
	ACLs() ([]access.Rule, error)
	// CreateACLs accepts an ACL that exists.
	CreateACLs(ctx context.Context, rules []access.Rule) []error
	// DeleteACLs accepts an ACL that does not exist.
	DeleteACLs(ctx context.Context, rules []access.Rule) []error

	// Quotas lists all quotas. It fails unless the mirror's owner may change quotas.
	Quotas() ([]access.Quota, error)
	// AlterQuotas takes each entity at most once.
	AlterQuotas(ctx context.Context, changes []access.QuotaChange) []error

	// Users lists the names of the users that have a password.
	Users() ([]string, error)
}
