package client

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

const (
	takeWait   = 30 * time.Second       // the wait of one request; Take then sends another
	takeMargin = 100 * time.Millisecond // Take stops waiting this long before its deadline, so that no record is delivered too late
)

// Taken is a record that a worker has taken from a queue. The worker owns its bytes. Unless it is settled within AckWait, by Ack,
// Later, Reject or Release, it is redelivered. These methods block until the outcome is durable, and may be repeated; they have
// no effect on a record that is done.
type Taken struct {
	QueueDelivery
	q       *Queue
	told    atomic.Bool // an outcome that ends the delivery was sent
	settled atomic.Bool // that outcome is stored
}

// Take returns between one and most records, all from one partition and about 1 MiB at most in total. Partitions take turns. It
// blocks until there is a record, the client is closed, or ctx ends, in which case it returns ctx.Err(). Take no more records
// than can be processed within the ack wait.
func (q *Queue) Take(ctx context.Context, most int) ([]*Taken, error) {
	for {
		last := waitWithin(ctx) == 0
		taken, err := q.take(ctx, most, true)
		if len(taken) > 0 {
			return taken, nil
		}
		if err == nil && last {
			<-ctx.Done()
		}
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			return nil, err
		}
	}
}

// TryTake is Take without waiting: it returns no records if no partition has a record to deliver now.
func (q *Queue) TryTake(ctx context.Context, most int) ([]*Taken, error) {
	return q.take(ctx, most, false)
}

func (q *Queue) take(ctx context.Context, most int, wait bool) ([]*Taken, error) {
	if most < 1 {
		return nil, fault.New(fault.InvalidRequest, "%d records cannot be taken from queue %q", most, q.name.Name).
			WithHint("take at least one")
	}
	var got []QueueDelivery
	err := q.c.callQueues(ctx, func(ctx context.Context, t QueueTransport) (err error) {
		r := TakeRequest{QueueName: q.name, MaxRecords: most}
		if wait {
			r.MaxWait = waitWithin(ctx)
		}
		got, err = t.Take(ctx, r)
		return err
	})
	if err != nil {
		return nil, err
	}
	taken := make([]*Taken, len(got))
	for i := range got {
		taken[i] = &Taken{QueueDelivery: got[i], q: q}
	}
	return taken, nil
}

// waitWithin returns how long one request may wait.
func waitWithin(ctx context.Context) time.Duration {
	if deadline, ok := ctx.Deadline(); ok {
		return wholeMs(min(max(time.Until(deadline), takeMargin)-takeMargin, takeWait))
	}
	return takeWait
}

// Ack acknowledges the record. Once it has returned nil, the record is never redelivered.
func (t *Taken) Ack(ctx context.Context) error { return t.q.Ack(ctx, t) }

// Later redelivers the record after a delay (a negative acknowledgement), or gives it up if this was its last delivery.
func (t *Taken) Later(ctx context.Context, delay time.Duration) error {
	return t.q.settle(ctx, Settlement{Outcome: OutcomeLater, Delay: wholeMs(delay)}, t)
}

// Working restarts the record's ack wait. It does not wait for the disk.
func (t *Taken) Working(ctx context.Context) error {
	return t.q.settle(ctx, Settlement{Outcome: OutcomeWorking}, t)
}

// Reject gives the record up now. A queue with a dead-letter topic writes a copy there, with up to 256 bytes of the reason in the
// header record.HeaderDeadReason.
func (t *Taken) Reject(ctx context.Context, reason string) error {
	return t.q.settle(ctx, Settlement{Outcome: OutcomeReject, Reason: reason}, t)
}

// Release returns the record unprocessed: it is redelivered at once, and this delivery is not counted.
func (t *Taken) Release(ctx context.Context) error { return t.q.Release(ctx, t) }

// Ack acknowledges records of this queue with one wait for the disk. After an error some of them may be acknowledged.
func (q *Queue) Ack(ctx context.Context, taken ...*Taken) error {
	return q.settle(ctx, Settlement{Outcome: OutcomeAck}, taken...)
}

// Release returns records of this queue unprocessed; see Taken.Release.
func (q *Queue) Release(ctx context.Context, taken ...*Taken) error {
	return q.settle(ctx, Settlement{Outcome: OutcomeRelease}, taken...)
}

// settleRecords is how many outcomes go into one request.
const settleRecords = 10_000

// settle gives all records the same outcome.
func (q *Queue) settle(ctx context.Context, s Settlement, taken ...*Taken) error {
	for _, t := range taken {
		if t == nil || t.q == nil || t.q.name != q.name {
			return fault.New(fault.InvalidRequest, "a record was not taken from queue %q of topic %q", q.name.Name, q.name.Topic).
				WithHint("settle it with the queue that it came from")
		}
	}
	for len(taken) > 0 {
		r := SettleRequest{QueueName: q.name, TopicID: taken[0].TopicID}
		for _, t := range taken[:min(len(taken), settleRecords)] {
			if t.TopicID != r.TopicID {
				break
			}
			s.Partition, s.Offset, s.Deliveries = t.Partition, t.Offset, t.Deliveries
			r.Settlements = append(r.Settlements, s)
			if s.Outcome != OutcomeWorking {
				t.told.Store(true)
			}
		}
		if err := q.c.callQueues(ctx, func(ctx context.Context, t QueueTransport) error { return t.Settle(ctx, r) }); err != nil {
			return err
		}
		for _, t := range taken[:len(r.Settlements)] {
			if s.Outcome != OutcomeWorking {
				t.settled.Store(true)
			}
		}
		taken = taken[len(r.Settlements):]
	}
	return nil
}
