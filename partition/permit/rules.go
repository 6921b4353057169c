package permit

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
)

// wildcard stands for every user, every host, and as a literal name for every resource but subjects.
const wildcard = "*"

// rule is an ACL with its host parsed as an address, which is zero for all hosts.
type rule struct {
	access.Rule
	from netip.Addr
}

// kinds are the kinds of resources, in the order of grants.
var kinds = [...]access.Kind{access.Topic, access.Group, access.Cluster, access.TransactionalID, access.Subject}

// grants are the ACLs of one principal by kind, then by the way in which they are found. Each list is in the order of
// compareRules.
type grants [len(kinds)][ways][]*rule

// The ways to find an ACL.
const (
	byName   = iota // it is for one name
	byPrefix        // it is prefixed
	byTrial         // it has a wildcard
	ways
)

func kindAt(k access.Kind) int { return slices.Index(kinds[:], k) }

func wayOf(r *access.Rule) int {
	switch {
	case r.Pattern == access.Prefixed:
		return byPrefix
	case r.Name == wildcard || r.Kind == access.Subject && !nats.Literal(r.Name):
		return byTrial
	}
	return byName
}

// address parses an IP address. All its spellings give the same value, and an invalid one gives zero.
func address(host string) netip.Addr {
	host, _, _ = strings.Cut(host, "%")
	if host == "" || host == wildcard {
		return netip.Addr{}
	}
	if host[0] == '[' && host[len(host)-1] == ']' {
		host = host[1 : len(host)-1]
	}
	a, _ := netip.ParseAddr(host)
	return a.Unmap()
}

// Canonical returns an ACL as a table stores and lists it.
func Canonical(r access.Rule) access.Rule {
	r.Host = canonicalHost(r.Host)
	return r
}

// canonicalHost returns the spelling of a host that the table stores.
func canonicalHost(host string) string {
	if a := address(host); a.IsValid() {
		return a.String()
	}
	return host
}

// compareRules orders by resource, then by principal.
func compareRules(a, b *access.Rule) int {
	if c := cmp.Or(cmp.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name)); c != 0 {
		return c
	}
	return cmp.Or(cmp.Compare(a.Pattern, b.Pattern), strings.Compare(a.Principal, b.Principal), strings.Compare(a.Host, b.Host),
		cmp.Compare(a.Operation, b.Operation), cmp.Compare(a.Permission, b.Permission))
}

// compareLists is 0 for two ACLs that belong in the same list.
func compareLists(a, b *rule) int {
	return cmp.Or(strings.Compare(a.Principal, b.Principal), cmp.Compare(a.Kind, b.Kind), cmp.Compare(wayOf(&a.Rule), wayOf(&b.Rule)))
}

func search(list []*rule, r *access.Rule) (int, bool) {
	return slices.BinarySearchFunc(list, r, func(have *rule, r *access.Rule) int { return compareRules(&have.Rule, r) })
}

func userOf(principal string) string { return strings.TrimPrefix(principal, access.UserPrefix) }

func (t *Table) grantsOf(user string) *grants { return getIn(t.grants, shardOf(user), user) }

// has reports whether the table has an ACL.
func (t *Table) has(r access.Rule) bool {
	if t == nil || !WellFormed(r) {
		return false
	}
	g := t.grantsOf(userOf(r.Principal))
	if g == nil {
		return false
	}
	r.Host = canonicalHost(r.Host)
	_, found := search(g[kindAt(r.Kind)][wayOf(&r)], &r)
	return found
}

