package plan

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Diff is what would change if a new version of a topology replaced an old one.
type Diff struct {
	App     string   `json:"app"` // of the new version
	Rollout Rollout  `json:"rollout"`
	Reasons []string `json:"reasons"` // why it is not RolloutRolling; never null
	Loses   bool     `json:"loses"`   // at least one change has Loses set
	Changes []Change `json:"changes"` // every store, and all other parts that differ; never null
}

// Rollout says how a new version can replace the old one.
type Rollout string

// The kinds of rollout.
const (
	RolloutRolling  Rollout = "rolling"  // both can share tasks: replace the hosts one at a time
	RolloutStop     Rollout = "stop"     // the new one is rejected until the old one has stopped on all hosts
	RolloutReset    Rollout = "reset"    // the old state is incompatible too: the application must be reset
	RolloutSeparate Rollout = "separate" // it has another name: it runs alongside the old one, and inherits nothing
)

// Change is what happens to one part of a topology.
type Change struct {
	Part   string `json:"part"` // store, global table, repartition, input, output, guarantee or operators
	Name   string `json:"name"`
	Fate   Fate   `json:"fate"`
	Detail string `json:"detail"` // a human-readable explanation
	Loses  bool   `json:"loses"`  // state, records or a guarantee would be lost or corrupted
}

// Fate is what happens to a part of a topology.
type Fate string

// The fates. The first five apply to state stores.
const (
	FateKept         Fate = "kept"         // its rows stay where they are
	FateRestored     Fate = "restored"     // its rows are restored from the changelog
	FateEmpty        Fate = "empty"        // it starts without rows
	FateOrphaned     Fate = "orphaned"     // its rows are no longer read
	FateIncompatible Fate = "incompatible" // its stored rows would be misread or rejected
	FateAdded        Fate = "added"
	FateRemoved      Fate = "removed"
	FateChanged      Fate = "changed"
)

// Compare reports what would change if the topology next replaced old. It cannot inspect functions and types, and does not know
// the partition counts of topics.
func Compare(old, next GraphJSON) Diff {
	d := &Diff{App: next.App, Rollout: RolloutRolling, Reasons: []string{}, Changes: []Change{}}
	if old.App != next.App {
		d.separate(old, next)
		return *d
	}
	for i := range max(len(old.Subs), len(next.Subs)) {
		if was, is := old.reads(i), next.reads(i); was != is {
			d.needs(RolloutStop, "sub-topology %d reads %s instead of %s", i, is, was)
		}
	}
	d.stores(old, next)
	d.globals(old, next)
	d.repartitions(old, next)
	d.inputs(old, next)
	d.outputs(old, next)
	if old.ExactlyOnce && !next.ExactlyOnce {
		d.note(Change{"guarantee", "at least once", FateChanged, "it was exactly once: outputs may be repeated after a crash", true})
	} else if !old.ExactlyOnce && next.ExactlyOnce {
		d.note(Change{"guarantee", "exactly once", FateChanged, "for readers that ask for committed records", false})
	}
	d.operators(old, next)
	return *d
}

func (d *Diff) note(c Change) { d.Changes, d.Loses = append(d.Changes, c), d.Loses || c.Loses }

// needs records a reason for a stop or a reset.
func (d *Diff) needs(r Rollout, format string, args ...any) {
	if d.Rollout != RolloutReset {
		d.Rollout = r
	}
	d.Reasons = append(d.Reasons, fmt.Sprintf(format, args...))
}

// separate is Compare for two different applications.
func (d *Diff) separate(old, next GraphJSON) {
	d.needs(RolloutSeparate, "the application is %s instead of %s", next.App, old.App)
	for _, name := range namesIn(next.stores(), nil) {
		d.note(Change{"store", name, FateEmpty, "it is filled from where the inputs begin", false})
	}
	d.globals(GraphJSON{}, next)
	d.inputs(GraphJSON{}, next)
	theirs := old.outputs()
	for _, topic := range namesIn(next.outputs(), nil) {
		if _, both := theirs[topic]; both {
			d.note(Change{"output", topic, FateIncompatible, old.App + " writes it too: it gets results twice", true})
		} else {
			d.note(Change{"output", topic, FateAdded, "", false})
		}
	}
}

func (d *Diff) repartitions(old, next GraphJSON) {
	was, is := old.repartitions(), next.repartitions()
	for _, topic := range namesIn(was, is) {
		had, inOld := was[topic]
		has, inNext := is[topic]
		switch {
		case !inOld:
			d.note(Change{"repartition", topic, FateAdded, "", false})
		case !inNext:
			d.note(Change{"repartition", topic, FateRemoved, "records that are still in it are lost: let the old version catch up first", true})
		case had != has:
			detail := fmt.Sprintf("it is to have %s instead of %s", partitionsOf(has), partitionsOf(had))
			if had == 0 || has == 0 {
				detail += ", which is refused unless that is the same"
			}
			d.note(Change{"repartition", topic, FateIncompatible, detail, true})
			d.needs(RolloutReset, "topic %s gets another number of partitions", topic)
		}
	}
}

