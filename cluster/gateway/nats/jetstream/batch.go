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

// batch is messages from one connection to one stream. The reader owns it until start, and the broker's callback afterwards.
type batch struct {
	flight
	p    *publisher
	size int // bytes of records and inboxes, at most

	builder   *record.Builder   // if it is appended directly to the log
	proposals []stream.Proposal // if it is checked against the stream's index

	atomicID string   // if the proposals are an atomic batch. Only its commit has a sender.
	fast     fastPart // its senders have no inboxes

	inboxes []byte // concatenated
	senders []sender

	answers []byte
	out     []router.Outgoing
}

// sender is where the response to one message goes.
type sender struct {
	inboxEnd   int  // in batch.inboxes; equal to the previous one if there is no reply subject
	repeatable bool // a second copy would be deduplicated
}

// Builders are pooled separately from batches because they are large, and are free again before the batch is in flight.
var (
	batches  = sync.Pool{New: func() any { return new(batch) }}
	builders = sync.Pool{New: func() any { return new(record.Builder) }}
)

// noResponders is the NATS status for a subject without subscribers. JetStream clients retry a publish that gets it.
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
		_ = b.builder.Append(&p.Record) // fails only beyond 2 GiB
	}
	b.size += size
	b.silent = b.silent || len(inbox)+len(b.fast.inbox) == 0
	b.inboxes = append(b.inboxes, inbox...)
	b.senders = append(b.senders, sender{len(b.inboxes), p.identified && !p.conditional() && b.st.config.DuplicateWindow > 0})
}

// charge returns what the batch costs the budgets.
func (b *batch) charge() int64 {
	return int64(max(b.size+len(b.proposals)*proposalBytes, minBatchBytes))
}

// proposalBytes is the approximate size of a stream.Proposal and its receipt, excluding the record's bytes.
const proposalBytes = 200

// start passes the batch to the broker. Its charge has been reserved.
func (b *batch) start() {
	s := b.p.s
	at := b.st.at(b.p.client.Who(), s.deadline())
	if b.decided {
		s.port.Publish(at, stream.Publish{Records: b.proposals, Coupling: b.coupling()}, func(a stream.Published, err error) {
			b.finish(func(i int) stream.Receipt {
				if err != nil {
					return stream.Receipt{Verdict: stream.Failed, Err: err}
				}
				return a.Receipts[len(a.Receipts)-len(b.senders)+i]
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

func (b *batch) coupling() stream.Coupling {
	switch {
	case b.atomicID != "":
		return stream.Atomic
	case b.fast.fastBatch != nil && !b.fast.gapsOK:
		return stream.UntilRejected
	}
	return stream.Independent
}

// finish responds to all messages, and releases the charge.
func (b *batch) finish(receipt func(i int) stream.Receipt) {
	p, charge := b.p, b.charge()
	if b.fast.fastBatch != nil {
		b.concludeFast(receipt)
	} else if b.silent {
		b.countUnstored(func(i int) *apiError { r := receipt(i); return receiptError(&r) })
	}
	close(b.done)
	b.answer(func(i int) nats.Message {
		r, start := receipt(i), len(b.answers)
		switch err := receiptError(&r); {
		case err == nil && b.atomicID != "":
			b.answers = appendBatchReceipt(b.answers, b.st, &r, b.atomicID, uint64(len(b.proposals)))
		case err == nil:
			b.answers = appendReceipt(b.answers, b.st, &r)
		case err.ErrCode == errUnavailable.ErrCode && b.senders[i].repeatable:
			// It may have been appended. Only a message with an ID can safely be sent again.
			return nats.Message{Header: noResponders}
		default:
			b.answers = appendError(b.answers, b.st, err)
		}
		return nats.Message{Payload: b.answers[start:]}
	})
	p.account.Give(charge)
	p.bytes.Give(charge)
	p.s.bytes.Give(charge)
}

// rejectUnstarted rejects a batch that was not started. Nothing was appended, so clients may publish it again.
func (b *batch) rejectUnstarted() {
	if b.fast.fastBatch != nil {
		b.concludeFast(func(int) stream.Receipt { return stream.Receipt{Verdict: stream.Failed, Err: errUnavailable} })
	} else {
		b.countUnstored(func(int) *apiError { return errUnavailable })
	}
	b.answer(func(int) nats.Message { return nats.Message{Header: noResponders} })
}

// countUnstored reports the rejected messages that have no reply subject.
func (b *batch) countUnstored(refusal func(i int) *apiError) {
	begin := 0
	for i, s := range b.senders {
		if s.inboxEnd > begin {
			begin = s.inboxEnd
		} else if err := refusal(i); err != nil {
			b.p.s.unstored(lossOf(err))
		}
	}
}

func lossOf(err *apiError) Loss {
	if err.ErrCode == errUnavailable.ErrCode {
		return LossUnavailable
	}
	return LossRefused
}

// answer sends all responses at once, and recycles the batch.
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
	b.recycle()
}

func (b *batch) recycle() {
	*b = batch{inboxes: b.inboxes[:0], senders: b.senders[:0], answers: b.answers[:0], out: b.out[:0]}
	batches.Put(b)
}

// appendReceipt writes the acknowledgement of a publish. Stream names never need escaping in JSON.
func appendReceipt(dst []byte, st *streamView, r *stream.Receipt) []byte {
	dst = append(append(append(dst, `{"stream":"`...), st.name...), `","seq":`...)
	dst = strconv.AppendUint(dst, r.Sequence, 10)
	if r.Verdict == stream.Duplicate {
		dst = append(dst, `,"duplicate":true`...)
	}
	if r.Total != "" {
		dst = append(append(append(dst, `,"val":"`...), r.Total...), '"')
	}
	return append(dst, '}')
}

// appendBatchReceipt writes the acknowledgement of a batch of count messages, from the receipt of its last.
func appendBatchReceipt(dst []byte, st *streamView, r *stream.Receipt, id string, count uint64) []byte {
	quoted, _ := json.Marshal(id) // a string
	dst = appendReceipt(dst, st, r)
	dst = append(append(append(dst[:len(dst)-1], `,"batch":`...), quoted...), `,"count":`...)
	return append(strconv.AppendUint(dst, count, 10), '}')
}

func appendError(dst []byte, st *streamView, err *apiError) []byte {
	text, _ := json.Marshal(err) // numbers and a string
	dst = append(append(dst, `{"error":`...), text...)
	return append(append(append(dst, `,"stream":"`...), st.name...), `","seq":0}`...)
}
