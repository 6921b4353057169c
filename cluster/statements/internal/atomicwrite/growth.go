package atomicwrite

// After a topic has grown, a key has another partition, and no condition there notices a writer that still knows the old count. So:
//
//   - A writer checks the count after it has read an end, and before it appends at that end (Condition.Current).
//   - Before its first read with a new count, a node moves the end of each partition with the marker of an empty transaction (Fence).
//
// An append that has passed the check was prepared before the growth. So it either precedes the marker and is read, or it misses its
// end, checks again, and starts anew.

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// Fence is for a topic that has grown, and does nothing if this node has fenced it with this count. Errors: ErrConflict, ErrLocked.
func (w *Writer) Fence(ctx context.Context, topic broker.Topic) error {
	type counted struct {
		id    record.TopicID
		count int
	}
	now := counted{topic.ID, len(topic.Partitions)}
	if fenced, _ := w.fenced.Load(topic.Name); fenced == now {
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
	if p.release(err); isLost(err) || errors.Is(err, errProducerLost) || errors.Is(err, ErrOutcomeUnknown) {
		return ErrConflict // it has no records, and can be repeated
	} else if err != nil {
		return err
	}
	ends, err := w.ends(ctx, topic, false)
	if err == nil {
		err = w.AwaitStable(ctx, topic, ends, lockTimeout)
	}
	if err == nil {
		w.fenced.Store(topic.Name, now)
	}
	return err
}
