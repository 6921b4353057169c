package atomicwrite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

const (
	maxIdleProducers = 64
	// maxTopics bounds the topics whose sequence numbers a producer keeps.
	maxTopics = 1024
)

// producerKind separates producers by the timeout of their transactions, which is fixed when they get their id.
type producerKind int

const (
	idempotent producerKind = iota // it has no transactions
	brief
	lengthy
	producerKinds
)

var transactionTimeouts = [producerKinds]time.Duration{brief: 15 * time.Second, lengthy: lengthyTimeout}

// ErrAborted means that a transaction was aborted, or that a partition has forgotten its producer. Nothing is committed.
var ErrAborted = errors.New("the statement's transaction has timed out or was aborted")

// producer serves one statement at a time, and has at most one batch in flight for each partition.
type producer struct {
	*Writer
	broker.Transactor
	kind      producerKind
	sequences map[record.TopicID][]record.Sequence // the next of each partition; nil: it needs a new epoch
	topic     broker.Topic                         // of the statement
}

// acquire returns a producer that needs release.
func (w *Writer) acquire(ctx context.Context, kind producerKind, topic broker.Topic) (p *producer, err error) {
	select {
	case p = <-w.idle[kind]:
	default:
	}
	// At its last epoch a transactional id gets another producer id, after which no other node could identify the former one.
	if p == nil || p.Epoch > math.MaxInt16/2 {
		if p = (&producer{Writer: w, kind: kind}); kind != idempotent {
			p.ID = w.prefix + strconv.FormatUint(w.numbers.Add(1), 10)
		}
	}
	mayWrap := func(s record.Sequence) bool { return s > math.MaxInt32/2 }
	if p.sequences == nil || len(p.sequences) > maxTopics || slices.ContainsFunc(p.sequences[topic.ID], mayWrap) {
		if err := p.init(ctx); err != nil {
			p.release(err)
			return nil, fmt.Errorf("get a producer id: %w", err)
		}
	}
	known := p.sequences[topic.ID]
	p.topic, p.sequences[topic.ID] = topic, append(known, make([]record.Sequence, max(0, len(topic.Partitions)-len(known)))...)
	return p, nil
}

func (p *producer) init(ctx context.Context) error {
	request := broker.InitProducer{Who: p.who, ID: record.NoProducer, Epoch: -1}
	if p.kind != idempotent {
		request.TransactionalID, request.Timeout = new(p.ID), transactionTimeouts[p.kind]
	}
	return retry(ctx, func(deadline time.Time) error {
		request.Deadline = deadline
		a, err := broker.Await(ctx, func(done func(broker.InitedProducer)) { p.port.InitProducer(request, done) })
		if err = cmp.Or(err, a.Err); err == nil {
			p.Producer, p.Epoch, p.sequences = a.ID, a.Epoch, map[record.TopicID][]record.Sequence{}
			if p.kind != idempotent {
				p.isWriter.Store(a.ID, true)
			}
		}
		return err
	})
}

// release takes the error that leaves the producer's state in doubt, or nil.
func (p *producer) release(doubt error) {
	if p.topic = (broker.Topic{}); doubt != nil {
		p.sequences = nil
	}
	select {
	case p.idle[p.kind] <- p:
	default:
	}
}

// send appends a batch, at an offset unless that is nil, and returns its base offset. A partition answers a repeated batch as it
// did the first, before it looks at the condition. Errors: fault.ConditionFailed and ErrAborted, if it will never be appended.
func (p *producer) send(ctx context.Context, b batch, at *record.Offset) (base record.Offset, err error) {
	next := &p.sequences[p.topic.ID][b.partition]
	if stamped := record.Batch(b.frame[broker.FrameRoom:]); p.kind == idempotent {
		stamped.StampProducer(p.Producer, p.Epoch, *next)
	} else {
		stamped.StampTransactional(p.Producer, p.Epoch, *next)
	}
	unsure := false
	err = retry(ctx, func(deadline time.Time) (err error) {
		base, err = p.produce(ctx, b, at, deadline)
		switch {
		case unsure && errors.Is(err, fault.ConditionFailed) && p.kind == idempotent:
			return p.findAt(ctx, b.partition, *at, *next, &unsure)
		case err != nil && !unapplied.Is(err) && (mayPass(err) || ctx.Err() != nil || fault.CodeOf(err) == fault.Unknown):
			unsure = true
		}
		return err
	})
	switch {
	case err == nil:
		*next += record.Sequence(b.count)
		if at != nil {
			base = *at
		}
		return base, nil
	case unsure && p.kind == idempotent:
		return 0, outcomeUnknown(err)
	case unsure && errors.Is(err, fault.ConditionFailed), isLost(err): // the abort settles what an earlier attempt has done
		return 0, ErrAborted
	}
	return 0, err
}

