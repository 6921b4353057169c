package stream

// The origin's side of a mirror or a source; see sourcing.go. A Tail reads through the index, so it never returns a removed record.

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// Limits of a Tail.
const (
	tailRecords = 8192
	TailBytes   = 1 << 20 // of its records, but at least one

	// maxCounted is the longest backlog whose records are counted by filter, since that reads the index each time.
	maxCounted = 1 << 16
)

// Tail requests the next records for a stream that copies this one. The response is Tailed, as soon as there is a record, or after
// Wait. It may be repeated. Errors: fault.UnknownQueue; fault.InvalidConfig if the stream's retention needs a queue.
type Tail struct {
	Done    record.Offset // the reader has finished all records before it
	From    record.Offset // not below Done
	Time    time.Time     // not zero: not before the first record of this time
	Filters []string
	Limit   int // of records; 0 reads none, and only waits until there is one
	Wait    time.Duration
	Queue   string // not empty: it selects the records instead of Filters, and is done with those before Done

	// Seen is that of an earlier response. The broker compares it with the log's epochs, as for a Kafka consumer (KIP-320).
	Seen Reached

	Tally Tally // that of the last response; Tailed.Missed counts from it
}

// Tally is the state of the origin's counts of removed records, which only the origin interprets.
type Tally struct {
	Deleted int64 `json:"deleted,omitempty"` // by purges and deletions; see deletions.go
	Evicted int64 `json:"evicted,omitempty"` // what the queue has ever missed
	Queue   int64 `json:"queue,omitempty"`   // when the queue was created, in nanoseconds
	Filters int64 `json:"filters,omitempty"` // a checksum of its filters; negative, see afterLostEnd

	// For a compacted log; see missTombstones.
	SinceMs int64         `json:"since_ms,omitempty"` // the reader has all records that were written before
	MarkMs  int64         `json:"mark_ms,omitempty"`  // the next SinceMs,
	Mark    record.Offset `json:"mark,omitempty"`     // once the reader is here
	Gaps    int64         `json:"gaps,omitempty"`     // that were counted as missed,
	GapsAt  record.Offset `json:"gaps_at,omitempty"`  // from here on; without MarkMs, see tallyAfter
}

// tallyAfter is the Tally of a new reader that takes over at an offset, and so has missed nothing before it. sinceMs is that of the
// reader that it replaces, or 0.
func tallyAfter(end record.Offset, sinceMs int64) Tally { return Tally{GapsAt: end, SinceMs: sinceMs} }

// afterLostEnd is the Tally of a reader that has gone back to where the log has lost its end. It asks its queue to go back too, which
// cannot tell the new records from those that it has passed. The request is the complement of the checksum; the response lacks it.
func (t Tally) afterLostEnd() Tally {
	if t.Queue != 0 && t.Filters >= 0 {
		t.Filters = ^t.Filters
	}
	return t
}

// Reached says that a log had an end in a leader's term. A log that later has less of that term has lost committed records.
type Reached struct {
	Term record.Epoch  `json:"term"`
	End  record.Offset `json:"end"`
}

// Tailed is the response to Tail.
type Tailed struct {
	Offsets []record.Offset // from the core; the broker replaces them with Records
	Inert   []record.Offset // those of them with a rollup that has not acted here; see DropRollups
	Unsure  []record.Offset // those with one that may have; the reader drops it
	Records []record.Record // read-only
	Prefix  string          // of their subjects

	Began   record.Offset // where the Tail or its queue has stood, whatever the filters
	Next    record.Offset // there are no other records for the reader before it
	Pending int64         // records from Next on; an upper bound for a long backlog with filters
	End     record.Offset

	Missed int64 // at most so many records from Tail.From on were removed, other than by a newer one, or taken from the queue
	Tally  Tally

	Seen     Reached // from the broker
	Diverged bool    // the log has lost what Tail.Seen had from End on, and may have other records there; no other field is set
}

// Fill replaces the offsets with their records.
func (a *Tailed) Fill(records []record.Record) {
	DropRollups(records, a.Inert)
	a.Offsets, a.Inert, a.Records = nil, nil, records
}

