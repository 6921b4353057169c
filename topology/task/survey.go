package task

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/watermark"
)

// Survey requests a polling round of the application's watermark.Tracker that starts after the request, and at most Wait later.
// The tasks of a host may share a round.
type Survey struct {
	Seq  uint64 // identifies the request in the response
	Wait time.Duration
	// Unchanged, if not 0, is a round that the task has seen. Rounds with the same result need no response, for up to
	// QuietSurvey.
	Unchanged uint64
}

// QuietSurvey is how long a Survey may go unanswered while nothing changes.
const QuietSurvey = time.Minute

// Surveyed is the response to Survey. After a retryable error, the task repeats the request.
type Surveyed struct {
	Seq    uint64
	Survey *watermark.Survey
	Err    error
}

func (Surveyed) input() {}

// The times between two surveys. They grow while nothing changes.
const (
	blockedSurvey = 5 * time.Millisecond // while records wait
	busySurvey    = 100 * time.Millisecond
	slowestSurvey = time.Second
)

// surveys tracks a task's requests. Only the response to the newest one counts.
type surveys struct {
	asked  Survey
	by     time.Time // the latest start of the pending request's round; zero: none is pending
	failed pause

	answeredSeq uint64 // of the newest response
	forBarrier  bool   // a Barrier needs another response

	round        uint64        // of the newest response; 0: there is none
	pace         time.Duration // the interval between surveys that follow the watermark
	taken        bool          // records were taken since the newest request
	answered     bool          // in this Step
	settled      bool          // no survey can change anything until another record comes
	waits        bool          // an operator waits for stream time, as of the last record or move
	approachedMs int64         // the watermark that the operators last received
}

// survey requests a survey if the task needs one sooner than the pending request.
func (c *Core) survey() error {
	s := &c.surveys
	if c.taken > 0 {
		s.taken, s.settled, s.waits, s.pace = true, false, false, busySurvey
	}
	if s.answered {
		if err := c.settleSurveys(); err != nil {
			return err
		}
	}
	wait, needed := c.surveyWait()
	if !needed || !s.failed.over(c.now) {
		return nil
	}
	next, by := Survey{Seq: s.asked.Seq + 1, Wait: wait}, c.now.Add(wait)
	if s.waits && wait == slowestSurvey && !slices.ContainsFunc(c.inputs, c.isBusy) {
		next.Unchanged, by = s.round, by.Add(QuietSurvey)
	}
	if s.by.IsZero() || by.Before(s.by) || wait == 0 && s.asked.Wait > 0 {
		s.asked, s.by, s.taken, s.failed.until = next, by, false, time.Time{}
		c.effects.Survey = new(s.asked)
		for _, in := range c.inputs {
			in.time.askedMs, in.gate.asked = c.newestOf(in), in.written()
		}
		c.idle.surveying = c.idle.wantsSurvey
	}
	return nil
}

// isBusy reports whether anything but a change of its marks could give an input something to do.
func (c *Core) isBusy(in *inputPartition) bool {
	return in.hasHead || !in.time.marks.Drained() || c.tooFarAhead(in) || in.holding() && !c.isIdle(in)
}

// settleSurveys decides, once a response has been applied, how soon the next one is needed.
func (c *Core) settleSurveys() (err error) {
	s := &c.surveys
	s.pace = backoff.Policy{Max: slowestSurvey}.Next(s.pace)
	if s.taken || c.time.moved {
		s.pace = busySurvey
	}
	s.waits, s.answered, c.time.moved = s.waits && !c.time.moved, false, false
	s.settled = !slices.ContainsFunc(c.inputs, func(in *inputPartition) bool { return in.holding() && !c.isIdle(in) })
	if s.settled && c.followsWriters() { // the writers may advance without a record for this partition
		if !s.waits { // checking reads the stores, which would keep their database open
			_, s.waits, err = c.time.inst.Due()
		}
		s.settled = !s.waits
	}
	c.observeClock(c.Clock())
	return err
}

