package group

import (
	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/machine/group"
)

// RosterKind is the actor kind that tracks the active consumer groups of a node. Each node has one.
const RosterKind = "group-roster"

// The messages of the roster. Those of one group arrive in order.
type (
	// Changed reports the current state of a group.
	Changed struct {
		Group   string
		Epoch   uint64
		Summary group.Summary
	}
	// Ended reports that the coordinator of an epoch has stopped and holds no memory any more.
	Ended struct {
		Group string
		Epoch uint64
	}
	// List requests all groups. The response is a map[string]group.Summary, which the caller owns.
	List struct{}
)

// Roster returns the actor kind. held receives the memory of all groups, in bytes; it is called in Receive and must not block.
// After a crash, the roster learns of each group again when that group changes.
func Roster(held func(bytes int), restart supervise.Policy) actors.Kind {
	return actors.Kind{
		Name:    RosterKind,
		Restart: restart,
		New:     func(actors.Identity) actors.Actor { return &roster{held: held, awake: map[string]Changed{}} },
	}
}

type roster struct {
	held  func(bytes int)
	awake map[string]Changed
	bytes int // the sum over all groups
}

// Receive implements actors.Actor.
func (r *roster) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		r.held(0)
	case Changed:
		r.changed(m)
	case Ended:
		r.ended(m)
	case List:
		c.Reply(r.list())
	case actors.Stopping:
	default:
		c.Unknown(m)
	}
}

func (r *roster) changed(m Changed) {
	was := r.awake[m.Group]
	if m.Epoch < was.Epoch {
		return
	}
	r.awake[m.Group] = m
	r.add(m.Summary.Bytes - was.Summary.Bytes)
}

func (r *roster) ended(m Ended) {
	if was, ok := r.awake[m.Group]; ok && was.Epoch == m.Epoch {
		delete(r.awake, m.Group)
		r.add(-was.Summary.Bytes)
	}
}

func (r *roster) add(bytes int) {
	if bytes != 0 {
		r.bytes += bytes
		r.held(r.bytes)
	}
}

func (r *roster) list() map[string]group.Summary {
	all := make(map[string]group.Summary, len(r.awake))
	for name, g := range r.awake {
		all[name] = g.Summary
	}
	return all
}
