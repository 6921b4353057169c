package jetstream

import (
	"bytes"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// The headers of an atomic batch. They are stored with its messages.
const (
	headerBatchID       = "Nats-Batch-Id"
	headerBatchSequence = "Nats-Batch-Sequence"
	headerBatchCommit   = "Nats-Batch-Commit"

	commitWithMessage    = "1"
	commitWithoutMessage = "eob"
)

// Limits of atomic batches.
const (
	maxAtomicMessages = 1000
	maxAtomicBytes    = 8 << 20
	maxStagedBytes    = 128 << 20 // on a node, and at most half of its memory for requests
)

// The errors of an atomic batch.
var (
	errMisplacedCondition = &apiError{400, 10164, "wrong last sequence"}
	errNoAtomicBatches    = &apiError{400, 10174, "atomic publish is disabled"}
	errNoBatchSequence    = &apiError{400, 10175, "atomic publish sequence is missing"}
	errIncompleteBatch    = &apiError{400, 10176, "atomic publish batch is incomplete"}
	errHeaderInBatch      = &apiError{400, 10177, "atomic publish unsupported header used: " + headerExpectedID}
	errAtomicID           = &apiError{400, 10179, "atomic publish batch ID is invalid"}
	errBatchTooLarge      = &apiError{400, 10199, "atomic publish batch is too large: " + strconv.Itoa(maxAtomicMessages)}
	errInvalidCommit      = &apiError{400, 10200, "atomic publish batch commit is invalid"}
	errDuplicateInBatch   = &apiError{400, 10201, "atomic publish batch contains duplicate message id"}
	errManyAtomicBatches  = &apiError{429, 10210, "atomic publish too many inflight"}
)

// stagedBatch is the messages of an atomic batch before its commit.
type stagedBatch struct {
	received  uint64
	proposals []stream.Proposal
	size      int
	rejection *apiError // of one of them. The commit gets it, because clients do not wait for responses to the others.

	staging, requests *budget.Account // both hold size and the overhead of the proposals
}

func (b *stagedBatch) release() {
	b.proposals = nil
	b.staging.Release()
	b.requests.Release()
}

// stage adds the parsed message to its atomic batch, and publishes that if the message commits it.
func (p *publisher) stage(st *streamView, id, inbox []byte) *apiError {
	headers := p.next.Record.Headers
	sequence, err := strconv.ParseUint(string(nats.HeaderValue(headers, headerBatchSequence)), 10, 64)
	switch {
	case !st.config.AllowAtomic:
		return errNoAtomicBatches
	case len(id) > maxBatchIDBytes:
		return errAtomicID
	case err != nil:
		return errNoBatchSequence
	}
	key := batchKey{topic: st.topic.ID, id: string(id)}
	o := p.resumeBatch(key)
	if o == nil {
		if sequence != 1 && key == p.refused { // the client may not have waited for a response to the first message
			return errManyAtomicBatches
		}
		if sequence != 1 {
			return errIncompleteBatch
		}
		if o = p.beginBatch(key); o == nil {
			return errManyAtomicBatches
		}
		name := clientName(p.client.Who())
		o.staged = &stagedBatch{staging: p.s.staging.Account(name), requests: p.s.publishes.Account(name)}
	}
	commit := string(nats.HeaderValue(headers, headerBatchCommit))
	refusal := o.staged.add(st, &p.next, sequence, commit)
	if refusal == nil && commit == "" {
		o.suspend()
		p.respond(inbox, nil)
		return nil
	}
	if refusal == nil {
		refusal = p.commit(st, key.id, o.staged, inbox)
	}
	p.endBatch(key)
	return refusal
}

// add takes the next message. An error ends the batch.
func (b *stagedBatch) add(st *streamView, next *proposal, sequence uint64, commit string) *apiError {
	b.received++
	switch {
	case commit != "" && commit != commitWithMessage && commit != commitWithoutMessage:
		return errInvalidCommit
	case !next.takeRequiredLevel():
		return errRequiredLevel
	case sequence != b.received || commit == commitWithoutMessage && sequence == 1:
		return errIncompleteBatch
	case commit == commitWithoutMessage:
		if b.rejection == nil {
			last := &b.proposals[len(b.proposals)-1].Record
			last.Headers = append(last.Headers, record.Header{Key: headerBatchCommit, Value: []byte(commitWithMessage)})
		}
		return nil
	case sequence > maxAtomicMessages:
		return errBatchTooLarge
	}
	if b.rejection == nil {
		if b.rejection = b.keep(st, next); b.rejection != nil {
			b.release()
		}
	}
	return nil
}

func (b *stagedBatch) keep(st *streamView, next *proposal) *apiError {
	if err := next.applyHeaders(st); err != nil {
		return err
	}
	size := record.RecordSize(&next.Record)
	if b.size += size; b.size > maxAtomicBytes {
		return errBatchTooLarge.withText("atomic publish batch is too large: over %d MiB", maxAtomicBytes>>20)
	}
	charge := int64(size + proposalBytes + headerBytes*len(next.Record.Headers))
	if !b.staging.TakeNow(charge) {
		return errManyAtomicBatches.withText("%s: the node has no more memory for uncommitted batches", errManyAtomicBatches.Description)
	}
	b.requests.Force(charge)
	b.proposals = append(b.proposals, next.owned())
	return nil
}

// headerBytes is the size of a record.Header, excluding its name and value.
const headerBytes = 40

// commit publishes a complete batch after the connection's earlier messages.
func (p *publisher) commit(st *streamView, id string, staged *stagedBatch, inbox []byte) *apiError {
	if staged.rejection != nil {
		return staged.rejection
	}
	if err := checkAtomic(st, staged.proposals); err != nil {
		return err
	}
	if earlier := p.open[st.topic.ID]; earlier != nil {
		delete(p.open, st.topic.ID)
		p.send(earlier)
	}
	nowMs := p.s.wall().UnixMilli()
	for i := range staged.proposals {
		q := &staged.proposals[i]
		if q.Record.TimestampMs = nowMs; q.LastSequence != nil || q.SubjectSequence != nil {
			st.conditionMs.Store(nowMs)
		}
	}
	b := newBatch(p, st, true)
	b.atomicID, b.proposals, b.size, b.silent = id, staged.proposals, staged.size, len(inbox) == 0
	b.inboxes, b.senders = append(b.inboxes, inbox...), append(b.senders, sender{inboxEnd: len(inbox)})
	p.send(b)
	return nil
}

// checkAtomic rejects a batch in which one message depends on an earlier one, or repeats its id.
func checkAtomic(st *streamView, proposals []stream.Proposal) *apiError {
	ids, subjects := map[string]bool{}, map[string]bool{}
	for i := range proposals {
		q := &proposals[i]
		subject := string(nats.AppendSubject(nil, st.prefix, q.Record.Key))
		id, rollup := nats.HeaderValue(q.Record.Headers, nats.HeaderMsgID), nats.HeaderValue(q.Record.Headers, nats.HeaderRollup)
		switch {
		case q.LastID != "":
			return errHeaderInBatch
		case len(id) > 0 && ids[string(id)]:
			return errDuplicateInBatch
		case q.LastSequence != nil && i > 0, q.SubjectSequence != nil && (q.Subject == "" && subjects[subject] || subjects[q.Subject]):
			return errMisplacedCondition
		case bytes.EqualFold(rollup, []byte("all")) && i > 0, bytes.EqualFold(rollup, []byte("sub")) && subjects[subject]:
			return errRollup.withText("batch rollup %s invalid", strings.ToLower(string(rollup)))
		}
		ids[string(id)], subjects[subject] = true, true
	}
	return nil
}

// takeRequiredLevel removes the header by which a batch asks for an API level, and reports whether the service meets that.
func (p *proposal) takeRequiredLevel() bool {
	level := nats.HeaderValue(p.Record.Headers, headerRequiredLevel)
	if level == nil {
		return true
	}
	p.Record.Headers = slices.DeleteFunc(p.Record.Headers, func(h record.Header) bool { return h.Key == headerRequiredLevel })
	return levelServed(string(level))
}
