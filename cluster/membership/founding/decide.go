package founding

import (
	"slices"
	"strings"
)

// Answer is what came of asking one address of the join list.
type Answer struct {
	Address string
	// Trouble says what is wrong with the address, as what follows "which": "does not answer". Empty: it has answered,
	// and the fields below say what.
	Trouble string

	Directory uint64   // who answers: the number of its data directory
	Cluster   string   // that it belongs to; empty: it is new
	Join      []string // its own list
	Sees      []uint64 // what Sees made of its own last answers
}

// Action is what a new member does next.
type Action uint8

// The actions.
const (
	Wait  Action = iota // and ask again
	Found               // a cluster
	Join                // one, at any of Decision.At
)

// Decision is what follows from the answers.
type Decision struct {
	Do      Action
	Cluster string   // to join
	At      []string // addresses of its members
	Why     string   // in one sentence, for whom it waits
}

// Sees lists who is behind the addresses; 0 stands for those who have not answered.
func Sees(answers []Answer) []uint64 {
	out := make([]uint64, len(answers))
	for i, a := range answers {
		if a.Trouble == "" {
			out[i] = a.Directory
		}
	}
	return out
}

// Decide says what the new member with the directory self does. answers has one for each address of its list, in the
// order of the list, which is the same for all members; its own answer is among them if the list names it.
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
		// Whoever has been asked to let it into a cluster that is gone meanwhile has not seen those who are here now.
		func(a Answer) string {
			if a.Directory != self && !slices.Equal(a.Sees, sees) {
				return "has not reached the same members yet"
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
		return Decision{Why: "waiting for others: the addresses to join lead to this member alone"}
	case sees[0] != self:
		return Decision{Why: "waiting for " + list[0] + ", which founds the cluster"}
	}
	return Decision{Do: Found}
}

// joinable looks for members of a cluster. Where there are several clusters, nobody can tell which one is meant.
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

// waits names all addresses with which something is wrong.
func waits(answers []Answer, wrong func(Answer) string) string {
	var who []string // of those with the same reason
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
