package batch

// Blocking an actor, and what ends that. A sweep passes the blocked actors a portion at a time, oldest first, and resumes them. It covers
// only the failures up to a number, so an actor that fails again meanwhile stays blocked.

import (
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/internal/nodeclock"
)

const (
	// MaxOldestBlocked is how many failures Blocked has.
	MaxOldestBlocked = 10
	// MaxTracebackBytes is how much of a traceback is kept.
	MaxTracebackBytes = 16 << 10

	sweepRows = 256
	// roundInterval is how often a task with blocked actors asks Config.Round while nothing else happens.
	roundInterval = 250 * time.Millisecond
	// noticeRows is how many of the newest messages in the store are searched for callers that still wait.
	noticeRows = 256
)

var errLostWaiting = fault.New(fault.CorruptRecord, "the waiting messages of a parked actor are missing from its store")

// Blocked is the blocked actors of a task.
type Blocked struct {
	Partition record.Partition
	Actors    int64
	Oldest    []mailbox.Failure
}

// Described is an error that knows more than its text.
type Described interface {
	error
	// Describe may set Summary, Version, Type, Text and Traceback.
	Describe(*mailbox.Failure)
}

// block parks an actor whose first message has failed. Its queue is in no place.
func (b *backlog) block(q *queue, cause error) error {
	was, err := b.parked(q.id)
	if err != nil {
		return err
	}
	if err := b.o.commandsAhead(q.id, q.messages[0].Offset); err != nil {
		return err
	}
	why := b.failureOf(&q.messages[0].Message, cause)
	b.o.rt.Contained(b.o.plan.Node, true, withOrigin(&q.messages[0].Message, cause))
	if err := b.tellWaitingCallers(q, why); err != nil {
		return err
	}
	is := mailbox.Parked{From: why.Offset, Waiting: int64(len(q.messages))}
	if q.paged || b.o.rt.MayStoreWaiting() {
		is, err = b.moveToStore(q, was)
		b.schedule(q)
	} else {
		b.awaitsUpgrade = true
		b.backOff(q, nodeclock.Now(b.o.rt).Add(NoTimeout))
	}
	if err != nil {
		return err
	}
	is.Blocked, b.lacksPage = true, true
	return b.setParked(q.id, was, is, why)
}

func (b *backlog) failureOf(m *Message, cause error) *mailbox.Failure {
	b.tally.Blocks++
	f := describeFailure(m, cause)
	f.Number, f.SinceMs = b.tally.Blocks, b.o.nowMs()
	return f
}

func describeFailure(m *Message, cause error) *mailbox.Failure {
	text := string(errorText(cause.Error()))
	f := &mailbox.Failure{
		ID: m.ID, Offset: m.Offset, Message: m.Excerpt(m.Offset), Error: text, Text: text,
		Summary: "the error of another user's message, or of a record, which `millstream app describe` shows",
	}
	if described, ok := errors.AsType[Described](cause); ok {
		described.Describe(f)
	}
	return f
}

// tellWaitingCallers tells all who wait for an actor that it is blocked now.
func (b *backlog) tellWaitingCallers(q *queue, why *mailbox.Failure) error {
	for _, p := range q.messages {
		b.tellBlocked(&p.Message.Message, why)
	}
	if !q.paged {
		return nil
	}
	rows, afterPage := 0, q.messages[len(q.messages)-1].Offset+1
	return mailbox.VisitWaiting(b.o.system, q.id, afterPage, true, func(rec *record.Record, _ []byte) (bool, error) {
		var m mailbox.Message
		if err := m.Decode(rec); err != nil {
			return false, err
		}
		if mayStillWait := m.TimeMs+call.MaxTimeout.Milliseconds() > b.o.nowMs(); mayStillWait {
			b.tellBlocked(&m, why)
		}
		rows++
		return rows < noticeRows, nil
	})
}

func (b *backlog) tellBlocked(m *mailbox.Message, why *mailbox.Failure) {
	if m.Kind != mailbox.Call {
		return
	}
	text := why.Summary
	if mayReadMessage := m.User == "" || m.User == why.Message.User; mayReadMessage {
		text = why.Error
	}
	if why.Message.Kind == mailbox.Call && !b.o.FailCalls {
		text += " (a call blocks no actor with actor.FailCalls in Go, or fail_calls=True in Python)"
	}
	b.o.tellCaller(m, mailbox.Reply{Status: mailbox.Retrying, Note: mailbox.NoteBlocked, Payload: []byte(text)})
}

// tellRetried tells a caller if its actor is retrying an earlier message, so that its time-out has a reason.
func (b *backlog) tellRetried(m *Message) {
	q := b.queues[m.ID]
	if m.Kind != mailbox.Call || q == nil || q.retryCause == nil || len(q.messages) == 0 {
		return
	}
	text := "an earlier message of the actor keeps failing, with the error that `millstream app describe` shows"
	if mayReadMessage := m.User == "" || m.User == q.messages[0].User; mayReadMessage {
		text = "an earlier message of the actor keeps failing: " + q.retryCause.Error()
	}
	b.o.tellCaller(&m.Message, mailbox.Reply{Status: mailbox.Retrying, Payload: errorText(text)})
}

