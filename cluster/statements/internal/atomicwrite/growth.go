package atomicwrite

// After a topic has grown, a key has another partition, and no condition there notices a writer that still knows the old count. So:
//
//   - A writer checks the count after it has read an end, and before it appends at that end (Condition.Current).
//   - Before its first read with a new count, a node moves the end of each partition with the marker of an empty transaction (Fence).
//
// An append that has passed the check was prepared before the growth. So it either precedes the marker and is read, or it misses its
// end, checks again, and starts anew. A transaction checks the count after its last batch, so the fence waits for it. Other producers
// may keep the old count for any time, so every change of a grown topic reads all partitions before it commits (Condition.Anywhere).
// A record that arrives after that read is the later write. Readers warn if they cannot tell that (source.Placement).

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

type fence struct {
	id    record.TopicID
	count int
}

// isFenced reports whether this node has fenced a topic with its present count, which it does only after a growth.
func (w *Writer) isFenced(topic broker.Topic) bool {
	stored, _ := w.fenced.Load(topic.Name)
	return stored == any(fence{topic.ID, len(topic.Partitions)})
}

// Fence is for a topic that has grown, and does nothing if this node has fenced it with this count. Errors: ErrConflict, ErrLocked.
func (w *Writer) Fence(ctx context.Context, topic broker.Topic) error {
	if w.isFenced(topic) {
		return nil
	}
	p, err := w.acquire(ctx, brief, topic)
	if err != nil {
		return err
	}
	request := broker.AddToTransaction{Who: w.who, Transactor: p.Transactor, Bump: true}
	for n := range topic.Partitions {
		request.Partitions = append(request.Partitions, broker.PartitionName{Topic: topic.Name, Partition: record.Partition(n)})
	}
	err = retry(ctx, func(deadline time.Time) error {
		request.Deadline = deadline
		refusal, err := broker.Await(ctx, func(done func(error)) { w.port.AddToTransaction(request, done) })
		return cmp.Or(err, refusal)
	})
	if err == nil {
		err = p.end(ctx, true)
	}
	if p.release(err); isLost(err) || errors.Is(err, ErrAborted) || errors.Is(err, ErrOutcomeUnknown) {
		return ErrConflict // it has no records, and can be repeated
	} else if err != nil {
		return err
	}
	if err = w.Settle(ctx, topic); err == nil {
		w.fenced.Store(topic.Name, fence{topic.ID, len(topic.Partitions)})
	}
	return err
}
