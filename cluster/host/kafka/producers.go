package kafka

import (
	"context"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/record"
)

// lingerTime is how long the producer of a finished task attempt is remembered, because its last batches may be retried.
const lingerTime = 5 * time.Minute

// producer is the idempotent producer that the cluster has issued for one task attempt.
type producer struct {
	asking turn
	is     *host.Transactor // nil until issued; guarded by the lock

	over time.Time // guarded by the port's lock; zero while the task attempt runs
}

func (p *Port) producerOf(name host.Producer) *producer {
	name.Former = 0
	if p.producers[name] == nil {
		p.producers[name] = &producer{asking: newTurn()}
	}
	return p.producers[name]
}

// deliverIdempotent sends a batch with the real producer id in place of the attempt's placeholder. The sequences are unchanged,
// because both start at 0.
func (p *Port) deliverIdempotent(ctx context.Context, s *pendingBatch) error {
	name := host.Producer{ID: s.batch.ProducerID(), Epoch: s.batch.ProducerEpoch()}
	if name.ID == record.NoProducer {
		return p.deliver(ctx, s)
	}
	p.mu.Lock()
	r := p.producerOf(name)
	p.mu.Unlock()
	if err := p.stamp(ctx, r, s.batch); err != nil {
		return err
	}
	return p.deliver(ctx, s)
}

func (p *Port) stamp(ctx context.Context, r *producer, b record.Batch) error {
	if err := r.asking.take(ctx); err != nil {
		return err
	}
	if r.is == nil {
		is, err := p.initProducer(ctx, "", 0)
		if err != nil {
			r.asking.give()
			return err
		}
		r.is = &is
	}
	is := r.is
	r.asking.give()
	b.StampProducer(is.Producer, is.Epoch, b.BaseSequence())
	return nil
}

// Forget implements host.Forgetter.
func (p *Port) Forget(name host.Producer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.producerOf(name).over = time.Now()
}

func (p *Port) sweepProducers(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.producers, func(_ host.Producer, r *producer) bool { return !r.over.IsZero() && now.Sub(r.over) > lingerTime })
}

// initProducer sends InitProducerId. With a transactional id, that fences the previous producer and waits until its transaction
// has ended.
func (p *Port) initProducer(ctx context.Context, id string, timeout time.Duration) (is host.Transactor, err error) {
	err = retry(ctx, func() error {
		req := kmsg.NewPtrInitProducerIDRequest()
		if id != "" {
			req.TransactionalID, req.TransactionTimeoutMillis = &id, int32(min(timeout.Milliseconds(), 1<<31-1))
		}
		a, err := ask[*kmsg.InitProducerIDResponse](ctx, p, anyBroker, req)
		if err != nil {
			return err
		}
		is = host.Transactor{ID: id, Producer: record.ProducerID(a.ProducerID), Epoch: record.ProducerEpoch(a.ProducerEpoch)}
		if id == "" {
			return brokerError(a.ErrorCode, nil, "get a producer id")
		}
		return brokerError(a.ErrorCode, nil, "take transactional id %q over with a timeout of %s", id, timeout)
	})
	return is, err
}
