package watermark

import (
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// The extremes of event time, which counts in Unix milliseconds.
const (
	None  int64 = math.MinInt64 // before every record
	Never int64 = math.MaxInt64 // after every record
)

// Mark is the watermark of one partition, as found by a survey.
type Mark struct {
	End    record.Offset // the other fields apply to a reader at or beyond this offset
	TimeMs int64         // the watermark of its writers; if they are idle, the highest of their times
	AsOf   uint64        // it has all results of the source records that existed when this round began
	Idle   bool          // no record is in flight to it, and its sources have been silent
	HeldBy plan.Hold     // what holds TimeMs back
	At     time.Time     // of the survey

	Derived bool // applications write it, so its records are not in time order unless Ordered
	Ordered bool // one task writes it, in the order of one input
	Capped  bool // records may be retimed on their way: stream time must not pass the newest that was read
}

// queueLength bounds the marks that wait for a reader.
const queueLength = 256

// Queue holds the marks of one partition until its reader has reached them. Use NewQueue.
type Queue struct {
	Passed Mark // the newest one that the reader has reached

	waiting []Mark // ascending
	stride  int    // one in this many marks is kept
	since   int    // marks since the last one that was kept
}

// NewQueue returns a queue whose reader has reached no mark.
func NewQueue() Queue { return Queue{Passed: Mark{TimeMs: None}} }

// Push adds the newest mark. For a reader that is far behind, marks are thinned out evenly, which only makes time advance in larger steps.
func (q *Queue) Push(m Mark) {
	last := len(q.waiting) - 1
	if last >= 0 && m.End < q.waiting[last].End { // the topic was created anew
		q.waiting, last = q.waiting[:0], -1
	}
	if last >= 0 && (m.End == q.waiting[last].End || q.since < q.stride) {
		q.waiting[last] = m
		q.since++
		return
	}
	q.waiting, q.since = append(q.waiting, m), 0
	if len(q.waiting) > queueLength {
		kept := q.waiting[:0]
		for i := 0; i < len(q.waiting); i += 2 {
			kept = append(kept, q.waiting[i])
		}
		q.waiting, q.stride = kept, 2*q.stride+1
	}
}

// Pass applies the marks that an offset has reached.
func (q *Queue) Pass(position record.Offset) {
	n := 0
	for n < len(q.waiting) && q.waiting[n].End <= position {
		n++
	}
	if n == 0 {
		return
	}
	q.Passed = q.waiting[n-1]
	q.waiting = append(q.waiting[:0], q.waiting[n:]...)
	if len(q.waiting) == 0 {
		q.stride = 0
	}
}

// Drained reports whether the reader has reached the newest mark.
func (q *Queue) Drained() bool { return len(q.waiting) == 0 }

// Idle reports whether the partition was idle at the newest survey, and is read to its end.
func (q *Queue) Idle() bool { return q.Drained() && q.Passed.Idle }

// Instance is a plan.Instance whose task decides how far stream time goes.
type Instance interface {
	plan.Waiting
	// Limit keeps the records that follow from moving stream time beyond ms.
	Limit(ms int64)
	// Newest is the highest event time of a source's records, except those that are too far ahead; None before the first.
	Newest(source *plan.Node) int64
	// Resume restores, before Init, the Newest of a source and the Shift that an earlier task attempt has committed.
	Resume(source *plan.Node, newestMs, shiftMs int64)
	// Approach advances stream time one step towards ms, and fires the timers that become due. If it returns an error, the caller
	// must roll it back.
	Approach(ms int64) (reached bool, err error)
	// InTimers reports whether the operators are running timers that stream time has fired.
	InTimers() bool
	// Pending is the oldest event time that a deferred record may still send to a sink; Never: there is none.
	Pending() (ms int64, err error)
	// Shift is how much older written records are than the records that were read, where nodes change their times.
	Shift() int64
}
