package placement

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
)

// Sub describes a sub-topology, as far as is needed to place its tasks and to route queries to them.
type Sub struct {
	Tasks  int
	Inputs []string // topics, ascending
	Stores []Store  // ascending by name
}

// Store is a state store of a sub-topology.
type Store struct {
	Name   string
	Form   string   // a description of everything that determines its rows' meaning
	Logged bool     // it has a changelog
	Feeds  []string // the inputs whose records reach it; it is partitioned like them
}

// Logged reports whether its tasks have a changelog to follow.
func (s Sub) Logged() bool {
	return slices.ContainsFunc(s.Stores, func(s Store) bool { return s.Logged })
}

// Differences lists why a new topology cannot share tasks with a running one. A task must have the same inputs and the same state
// stores in both. The operators between them may differ.
func Differences(runs, comes []Sub) (found []string) {
	was, is := facts(runs), facts(comes)
	both := maps.Clone(was)
	maps.Copy(both, is)
	for _, of := range slices.Sorted(maps.Keys(both)) {
		switch {
		case was[of] == "":
			found = append(found, fmt.Sprintf("%s is new (%s)", of, is[of]))
		case is[of] == "":
			found = append(found, fmt.Sprintf("%s is missing (%s)", of, was[of]))
		case is[of] != was[of]:
			found = append(found, fmt.Sprintf("%s has changed from (%s) to (%s)", of, was[of], is[of]))
		}
	}
	return found
}

func facts(subs []Sub) map[string]string {
	all := map[string]string{}
	for n, sub := range subs {
		all[fmt.Sprint("sub-topology ", n)] = "reads " + strings.Join(sub.Inputs, ", ")
		for _, s := range sub.Stores {
			all["store "+s.Name] = fmt.Sprintf("%s, fed by %s", s.Form, strings.Join(s.Feeds, ", "))
		}
	}
	return all
}

// slot identifies one task of a topology.
type slot struct {
	name      string
	sub       int
	partition record.Partition
}

func slotsOf(subs []Sub) (all []slot) {
	for n, sub := range subs {
		for p := range record.Partition(sub.Tasks) {
			all = append(all, slot{TaskName(n, p), n, p})
		}
	}
	return all
}
