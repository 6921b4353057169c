package permit

import (
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Limits of a table. Every node has all of it in memory, and in each snapshot of the metadata.
const (
	MaxUsers  = 100_000
	MaxRules  = 250_000
	MaxQuotas = 100_000
	MaxBytes  = 32 << 20 // of all together, as they are stored
)

// itemBytes is an upper bound on the numbers and the framing of one stored item.
const itemBytes = 24

// RuleBytes is an upper bound on the stored size of an ACL.
func RuleBytes(r access.Rule) int { return itemBytes + len(r.Principal) + len(r.Host) + len(r.Name) }

func userBytes(name string, credentials []access.Credential) (n int) {
	for _, c := range credentials {
		n += itemBytes + len(c.Salt) + len(c.StoredKey) + len(c.ServerKey)
	}
	if n == 0 {
		return 0
	}
	return n + itemBytes + len(name)
}

func quotaBytes(e access.Entity, limits map[string]float64) (n int) {
	for key := range limits {
		n += itemBytes + len(key)
	}
	if n == 0 {
		return 0
	}
	return n + itemBytes + len(e.User.Name) + len(e.ClientID.Name)
}

// UserBytes is an upper bound on the stored size of a user change.
func UserBytes(c access.UserChange) int { return itemBytes + len(c.Name) + userBytes("", c.Set) }

// QuotaBytes is an upper bound on the stored size of a quota change.
func QuotaBytes(c access.QuotaChange) int {
	n := itemBytes + len(c.Entity.User.Name) + len(c.Entity.ClientID.Name) + quotaBytes(access.Entity{}, c.Set)
	for _, key := range c.Remove {
		n += itemBytes + len(key)
	}
	return n
}

// Room is the remaining capacity of a table. It validates the changes of one request, and counts those that it accepts. A change
// that only replaces or removes is accepted even in a full table.
type Room struct {
	table                       *Table
	users, rules, quotas, bytes int
}

// Room returns the remaining capacity of the table.
func (t *Table) Room() *Room {
	if t == nil {
		return &Room{}
	}
	return &Room{t, t.users.count, t.rules, t.quotas.count, t.bytes}
}

// User checks a change. Errors: those of CheckUser, fault.ResourceNotFound, fault.PolicyViolation where the table is full.
func (r *Room) User(c access.UserChange) error {
	if err := CheckUser(c); err != nil {
		return err
	}
	was := r.table.User(c.Name)
	for _, m := range c.Remove {
		if _, ok := was.Credential(m); !ok {
			return fault.New(fault.ResourceNotFound, "user %q has no credential of %s", c.Name, m).WithHint("list the users to see theirs")
		}
	}
	if was == nil {
		return r.take("users", &r.users, 1, MaxUsers, userBytes(c.Name, c.Set))
	}
	grows := 0
	for _, set := range c.Set {
		if old, ok := was.Credential(set.Mechanism); ok {
			grows += len(set.Salt) - len(old.Salt)
		} else {
			grows += userBytes("", []access.Credential{set})
		}
	}
	return r.take("users", &r.users, 0, MaxUsers, grows)
}

// Rule checks an ACL that is to be added. Errors: those of CheckRule, fault.PolicyViolation where the table is full.
func (r *Room) Rule(rule access.Rule) error {
	if err := CheckRule(rule); err != nil || r.table.has(rule) {
		return err
	}
	return r.take("ACLs", &r.rules, 1, MaxRules, RuleBytes(rule))
}

// Quota checks a change. Errors: those of CheckQuota, fault.PolicyViolation where the table is full.
func (r *Room) Quota(c access.QuotaChange) error {
	if err := CheckQuota(c); err != nil || len(c.Set) == 0 || r.table.quota(c.Entity) != nil {
		return err
	}
	return r.take("quotas", &r.quotas, 1, MaxQuotas, quotaBytes(c.Entity, c.Set))
}

func (r *Room) take(what string, count *int, more, most, bytes int) error {
	switch {
	case more > 0 && *count+more > most:
		return fault.New(fault.PolicyViolation, "the cluster has %d %s, and takes no more", *count, what).
			WithHint("remove those that are not needed")
	case bytes > 0 && r.bytes+bytes > MaxBytes:
		return fault.New(fault.PolicyViolation, "users, ACLs and quotas would take more than %d MiB", MaxBytes>>20).
			WithHint("remove those that are not needed; one prefixed ACL can stand for many")
	}
	*count, r.bytes = *count+more, r.bytes+bytes
	return nil
}
