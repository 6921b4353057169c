package stream

import "github.com/millstream-io/millstream/partition/queue"

// Event is something that has happened to a queue, other than a share group's. It is reported before it is saved, so the next incarnation
// may report it again.
type Event struct {
	Kind  EventKind
	Queue string

	Record queue.Abandoned // for RecordAbandoned

	Group  string // for Pinned and Unpinned
	PinID  string // for Pinned
	Reason string // for Unpinned
}

// EventKind says what has happened.
type EventKind uint8

// The kinds of events.
const (
	QueueCreated EventKind = iota
	QueueDeleted           // on request, or for being idle
	RecordAbandoned
	Pinned
	Unpinned
)

func (c *Core) report(s *slot, e Event) {
	if !s.q.Shared() {
		e.Queue = s.name
		c.out.Events = append(c.out.Events, e)
	}
}

func (c *Core) reportAbandoned(s *slot) {
	for _, r := range s.q.NewlyAbandoned() {
		c.report(s, Event{Kind: RecordAbandoned, Record: r})
	}
}
