package jetstream

// A fast batch is a sequence of any length whose messages are stored as they come, and acknowledged together. Each reply subject says
// what its message is:
//
//	PREFIX.ID.FLOW.GAPS.SEQUENCE.OPERATION.$FI
//
// The messages take the paths of other publishes, in consecutive parts. Only one part is in flight, so nothing is stored after a rejected
// message if the client has asked for that.

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"strconv"

	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// fastBatchSuffix ends the reply subject of a message that belongs to a fast batch.
const fastBatchSuffix = ".$FI"

// How many messages one acknowledgement covers.
const (
	defaultFlow = 10
	maxFlow     = 500
)

// The errors of a fast batch.
var (
	errNoFastBatches   = &apiError{400, 10205, "batch publish is disabled"}
	errFastPattern     = &apiError{400, 10206, "batch publish pattern is invalid"}
	errFastID          = &apiError{400, 10207, "batch publish ID is invalid"}
	errUnknownBatch    = &apiError{400, 10208, "batch publish ID unknown"}
	errManyFastBatches = &apiError{429, 10211, "batch publish too many inflight"}
)

// fastOperation is numbered as in the reply subject.
type fastOperation uint64

const (
	fastStart fastOperation = iota
	fastAppend
	fastCommit
	fastCommitWithoutMessage
	fastPing // asks for the last acknowledgement again; its sequence is that of the last message
)

// fastStep is a parsed reply subject.
type fastStep struct {
	id        []byte
	flow      uint64
	gapsOK    bool
	sequence  uint64
	operation fastOperation
}

func parseFastStep(reply []byte) (s fastStep, ok bool) {
	rest := bytes.TrimSuffix(reply, []byte(fastBatchSuffix))
	var tokens [5][]byte
	for i := len(tokens) - 1; i >= 0; i-- {
		dot := bytes.LastIndexByte(rest, '.')
		if dot < 0 {
			return s, false
		}
		rest, tokens[i] = rest[:dot], rest[dot+1:]
	}
	s = fastStep{id: tokens[0], flow: defaultFlow, gapsOK: string(tokens[2]) == "ok"}
	if flow, err := strconv.ParseUint(string(tokens[1]), 10, 64); err == nil && flow > 0 {
		s.flow = min(flow, maxFlow)
	}
	sequence, err := strconv.ParseUint(string(tokens[3]), 10, 64)
	if err != nil || sequence == 0 || sequence == math.MaxUint64 || !s.gapsOK && string(tokens[2]) != "fail" {
		return s, false
	}
	operation, err := strconv.ParseUint(string(tokens[4]), 10, 64)
	switch s.sequence, s.operation = sequence, fastOperation(operation); s.operation {
	case fastStart:
		return s, err == nil && sequence == 1
	case fastAppend, fastCommitWithoutMessage:
		return s, sequence > 1
	}
	return s, s.operation <= fastPing
}

// fastBatch is an open fast batch.
type fastBatch struct {
	id     string
	flow   uint64
	gapsOK bool

	received uint64        // the sequence of the last message
	inFlight chan struct{} // closed when the last part that was sent has its outcome; nil before the first
	orphaned bool          // its connection has ended, and a part was dropped

	// The part in flight owns these, and otherwise the reader.
	settled      uint64 // the messages up to it have their outcomes
	acknowledged uint64
	lastStored   uint64 // a sequence of the stream
	ended        bool
}

// fastPart is the consecutive messages of a fast batch that one batch of the publisher has.
type fastPart struct {
	*fastBatch // nil for other publishes
	first      uint64
	commits    bool   // with its last message
	inbox      []byte // of its last message
}

// addFast handles the parsed message of a fast batch.
func (p *publisher) addFast(st *streamView, reply, inbox []byte) *apiError {
	step, ok := parseFastStep(reply)
	switch {
	case !st.config.AllowBatched:
		return errNoFastBatches
	case !ok:
		return errFastPattern
	case len(step.id) > maxBatchIDBytes:
		return errFastID
	}
	key := batchKey{topic: st.topic.ID, id: string(step.id), fast: true}
	o := p.resumeBatch(key)
	if o != nil && step.sequence == 1 && p.settle(o.fast) && o.fast.ended { // the client uses the id of a failed batch again
		p.endBatch(key)
		o = nil
	}
	if o == nil {
		if step.sequence != 1 || step.operation == fastPing {
			return errUnknownBatch
		}
		if o = p.beginBatch(key); o == nil {
			return errManyFastBatches
		}
		o.fast = &fastBatch{id: key.id, flow: step.flow, gapsOK: step.gapsOK}
	}
	if !p.next.takeRequiredLevel() {
		p.endBatch(key)
		return errRequiredLevel
	}
	if p.continueFast(st, o.fast, step, inbox) {
		o.suspend()
	} else {
		p.endBatch(key)
	}
	return nil
}

