package host

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// output is the idempotent producer of a task attempt (KIP-98): the task's producer id with this attempt's epoch. The core has
// one batch per partition in flight, so sequence numbers advance only when a batch is acknowledged. A batch that fails
// permanently leaves no gap, and a retried batch keeps its sequence number.
//
// Only Send reads next; a sequence number in it belongs to the batch in flight. The end of a transaction resets nextWithin, and
// the core sends no transactional batch meanwhile.
type output struct {
	producer Producer
	next     map[Partition]*record.Sequence

	transactor atomic.Pointer[Transactor] // the transactional producer; nil without transactions
	nextWithin map[Partition]*record.Sequence
	open       atomic.Bool   // its transaction may be open
	ending     bool          // the offsets have been added to it
	early      *earlyOffsets // until the task commits
}

func newOutput(p Producer) *output {
	return &output{producer: p, next: map[Partition]*record.Sequence{}, nextWithin: map[Partition]*record.Sequence{}}
}

// Send implements task.Ports. The batch is stamped with the task's producer, so that a retry cannot write it twice.
func (p *taskPorts) Send(id task.ID, s task.Send, done func(task.Sent)) {
	to := Partition{s.Topic, s.Partition}
	sequences, within := p.out.next, (*Transactor)(nil)
	if s.Within {
		sequences, within = p.out.nextWithin, p.out.transactor.Load()
		p.out.open.Store(true)
	}
	if sequences[to] == nil {
		sequences[to] = new(record.Sequence)
	}
	t := &sending{
		p: p, id: id, to: to, next: sequences[to], s: s, within: within,
		until: p.h.c.Now().Add(taskSendTime), done: done,
	}
	t.stamp()
	t.try()
}

// sendBackoff follows a failed produce request. All tasks that write to a partition lose its leader together.
var sendBackoff = backoff.Policy{Min: minSendBackoff, Max: maxSendBackoff, Jitter: 0.2}

// sending is one batch in flight.
type sending struct {
	p             *taskPorts
	id            task.ID
	to            Partition
	next          *record.Sequence
	s             task.Send
	within        *Transactor
	sequenceReset bool // the partition had expired the producer, so sequence numbers restart
	until         time.Time
	retries       int
	done          func(task.Sent)
}

// stamp writes producer and sequence into the batch.
func (t *sending) stamp() {
	if t.within != nil {
		t.s.Batch().StampTransactional(t.within.Producer, t.within.Epoch, *t.next)
		return
	}
	t.s.Batch().StampProducer(t.p.out.producer.ID, t.p.out.producer.Epoch, *t.next)
}

// sent advances the sequence number past the batch.
func (t *sending) sent(base record.Offset) {
	*t.next = t.next.Plus(int32(t.s.Records))
	t.done(task.Sent{Seq: t.s.Seq, Base: base})
}

// try sends a copy, because the leader writes into what it is given.
func (t *sending) try() {
	batch := Produce{Partition: t.to, Frame: append([]byte(nil), t.s.Frame...)}
	if t.within != nil {
		batch.TransactionalID = t.within.ID
	} else if ids := topicIDsOf(t.p.ctx); ids != nil {
		batch.TopicID = ids(t.to.Topic)
	}
	t.p.port.Produce(t.p.who, batch, t.p.deadline(), func(a Produced) {
		switch {
		case a.Err == nil:
			t.sent(a.Base)
		case fault.CodeOf(a.Err) == fault.DuplicateSequence:
			t.sent(task.NoBase)
		case outOfSequence(fault.CodeOf(a.Err)) && !t.sequenceReset:
			// All earlier batches are acknowledged, so the partition has expired the producer: it wrote nothing for days, or the
			// topic was recreated.
			t.sequenceReset, *t.next = true, 0
			t.stamp()
			t.try()
		default:
			t.again(a.Err)
		}
	})
}

func outOfSequence(c fault.Code) bool {
	return c == fault.OutOfOrderSequence || c == fault.UnknownProducer
}

// again retries the batch with backoff, unless the error is permanent, the time is up or the task attempt has ended.
func (t *sending) again(err error) {
	if !t.shouldRetry(err) {
		t.p.countFenced(t.id, "write", err)
		t.done(task.Sent{Seq: t.s.Seq, Err: err})
		return
	}
	delay := sendBackoff.Delay(t.retries)
	t.retries++
	time.AfterFunc(delay, t.try)
}

// shouldRetry reports whether to retry after err. A full disk is retried without a time limit, because a task that gave up would
// not restart by itself when there is room. So are a shortage of memory, and an unavailable coordinator, whose disk may be the full one.
func (t *sending) shouldRetry(err error) bool {
	code := fault.CodeOf(err)
	if !code.Retryable() || code == fault.Closing || t.p.ctx.Err() != nil {
		return false
	}
	awaitsRoom := code == fault.DiskFull || code == fault.ThrottlingQuotaExceeded || code == fault.CoordinatorNotAvailable
	return awaitsRoom || t.p.h.c.Now().Before(t.until)
}
