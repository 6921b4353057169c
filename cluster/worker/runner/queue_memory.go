package runner

// A merger's queues count in the share for connectors, and never wait for it. A queue takes as much of a response as the share allows,
// and the rest is fetched again. The merge usually needs only the next change of each partition. In two cases a queue may grow to the
// size of one Write even if the share is full:
//
//   - A constraint has rejected one of its changes, which may need a later row in the same Write.
//   - Queues wait for each other, because their changes are from several sources or their source offsets go backward.

import (
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// The memory of a queued record and of a header, beside their bytes. The first includes the spare capacity of the queue.
const queuedOverhead, queuedHeaderOverhead = 256, 40

// errQueueFull ends the walk over a response.
var errQueueFull = errors.New("the queue is full")

func (r *queued) footprint() int {
	n := queuedOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += queuedHeaderOverhead + len(h.Key) + len(h.Value)
	}
	return n
}

// detach copies the record's bytes, so that it does not keep a whole response in memory.
func (r *queued) detach() {
	size := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += len(h.Value)
	}
	buffer := make([]byte, 0, size)
	copied := func(b []byte) []byte {
		if b == nil {
			return nil
		}
		buffer = append(buffer, b...)
		return slices.Clip(buffer[len(buffer)-len(b):])
	}
	r.Key, r.Value, r.Headers = copied(r.Key), copied(r.Value), slices.Clone(r.Headers)
	for i, h := range r.Headers {
		r.Headers[i].Value = copied(h.Value)
	}
}

// charge counts the queues, and limits each to a part of what is still free. So one busy partition gets much, and many get little each.
func (m *merger) charge() {
	m.limit = bufferBytes(m.memory.Hold(m.footprint)-m.footprint, record.MaxDecompressedBytes)
}

// full reports whether a queue takes no further record. An empty queue is never full.
func (m *merger) full(q *queue) bool {
	if q.extended || q.rejected != nil {
		return q.footprint >= m.limit && q.fillsWrite()
	}
	return q.footprint >= m.limit
}

// fillsWrite reports whether the queue has enough for the largest Write. Headers do not count for a Write, so they need their own bound.
func (q *queue) fillsWrite() bool { return q.bytes >= writeBytes || q.footprint >= 2*writeBytes }

// paused reports whether the next fetch leaves out a queue's partition. An empty queue is never paused.
func (m *merger) paused(q *queue) bool {
	switch {
	case q.extended:
		return m.full(q)
	case q.rejected != nil:
		return q.fillsWrite() || len(q.records) >= writeRecords
	}
	return q.bytes >= queueBytes || q.footprint >= m.limit/2 // half, or a whole batch would be fetched for a few records
}

// resolveDeadlock acts if every paused queue waits for a paused queue. It extends those that are waited for, and fails if it has
// done so before.
func (m *merger) resolveDeadlock() error {
	var paused, awaited []*queue
	for _, p := range m.parts {
		if q := m.queues[p]; !q.suppressed && m.paused(q) {
			paused = append(paused, q)
		}
	}
	for _, q := range paused {
		first := &q.records[0]
		i := slices.IndexFunc(paused, func(other *queue) bool { return first.at.Compare(other.frontier(first.source)) > 0 })
		if first.source == "" || i < 0 {
			return nil
		}
		awaited = append(awaited, paused[i])
	}
	stuck := len(awaited) > 0
	for _, q := range awaited {
		stuck, q.extended = stuck && q.extended, true
	}
	if !stuck {
		return nil
	}
	first, other := &paused[0].records[0], awaited[0].records[0].part
	return fmt.Errorf("ordering the change at offset %d of %s/%d needs more of %s/%d than fits into memory, because the changes are from "+
		"several sources or their source offsets go backward; use one sink for each source, or give the node more memory",
		first.Offset, first.part.topic.Name, first.part.number, other.topic.Name, other.number)
}
