package queue

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// MissedFor is how long a queue is warned of after it last missed a record.
const MissedFor = time.Hour

// Missed counts the records that retention or a trim has deleted before a queue was done with them.
type Missed struct {
	Records int64 // since the last period of MissedFor without any
	AtMs    int64 // when the last one was noticed, in milliseconds since 1970
	// UpperBound means that Records includes offsets that were deleted unseen, so some may have had no record for the queue.
	UpperBound bool
}

// IsRecent reports whether a record was missed within MissedFor before now.
func (m Missed) IsRecent(now time.Time) bool {
	return m.Records > 0 && now.UnixMilli()-m.AtMs < MissedFor.Milliseconds()
}

// History is a Source that knows what was deleted while no queue observed it.
type History interface {
	// Evicted counts the offsets in [from, to) at which retention or a trim may have deleted a record then.
	Evicted(from, to record.Offset) int64
}

// missedState is what a queue keeps to count its missed records.
type missedState struct {
	missed       Missed
	storesMissed bool          // see SetStoresMissed
	purged       record.Offset // see Purged

	// backlog is the offset after the first undelivered record of a queue with filters, or 0 if it has none. Deleted offsets have no
	// subjects any more, so only this tells a later incarnation whether they concern the queue.
	backlog record.Offset
}

// Missed returns the recent count.
func (q *Queue) Missed() Missed { return q.missed }

// SetStoresMissed sets whether the rows have the missed records, in a version that release 0.3.0 does not read.
func (q *Queue) SetStoresMissed(on bool) { q.storesMissed = on }

// Purged says that a client deletes the records before an offset on purpose, so that Trim does not count them as missed.
func (q *Queue) Purged(before record.Offset) { q.purged = max(q.purged, before) }

// Awaits reports whether the queue has yet to deliver or to settle a record that passes its filters.
func (q *Queue) Awaits(offset record.Offset) bool {
	if offset >= q.cursor {
		return q.wants(offset)
	}
	n := q.find(offset)
	return n != nil && n.state != kept && n.state != dying
}

// CanCountByRange is false for a queue with filters that has caught up: the records after its cursor may all be of other subjects.
func (q *Queue) CanCountByRange() bool {
	return len(q.cfg.Filters) == 0 || q.cfg.Transient || q.backlog > 0
}

// FirstAwaited returns an offset before which Awaits is false.
func (q *Queue) FirstAwaited() record.Offset {
	first := max(q.cursor, q.backlog-1)
	for _, n := range q.delayed.appendFirst(q.plain.appendFirst(nil, 1), 1) {
		first = min(first, n.offset)
	}
	return first
}

// ForgetOldMisses ends a count that is not recent, so that the rows go back to their earlier version.
func (q *Queue) ForgetOldMisses(now time.Time) {
	if !q.missed.IsRecent(now) {
		q.missed = Missed{}
	}
}

// Miss counts records for which Awaits was true when retention or a trim deleted them.
func (q *Queue) Miss(now time.Time, records int64, upperBound bool) {
	if records <= 0 || q.cfg.Transient {
		return
	}
	q.ForgetOldMisses(now)
	q.missed = Missed{Records: q.missed.Records + records, AtMs: now.UnixMilli(), UpperBound: q.missed.UpperBound || upperBound}
	if !q.Shared() { // a share group counts every removal, whatever its cause
		q.losses.Removed += records
	}
}

// MissUnseen counts the offsets in [from, to), which were deleted before the Source had them.
func (q *Queue) MissUnseen(now time.Time, from, to record.Offset) {
	if len(q.cfg.Filters) == 0 {
		q.Miss(now, int64(to-max(from, q.cursor, q.begin.From, q.purged)), true)
	}
}

// CountUnobserved counts what a Source that is a History has lost while the queue did not observe it. Call it before Resync.
func (q *Queue) CountUnobserved(now time.Time) {
	h, ok := q.src.(History)
	if !ok {
		return
	}
	var single int64
	for _, l := range []*ledger{&q.plain, &q.delayed} {
		for _, n := range l.notes() {
			single += h.Evicted(n.offset, n.offset+1)
		}
	}
	from := q.cursor
	if len(q.begin.Chosen) > 0 {
		for _, offset := range q.chosenFrom(from) {
			single += h.Evicted(offset, offset+1)
		}
		from = max(from, q.begin.From)
	}
	q.Miss(now, single, false)
	if len(q.cfg.Filters) == 0 || q.backlog > 0 {
		q.Miss(now, h.Evicted(max(from, q.backlog-1), q.src.End()), true)
	}
}

// NoteBacklog brings up to date what the rows say about the first undelivered record.
func (q *Queue) NoteBacklog() {
	q.backlog = 0
	if len(q.cfg.Filters) == 0 || q.cfg.Transient {
		return
	}
	if e, ok := q.atCursor(); ok {
		q.backlog = e.Offset + 1
	}
}