// resumeActor lets a blocked actor go on, at its failed message or after it.
func (b *backlog) resumeActor(id string, was mailbox.Parked, skip bool) error {
	if was.Stored {
		is := was
		is.Blocked, is.Skip = false, skip
		return b.setParked(id, was, is, nil)
	}
	if at := slices.Index(b.backingOff, b.queues[id]); at >= 0 { // otherwise a start or a skip has ended the wait
		q := b.backingOff[at]
		first := q.messages[0]
		b.backingOff, first.skipped = slices.Delete(b.backingOff, at, at+1), skip && first.Offset == was.From
		q.failures = 0
		b.schedule(q)
	}
	return b.setParked(id, was, mailbox.Parked{}, nil)
}

// sweep is a pass over the blocked actors.
type sweep struct {
	kind sweepKind
	upTo int64  // the highest mailbox.Failure.Number that it covers
	from []byte // where it continues
}

type sweepKind int

const (
	sweepRetry   sweepKind = iota // it resumes all
	sweepSkipped                  // it resumes those whose failed message a user has asked to skip
)

// beginSweep replaces a sweep of the same kind.
func (b *backlog) beginSweep(kind sweepKind, upTo int64) {
	b.sweeps = slices.DeleteFunc(b.sweeps, func(s sweep) bool { return s.kind == kind })
	if b.tally.Blocked > 0 && upTo > 0 {
		b.sweeps = append(b.sweeps, sweep{kind, upTo, mailbox.OrderedKey(mailbox.BlockedPrefix, int64(b.firstBlocked))})
	}
	b.sweepDue = b.nextSweep() >= 0
}

// nextSweep returns the index of the first sweep that can go on, or -1.
func (b *backlog) nextSweep() int {
	return slices.IndexFunc(b.sweeps, func(s sweep) bool {
		return s.kind != sweepRetry || b.o.Serves == nil || b.blocksInMemory() || b.o.Serves()
	})
}

// sweep does a portion of that sweep.
func (b *backlog) sweep() error {
	at := b.nextSweep()
	if at < 0 {
		return nil
	}
	s := &b.sweeps[at]
	var found []string
	next, err := mailbox.VisitBlocked(b.o.system, s.from, sweepRows, func(f *mailbox.Failure) {
		if f.Number <= s.upTo && (s.kind != sweepSkipped || b.isSkipped(f.Offset)) {
			found = append(found, f.ID)
		}
	})
	for i := 0; i < len(found) && err == nil; i++ {
		var was mailbox.Parked
		if was, err = b.parked(found[i]); err == nil {
			err = b.resumeActor(found[i], was, false)
		}
	}
	if s.from = next; next == nil {
		b.sweeps = slices.Delete(b.sweeps, at, at+1)
	}
	return err
}

// retries is what a task remembers of retrying its blocked actors. It outlasts the restart after a rejected emit, which must neither
// retry the actor that the emit has blocked, nor forget a retry whose transaction it has aborted.
type retries struct {
	round any
	upTo  int64
}

// retryAtStart retries the blocked actors, because a new task attempt may have new code.
func (b *backlog) retryAtStart() {
	memo := b.o.rt.Memo()
	if *memo == nil {
		*memo = &retries{round: b.round(), upTo: b.tally.Blocks}
	}
	r := (*memo).(*retries)
	if r.upTo = min(r.upTo, b.tally.Blocks); b.blocksInMemory() { // their queues are loaded as ready ones
		r.upTo = b.tally.Blocks
	}
	b.beginSweep(sweepRetry, r.upTo)
}

// blocksInMemory reports whether any blocked actor has kept its queue.
func (b *backlog) blocksInMemory() bool { return b.tally.Blocked+b.tally.Resumed > b.tally.Stored }

// followUpgrade retries such actors once the store may take their messages, to which a second failure moves them.
func (b *backlog) followUpgrade() {
	if b.awaitsUpgrade && b.o.rt.MayStoreWaiting() {
		if b.awaitsUpgrade = false; b.blocksInMemory() {
			b.retryAll()
		}
	}
}

// retryAll retries the actors that are blocked now.
func (b *backlog) retryAll() {
	(*b.o.rt.Memo()).(*retries).upTo = b.tally.Blocks
	b.o.rt.ForgetRejections()
	b.beginSweep(sweepRetry, b.tally.Blocks)
}

func (b *backlog) round() any {
	if b.o.Round == nil {
		return nil
	}
	return b.o.Round()
}

func (b *backlog) checkRound() {
	if b.o.Round == nil {
		return
	}
	b.roundSeenAt = nodeclock.Now(b.o.rt)
	if r, round := (*b.o.rt.Memo()).(*retries), b.round(); round != r.round {
		r.round = round
		b.retryAll()
	}
}

// nextRoundCheck is zero if none is needed.
func (b *backlog) nextRoundCheck() time.Time {
	if b.o.Round == nil || b.tally.Blocked == 0 {
		return time.Time{}
	}
	return b.roundSeenAt.Add(roundInterval)
}

// reportBlocked also updates firstBlocked.
func (b *backlog) reportBlocked() error {
	report := Blocked{Partition: b.o.rt.Partition(), Actors: b.tally.Blocked}
	var damaged error
	if b.tally.Blocked == 0 {
		b.firstBlocked = noOffset
	} else if err := b.visitIndex(mailbox.BlockedPrefix, &b.firstBlocked, func(_ string, row []byte) bool {
		var f mailbox.Failure
		f, damaged = mailbox.DecodeFailure(row)
		report.Oldest = append(report.Oldest, f)
		return damaged == nil && len(report.Oldest) < MaxOldestBlocked
	}); err != nil {
		return err
	}
	b.watch(report)
	return damaged
}