// continueFast carries out a step, and reports whether the batch stays open.
func (p *publisher) continueFast(st *streamView, f *fastBatch, step fastStep, inbox []byte) bool {
	to := fastResponder{p, st, f, inbox}
	if regular := step.sequence == f.received+1 && step.operation <= fastCommit; !regular {
		if !p.settle(f) || f.ended || !to.checkOrder(step) {
			return false
		}
		switch step.operation {
		case fastPing:
			to.acknowledge()
			return true
		case fastCommitWithoutMessage:
			to.end(f.received)
			return false
		}
	}
	f.received = step.sequence
	commits := step.operation == fastCommit
	if step.sequence == 1 && !commits {
		to.acknowledge()
	}
	if err := p.next.applyHeaders(st); err != nil {
		if p.settle(f) && !f.ended {
			to.reject(step.sequence, err, commits)
			to.advance()
		}
		return !f.orphaned && !f.ended
	}
	size := record.RecordSize(&p.next.Record)
	b := p.batchForNext(st, size, f)
	if len(b.senders) == 0 {
		b.fast.first = step.sequence
	}
	b.fast.commits, b.fast.inbox = commits, append(b.fast.inbox[:0], inbox...)
	b.add(&p.next, nil, size)
	return !commits
}

// settle waits until all messages of a fast batch have their outcomes. It returns false if the connection ends first.
func (p *publisher) settle(f *fastBatch) bool {
	p.flush()
	return p.awaitPart(f)
}

func (p *publisher) awaitPart(f *fastBatch) bool {
	if f.inFlight != nil && !f.orphaned && !(flight{done: f.inFlight}).over() {
		select {
		case <-f.inFlight:
		case <-p.client.Gone():
			f.orphaned = true
		}
	}
	return !f.orphaned
}

// concludeFast reports the outcomes of a part.
func (b *batch) concludeFast(receipt func(i int) stream.Receipt) {
	f := b.fast.fastBatch
	to := fastResponder{b.p, b.st, f, b.fast.inbox}
	for i := 0; i < len(b.senders) && !f.ended; i++ {
		r, sequence := receipt(i), b.fast.first+uint64(i)
		commits := b.fast.commits && i == len(b.senders)-1
		if err := receiptError(&r); err != nil {
			to.reject(sequence, err, commits)
			continue
		}
		if f.settled = sequence; r.Verdict == stream.Stored {
			f.lastStored = r.Sequence
		}
		if commits && sequence == 1 { // like a single publish, so it says whether it is a duplicate
			f.ended = true
			b.p.respond(to.inbox, appendBatchReceipt(nil, b.st, &r, f.id, 1))
		} else if commits {
			to.end(sequence)
		}
	}
	to.advance()
}

// fastResponder sends the responses of a fast batch, for the owner of its outcomes.
type fastResponder struct {
	p     *publisher
	st    *streamView
	f     *fastBatch
	inbox []byte
}

// checkOrder reports a gap before a step, and returns whether the batch goes on.
func (to fastResponder) checkOrder(step fastStep) bool {
	f, next := to.f, step.sequence
	if step.operation == fastPing {
		next = max(step.sequence, f.received) + 1
	}
	if next == f.received+1 {
		return true
	}
	to.p.respond(to.inbox, fmt.Appendf(nil, `{"type":"gap","last_seq":%d,"seq":%d}`, f.received+1, next))
	if !f.gapsOK || next <= f.received {
		to.end(f.received)
		return false
	}
	f.received, f.settled = next-1, next-1
	if step.operation == fastPing {
		f.acknowledged = f.settled - f.settled%f.flow
	}
	return true
}

// reject reports a message that was not stored, or whose outcome is unknown.
func (to fastResponder) reject(sequence uint64, err *apiError, commits bool) {
	f, unknown := to.f, err.ErrCode == errUnavailable.ErrCode
	if len(to.inbox) == 0 {
		to.p.s.unstored(lossOf(err))
	}
	if !f.gapsOK && (sequence == 1 || unknown) { // a count would claim that nothing beyond it is stored
		f.ended = true
		to.p.respond(to.inbox, appendError(nil, to.st, err))
		return
	}
	text, _ := json.Marshal(err) // numbers and a string
	to.p.respond(to.inbox, fmt.Appendf(nil, `{"type":"err","seq":%d,"error":%s}`, sequence, text))
	if f.settled = sequence; commits || !f.gapsOK {
		to.end(sequence - 1)
	}
}

// advance acknowledges the settled messages, in multiples of the flow.
func (to fastResponder) advance() {
	if f := to.f; !f.ended && f.settled-f.acknowledged >= f.flow {
		f.acknowledged = f.settled - f.settled%f.flow
		to.acknowledge()
	}
}

func (to fastResponder) acknowledge() {
	to.p.respond(to.inbox, fmt.Appendf(nil, `{"type":"ack","seq":%d,"msgs":%d}`, to.f.acknowledged, to.f.flow))
}

func (to fastResponder) end(count uint64) {
	to.f.ended = true
	to.p.respond(to.inbox, appendBatchReceipt(nil, to.st, &stream.Receipt{Sequence: to.f.lastStored}, to.f.id, count))
}

// isFast reports whether a message belongs to a fast batch.
func isFast(m *nats.Message) bool { return bytes.HasSuffix(m.Reply, []byte(fastBatchSuffix)) }