// followsWriters reports whether other tasks move the watermark.
func (c *Core) followsWriters() bool {
	return c.time.holds && slices.ContainsFunc(c.inputs, func(in *inputPartition) bool { return in.holding() && in.time.Derived })
}

// surveyWait is how soon the task needs a survey.
func (c *Core) surveyWait() (wait time.Duration, needed bool) {
	const never = time.Duration(1<<63 - 1)
	wait = never
	since := func(t time.Time) time.Duration { return min(max(c.now.Sub(t)/4, blockedSurvey), slowestSurvey) }
	for _, in := range c.inputs {
		switch {
		case c.awaitedTable(in) == nil:
		case in.gate.covers(in.head.Offset):
			wait = min(wait, since(in.gate.since))
		default:
			wait = 0
		}
		if c.tooFarAhead(in) {
			wait = min(wait, since(in.ahead.since))
		} else if in.ahead.bytes > c.cfg.MaxAheadBytes/4 {
			wait = min(wait, busySurvey/2)
		}
	}
	switch s := &c.surveys; {
	case c.idle.wantsSurvey, s.forBarrier, s.round == 0 && c.followsWriters(), c.awaitsFirstSurvey():
		wait = 0
	case c.followsRecords(), s.settled:
	case c.followsWriters() || c.behindRecords():
		wait = min(wait, s.pace)
	}
	return wait, wait != never
}

// behindRecords reports whether the watermark would advance if inputs were idle. Those of a bounded run never are before their end.
func (c *Core) behindRecords() bool {
	return c.cfg.common.Run == nil && slices.ContainsFunc(c.inputs, func(in *inputPartition) bool {
		return !in.time.Lookup && c.newestOf(in) > max(c.streamMs(), c.surveys.approachedMs)
	})
}

func (c *Core) takeSurveyed(a Surveyed) error {
	s := &c.surveys
	if a.Seq != s.asked.Seq || c.phase != phaseRunning {
		return nil
	}
	if s.by = (time.Time{}); a.Err != nil {
		if !retryable(a.Err) {
			return fmt.Errorf("find the watermark of task %s: %w", c.cfg.ID, a.Err)
		}
		c.cfg.Observer.Retried(c.cfg.ID, "find the watermark", a.Err)
		s.failed.begin(c.now)
		return nil
	}
	confirming := c.idle.surveying
	s.answeredSeq, s.forBarrier = a.Seq, false
	s.failed, s.round, s.answered, c.time.atOnce = pause{}, a.Survey.Round, true, a.Survey.AtOnce
	for _, in := range c.inputs {
		m, known := a.Survey.Mark(in.source.Topic, c.cfg.ID.Partition)
		if known {
			in.time.take(m)
		}
		if in.gate.open(a.Survey.Round); c.idle.surveying && known && !m.Derived {
			in.end = max(in.end, m.End)
		}
		if in.time.Aligned {
			in.noticeGrowth(a.Survey)
			in.ahead.align(c, a.Survey.Slowest(in.source.Topic))
		}
		c.idle.surveying = c.idle.surveying && (known || !in.there)
	}
	if c.idle.surveying {
		c.idle.confirm()
	} else if confirming {
		c.idle = idleness{} // a partition has not responded, so the wait restarts
	}
	return nil
}

func (t *inputTime) take(m watermark.Mark) {
	t.marks.Push(m)
	t.end, t.surveyedMs, t.Derived = m.End, max(t.surveyedMs, t.askedMs), m.Derived
	if m.Derived {
		t.unordered, t.capped = !m.Ordered, m.Capped
	}
}

// written is an offset before which all records are known to be written.
func (in *inputPartition) written() record.Offset {
	if in.hasHead {
		return max(in.end, in.time.end, in.head.Offset+1)
	}
	return max(in.end, in.time.end)
}