// DropRollups takes the rollup header from the records at ascending offsets, so that a copy removes nothing that the original has kept.
// It does not change the bytes or the list of their headers in place.
func DropRollups(records []record.Record, inert []record.Offset) {
	for i := range records {
		if _, drops := slices.BinarySearch(inert, records[i].Offset); drops {
			isRollup := func(h record.Header) bool { return h.Key == nats.HeaderRollup }
			records[i].Headers = slices.DeleteFunc(slices.Clone(records[i].Headers), isRollup)
		}
	}
}

// inertAmong returns the offsets of the rollups that have not acted, and of those whose outcome is unknown.
func (c *Core) inertAmong(offsets []record.Offset) (inert, unsure []record.Offset) {
	for _, o := range offsets {
		if rollup := c.index.RollupAt(o); rollup == index.RollupIgnored {
			inert = append(inert, o)
		} else if rollup == index.RollupUnknown {
			unsure = append(unsure, o)
		}
	}
	return inert, unsure
}

// Unread turns a response into that to a Tail without records.
func (a *Tailed) Unread() {
	if len(a.Records) > 0 {
		a.Next, a.Pending, a.Records = a.Records[0].Offset, a.Pending+int64(len(a.Records)), nil
	}
}

// SizeOf returns the bytes that records take in a batch, without compression.
func SizeOf(records []record.Record) (bytes int) {
	for i := range records {
		bytes += record.RecordSize(&records[i])
	}
	return bytes
}

// tail is a Tail that waits.
type tail struct {
	Tail
	req    ReqID
	filter *index.Filter
	slot   *slot         // of Queue
	next   record.Offset // it has no record before
	began  record.Offset
	missed int64

	owed     record.Offset // nothing before it counts as missed
	newQueue bool          // the reader has not seen its queue yet, so retention may have removed any record while there was none
	rewound  bool          // its queue has gone back, which must be saved: the reader asks for that only until it has a response

	// byQueue says that only the queue knows what limits have taken: the stream's start also passes records that other queues have finished.
	byQueue bool

	timer timer
}

func (c *Core) onTail(w *waiter, q Tail) (err error) {
	t := &tail{Tail: q, req: w.Req, next: max(q.From, 0), owed: max(neverWrittenBefore(c.rules()), c.settings.FirstCopied)}
	isFirst := q.Tally == tallyAfter(q.Tally.GapsAt, q.Tally.SinceMs)
	if isFirst {
		t.owed, t.Tally.GapsAt = max(t.owed, q.Tally.GapsAt), 0
	}
	if q.Queue != "" {
		err = c.tailQueue(t)
	} else if c.retaining() {
		err = c.needsQueue(t.next)
	} else {
		t.filter, err = filterOf(q.Filters...)
	}
	if err != nil {
		return err
	}
	if t.slot != nil && isFirst && q.Tally.GapsAt > 0 {
		t.owed = max(t.owed, t.slot.q.Floor().Next) // compareWithReplaced reports what lies between, from Tailed.Began
	}
	c.beginDeletions()
	c.skipMissed(t)
	c.missTombstones(t)
	t.began = t.next
	until := earlier(w.arrived.Add(q.Wait), w.due)
	if c.advanceTail(t) || !until.After(c.now) || q.Done > c.index.End() {
		c.answerTail(t)
		return nil
	}
	t.timer.fire = func() { c.endTail(t) }
	c.timers.set(&t.timer, until)
	c.tails = append(c.tails, t)
	return nil
}

// needsQueue is the error for a reader at an offset that has no queue. One that began earlier would repeat what the reader has copied.
func (c *Core) needsQueue(next record.Offset) error {
	start := fmt.Sprintf("by_start_sequence at %d, the sequence after the last one copied", sequence(next))
	if c.rules().Retention == config.RetainWork { // it accepts no other
		start = "all"
	}
	return fault.New(fault.InvalidConfig, "stream %s has %s retention, so it is copied only through a consumer, and what it removes until "+
		"then is not copied", c.settings.Name, c.rules().Retention).WithHint("create a durable push consumer with the source's filter, the ack "+
		"policy flow_control and the deliver policy %s, and name it in the source; for a mirror, keep this one for its messages, and create "+
		"another with the consumer", start)
}