func (p *producer) produce(ctx context.Context, b batch, at *record.Offset, deadline time.Time) (record.Offset, error) {
	request := broker.Produce{
		Who: p.who, Topic: p.topic.Name, TopicID: p.topic.ID, Partition: b.partition, Acks: -1, Frame: slices.Clone(b.frame),
		Deadline: deadline, TransactionalID: p.ID, Enlist: p.kind != idempotent,
	}
	if at != nil {
		request.ExpectEnd = new(*at)
	}
	a, err := broker.Await(ctx, func(done func(broker.Produced)) { p.port.Produce(request, done) })
	return a.Base, cmp.Or(err, a.Err)
}

// findAt returns nil if an attempt without a response has appended its batch. A failed condition does not rule that out, since it may
// come from a deposed leader. Only the batch that is committed at the offset does.
func (p *producer) findAt(ctx context.Context, partition record.Partition, at record.Offset, sequence record.Sequence, unsure *bool) error {
	var outcome error = fault.New(fault.RequestTimedOut, "offset %d of %s/%d is not committed yet", at, p.topic.Name, partition)
	tail := tail{Writer: p.Writer, topic: p.topic, partition: partition, next: at}
	err := tail.fetch(ctx, at+1, func(b record.Batch) error {
		switch {
		case b.BaseOffset() != at:
			outcome = fault.New(fault.OffsetOutOfRange, "offset %d of %s/%d is compacted", at, p.topic.Name, partition)
		case b.ProducerID() == p.Producer && b.BaseSequence() == sequence:
			outcome = nil
		default:
			outcome, *unsure = fault.New(fault.ConditionFailed, "another batch has offset %d", at), false
		}
		return nil
	})
	return cmp.Or(err, outcome)
}

func isLost(err error) bool {
	return err != nil && slices.Contains([]fault.Code{
		fault.UnknownProducer, fault.OutOfOrderSequence, fault.InvalidProducerEpoch, fault.ProducerFenced, fault.InvalidTransactionState,
		fault.InvalidProducerIDMapping,
	}, fault.CodeOf(err))
}

// finish releases the producer of a statement that has ended with err, and returns the statement's outcome. It commits or aborts
// a transaction.
func (p *producer) finish(ctx context.Context, err error) error {
	var doubt error
	switch {
	case p.kind == idempotent:
		if !errors.Is(err, ErrConflict) && !errors.Is(err, errBusy) {
			doubt = err
		}
	case err == nil && ctx.Err() == nil:
		err = p.end(ctx, true)
		doubt = err
	default:
		err = cmp.Or(err, context.Cause(ctx))
		limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), attemptTimeout)
		defer cancel()
		doubt = p.end(limited, false) // otherwise the timeout or the next epoch aborts it
	}
	p.release(doubt)
	return err
}

// end returns when the markers are written, so that the next statement sees the outcome.
func (p *producer) end(ctx context.Context, commit bool) error {
	request := broker.EndTransaction{Who: p.who, Transactor: p.Transactor, Commit: commit, Bump: true, Await: true}
	attempts := 0
	err := retry(ctx, func(deadline time.Time) error {
		attempts++
		request.Deadline = deadline
		a, err := broker.Await(ctx, func(done func(broker.EndedTransaction)) { p.port.EndTransaction(request, done) })
		if err = cmp.Or(err, a.Err); err == nil && (a.Producer != p.Producer || a.Epoch != p.Epoch) {
			p.Producer, p.Epoch = a.Producer, a.Epoch
			clear(p.sequences)
		}
		return err
	})
	switch {
	case err == nil:
		return nil
	case attempts == 1 && isLost(err):
		return ErrAborted
	}
	return outcomeUnknown(err)
}
