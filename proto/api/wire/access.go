package wire

import (
	"math"

	"github.com/millstream-io/millstream/proto/access"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// Keys in the gRPC metadata of a call.
const (
	Authorization = "authorization" // "Basic …" or "Bearer …"
	LoginOver     = "login-over"    // a trailer: the credentials were valid when the call began
)

// Word narrows the number of an enum to a byte. A number that does not fit becomes an unknown value, because truncated it could
// mean "all".
func Word[W ~uint8, N ~int32](n N) W {
	if n < 0 || n > math.MaxUint8 {
		return math.MaxUint8
	}
	return W(n)
}

// RuleOf converts an ACL to its message.
func RuleOf(r access.Rule) *apiv1.Rule {
	return &apiv1.Rule{
		Principal: r.Principal, Host: r.Host, Permission: apiv1.RulePermission(r.Permission), Operation: apiv1.AccessOperation(r.Operation),
		Kind: apiv1.ResourceKind(r.Kind), Name: r.Name, Pattern: apiv1.RulePattern(r.Pattern),
	}
}

// Rule converts a message to an ACL.
func Rule(r *apiv1.Rule) access.Rule {
	return access.Rule{
		Principal: r.GetPrincipal(), Host: r.GetHost(), Permission: Word[access.Permission](r.GetPermission()),
		Operation: Word[access.Operation](r.GetOperation()), Kind: Word[access.Kind](r.GetKind()), Name: r.GetName(),
		Pattern: Word[access.Pattern](r.GetPattern()),
	}
}

// FilterOf converts a filter to its message.
func FilterOf(f access.Filter) *apiv1.RuleFilter {
	return &apiv1.RuleFilter{
		Principal: f.Principal, Host: f.Host, Permission: apiv1.RulePermission(f.Permission), Operation: apiv1.AccessOperation(f.Operation),
		Kind: apiv1.ResourceKind(f.Kind), Name: f.Name, Pattern: apiv1.RulePattern(f.Pattern), NoSubjects: f.NoSubjects,
	}
}

// Filter converts a message to a filter.
func Filter(f *apiv1.RuleFilter) access.Filter {
	return access.Filter{
		Principal: f.GetPrincipal(), Host: f.GetHost(), Permission: Word[access.Permission](f.GetPermission()),
		Operation: Word[access.Operation](f.GetOperation()), Kind: Word[access.Kind](f.GetKind()), Name: f.GetName(),
		Pattern: Word[access.Pattern](f.GetPattern()), NoSubjects: f.GetNoSubjects(),
	}
}

// EntityOf converts a quota entity to its message.
func EntityOf(e access.Entity) *apiv1.QuotaEntity {
	return &apiv1.QuotaEntity{User: e.User.Name, DefaultUser: e.User.Default, ClientId: e.ClientID.Name, DefaultClientId: e.ClientID.Default}
}

// Entity converts a message to a quota entity.
func Entity(e *apiv1.QuotaEntity) access.Entity {
	return access.Entity{
		User:     access.Party{Name: e.GetUser(), Default: e.GetDefaultUser()},
		ClientID: access.Party{Name: e.GetClientId(), Default: e.GetDefaultClientId()},
	}
}

// UserChangeOf converts a change of credentials to its message, which shares their bytes.
func UserChangeOf(c access.UserChange) *apiv1.UserChange {
	out := &apiv1.UserChange{Name: c.Name}
	for _, s := range c.Set {
		out.Set = append(out.Set, &apiv1.ScramCredential{
			Mechanism: apiv1.ScramMechanism(s.Mechanism), Iterations: int32(s.Iterations), Salt: s.Salt, StoredKey: s.StoredKey,
			ServerKey: s.ServerKey,
		})
	}
	for _, m := range c.Remove {
		out.Remove = append(out.Remove, apiv1.ScramMechanism(m))
	}
	return out
}

// UserChange converts a message to a change of credentials, which shares its bytes.
func UserChange(c *apiv1.UserChange) access.UserChange {
	out := access.UserChange{Name: c.GetName()}
	for _, s := range c.GetSet() {
		out.Set = append(out.Set, access.Credential{
			Mechanism: Word[access.Mechanism](s.GetMechanism()), Iterations: int(s.GetIterations()), Salt: s.GetSalt(),
			StoredKey: s.GetStoredKey(), ServerKey: s.GetServerKey(),
		})
	}
	for _, m := range c.GetRemove() {
		out.Remove = append(out.Remove, Word[access.Mechanism](m))
	}
	return out
}
