package copier

// A topic without an ID can be recreated, and refilled beyond the copy's end, between two fetches. No request fails then, and the copy
// continues with records of the new log, so that its end agrees again. Only its earlier records differ:
//
//	offset    0  1  2  3
//	there     w  x  y  z
//	here      a  b  y  z    an examination has found b equal before
//
// So each examination of such a topic also compares the batch that the previous one has found equal, or else the oldest. A routine
// examination repeats that for the partitions that have grown, beside their fetches. It acts only on a difference: that it finds nothing to
// compare is usual in a topic whose records are deleted once they are read.

import (
	"context"
	"time"
)

const (
	// A partition has a routine examination after routineRounds refresh intervals, and at the latest after maxRoutineTime.
	routineRounds  = 12
	maxRoutineTime = time.Minute
)

// noteAgreement takes an examination that has ended without an error or a difference.
func (p *partition) noteAgreement(s *subject) {
	if p.examinedEnd = s.here.End; s.newestAgrees {
		p.agreedAt = s.newestAt
	}
}

func (p *partition) routineIsDue(now time.Time) bool {
	return p.topic.sourceID.IsZero() && p.End > p.examinedEnd && now.Sub(p.examinedAt) >= min(routineRounds*p.topic.refresh, maxRoutineTime)
}

// startRoutine takes partitions that a broker is fetching. It leaves a difference to an ordinary examination, which ends their fetches.
func (c *copier) startRoutine(ctx context.Context, now time.Time, b *broker, parts []*partition) {
	if b.inRoutine || !c.rate.allows(now) {
		return
	}
	parts = longestAgo(parts, examinedTogether, func(p *partition) time.Time { return p.examinedAt })
	subjects := make([]*subject, len(parts))
	for i, p := range parts {
		subjects[i], p.examinedAt = p.subject(), now
	}
	b.inRoutine = true
	c.start(ctx, func() result {
		e := newExaminer(c.env, b.id)
		e.examine(ctx, subjects)
		return func(now time.Time) {
			b.inRoutine, c.sweepDue = false, true
			c.rate.charge(now, e.fetched)
			for i, p := range parts {
				if s := subjects[i]; s.diverged {
					p.recheck()
					c.relink(now, p)
				} else if s.undecided() {
					p.noteAgreement(s)
				}
			}
		}
	})
}
