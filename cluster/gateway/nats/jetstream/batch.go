package jetstream

import (
	"encoding/json"
	"strconv"
	"sync"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// batch is messages of one connection for one stream. It is the reader's until start, then the port's callback's.
type batch struct {
	flight
	p    *publisher
	size int // bytes of records and inboxes, at most

	builder   *record.Builder   // where it goes straight to the log
	proposals []stream.Proposal // where it is decided

	inboxes []byte // one behind the other
	senders []sender

	answers []byte
	out     []router.Outgoing
}

// sender is who waits for the answer to one message.
type sender struct {
	inboxEnd   int  // in batch.inboxes; where that of the one before ends, nobody waits
	repeatable bool // a second copy would be known as one
}

// Builders are apart from batches because they are large, and free again before the batch is under way.
var (
	batches  = sync.Pool{New: func() any { return new(batch) }}
	builders = sync.Pool{New: func() any { return new(record.Builder) }}
)

// noResponders is what NATS answers where nobody listens. Clients of JetStream publish again when they get it.
var noResponders = nats.AppendStatus(nil, 503, "")

func newBatch(p *publisher, st *streamView, decided bool) *batch {
	b := batches.Get().(*batch)
	b.p, b.flight = p, flight{st: st, decided: decided, done: make(chan struct{})}
	if !decided {
		b.builder = builders.Get().(*record.Builder)
		b.builder.Reset()
	}
	return b
}

func (b *batch) add(p *proposal, inbox []byte, size int) {
	if b.decided {
		b.proposals = append(b.proposals, p.owned())
	} else {
		_ = b.builder.Append(&p.Record) // refuses only beyond 2 GiB
	}
	b.size += size
	b.silent = b.silent || len(inbox) == 0
	b.inboxes = append(b.inboxes, inbox...)
	b.senders = append(b.senders, sender{len(b.inboxes), p.identified && !p.conditional() && b.st.config.DuplicateWindow > 0})
}

// charge is what the batch takes of the budgets.
func (b *batch) charge() int64 {
	return int64(max(b.size+len(b.proposals)*proposalBytes, leastBatchBytes))
}

// proposalBytes is about what a stream.Proposal and its receipt take beside the record's bytes.
const proposalBytes = 200

// start hands the batch to the port. Its charge has been taken.
func (b *batch) start() {
	s := b.p.s
	at := b.st.at(b.p.client.Who(), s.deadline())
	if b.decided {
		s.port.Publish(at, stream.Publish{Records: b.proposals}, func(a stream.Published, err error) {
			b.finish(func(i int) stream.Receipt {
				if err != nil {
					return stream.Receipt{Verdict: stream.Failed, Err: err}
				}
				return a.Receipts[i]
			})
		})
		return
	}
	// The log keeps the frame in memory for a while, so it is cut to size. Without compression there is no error.
	frame, _ := b.builder.Build(broker.FrameRoom, record.CodecNone)
	builders.Put(b.builder)
	produce := broker.Produce{Who: at.Who, Topic: at.Topic, TopicID: at.TopicID, Acks: -1, Frame: frame, Deadline: at.Deadline}
	s.port.Produce(produce, func(a broker.Produced) {
		b.finish(func(i int) stream.Receipt {
			if a.Err != nil {
				return stream.Receipt{Verdict: stream.Failed, Err: a.Err}
			}
			return stream.Receipt{Sequence: sequenceOf(a.Base + record.Offset(i))}
		})
	})
}

// finish answers all messages, and gives the charge back.
func (b *batch) finish(receipt func(i int) stream.Receipt) {
	p, charge := b.p, b.charge()
	if b.silent {
		b.countUnstored(func(i int) *apiError { r := receipt(i); return refusalOf(&r) })
	}
	close(b.done)
	b.answer(func(i int) nats.Message {
		r, start := receipt(i), len(b.answers)
		switch err := refusalOf(&r); {
		case err == nil:
			b.answers = appendReceipt(b.answers, b.st, &r)
		case err.ErrCode == errUnavailable.ErrCode && b.senders[i].repeatable:
			// It may have been appended. Only a message with an id can be sent again without a look.
			return nats.Message{Header: noResponders}
		default:
			b.answers = appendRefusal(b.answers, b.st, err)
		}
		return nats.Message{Payload: b.answers[start:]}
	})
	p.bytes.Give(charge)
	p.s.bytes.Give(charge)
}

// turnAway answers a batch that was not started: nothing was appended, so clients may publish it again.
func (b *batch) turnAway() {
	b.countUnstored(func(int) *apiError { return errUnavailable })
	b.answer(func(int) nats.Message { return nats.Message{Header: noResponders} })
}

// countUnstored tells of the refused messages that get no answer.
func (b *batch) countUnstored(refusal func(i int) *apiError) {
	begin := 0
	for i, s := range b.senders {
		if s.inboxEnd > begin {
			begin = s.inboxEnd
		} else if err := refusal(i); err != nil && err.ErrCode == errUnavailable.ErrCode {
			b.p.s.unstored(LossUnavailable)
		} else if err != nil {
			b.p.s.unstored(LossRefused)
		}
	}
}

// answer sends all answers at once, and ends the batch.
func (b *batch) answer(message func(i int) nats.Message) {
	begin := 0
	for i, s := range b.senders {
		if s.inboxEnd > begin {
			b.out = append(b.out, router.Outgoing{To: b.inboxes[begin:s.inboxEnd], Message: message(i)})
		}
		begin = s.inboxEnd
	}
	if len(b.out) > 0 {
		b.p.client.Send(b.out)
	}
	*b = batch{inboxes: b.inboxes[:0], senders: b.senders[:0], answers: b.answers[:0], out: b.out[:0]}
	batches.Put(b)
}

// appendReceipt writes the acknowledgement of a publish. No name of a stream needs an escape in JSON.
func appendReceipt(dst []byte, st *streamView, r *stream.Receipt) []byte {
	dst = append(append(append(dst, `{"stream":"`...), st.name...), `","seq":`...)
	dst = strconv.AppendUint(dst, r.Sequence, 10)
	if r.Verdict == stream.Duplicate {
		dst = append(dst, `,"duplicate":true`...)
	}
	return append(dst, '}')
}

func appendRefusal(dst []byte, st *streamView, err *apiError) []byte {
	text, _ := json.Marshal(err) // numbers and a string
	dst = append(append(dst, `{"error":`...), text...)
	return append(append(append(dst, `,"stream":"`...), st.name...), `","seq":0}`...)
}
