package queue

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// MostOldest bounds Description.Oldest.
const MostOldest = 10_000

// Hold returns why Take would deliver nothing, or NotHeld. The queue knows nothing of transactions: where it says HeldEmpty, the
// stream may know better.
func (q *Queue) Hold(now time.Time) Hold {
	switch {
	case q.Ready(now):
		return NotHeld
	case q.paused(now):
		return HeldPaused
	case q.lettersFail():
		return HeldDeadLetter
	case q.Pending() > 0 && q.full():
		return HeldMaxOut
	case q.putOff > 0:
		return HeldDelayed
	}
	return HeldEmpty
}

func (q *Queue) lettersFail() bool { return q.dying.count > 0 && q.letters.failure != "" }

// Describe describes the queue, and lists the given number of its oldest unfinished records. The caller fills in Name, Waiting
// and Bound. A queue that could deliver is HeldNoTaker, since a waiting take would have been served. Config is read-only.
func (q *Queue) Describe(now time.Time, oldest int) Description {
	hold := q.Hold(now)
	d := Description{
		Config: q.cfg, Created: q.created, Delivered: q.delivered, Floor: q.floor,
		Pending: q.Pending(), Delayed: q.delayed.count, Out: q.out, Redelivered: q.redelivered, GivenUp: q.givenUp,
		Hold: cmp.Or(hold, HeldNoTaker), Oldest: q.oldest(min(oldest, MostOldest)), Losses: q.losses,
	}
	if q.Shared() {
		d.End = q.src.End()
	}
	if len(q.begin.Chosen) > 0 {
		d.SnapshotEnd = q.begin.From
	}
	switch {
	case hold == HeldPaused:
		d.Detail = "until " + q.cfg.PausedUntil.UTC().Format(time.RFC3339)
	case q.lettersFail():
		d.Hold, d.Detail = HeldDeadLetter, q.letters.failure
	case hold == HeldDelayed && !q.stuckUntil.IsZero():
		d.Detail = fmt.Sprintf("%d records are delayed, which is the limit; the queue looks no further until one is due", MostDelayed)
	}
	return d
}

// Chosen returns the first records before Description.SnapshotEnd that the queue has yet to reach.
func (q *Queue) Chosen(limit int) (offsets []record.Offset) {
	for _, offset := range q.chosenFrom(q.cursor) {
		if len(offsets) >= limit {
			break
		}
		if _, there := q.src.Get(offset); there {
			offsets = append(offsets, offset)
		}
	}
	return offsets
}

func (q *Queue) oldest(limit int) (list []Out) {
	notes := q.dying.appendFirst(q.delayed.appendFirst(q.plain.appendFirst(nil, limit), limit), limit)
	slices.SortFunc(notes, func(a, b *note) int { return cmp.Compare(a.offset, b.offset) })
	for _, n := range notes[:max(min(limit, len(notes)), 0)] {
		o := Out{Offset: n.offset, Count: int(n.count)}
		if n.count > 0 {
			o.Since = time.Unix(0, n.since)
		}
		if n.due != 0 {
			o.Due = time.Unix(0, n.due)
		}
		if n.state == held {
			o.Holder = n.words
		}
		list = append(list, o)
	}
	return list
}