// changeRules adds or removes ACLs. Each list is copied once, however many of them are for it.
func (d *draft) changeRules(rules []access.Rule, add bool) {
	sorted := make([]*rule, 0, len(rules))
	for _, r := range rules {
		if WellFormed(r) {
			r.Host = canonicalHost(r.Host)
			sorted = append(sorted, &rule{r, address(r.Host)})
		}
	}
	slices.SortFunc(sorted, func(a, b *rule) int {
		if c := compareLists(a, b); c != 0 {
			return c
		}
		return compareRules(&a.Rule, &b.Rule)
	})
	sorted = slices.CompactFunc(sorted, func(a, b *rule) bool { return a.Rule == b.Rule })
	for len(sorted) > 0 {
		n := 1
		for n < len(sorted) && compareLists(sorted[0], sorted[n]) == 0 {
			n++
		}
		d.changeList(sorted[:n], add)
		sorted = sorted[n:]
	}
}

// changeList takes sorted ACLs that belong in one list.
func (d *draft) changeList(rules []*rule, add bool) {
	user, g := userOf(rules[0].Principal), &grants{}
	if was := d.grantsOf(user); was != nil {
		*g = *was
	}
	list := &g[kindAt(rules[0].Kind)][wayOf(&rules[0].Rule)]
	rest, next := *list, make([]*rule, 0, len(*list)+len(rules))
	for _, r := range rules {
		i, found := search(rest, &r.Rule)
		next, rest = append(next, rest[:i]...), rest[i:]
		switch {
		case add && !found:
			next = append(next, r)
			d.bytes += RuleBytes(r.Rule)
		case !add && found:
			rest = rest[1:]
			d.bytes -= RuleBytes(r.Rule)
		}
	}
	next = append(next, rest...)
	if len(next) == len(*list) {
		return
	}
	d.rules += len(next) - len(*list)
	*list = next
	if len(next) == 0 {
		*list = nil
	}
	if g.empty() {
		g = nil
	}
	putIn(&d.grants, d.shared.grants, shardOf(user), user, g)
}

func (g *grants) empty() bool {
	for k := range g {
		for _, list := range g[k] {
			if len(list) > 0 {
				return false
			}
		}
	}
	return true
}

// Rules returns the ACLs that a filter matches, ascending by resource and principal. The caller owns them.
func (t *Table) Rules(f access.Filter) []access.Rule {
	if t == nil {
		return nil
	}
	f.Host = canonicalHost(f.Host)
	var found []*access.Rule
	if f.Principal != "" {
		found = t.grantsOf(userOf(f.Principal)).selected(nil, &f)
	} else {
		for g := range valuesIn(t.grants) {
			found = g.selected(found, &f)
		}
	}
	slices.SortFunc(found, compareRules)
	rules := slices.Grow([]access.Rule(nil), len(found))
	for _, r := range found {
		rules = append(rules, *r)
	}
	return rules
}

func (g *grants) selected(found []*access.Rule, f *access.Filter) []*access.Rule {
	if g == nil {
		return found
	}
	for k, kind := range kinds {
		if !is(f.Kind, kind) || f.NoSubjects && kind == access.Subject {
			continue
		}
		for _, list := range g[k] {
			for _, r := range list {
				if selects(f, &r.Rule) {
					found = append(found, &r.Rule)
				}
			}
		}
	}
	return found
}

// selects reports whether a filter matches an ACL, ignoring the kind.
func selects(f *access.Filter, r *access.Rule) bool {
	switch {
	case !is(f.Principal, r.Principal) || !is(f.Host, r.Host) || !is(f.Permission, r.Permission) || !is(f.Operation, r.Operation):
		return false
	case f.Pattern != access.Matching:
		return is(f.Pattern, r.Pattern) && is(f.Name, r.Name)
	case f.Name == "":
		return true
	case r.Kind == access.Subject:
		return nats.ValidFilter(f.Name) && nats.Overlap(r.Name, f.Name)
	case r.Pattern == access.Prefixed:
		return strings.HasPrefix(f.Name, r.Name)
	}
	return r.Name == f.Name || r.Name == wildcard
}

// is compares a field of a filter; a zero field matches everything.
func is[T comparable](wanted, have T) bool {
	var all T
	return wanted == all || wanted == have
}
