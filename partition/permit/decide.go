package permit

import (
	"net/netip"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
)

// Allows reports whether the rules let a user, who comes from the IP address host, do something. Without a host only rules for all
// hosts count.
func (t *Table) Allows(user, host string, op access.Operation, r access.Resource) bool {
	v := t.judge(user, host, op, r)
	return v.allowed()
}

// AllowsAny reports whether there is a resource of a kind to which the user may do something.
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

// verdict collects what the rules say about one question.
type verdict struct {
	op   access.Operation
	host string
	from netip.Addr // of host, once a rule has asked for it
	read bool

	allow, deny *rule // the first that were found
}

func (v *verdict) allowed() bool { return v.allow != nil && v.deny == nil }

func (t *Table) judge(user, host string, op access.Operation, r access.Resource) verdict {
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
			v.hearOfSubject(&g[k], r.Name)
		default:
			v.hearNamed(g[k][byName], r.Name)
			v.hearPrefixes(g[k][byPrefix], r.Name)
			v.hearNamed(g[k][byTrial], wildcard)
		}
	}
	return v
}

// overruled reports whether a rule denies all that one allows.
func (v *verdict) overruled(both [2]*grants, k int, allow *rule) bool {
	v.deny = nil
	for _, g := range both {
		if g == nil {
			continue
		}
		way := wayOf(&allow.Rule)
		if way == byName {
			v.hearNamed(g[k][byName], allow.Name)
		}
		if way != byTrial {
			v.hearPrefixes(g[k][byPrefix], allow.Name)
		}
		for _, r := range g[k][byTrial] {
			if r.Kind != access.Subject || nats.Covers(r.Name, allow.Name) {
				v.hear(r)
			}
		}
	}
	return v.deny != nil
}

// hear takes a rule whose name fits.
func (v *verdict) hear(r *rule) {
	first := &v.allow
	if r.Permission == access.Deny {
		first = &v.deny
	}
	if *first == nil && v.concerns(r) {
		*first = r
	}
}

// concerns reports whether a rule is about the operation and the host.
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

// covers reports whether a rule is about an operation. Only one that allows implies others.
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

// firstFrom finds the first rule whose name is not below name.
func firstFrom(list []*rule, name string) int {
	i, _ := slices.BinarySearchFunc(list, name, func(r *rule, name string) int { return strings.Compare(r.Name, name) })
	return i
}

// hearNamed hears the rules of one name, and returns those below it.
func (v *verdict) hearNamed(list []*rule, name string) []*rule {
	if len(list) == 0 {
		return nil
	}
	first := firstFrom(list, name)
	for i := first; i < len(list) && list[i].Name == name; i++ {
		v.hear(list[i])
	}
	return list[:first]
}

// hearPrefixes hears the rules whose names begin name, the longest first. A shorter prefix sorts before the nearest rule below name,
// so it begins that rule's name too: what the two have in common is the next to look for.
func (v *verdict) hearPrefixes(list []*rule, name string) {
	for name != "" {
		list = v.hearNamed(list, name)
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

func (v *verdict) hearOfSubject(lists *[ways][]*rule, filter string) {
	if nats.Literal(filter) {
		v.hearNamed(lists[byName], filter)
	} else {
		v.hearFilters(lists[byName], filter)
	}
	v.hearFilters(lists[byTrial], filter)
}

func (v *verdict) hearFilters(list []*rule, filter string) {
	for _, r := range list {
		if r.Permission == access.Deny && nats.Overlap(r.Name, filter) || r.Permission == access.Allow && nats.Covers(r.Name, filter) {
			v.hear(r)
		}
	}
}