// tailQueue acknowledges what the reader has finished, and lets the Tail begin at the queue's floor.
func (c *Core) tailQueue(t *tail) error {
	s, err := c.use(t.Queue)
	if err != nil {
		return err
	}
	cfg := s.q.Config()
	switch {
	case cfg.Transient || s.q.Shared():
		return fault.New(fault.InvalidConfig, "consumer %s of %s is not durable, or is a share group's", s.name, c.name).
			WithHint("name a durable consumer with the ack policy flow_control")
	case cfg.PausedUntil.After(c.wall):
		return fault.New(fault.PolicyViolation, "consumer %s of %s is paused", s.name, c.name).WithHint("resume it")
	}
	c.moveToIndex(s)
	t.slot, t.filter, s.used = s, index.NewFilter(cfg.Filters...), c.now
	t.Filters, t.byQueue = cfg.Filters, c.retaining() && len(cfg.Filters) > 0
	if t.Tally.Filters < 0 { // see afterLostEnd; until now, the queue has not kept retention from the new records
		s.q.CutAt(c.wall, t.Done)
		t.Tally.Filters, t.rewound, t.newQueue = ^t.Tally.Filters, true, true
	}
	c.compareQueue(t)
	if from := s.q.Floor().Next; from < t.Done && t.Done <= c.index.End() {
		s.q.Restart(t.Done)
		for e, ok := c.index.Next(t.filter, from); ok && e.Offset < t.Done && c.retaining(); e, ok = c.index.Next(t.filter, e.Offset+1) {
			c.release([]record.Offset{e.Offset})
		}
	}
	// A client of the queue may have acknowledged records beyond the floor.
	delivered := min(s.q.Delivered().Next, c.index.End()) - max(t.next, s.q.Floor().Next)
	t.missed += max(int64(delivered)-int64(s.q.Out()), 0)
	return nil
}

// compareQueue notices a queue that is new to the reader, and counts what it may have missed because the queue has other filters.
func (c *Core) compareQueue(t *tail) {
	q := t.slot.q
	created, filters := q.Created().UnixNano(), int64(crc32.ChecksumIEEE([]byte(strings.Join(t.Filters, " "))))
	switch floor := q.Floor().Next; {
	case t.Tally.Queue != created:
		t.newQueue, t.Tally.Evicted = true, 0
	case t.Tally.Filters != filters && floor < t.Done: // it has passed these records with the old filters, and now acknowledges them
		t.missed += c.index.Count(t.filter, floor) - c.index.Count(t.filter, t.Done)
	}
	t.Tally.Queue, t.Tally.Filters = created, filters
}

// skipMissed moves a Tail past the start of the stream and the floor of its queue, and counts what it can no longer get.
func (c *Core) skipMissed(t *tail) {
	start := c.missedBefore()
	var floor record.Offset
	if t.slot != nil {
		floor = t.slot.q.Floor().Next
	}
	lost := min(floor, c.index.End()) // all offsets before it count
	if !t.byQueue {
		lost = max(lost, start)
	}
	t.missed += int64(max(lost-max(t.next, t.owed), 0))
	c.noteExpired()
	unprotected := t.slot == nil || t.newQueue
	if from := max(t.next, t.owed, lost); unprotected && (c.retaining() || c.deletions.retainedSince(t.Tally.Deleted)) {
		t.missed += c.gapsFrom(from)
	} else {
		t.missed += c.deletions.since(t.Tally.Deleted, from, t.Filters)
	}
	t.next, t.Tally.Deleted, t.newQueue = max(t.next, start, floor), c.deletions.total(), false
}

// missedBefore returns the start of the stream, but leaves out records of which it is known that newer ones have replaced them, or that
// the list of deletions has them. That is unknown for those that went before this index, whatever the limits are now.
func (c *Core) missedBefore() record.Offset {
	if replaces := c.settings.Limits.MaxPerSubject > 0 || c.settings.Limits.AllowRollup; !replaces {
		return c.index.First()
	}
	return min(max(c.index.EvictedEnd(), c.index.LoadedFirst(), c.unlistedBefore), c.index.First())
}

func (c *Core) gapsFrom(o record.Offset) int64 {
	return max(int64(c.index.End()-o)-c.index.Count(nil, o), 0)
}

