package plan

import (
	"fmt"
	"slices"
	"strings"
	"time"
)

// placed is a store of a description, with its sub-topology.
type placed struct {
	StoreJSON
	sub int
}

func (g GraphJSON) stores() map[string]*placed {
	all := map[string]*placed{}
	for i, sub := range g.Subs {
		for _, s := range sub.Stores {
			all[s.Name] = &placed{s, i}
		}
	}
	return all
}

// onDisk returns the fingerprint that a task's database keeps of its stores. A task that finds another fingerprint wipes the
// database.
func (g GraphJSON) onDisk(sub int) (mark []string) {
	for number, s := range g.Subs[sub].Stores {
		if !s.InMemory {
			mark = append(mark, fmt.Sprintf("%d %q %q %q", number, s.Name, s.Kind, s.Changelog))
		}
	}
	return mark
}

func (d *Diff) stores(old, next GraphJSON) {
	was, is := old.stores(), next.stores()
	for _, name := range namesIn(was, is) {
		var c Change
		switch had, has := was[name], is[name]; {
		case had == nil:
			c = Change{Fate: FateEmpty, Detail: "it is new, and gets nothing of what was processed before"}
			d.needs(RolloutStop, "store %s is new", name)
		case has == nil:
			c = Change{Fate: FateOrphaned, Detail: "its rows are given up", Loses: had.lasts()}
			if had.Changelog != "" {
				c.Detail += "; topic " + had.Changelog + " stays until it is deleted"
			}
			d.needs(RolloutStop, "store %s is gone", name)
		default:
			c = fateOf(had, has, had.sub == has.sub && slices.Equal(old.onDisk(had.sub), next.onDisk(has.sub)))
			if c.Fate == FateIncompatible {
				d.needs(RolloutReset, "the rows of store %s do not fit", name)
			} else if had.Form != has.Form || had.Changelog != has.Changelog || had.FedBy != has.FedBy {
				d.needs(RolloutStop, "store %s has another form, another changelog or other inputs", name)
			}
		}
		c.Part, c.Name = "store", name
		d.note(c)
	}
}

// lasts reports whether the rows of a store outlive a run.
func (s *placed) lasts() bool { return s.Changelog != "" || !s.InMemory }

// fateOf returns what happens to a store that both versions have. sameDisk means that its tasks keep their databases.
func fateOf(had, has *placed, sameDisk bool) Change {
	logged := has.Changelog != "" && has.Changelog == had.Changelog
	stays := sameDisk && !had.InMemory && !has.InMemory
	switch {
	case !had.lasts():
		return Change{Fate: FateEmpty, Detail: "it was in memory without a changelog"}
	case !stays && !logged:
		return Change{Fate: FateEmpty, Detail: whyWiped(had, has) + ", and no changelog has its rows", Loses: true}
	case had.Form != has.Form:
		return Change{Fate: FateIncompatible, Detail: fmt.Sprintf("it was (%s), and is (%s)", had.Form, has.Form), Loses: true}
	case !within(had.FedBy.Names(), has.FedBy.Names()) && !within(has.FedBy.Names(), had.FedBy.Names()):
		// Inputs that meet at a store are co-partitioned, so adding or removing some leaves every key in its task.
		return Change{Fate: FateIncompatible, Detail: fedBy(had, has) + ": its keys may belong to other tasks", Loses: true}
	}
	c, details := Change{Fate: FateKept}, []string(nil)
	switch {
	case had.InMemory && has.InMemory:
		details = append(details, "in memory: it comes from its changelog, as at every start")
	case !stays:
		c.Fate, details = FateRestored, append(details, whyWiped(had, has))
	}
	if had.FedBy != has.FedBy {
		details = append(details, fedBy(had, has))
	}
	if was, is := max(had.RetentionMs, had.HistoryMs), max(has.RetentionMs, has.HistoryMs); was != is {
		details = append(details, fmt.Sprintf("it keeps the past %s instead of %s", howLong(is), howLong(was)))
		c.Loses = is < was
	}
	c.Detail = strings.Join(details, "; ")
	return c
}

// whyWiped returns why the local rows of a store are discarded.
func whyWiped(had, has *placed) string {
	switch {
	case had.Changelog != has.Changelog && has.Changelog == "":
		return "its changelog is turned off"
	case had.Changelog != has.Changelog:
		return "its changelog is new"
	case has.InMemory:
		return "it moves into memory"
	case had.InMemory:
		return "it moves to the disk"
	case had.sub != has.sub:
		return fmt.Sprintf("its tasks are %d_* instead of %d_*", has.sub, had.sub)
	case had.Kind != has.Kind:
		return "it is of another kind"
	}
	return "the stores of its tasks change"
}

func within(some, all []string) bool {
	return !slices.ContainsFunc(some, func(s string) bool { return !slices.Contains(all, s) })
}

func fedBy(had, has *placed) string {
	return fmt.Sprintf("it is fed by %s instead of %s", strings.Join(has.FedBy.Names(), ", "), strings.Join(had.FedBy.Names(), ", "))
}

func howLong(ms int64) string { return (time.Duration(ms) * time.Millisecond).String() }
