package streams

import (
	"slices"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// maxEarlyEvents bounds the steps of streams whose events wait for HearEvents.
const maxEarlyEvents = 4096

// eventRelay passes the events of streams to the NATS gateway. Streams start before it, and give up at once the records whose last
// ack wait has ended while the node was down. So those events wait.
type eventRelay struct {
	hear    atomic.Pointer[func(string, record.Partition, []stream.Event)]
	early   chan func()
	checked atomic.Pointer[placement.Table] // by warnUnheard
	warned  atomic.Bool
}

// HearEvents sets the function that receives the events of this node's streams, with their topic. It must not block, and is nil on
// a node without a NATS listener.
func (h *Host) HearEvents(hear func(string, record.Partition, []stream.Event)) {
	if hear == nil {
		hear = func(topic string, _ record.Partition, _ []stream.Event) { h.warnUnheard(topic) }
	}
	h.events.hear.Store(&hear)
	h.events.passEarly()
}

func (r *eventRelay) passEarly() {
	for {
		select {
		case pass := <-r.early:
			pass()
		default:
			return
		}
	}
}

// eventsOf returns streamactor.Ports.Events.
func (h *Host) eventsOf(p broker.LocalReplica) func([]stream.Event) {
	r, topic, number := &h.events, p.Topic().Name, p.Partition().Partition
	return func(events []stream.Event) {
		pass := func() { (*r.hear.Load())(topic, number, events) }
		if r.hear.Load() != nil {
			pass()
			return
		}
		select {
		case r.early <- pass:
		default:
			h.warnUnheard(topic)
		}
		if r.hear.Load() != nil { // it was set meanwhile
			r.passEarly()
		}
	}
}

// warnUnheard logs, once, that events are dropped although a stream captures advisories.
func (h *Host) warnUnheard(topic string) {
	r, table := &h.events, h.c.Table()
	if !r.warned.Load() && r.checked.Swap(table) != table && capturesAdvisories(table) && !r.warned.Swap(true) {
		h.c.Logger.Warn("advisories not published: this node leads their stream, and has no open nats listener", "topic", topic)
	}
}

func capturesAdvisories(table *placement.Table) bool {
	for _, t := range table.Topics {
		if t.Config.Stream != nil && slices.ContainsFunc(t.Config.Stream.Subjects, nats.CapturesAdvisories) {
			return true
		}
	}
	return false
}
