package permit

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
)

// Allows reports whether the ACLs allow an operation for a user who connects from the IP address host. Without a host, only ACLs
// for all hosts apply.
func (t *Table) Allows(user, host string, op access.Operation, r access.Resource) bool {
	v := t.evaluate(user, host, op, r)
	return v.allowed()
}

// AllowsAny reports whether the user may perform an operation on any resource of a kind.
func (t *Table) AllowsAny(user, host string, op access.Operation, kind access.Kind) bool {
	k := kindAt(kind)
	if t == nil || k < 0 {
		return false
	}
	both := [...]*grants{t.grantsOf(user), t.everybody}
	v := verdict{op: op, host: host}
	for _, g := range both {
		if g == nil {
			continue
		}
		for _, list := range g[k] {
			for _, r := range list {
				if r.Permission == access.Allow && v.concerns(r) && !v.overruled(both, k, r) {
					return true
				}
			}
		}
	}
	return false
}

// verdict collects the ACLs that match one authorization request.
type verdict struct {
	op   access.Operation
	host string
	from netip.Addr // host, parsed once an ACL needs it
	read bool

	allow, deny *rule // the first that were found
}

func (v *verdict) allowed() bool { return v.allow != nil && v.deny == nil }

func (t *Table) evaluate(user, host string, op access.Operation, r access.Resource) verdict {
	v, k := verdict{op: op, host: host}, kindAt(r.Kind)
	if t == nil || k < 0 || r.Kind == access.Subject && !nats.ValidFilter(r.Name) {
		return v
	}
	if r.Kind == access.Cluster {
		r.Name = access.ClusterName
	}
	for _, g := range [...]*grants{t.grantsOf(user), t.everybody} {
		switch {
		case g == nil:
		case r.Kind == access.Subject:
			v.matchSubject(&g[k], r.Name)
		default:
			v.matchNamed(g[k][byName], r.Name)
			v.matchPrefixes(g[k][byPrefix], r.Name)
			v.matchNamed(g[k][byTrial], wildcard)
		}
	}
	return v
}

// overruled reports whether a deny ACL covers everything that an allow ACL allows.
func (v *verdict) overruled(both [2]*grants, k int, allow *rule) bool {
	v.deny = nil
	for _, g := range both {
		if g == nil {
			continue
		}
		way := wayOf(&allow.Rule)
		if way == byName {
			v.matchNamed(g[k][byName], allow.Name)
		}
		if way != byTrial {
			v.matchPrefixes(g[k][byPrefix], allow.Name)
		}
		for _, r := range g[k][byTrial] {
			if r.Kind != access.Subject || nats.Covers(r.Name, allow.Name) {
				v.match(r)
			}
		}
	}
	return v.deny != nil
}

// match considers an ACL whose resource name matches.
func (v *verdict) match(r *rule) {
	first := &v.allow
	if r.Permission == access.Deny {
		first = &v.deny
	}
	if *first == nil && v.concerns(r) {
		*first = r
	}
}

// concerns reports whether an ACL applies to the operation and the host.
func (v *verdict) concerns(r *rule) bool {
	if !covers(r, v.op) {
		return false
	}
	if !r.from.IsValid() {
		return true
	}
	if !v.read {
		v.from, v.read = address(v.host), true
	}
	return r.from == v.from
}

// covers reports whether an ACL applies to an operation. Only allow ACLs imply other operations.
func covers(r *rule, op access.Operation) bool {
	switch has := r.Operation; {
	case has == op || has == access.All:
		return true
	case r.Permission == access.Deny:
		return op == access.All
	case op == access.Describe:
		return has == access.Read || has == access.Write || has == access.Delete || has == access.Alter
	default:
		return op == access.DescribeConfigs && has == access.AlterConfigs
	}
}

// firstFrom finds the first ACL whose name is not below name.
func firstFrom(list []*rule, name string) int {
	i, _ := slices.BinarySearchFunc(list, name, func(r *rule, name string) int { return strings.Compare(r.Name, name) })
	return i
}

// matchNamed considers the ACLs of one name, and returns those that sort before it.
func (v *verdict) matchNamed(list []*rule, name string) []*rule {
	if len(list) == 0 {
		return nil
	}
	first := firstFrom(list, name)
	for i := first; i < len(list) && list[i].Name == name; i++ {
		v.match(list[i])
	}
	return list[:first]
}

// matchPrefixes considers the ACLs whose names are prefixes of name, longest first. A shorter prefix sorts before the nearest ACL
// below name, so it is a prefix of that ACL's name too: their common prefix is the next to look for.
func (v *verdict) matchPrefixes(list []*rule, name string) {
	for name != "" {
		list = v.matchNamed(list, name)
		if len(list) == 0 {
			return
		}
		below, n := list[len(list)-1].Name, 0
		for n < len(below) && n < len(name) && below[n] == name[n] {
			n++
		}
		name = name[:n]
	}
}

func (v *verdict) matchSubject(lists *[ways][]*rule, filter string) {
	if nats.Literal(filter) {
		v.matchNamed(lists[byName], filter)
	} else {
		v.matchFilters(lists[byName], filter)
	}
	v.matchFilters(lists[byTrial], filter)
}

func (v *verdict) matchFilters(list []*rule, filter string) {
	for _, r := range list {
		if r.Permission == access.Deny && nats.Overlap(r.Name, filter) || r.Permission == access.Allow && nats.Covers(r.Name, filter) {
			v.match(r)
		}
	}
}
