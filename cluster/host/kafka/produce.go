package kafka

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// maxRequestBytes limits a produce request that has more than one batch.
const maxRequestBytes = 1 << 20

// Produce implements host.Records. Outside transactions, a batch's producer id is only a placeholder: it is replaced with one
// that the cluster has issued.
func (p *Port) Produce(_ caller.Who, b host.Produce, deadline time.Time, done func(host.Produced)) {
	p.start(deadline, func(ctx context.Context) {
		if len(b.Frame) < state.FrameRoom+record.HeaderSize {
			done(host.Produced{Err: fault.New(fault.InvalidRecord, "the frame for %s holds no batch", nameOf(b.Partition))})
			return
		}
		s := &pendingBatch{to: b.Partition, batch: b.Frame[state.FrameRoom:], transaction: b.TransactionalID, answered: make(chan struct{}, 1)}
		var err error
		switch {
		case s.transaction == "":
			err = p.deliverIdempotent(ctx, s)
		case p.bumps:
			err = p.deliver(ctx, s)
		default:
			err = p.deliverEnlisted(ctx, s)
		}
		done(host.Produced{Base: s.base, Err: err})
	})
}

// pendingBatch is a batch being produced.
type pendingBatch struct {
	to          host.Partition
	batch       record.Batch
	transaction string
	answered    chan struct{} // signalled after each attempt

	ctx  context.Context // of its call
	base record.Offset
	err  error
}

func (p *Port) deliver(ctx context.Context, s *pendingBatch) error {
	s.ctx = ctx
	return retry(ctx, func() error {
		return p.withLeader(ctx, s.to, func(broker int32) error {
			p.sender(broker).add(s)
			<-s.answered
			return s.err
		})
	})
}

// sender multiplexes the batches for one broker onto its lanes: a free lane takes all queued batches that fit into one request.
type sender struct {
	p      *Port
	broker int32

	mu       sync.Mutex
	queue    []*pendingBatch // a task has at most one batch in flight per partition
	busy     [lanes]bool
	starting bool // a lane is about to take the queue
}

func (p *Port) sender(broker int32) *sender {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.senders[broker] == nil {
		p.senders[broker] = &sender{p: p, broker: broker}
	}
	return p.senders[broker]
}

// add is called on a goroutine that Close waits for.
func (o *sender) add(s *pendingBatch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queue = append(o.queue, s)
	o.dispatch()
}

func (o *sender) dispatch() {
	if lane := slices.Index(o.busy[:], false); lane >= 0 && !o.starting && len(o.queue) > 0 {
		o.busy[lane], o.starting = true, true
		o.p.work.Go(func() {
			if parcels := o.take(); len(parcels) > 0 {
				o.send(lane, parcels)
			}
			o.mu.Lock()
			defer o.mu.Unlock()
			o.busy[lane] = false
			o.dispatch()
		})
	}
}

// take returns the batches for one request: one per partition, and all from the same transaction or from none. Batches past their
// deadline are not sent.
func (o *sender) take() (parcels []*pendingBatch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	size, taken := 0, map[host.Partition]bool{}
	o.queue = slices.DeleteFunc(o.queue, func(s *pendingBatch) bool {
		if err := s.ctx.Err(); err != nil {
			s.err = requestError(err, "write to "+nameOf(s.to))
			s.answered <- struct{}{}
			return true
		}
		if len(parcels) > 0 && (taken[s.to] || size+len(s.batch) > maxRequestBytes || !s.goesWith(parcels[0])) {
			return false
		}
		parcels, size, taken[s.to] = append(parcels, s), size+len(s.batch), true
		return true
	})
	o.starting = false
	o.dispatch()
	return parcels
}

func (s *pendingBatch) goesWith(o *pendingBatch) bool {
	return s.transaction == o.transaction &&
		(s.transaction == "" || s.batch.ProducerID() == o.batch.ProducerID() && s.batch.ProducerEpoch() == o.batch.ProducerEpoch())
}

func (o *sender) send(lane int, parcels []*pendingBatch) {
	ctx, req := parcels[0].ctx, kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, millisLeft(ctx)
	if id := parcels[0].transaction; id != "" {
		req.TransactionID = &id
	}
	for _, s := range parcels {
		i := slices.IndexFunc(req.Topics, func(t kmsg.ProduceRequestTopic) bool { return t.Topic == s.to.Topic })
		if i < 0 {
			i, req.Topics = len(req.Topics), append(req.Topics, kmsg.ProduceRequestTopic{Topic: s.to.Topic})
		}
		req.Topics[i].Partitions = append(req.Topics[i].Partitions,
			kmsg.ProduceRequestTopicPartition{Partition: int32(s.to.Number), Records: s.batch})
	}
	resp, err := askOn[*kmsg.ProduceResponse](ctx, o.p.clients.all[lane], o.broker, req)
	for _, s := range parcels {
		s.err = err
		if err == nil {
			s.distribute(resp)
		}
		s.answered <- struct{}{}
	}
}

func (s *pendingBatch) distribute(resp *kmsg.ProduceResponse) {
	for _, t := range resp.Topics {
		if t.Topic != s.to.Topic {
			continue
		}
		for _, a := range t.Partitions {
			if a.Partition != int32(s.to.Number) {
				continue
			}
			s.base = record.Offset(a.BaseOffset)
			if a.ErrorCode != 0 {
				s.err = brokerError(a.ErrorCode, a.ErrorMessage, "write %d bytes to %s", len(s.batch), nameOf(s.to))
			}
			return
		}
	}
	s.err = missingInResponse("partition " + nameOf(s.to))
}
