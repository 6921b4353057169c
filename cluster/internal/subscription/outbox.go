package subscription

import (
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/client"
)

// outbox is the ordered queue of events that the actor has emitted and the client has not taken yet. Only the actor adds and
// drops events; any goroutine takes them. It is lock-free: an entry belongs to the side that claims it first.
//
// Invariant: following next from any entry reaches all later entries that are not claimed.
type outbox struct {
	taken  atomic.Pointer[entry] // this entry and all before it were taken
	last   *entry                // owned by the actor
	events atomic.Int64          // waiting events that cost no credit
	seeks  atomic.Uint64         // seeks that the actor has applied
	bell   chan struct{}         // holds a token while there may be a new event
}

// entry is one event for the client.
type entry struct {
	event     client.GroupEvent // owned by the side that claims it
	of        client.TopicPartition
	droppable bool // dropped on a seek or revocation of its partition
	bytes     int  // of records
	claimed   atomic.Bool
	next      atomic.Pointer[entry]
}

func newOutbox() *outbox {
	o := &outbox{last: &entry{}, bell: make(chan struct{}, 1)}
	o.last.claimed.Store(true)
	o.taken.Store(o.last)
	return o
}

func newEntry(e client.GroupEvent) *entry {
	switch e := e.(type) {
	case client.GroupRecords:
		of := client.TopicPartition{Topic: e.Topic, Partition: e.Partition}
		return &entry{event: e, of: of, droppable: true, bytes: e.Bytes}
	case *client.PartitionError:
		return &entry{event: e, of: client.TopicPartition{Topic: e.Topic, Partition: e.Partition}, droppable: true}
	}
	return &entry{event: e}
}

// add appends an event.
func (o *outbox) add(e client.GroupEvent) {
	l := newEntry(e)
	if l.bytes == 0 {
		o.events.Add(1)
	}
	o.last.next.Store(l)
	o.last = l
}

// take returns the first event, or nil if there is none.
func (o *outbox) take() client.GroupEvent {
	for {
		was := o.taken.Load()
		l := was.next.Load()
		if l == nil {
			return nil
		}
		if !o.taken.CompareAndSwap(was, l) {
			continue
		}
		if e := o.claim(l); e != nil {
			return e
		}
	}
}

// claim returns the event of an entry to the first caller, and nil to all others.
func (o *outbox) claim(l *entry) client.GroupEvent {
	if l.claimed.Swap(true) {
		return nil
	}
	if l.bytes == 0 {
		o.events.Add(-1)
	}
	e := l.event
	l.event = nil // an entry that is still referenced must not retain the records
	return e
}

// drop frees the records and forgets the errors of partitions that are gone, and returns the bytes of the records.
func (o *outbox) drop(gone func(client.TopicPartition) bool) (bytes int) {
	before := o.taken.Load()
	for l := before.next.Load(); l != nil; l = l.next.Load() {
		if l.droppable && gone(l.of) {
			if r, ok := o.claim(l).(client.GroupRecords); ok {
				bytes += r.Bytes
				r.Free()
			}
		}
		// The last entry stays, because the next one is linked to it.
		if next := l.next.Load(); next != nil && l.claimed.Load() {
			before.next.Store(next)
		} else {
			before = l
		}
	}
	return bytes
}

// ring wakes the goroutine that waits for an event.
func (o *outbox) ring() {
	select {
	case o.bell <- struct{}{}:
	default:
	}
}
