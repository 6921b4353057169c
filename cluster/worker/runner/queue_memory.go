package runner

// A merger's queues count in the share for connectors, and never wait for it. A queue takes as much of a response as the share allows,
// and the rest is fetched again. The merge usually needs only the next change of each partition. In two cases a queue may grow
// even if the share is full:
//
//   - A constraint has rejected one of its changes, which may need a later row in the same Write. For a retry, all such queues
//     together grow to twice the size of that Write at most, and they shrink after it.
//   - Queues wait for each other, because their changes are from several sources or their source offsets go backward. Each that is
//     waited for grows to the size of one Write.

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// The memory of a queued record and of a header, beside their bytes. The first includes the spare capacity of the queue.
const queuedOverhead, queuedHeaderOverhead = 256, 40

// writeFootprint bounds the memory of the records that are gathered for one Write, since headers do not count for writeBytes.
const writeFootprint = 2 * writeBytes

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

// charge counts the queues, and limits each to a quarter of what is still free, so that one busy partition gets much. An equal part of
// the task's memory applies if that is more and is free, so that batches are taken whole if one of each partition fits.
func (m *merger) charge() {
	free := 2 * min(m.memory.Hold(m.footprint)-m.footprint, 2*record.MaxDecompressedBytes) // Hold offers half
	equal := (m.footprint + free) / int64(len(m.queues))
	m.limit = int(max(minBufferBytes, free/4, min(equal, free, writeFootprint)))
}

// full reports whether a queue takes no further record. An empty queue is never full.
func (m *merger) full(q *queue) bool {
	return q.footprint >= max(m.limit, q.allowance) && (!q.extended || q.fillsWrite())
}

// fillsWrite reports whether the queue has enough for the largest Write.
func (q *queue) fillsWrite() bool { return q.bytes >= writeBytes || q.footprint >= writeFootprint }

// skips reports whether the next fetch leaves out a queue's partition. One with a rejected change is fetched until it is known to
// have more, because the row that the change needs may not be written yet.
func (m *merger) skips(q *queue) bool {
	return m.paused(q) && (q.rejected == nil || q.end < q.stable)
}

// paused reports whether a queue has enough for now. An empty queue is never paused.
func (m *merger) paused(q *queue) bool {
	switch {
	case q.extended:
		return m.full(q)
	case q.footprint < q.allowance:
		return false
	}
	return q.bytes >= queueBytes || q.footprint >= m.limit/8 // the rest is room for the response
}

// growForRetry reports whether the batch must wait, because it exhausts a retried queue whose partition has more. The first such
// queue may double. So a retry has the same changes of rejected queues with any amount of memory.
func (m *merger) growForRetry() bool {
	footprint := 0
	for _, r := range m.batch {
		if footprint += r.footprint(); footprint >= writeFootprint {
			break
		}
		q := m.queues[r.part]
		if q.rejected != nil && !q.suppressed && r == &q.records[len(q.records)-1] && q.end < q.stable {
			q.allowance = 2 * q.footprint
			return true
		}
	}
	return false
}

// shrink cuts queues back to the limit after their retry. No fetch may be in flight, since its response would leave a gap.
func (m *merger) shrink() {
	for p, q := range m.queues {
		if q.allowance == 0 || q.rejected != nil && !q.suppressed {
			continue
		}
		q.allowance = 0
		footprint, size, source := 0, 0, ""
		for i := range q.records {
			r := &q.records[i]
			// No frontier waits for a suppressed queue, so the records up to the rejected one must stay.
			if footprint >= m.limit && (q.rejected == nil || r.Offset > q.rejected.offset) {
				m.footprint -= int64(q.footprint - footprint)
				p.next, q.end = r.Offset, r.Offset
				q.source, q.at, q.covered = source, q.records[i-1].at, horizon{}
				q.records, q.footprint, q.bytes, q.extended = slices.Clone(q.records[:i]), footprint, size, false
				m.charge()
				break
			}
			footprint, size, source = footprint+r.footprint(), size+r.size(), cmp.Or(r.source, source)
		}
	}
}

// resolveDeadlock acts if every paused queue waits for a paused queue. It extends those that are waited for, and fails if it has
// done so before.
func (m *merger) resolveDeadlock() error {
	var paused, awaited []*queue
	for _, p := range m.parts {
		if q := m.queues[p]; !m.isSetAside(q) && m.paused(q) {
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
