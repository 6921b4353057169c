package meta

import (
	"maps"
	"math"
	"slices"

	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/access"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/fault"
)

// MaxAccessBytes is the maximum Bytes of one AccessChange. A larger change needs several requests.
const MaxAccessBytes = 256 << 10

// AccessChange requests changes to users, ACLs and quotas.
type AccessChange struct {
	Users  []access.UserChange
	Remove []access.Rule // as the table lists them
	Add    []access.Rule
	Quotas []access.QuotaChange
}

// Bytes is an upper bound on the size of its items in the log.
func (c AccessChange) Bytes() (n int) {
	for _, u := range c.Users {
		n += permit.UserBytes(u)
	}
	for _, rules := range [][]access.Rule{c.Remove, c.Add} {
		for _, r := range rules {
			n += permit.RuleBytes(r)
		}
	}
	for _, q := range c.Quotas {
		n += permit.QuotaBytes(q)
	}
	return n
}

// ChangeAccess builds one command from the valid items, or none if no item is valid. errs has the result of permit.Room for each
// item, in the order of the fields. The command also includes what the table already has: the table may be that of a deposed
// controller, and only the log is authoritative. err rejects all items: fault.UnsupportedVersion, fault.InvalidRequest.
func (p Policy) ChangeAccess(t *placement.Table, c AccessChange) (_ Command, errs []error, err error) {
	if err := KnowAccess(t); err != nil {
		return Command{}, nil, err
	}
	if n := c.Bytes(); n > MaxAccessBytes {
		return Command{}, nil, fault.New(fault.InvalidRequest, "a change of users, ACLs and quotas has %d bytes", n).
			WithHint("ask for at most %d at a time", MaxAccessBytes)
	}
	room := t.Access.Room()
	s := &diskv1.StoredAccess{
		Users:   storedIf(c.Users, room.User, storedUser, &errs),
		Removed: storedIf(c.Remove, permit.CheckRule, storedRule, &errs),
		Rules:   storedIf(c.Add, room.Rule, storedRule, &errs),
		Quotas:  storedIf(c.Quotas, room.Quota, storedQuota, &errs),
	}
	if !slices.Contains(errs, nil) {
		return Command{}, errs, nil
	}
	change := &diskv1.MetadataCommand_ChangeAccess{ChangeAccess: s}
	return Command{&diskv1.MetadataCommand{Version: versionOfAccess, Change: change}}, errs, nil
}

// storedIf returns the stored form of the items that pass a check, and appends the result of each check to errs.
func storedIf[T, S any](items []T, check func(T) error, store func(T) S, errs *[]error) (stored []S) {
	for _, item := range items {
		err := check(item)
		*errs = append(*errs, err)
		if err == nil {
			stored = append(stored, store(item))
		}
	}
	return stored
}

// changeAccess never rejects. The index of the command, which is unique, becomes the Life of the users that it creates.
func (m *Machine) changeAccess(s *diskv1.StoredAccess, index uint64) {
	c, _ := changeOf(s)
	c.Life = index
	if next := m.table.Access.With(c); next != m.table.Access {
		m.edit().Access = next
	}
}

func (m *Machine) restoreAccess(s *diskv1.MetadataSnapshot) error {
	if s.Access == nil {
		return nil
	}
	c, ok := changeOf(s.Access)
	if !ok || s.Version < snapshotOfAccess || len(c.Remove) > 0 {
		return damaged("it has an invalid user, ACL or quota")
	}
	users, quotas := make([]*permit.User, len(c.Users)), make([]access.Quota, len(c.Quotas))
	for i, u := range c.Users {
		users[i] = (&permit.User{Name: u.Name, Life: s.Access.Users[i].Life, Credentials: u.Set})
		if users[i].Life == 0 {
			return damaged("user %q has no incarnation number", u.Name)
		}
	}
	for i, q := range c.Quotas {
		quotas[i] = access.Quota{Entity: q.Entity, Limits: q.Set}
	}
	m.table.Access = permit.Of(users, c.Add, quotas)
	if u, r, q := m.table.Access.Counts(); u != len(users) || r != len(c.Add) || q != len(quotas) {
		return damaged("a user, an ACL or a quota occurs in it twice or is empty")
	}
	return nil
}

func storedTable(t *permit.Table) *diskv1.StoredAccess {
	s := &diskv1.StoredAccess{}
	for _, u := range t.Users() {
		stored := storedUser(access.UserChange{Name: u.Name, Set: u.Credentials})
		stored.Life = u.Life
		s.Users = append(s.Users, stored)
	}
	for _, r := range t.Rules(access.Filter{}) {
		s.Rules = append(s.Rules, storedRule(r))
	}
	for _, q := range t.Quotas() {
		s.Quotas = append(s.Quotas, storedQuota(access.QuotaChange{Entity: q.Entity, Set: q.Limits}))
	}
	return s
}