// missTombstones counts the gaps before a reader that is behind for longer than a compacted log keeps tombstones. Nothing tells those
// from replaced records, and its copy would keep the deleted keys. The index has a compacted tombstone until a read misses it, so each
// Tail counts the new gaps until the reader has caught up. The mark of any other reader moves rarely, since it saves each change.
func (c *Core) missTombstones(t *tail) {
	if !c.settings.Compacted {
		return
	}
	tally, end, now, keptMs := &t.Tally, c.index.End(), c.wall.UnixMilli(), c.settings.TombstonesFor.Milliseconds()
	isLate := func() bool { return now-tally.SinceMs > keptMs }
	if t.next >= tally.Mark && (now-tally.MarkMs >= keptMs/8 || isLate()) || tally.MarkMs == 0 {
		tally.SinceMs, tally.MarkMs, tally.Mark = cmp.Or(tally.MarkMs, tally.SinceMs, now), now, end
	}
	if !isLate() {
		tally.Gaps, tally.GapsAt = 0, 0
		return
	}
	ahead, added := c.gapsFrom(t.next), c.gapsFrom(tally.GapsAt)-tally.Gaps
	t.missed += max(min(ahead, added), 0)
	tally.Gaps, tally.GapsAt = ahead, t.next
}

// advanceTail moves a Tail to its next record, and reports whether it has one.
func (c *Core) advanceTail(t *tail) bool {
	c.skipMissed(t)
	if !t.Time.IsZero() {
		t.next = max(t.next, c.index.FirstAt(t.Time))
	}
	e, ok := c.nextOfTail(t, t.next)
	if t.next = max(t.next, c.index.End()); ok {
		t.next = e.Offset
	}
	return ok
}

func neverWrittenBefore(s *config.Stream) record.Offset {
	return record.Offset(max(s.FirstSequence, 1) - 1)
}

func (c *Core) nextOfTail(t *tail, from record.Offset) (index.Entry, bool) {
	for {
		e, ok := c.index.Next(t.filter, from)
		if !ok || t.slot == nil || t.slot.gone || t.slot.q.Needs(e.Offset) {
			return e, ok
		}
		from = e.Offset + 1
	}
}

// serveTails responds to the waiting Tails that have a record now.
func (c *Core) serveTails() {
	if !c.ready() {
		return
	}
	c.tails = slices.DeleteFunc(c.tails, func(t *tail) bool {
		if t.next >= c.index.End() || !c.advanceTail(t) {
			return false
		}
		c.timers.stop(&t.timer)
		c.answerTail(t)
		return true
	})
}

// endTail ends a wait without a record.
func (c *Core) endTail(t *tail) {
	c.tails = slices.DeleteFunc(c.tails, func(other *tail) bool { return other == t })
	if c.ready() {
		c.answerTail(t)
	} else {
		c.reply(t.req, c.notYet())
	}
}

func (c *Core) answerTail(t *tail) {
	c.skipMissed(t)
	if t.slot != nil {
		c.countEvicted()
		evicted := t.slot.q.Losses().Removed
		if t.byQueue {
			t.missed += max(evicted-t.Tally.Evicted, 0)
		}
		t.Tally.Evicted = evicted
	}
	a := Tailed{
		Prefix: c.settings.Prefix, Began: t.began, Next: min(t.next, c.index.End()), End: c.index.End(), Missed: t.missed, Tally: t.Tally,
	}
	limit := min(t.Limit, tailRecords)
	for size := 0; limit > 0; {
		e, ok := c.nextOfTail(t, max(t.next, a.Next))
		if !ok {
			a.Next = a.End
			break
		}
		if len(a.Offsets) == limit || size >= TailBytes {
			a.Next = e.Offset // past a gap that is counted, and would count again when the stream's start passes it
			break
		}
		a.Offsets, a.Next, size = append(a.Offsets, e.Offset), e.Offset+1, size+e.Bytes
	}
	a.Inert, a.Unsure = c.inertAmong(a.Offsets)
	if a.End-a.Next <= maxCounted {
		a.Pending = c.index.Count(t.filter, a.Next)
	} else {
		a.Pending = c.index.Count(nil, a.Next)
	}
	if c.deletionsSaved() && !t.rewound {
		c.reply(t.req, a)
	} else {
		c.replySaved(t.req, a)
	}
}
