package queue

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Added notifies the queue of a new record in its Source, in offset order. A record that the Source had at New, Restore or Resync
// is not counted twice.
func (q *Queue) Added(offset record.Offset) {
	if offset < q.end {
		return
	}
	q.end = offset + 1
	if offset >= q.cursor && q.wants(offset) {
		q.fresh++
		if q.fresh == 1 {
			q.ahead = offset
			q.NoteBacklog()
		}
	}
}

// Removed notifies the queue, once, of a record that was removed from its Source. Done does not report it.
func (q *Queue) Removed(now time.Time, offset record.Offset) {
	if offset < q.cursor {
		if n := q.find(offset); n != nil {
			q.lose(now, n)
		}
	} else if offset < q.end && q.wants(offset) {
		q.fresh--
		q.stuckUntil = time.Time{}
		if q.Shared() {
			q.losses.Removed++
		}
	}
}

// Resync replaces all outstanding calls of Added and Removed, as after a purge. It costs one Count, and one Get for each record
// that is out, delayed or chosen.
func (q *Queue) Resync(now time.Time) {
	end := q.src.End()
	for _, l := range q.ledgers() {
		for _, n := range l.notes() {
			if n.offset >= end {
				break // the stream has not come so far in this incarnation
			}
			if _, there := q.src.Get(n.offset); !there {
				q.lose(now, n)
			}
		}
	}
	q.recount()
}

// Cut gives a restored queue the end of the partition's log, stable or not. A log that has lost its tail reuses those offsets for
// new records, which the queue would treat as done. If the queue has not reached that offset, nothing changes.
func (q *Queue) Cut(now time.Time, logEnd record.Offset) {
	if q.cfg.Start == StartOffset {
		logEnd = max(logEnd, q.cfg.StartOffset)
	}
	q.CutAt(now, logEnd)
}

// CutAt is Cut for a reader that knows where the log has lost its tail. It also goes back before the configured start.
func (q *Queue) CutAt(now time.Time, logEnd record.Offset) {
	if q.begin.From > logEnd && len(q.begin.Chosen) > 0 {
		left, _ := slices.BinarySearch(q.begin.Chosen, logEnd)
		q.begin = Begin{From: logEnd, Chosen: q.begin.Chosen[:left]}
		q.unsaved.config, q.unsaved.chosen = true, true
	} else if q.cursor <= logEnd {
		return
	}
	q.cursor, q.delivered.Next, q.floor.Next = min(q.cursor, logEnd), min(q.delivered.Next, logEnd), min(q.floor.Next, logEnd)
	for _, l := range q.ledgers() {
		for _, n := range l.notes() {
			if n.offset >= logEnd {
				q.forget(now, n)
			}
		}
	}
	q.recount()
}

func (q *Queue) recount() {
	q.ahead, q.end, q.fresh, q.stuckUntil = q.cursor, q.src.End(), 0, time.Time{}
	from := q.cursor
	if len(q.begin.Chosen) > 0 {
		for _, offset := range q.chosenFrom(from) {
			if _, there := q.src.Get(offset); there {
				q.fresh++
			}
		}
		from = max(from, q.begin.From)
	}
	if from < q.end {
		q.fresh += q.src.Count(from)
	}
}

func (q *Queue) chosenFrom(offset record.Offset) []record.Offset {
	i, _ := slices.BinarySearch(q.begin.Chosen, offset)
	return q.begin.Chosen[i:]
}

// atCursor returns the next record that the cursor has not passed.
func (q *Queue) atCursor() (e Entry, ok bool) {
	if q.fresh <= 0 {
		return Entry{}, false
	}
	from := max(q.cursor, q.ahead)
	if len(q.begin.Chosen) > 0 && from < q.begin.From {
		for _, offset := range q.chosenFrom(from) {
			if e, ok = q.src.Get(offset); ok {
				break
			}
		}
		from = q.begin.From
	}
	if !ok {
		e, ok = q.src.Next(from)
	}
	if ok {
		q.ahead = e.Offset
	}
	return e, ok
}

// pass moves the cursor past the record that atCursor has returned.
func (q *Queue) pass(e Entry) {
	q.cursor = e.Offset + 1
	q.fresh--
}

// putAside passes a record without delivering it.
func (q *Queue) putAside(e Entry) {
	q.pass(e)
	n := q.newNote(e.Offset)
	if e.NotBefore.IsZero() {
		q.enter(&q.plain, n)
		q.schedule(n, ready, 0)
	} else {
		q.enter(&q.delayed, n)
		q.schedule(n, waiting, max(nanos(e.NotBefore), 0))
	}
}