func storedUser(u access.UserChange) *diskv1.StoredUser {
	s := &diskv1.StoredUser{Name: u.Name}
	for _, c := range u.Set {
		s.Credentials = append(s.Credentials, &diskv1.StoredCredential{
			Mechanism: uint32(c.Mechanism), Iterations: int32(c.Iterations), Salt: c.Salt, StoredKey: c.StoredKey, ServerKey: c.ServerKey,
		})
	}
	for _, m := range u.Remove {
		s.Removed = append(s.Removed, uint32(m))
	}
	return s
}

func storedRule(r access.Rule) *diskv1.StoredRule {
	return &diskv1.StoredRule{
		Principal: r.Principal, Host: r.Host, Permission: uint32(r.Permission), Operation: uint32(r.Operation), Kind: uint32(r.Kind),
		Name: r.Name, Pattern: uint32(r.Pattern),
	}
}

func storedQuota(q access.QuotaChange) *diskv1.StoredQuota {
	user, client := q.Entity.User, q.Entity.ClientID
	s := &diskv1.StoredQuota{
		User: user.Name, DefaultUser: user.Default, ClientId: client.Name, DefaultClientId: client.Default, Removed: q.Remove,
	}
	for _, key := range slices.Sorted(maps.Keys(q.Set)) {
		s.Limits = append(s.Limits, &diskv1.StoredLimit{Key: key, Rate: q.Set[key]})
	}
	return s
}

// changeOf decodes a stored change, and reports whether all of it is well-formed. It checks no limit.
func changeOf(s *diskv1.StoredAccess) (c permit.Change, ok bool) {
	ok = true
	c.Users = readAll(s.GetUsers(), userOf, &ok)
	c.Remove = readAll(s.GetRemoved(), ruleOf, &ok)
	c.Add = readAll(s.GetRules(), ruleOf, &ok)
	c.Quotas = readAll(s.GetQuotas(), quotaOf, &ok)
	return c, ok && len(c.Users)+len(c.Remove)+len(c.Add)+len(c.Quotas) > 0
}

// readAll decodes all items, and clears ok if one is invalid.
func readAll[S, T any](stored []S, read func(S) (T, bool), ok *bool) []T {
	items := slices.Grow([]T(nil), len(stored))
	for _, s := range stored {
		item, good := read(s)
		items, *ok = append(items, item), *ok && good
	}
	return items
}

// word converts a stored number to an enum of package access, in which 0 is no valid value.
func word[T ~uint8](n uint32) T {
	if n > math.MaxUint8 {
		return 0
	}
	return T(n)
}

func mechanismOf(n uint32) (access.Mechanism, bool) {
	m := word[access.Mechanism](n)
	return m, m.Hash() != nil
}

func credentialOf(s *diskv1.StoredCredential) (access.Credential, bool) {
	m, known := mechanismOf(s.GetMechanism())
	c := access.Credential{
		Mechanism: m, Iterations: int(s.GetIterations()), Salt: s.GetSalt(), StoredKey: s.GetStoredKey(), ServerKey: s.GetServerKey(),
	}
	return c, known && c.Iterations > 0 && len(c.StoredKey) == m.Hash()().Size() && len(c.ServerKey) == len(c.StoredKey)
}

func userOf(s *diskv1.StoredUser) (access.UserChange, bool) {
	u, ok := access.UserChange{Name: s.GetName()}, s.GetName() != ""
	u.Set = readAll(s.GetCredentials(), credentialOf, &ok)
	u.Remove = readAll(s.GetRemoved(), mechanismOf, &ok)
	return u, ok
}

func ruleOf(s *diskv1.StoredRule) (access.Rule, bool) {
	r := access.Rule{
		Principal: s.GetPrincipal(), Host: s.GetHost(), Permission: word[access.Permission](s.GetPermission()),
		Operation: word[access.Operation](s.GetOperation()), Kind: word[access.Kind](s.GetKind()), Name: s.GetName(),
		Pattern: word[access.Pattern](s.GetPattern()),
	}
	return r, permit.WellFormed(r)
}

func quotaOf(s *diskv1.StoredQuota) (access.QuotaChange, bool) {
	user := access.Party{Name: s.GetUser(), Default: s.GetDefaultUser()}
	client := access.Party{Name: s.GetClientId(), Default: s.GetDefaultClientId()}
	q := access.QuotaChange{Entity: access.Entity{User: user, ClientID: client}, Set: map[string]float64{}, Remove: s.GetRemoved()}
	ok := q.Entity != access.Entity{} && (user.Name == "" || !user.Default) && (client.Name == "" || !client.Default)
	for _, l := range s.GetLimits() {
		q.Set[l.GetKey()] = l.GetRate()
		ok = ok && l.GetKey() != "" && l.GetRate() > 0 && !math.IsInf(l.GetRate(), 0)
	}
	return q, ok
}
