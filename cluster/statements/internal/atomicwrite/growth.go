package atomicwrite

// After a topic has grown, a key has another partition, and no condition there notices a writer that still knows the old count. So:
//
//   - A writer checks the count after it has read an end, and before it appends at that end (Condition.Current).
//   - Before its first read with a new count, a node moves the end of each partition with the marker of an empty transaction (Fence).
//
// An append that has passed the check was prepared before the growth. So it either precedes the marker and is read, or it misses its
// end, checks again, and starts anew. A transaction checks the count after its last batch, so the fence waits for it. Other producers
// may keep the old count for minutes, and only a read of all partitions notices them (Condition.Anywhere). A record
// that it misses has no known order with the change, so readers warn (source.Placement). With LogAppendTime they would trust the
// timestamps, so the read is then never given up.

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/record"
)

// staleMetadata is how long a Kafka producer keeps a partition count by default.
const staleMetadata = 5 * time.Minute

type fence struct {
	id    record.TopicID
	count int
	at    time.Time
}

func (w *Writer) fenceOf(topic broker.Topic) (f fence, found bool) {
	stored, _ := w.fenced.Load(topic.Name)
	f, found = stored.(fence)
	return f, found && f.id == topic.ID && f.count == len(topic.Partitions)
}

// mayHaveOldWriters reports whether producers may still place keys as before the topic has grown.
func (w *Writer) mayHaveOldWriters(topic broker.Topic) bool {
	f, found := w.fenceOf(topic)
	return found && (time.Since(f.at) < staleMetadata || topic.Config.LogAppendTime)
}

// Fence is for a topic that has grown, and does nothing if this node has fenced it with this count. Errors: ErrConflict, ErrLocked.
func (w *Writer) Fence(ctx context.Context, topic broker.Topic) error {
	if _, found := w.fenceOf(topic); found {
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
		w.fenced.Store(topic.Name, fence{topic.ID, len(topic.Partitions), time.Now()})
	}
	return err
}
