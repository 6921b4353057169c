package queue

import (
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Limits of one queue.
const (
	MostOut     = 1 << 20 // records that are out, whatever Config.MaxOut says
	MostDelayed = 1 << 20 // records whose header delays them; at one more the queue waits for the first that is due
	MostKept    = 1 << 20 // see SetRetaining
)

// Source is the records of a stream that pass a queue's filters. All its methods except End ignore other records.
type Source interface {
	Next(from record.Offset) (Entry, bool) // the first from an offset on
	Get(offset record.Offset) (Entry, bool)
	Count(from record.Offset) int64
	End() record.Offset // how far the stream has followed its log
}

// Entry is what a queue knows of a record.
type Entry struct {
	Offset    record.Offset
	Bytes     int       // of subject, headers and value
	NotBefore time.Time // zero: no header delays it
}

// Begin is Config.Start resolved to offsets of a stream.
type Begin struct {
	From   record.Offset   // every record from here on is delivered
	Chosen []record.Offset // and before them these, ascending and below From: for StartLastPerSubject. The queue owns them.
}

// Queue is one queue.
type Queue struct {
	cfg     Config
	src     Source
	created time.Time
	start   record.Offset
	begin   Begin // Chosen is dropped when the floor has passed it

	cursor record.Offset // records before it are done or have a note
	ahead  record.Offset // no record lies between the cursor and this; it saves searching the same gap again
	end    record.Offset // records from here on have not been counted
	fresh  int64         // records from the cursor on

	delivered, floor Position
	givenUp          int64
	losses, reported Losses          // reported: by NewLosses, or by an earlier incarnation
	dropped          []record.Offset // for NewlyDropped
	abandoned        []Abandoned     // for NewlyAbandoned
	missedState

	pageTable                   pageTable
	plain, delayed, dying, kept ledger // every note is in one of these
	timers                      heap   // notes that wait for a time
	again, first                heap   // notes that are ready, and were or were not delivered before
	out, redelivered, unsent    int    // notes that were delivered, more than once, and never
	putOff                      int    // notes in the stage waiting
	spare                       []*note
	stuckUntil                  time.Time // of the delayed record at the cursor, for which there is no room

	letters   deadLetterWrites
	retaining bool
	done      []record.Offset
	// inherited means that an earlier incarnation may have made deliveries that the rows do not record.
	inherited bool
	unsaved   unsaved
}

// New returns a queue that has delivered nothing. The settings have passed Validate, and the queue owns them.
func New(now time.Time, cfg Config, src Source, begin Begin) *Queue {
	q := blank(cfg.WithDefaults(), src)
	q.created, q.begin, q.start = now, begin, begin.From
	if len(begin.Chosen) > 0 {
		q.start = begin.Chosen[0]
	}
	q.unsaved = unsaved{config: true, chosen: true}
	q.moveTo(q.start)
	return q
}

func blank(cfg Config, src Source) *Queue {
	q := &Queue{cfg: cfg, src: src, timers: heap{byDue: true}}
	for kind, l := range q.ledgers() {
		l.pageTable, l.kind = &q.pageTable, byte(kind)
	}
	return q
}

// ledgers returns the ledgers in the order of their numbers in rows.
func (q *Queue) ledgers() [4]*ledger { return [...]*ledger{&q.plain, &q.delayed, &q.dying, &q.kept} }

// Config returns the settings with their defaults. They are read-only.
func (q *Queue) Config() Config { return q.cfg }

// Created returns when the queue was created.
func (q *Queue) Created() time.Time { return q.created }

// Delivered returns the position after the newest first delivery.
func (q *Queue) Delivered() Position { return q.delivered }

// Floor returns the ack floor: the position before which all records are done.
func (q *Queue) Floor() Position { return q.floor }

// Pending returns how many records were not delivered yet.
func (q *Queue) Pending() int64 { return q.fresh + int64(q.unsent) }

// Out returns how many records are delivered and not done.
func (q *Queue) Out() int { return q.out }

// Update changes the settings, except PausedUntil, to ones that have passed Validate and CheckUpdate. The queue owns them. src
// has the new filters. The queue continues from its cursor. It forgets records that no longer match, without reporting them as
// done, and does not go back for records that match only now; Needs is false for those. Reset goes back.
func (q *Queue) Update(now time.Time, cfg Config, src Source) {
	old := q.cfg
	q.cfg, q.src = cfg.WithDefaults(), src
	q.cfg.PausedUntil = old.PausedUntil
	q.unsaved.config = true
	if !sameSet(old.Filters, cfg.Filters) || old.Share.Unindexed != cfg.Share.Unindexed {
		q.Resync(now)
	}
	if old.DeadLetters != cfg.DeadLetters {
		q.letters = deadLetterWrites{inFlight: q.letters.inFlight}
	}
	for _, n := range q.plain.notes() {
		switch change := q.cfg.wait(n.count) - old.wait(n.count); {
		case n.state == held && change != 0:
			q.schedule(n, held, after(n.due, change))
		case n.state != held && q.exhausted(n):
			q.exhaust(now, n)
		}
	}
	if cfg.DeadLetters == "" {
		for _, n := range q.dying.notes() {
			q.keep(now, n)
		}
	}
}

// Rewind tells the queue that the clock has gone back, or ahead if by is negative. The waits of delivered records keep their length.
func (q *Queue) Rewind(by time.Duration) {
	for _, n := range q.plain.notes() {
		if n.state == held || n.state == waiting && n.count > 0 {
			q.schedule(n, n.state, max(n.due-int64(by), 0))
		}
	}
}

// Pause stops deliveries until a time; zero ends the pause. Ack waits keep running.
func (q *Queue) Pause(until time.Time) {
	q.cfg.PausedUntil, q.unsaved.config = until, true
}

// Reset forgets the records that are out, and redelivers from an offset, nil for the floor. Delivery counts restart at 1. Done
// does not report skipped records. Error: fault.InvalidRequest for an offset before the queue's configured start.
func (q *Queue) Reset(to *record.Offset) error {
	from, least := q.floor.Next, q.start
	switch q.cfg.Start {
	case StartFirst:
		least = 0
	case StartOffset:
		least = q.cfg.StartOffset
	}
	if to != nil {
		from = *to
		if from < least || from == math.MaxInt64 {
			return fault.New(fault.InvalidRequest, "the queue cannot go to offset %d: it was told to start at %d", from, least).
				WithHint("name a later offset, or make another queue")
		}
	}
	q.Restart(from)
	return nil
}

// Restart is Reset to any offset, whatever the configured start.
func (q *Queue) Restart(from record.Offset) {
	for _, l := range q.ledgers() {
		for _, n := range l.notes() {
			if n.state != kept || n.offset >= from {
				q.erase(n)
			}
		}
	}
	q.inherited, q.letters = false, deadLetterWrites{inFlight: q.letters.inFlight}
	q.moveTo(from)
}

func (q *Queue) moveTo(offset record.Offset) {
	q.cursor, q.delivered, q.floor = offset, Position{Next: offset}, Position{Next: offset}
	q.recount()
}

// SetRetaining sets whether the stream removes records that no queue needs: work-queue and interest retention. Call it after New
// and Restore, and on each change. Only with it does Done collect offsets. And only with it is a record kept that has run out of
// deliveries and has no dead-letter topic: it is no longer out, but is needed until it is acknowledged or removed, as in
// JetStream. Beyond MostKept, such records are done.
func (q *Queue) SetRetaining(on bool) {
	q.retaining = on
	if !on {
		q.done = nil
		for _, n := range q.kept.notes() {
			q.erase(n)
		}
	}
}

// Done returns the offsets that became done since the last call, see SetRetaining. The caller owns them.
func (q *Queue) Done() []record.Offset {
	done := q.done
	q.done = nil
	return done
}

// Needs reports whether the queue is not done with a record that passes its filters.
func (q *Queue) Needs(offset record.Offset) bool {
	if offset >= q.cursor {
		return q.wants(offset)
	}
	return q.find(offset) != nil
}

// wants reports whether the queue's start lets it deliver a record that the cursor has not passed.
func (q *Queue) wants(offset record.Offset) bool {
	if len(q.begin.Chosen) == 0 || offset >= q.begin.From {
		return true
	}
	_, chosen := slices.BinarySearch(q.begin.Chosen, offset)
	return chosen
}

// nanos converts a time to the form that notes store. A time beyond their range becomes never.
func nanos(t time.Time) int64 {
	if t.Unix() >= math.MaxInt64/int64(time.Second) {
		return never
	}
	return min(t.UnixNano(), never)
}

// never is in the year 2255. It leaves room for rounding.
const never = 9e18

func after(t int64, d time.Duration) int64 {
	if d > 0 && t > never-int64(d) {
		return never
	}
	return max(t+int64(d), 0)
}
