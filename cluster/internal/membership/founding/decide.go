package founding

import (
	"slices"
	"strings"
)

// Answer is the response, or the failure, of one address of the join list.
type Answer struct {
	Address string
	// Trouble describes the failure as a clause to follow "which": "does not answer". If it is empty, the fields below hold the
	// response.
	Trouble string

	Directory uint64   // the id of the responding node's data directory
	Cluster   string   // its cluster; empty if it is new
	Join      []string // its own list
	Sees      []uint64 // the result of Sees for its own last round
}

// Action is what a new node does next.
type Action uint8

// The actions.
const (
	Wait  Action = iota // and retry
	Found               // a cluster
	Join                // one, at any of Decision.At
)

// Decision is the result of Decide.
type Decision struct {
	Do      Action
	Cluster string   // to join
	At      []string // addresses of its nodes
	Why     string   // what the node waits for, in one sentence
}

// Sees lists the directory id at each address; 0 for an address that has not responded.
func Sees(answers []Answer) []uint64 {
	out := make([]uint64, len(answers))
	for i, a := range answers {
		if a.Trouble == "" {
			out[i] = a.Directory
		}
	}
	return out
}

// Decide returns the next action of the new node with the directory id self. answers has one element for each join address, in
// the order of the list, which is the same on all nodes. It includes the node's own response if the list names it.
func Decide(self uint64, answers []Answer) Decision {
	if d, ok := joinable(answers); ok {
		return d
	}
	sees := Sees(answers)
	var list []string
	for _, a := range answers {
		list = append(list, a.Address)
	}
	for _, wrong := range []func(Answer) string{
		func(a Answer) string { return a.Trouble },
		func(a Answer) string {
			if !slices.Equal(a.Join, list) {
				return "was told to join " + orNobody(a.Join) + " instead of " + strings.Join(list, ",")
			}
			return ""
		},
		// A node that has sent a join request to a cluster that no longer exists has not yet seen the nodes that are here now.
		func(a Answer) string {
			if a.Directory != self && !slices.Equal(a.Sees, sees) {
				return "has not reached the same nodes yet"
			}
			return ""
		},
	} {
		if why := waits(answers, wrong); why != "" {
			return Decision{Why: why}
		}
	}
	switch {
	case !slices.ContainsFunc(sees, func(d uint64) bool { return d != self }):
		return Decision{Why: "waiting for others: the addresses to join lead to this node alone"}
	case sees[0] != self:
		return Decision{Why: "waiting for " + list[0] + ", which founds the cluster"}
	}
	return Decision{Do: Found}
}

// joinable looks for nodes of an existing cluster. If there are several clusters, the choice is ambiguous.
func joinable(answers []Answer) (Decision, bool) {
	d := Decision{Do: Join}
	for _, a := range answers {
		switch {
		case a.Trouble != "" || a.Cluster == "":
			continue
		case d.Cluster != "" && a.Cluster != d.Cluster:
			return Decision{Why: "waiting for addresses of one cluster: " + d.At[0] + " belongs to " + d.Cluster + ", and " +
				a.Address + " to " + a.Cluster}, true
		}
		d.Cluster, d.At = a.Cluster, append(d.At, a.Address)
	}
	return d, len(d.At) > 0
}

// waits names all addresses for which wrong returns a reason.
func waits(answers []Answer, wrong func(Answer) string) string {
	var who []string // addresses with the same reason
	var parts []string
	last := ""
	flush := func() {
		switch len(who) {
		case 0:
			return
		case 1:
			parts = append(parts, who[0]+", which "+last)
		default:
			parts = append(parts, enumerate(who)+", each of which "+last)
		}
		who = nil
	}
	for _, a := range answers {
		why := wrong(a)
		if why == "" {
			continue
		}
		if why != last {
			flush()
		}
		last, who = why, append(who, a.Address)
	}
	flush()
	if len(parts) == 0 {
		return ""
	}
	return "waiting for " + strings.Join(parts, ", and for ")
}

func orNobody(list []string) string {
	if len(list) == 0 {
		return "nobody"
	}
	return strings.Join(list, ",")
}

// enumerate joins names as a sentence does.
func enumerate(names []string) string {
	last := len(names) - 1
	if last == 0 {
		return names[0]
	}
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
