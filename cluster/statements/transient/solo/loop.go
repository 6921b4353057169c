package solo

import (
	"container/heap"
	"fmt"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// laneBatchBytes is about how much a task gets from a loop at a time.
const laneBatchBytes = 128 << 10

// loop stands for a repartition topic. It forgets what it gives out.
type loop struct {
	writers *stage
	lanes   []lane
	bytes   *int64 // of all loops of the run
	builder record.Builder
}

// lane is a partition of a loop. Its records get their order, and their offsets, when they are given out.
type lane struct {
	input
	of      *loop
	queues  map[*worker]*queue // that are not empty
	heads   byHead             // the same
	givenMs int64              // the latest time that was given out
}

// queue is what one task has written to a lane, in its order.
type queue struct {
	writer  *worker
	batches []record.Batch
	reader  record.Reader // over the first of them
	head    record.Record
}

// add takes a batch over, which is not empty.
func (l *lane) add(from *worker, b record.Batch) error {
	*l.of.bytes += int64(len(b))
	if q := l.queues[from]; q != nil {
		q.batches = append(q.batches, b)
		return nil
	}
	q := &queue{writer: from, batches: []record.Batch{b}}
	if err := q.open(); err != nil {
		return err
	}
	l.queues[from] = q
	heap.Push(&l.heads, q)
	return nil
}

func (q *queue) open() error {
	if err := q.reader.Open(q.batches[0], 0); err != nil {
		return err
	}
	q.reader.Next(&q.head)
	return q.reader.Err()
}

// ready reports whether there is a record than which no writer is expected to bring an older one.
func (l *lane) ready() bool {
	return len(l.heads) > 0 && l.heads[0].head.TimestampMs <= l.of.writers.markMs
}

// complete is the time up to which the reader has got all that it is to wait for. It is never before what was given out: a record
// that is out of order would wait for one that stands behind it.
func (l *lane) complete() int64 {
	until := l.of.writers.markMs
	if len(l.heads) > 0 {
		until = min(until, l.heads[0].head.TimestampMs)
	}
	return max(until, l.givenMs)
}

// take makes a batch of the oldest records, of which one is ready.
func (l *lane) take() (task.Fetched, error) {
	b := &l.of.builder
	b.Reset()
	base := l.End
	for ; l.ready() && b.Size() < laneBatchBytes; l.End++ {
		head := &l.heads[0].head
		l.givenMs = max(l.givenMs, head.TimestampMs)
		err := b.Append(head)
		if err == nil {
			err = l.pass()
		}
		if err != nil {
			return task.Fetched{}, fmt.Errorf("merge the records of %s: %w", l.Topic, err)
		}
	}
	frame, err := b.Build(0, record.CodecNone)
	if err != nil {
		return task.Fetched{}, fmt.Errorf("make a batch of %s: %w", l.Topic, err)
	}
	record.Batch(frame).SetBaseOffset(base)
	l.asked = false
	return task.Fetched{Topic: l.Topic, Batches: [][]byte{frame}, End: l.End}, nil
}

// pass drops the oldest record.
func (l *lane) pass() error {
	q := l.heads[0]
	if !q.reader.Next(&q.head) {
		if err := q.reader.Err(); err != nil {
			return err
		}
		*l.of.bytes -= int64(len(q.batches[0]))
		if q.batches[0], q.batches = nil, q.batches[1:]; len(q.batches) == 0 {
			delete(l.queues, q.writer)
			heap.Pop(&l.heads)
			return nil
		}
		if err := q.open(); err != nil {
			return err
		}
	}
	heap.Fix(&l.heads, 0)
	return nil
}

// byHead is a heap of queues: the one with the oldest record first, and of two the one of the lower partition.
type byHead []*queue

func (h byHead) Len() int      { return len(h) }
func (h byHead) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *byHead) Push(q any)   { *h = append(*h, q.(*queue)) }

func (h byHead) Less(i, j int) bool {
	a, b := h[i].head.TimestampMs, h[j].head.TimestampMs
	return a < b || a == b && h[i].writer.id.Partition < h[j].writer.id.Partition
}

func (h *byHead) Pop() any {
	last := len(*h) - 1
	q := (*h)[last]
	(*h)[last], *h = nil, (*h)[:last]
	return q
}
