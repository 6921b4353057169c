package permit

import "github.com/millstream-io/millstream/proto/access"

// Table is the users, ACLs and quotas of a cluster. It is immutable and safe for concurrent use. The nil Table is empty: its
// methods may be called.
type Table struct {
	users     shards[string, User]
	grants    shards[string, grants] // by the name of a user, and "*"
	everybody *grants                // those of "*" again, which every request needs
	quotas    shards[access.Entity, access.Quota]
	rules     int
	bytes     int // about what all of it takes when it is stored
}

// Change is what With does, in the order of the fields.
type Change struct {
	Users  []access.UserChange
	Life   uint64 // incarnation of the users that it creates: not 0, and never used before
	Remove []access.Rule
	Add    []access.Rule
	Quotas []access.QuotaChange
}

// With returns the table after a change: t itself where nothing changes, nil where nothing is left. Adding an existing item, or
// removing a missing one, does nothing. The bytes of credentials belong to the table from then on.
func (t *Table) With(c Change) *Table {
	d := &draft{}
	if t != nil {
		d.Table, d.shared = *t, *t
	}
	for _, u := range c.Users {
		d.changeUser(u, c.Life)
	}
	d.changeRules(c.Remove, false)
	d.changeRules(c.Add, true)
	for _, q := range c.Quotas {
		d.changeQuota(q)
	}
	return d.done(t)
}

// Of builds a table from these lists, nil if all are empty. The table owns the bytes of credentials from then on.
func Of(users []*User, rules []access.Rule, quotas []access.Quota) *Table {
	d := &draft{}
	for _, u := range users {
		d.changeUser(access.UserChange{Name: u.Name, Set: u.Credentials}, u.Life)
	}
	d.changeRules(rules, true)
	for _, q := range quotas {
		d.changeQuota(access.QuotaChange{Entity: q.Entity, Set: q.Limits})
	}
	return d.done(nil)
}

// Counts says how many users, ACLs and quotas there are.
func (t *Table) Counts() (users, rules, quotas int) {
	if t == nil {
		return 0, 0, 0
	}
	return t.users.count, t.rules, t.quotas.count
}

// done returns the resulting table: t itself if nothing has changed.
func (d *draft) done(t *Table) *Table {
	switch {
	case d.Table == d.shared:
		return t
	case d.users.count+d.rules+d.quotas.count == 0:
		return nil
	}
	next := d.Table
	next.everybody = getIn(next.grants, shardOf(wildcard), wildcard)
	return &next
}

// draft is an unpublished table, and the table that it was copied from.
type draft struct {
	Table
	shared Table
}