func partitionsOf(n int) string {
	if n == 0 {
		return "as many partitions as the inputs"
	}
	return fmt.Sprint(n, " partitions")
}

func (d *Diff) inputs(old, next GraphJSON) {
	was, is := old.topics("source"), next.topics("source")
	for _, topic := range namesIn(was, is) {
		_, inOld := was[topic]
		source, inNext := is[topic]
		switch {
		case !inNext:
			d.note(Change{"input", topic, FateRemoved, "it is read no further", false})
		case !inOld && source.FromLatest:
			d.note(Change{"input", topic, FateAdded, "it begins after the newest record", false})
		case !inOld:
			d.note(Change{"input", topic, FateAdded, "it begins at the oldest record", false})
		}
	}
}

func (d *Diff) outputs(old, next GraphJSON) {
	was, is := old.outputs(), next.outputs()
	for _, topic := range namesIn(was, is) {
		if _, inOld := was[topic]; !inOld {
			d.note(Change{"output", topic, FateAdded, "it gets nothing of what was processed before", false})
		} else if _, inNext := is[topic]; !inNext {
			d.note(Change{"output", topic, FateRemoved, "it is written no more", false})
		}
	}
	if old.DeadLetter != next.DeadLetter {
		d.note(Change{"output", next.DeadLetter, FateChanged, "it takes the dead letters instead of " + old.DeadLetter, false})
	}
}

// operators compares the number of nodes of each kind, because most nodes are named only by their number.
func (d *Diff) operators(old, next GraphJSON) {
	was, is := old.kinds(), next.kinds()
	for _, kind := range namesIn(was, is) {
		if was[kind] != is[kind] {
			d.note(Change{"operators", kind, FateChanged, fmt.Sprintf("%d instead of %d", is[kind], was[kind]), false})
		}
	}
}

func (d *Diff) globals(old, next GraphJSON) {
	was, is := old.globals(), next.globals()
	for _, name := range namesIn(was, is) {
		switch had, has := was[name], is[name]; {
		case had == "":
			d.note(Change{"global table", name, FateAdded, "each host reads all of " + has + " before it processes a record", false})
		case has == "":
			d.note(Change{"global table", name, FateRemoved, "", false})
		case had != has:
			d.note(Change{"global table", name, FateChanged, "it is a copy of " + has + " instead of " + had, false})
		}
	}
}

// globals returns the topics of the global tables, by their names.
func (g GraphJSON) globals() map[string]string {
	all := map[string]string{}
	for _, t := range g.Globals {
		all[t.Store.Name] = t.Topic
	}
	return all
}

// reads names the topics that a sub-topology reads.
func (g GraphJSON) reads(sub int) string {
	var topics []string
	if sub < len(g.Subs) {
		for _, n := range g.Subs[sub].Nodes {
			if n.Kind == "source" {
				topics = append(topics, n.Topic)
			}
		}
	}
	slices.Sort(topics)
	return cmp.Or(strings.Join(topics, ", "), "(nothing)")
}

// topics returns the sources or the sinks by topic, except for the application's internal topics.
func (g GraphJSON) topics(kind string) map[string]NodeJSON {
	all := map[string]NodeJSON{}
	for _, sub := range g.Subs {
		for _, n := range sub.Nodes {
			if n.Kind == kind && !n.Internal {
				all[cmp.Or(n.Topic, "(per record)")] = n
			}
		}
	}
	return all
}

func (g GraphJSON) outputs() map[string]NodeJSON { return g.topics("sink") }

// repartitions returns the requested partition counts, by topic.
func (g GraphJSON) repartitions() map[string]int {
	all := map[string]int{}
	for _, r := range g.Repartitions {
		all[r.Topic] = r.Partitions
	}
	return all
}

// kinds counts the nodes that are neither sources nor sinks.
func (g GraphJSON) kinds() map[string]int {
	all := map[string]int{}
	for _, sub := range g.Subs {
		for _, n := range sub.Nodes {
			if n.Kind != "source" && n.Kind != "sink" {
				all[n.Kind]++
			}
		}
	}
	return all
}

// namesIn returns the keys of two maps, sorted.
func namesIn[V any](a, b map[string]V) []string {
	names := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(names)
	return slices.Compact(names)
}
