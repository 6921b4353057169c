package capture

// A table is compared with its topic on request, after an upgrade from release 0.3.0, when the database may have gone back, and
// compare.interval.ms after its last comparison or snapshot. Each try is a pass (see comparison.go). A restart repeats it.
//
// A node has two lanes, and a connector has a goroutine for each. Every comparison begins in the short lane, and moves to the long one if
// a pass needs more than largeRows or shortPassTime. No other pass is ever interrupted. In each lane:
//
//   - connectors get the turn in the order in which they have asked for it;
//   - a connector alternates between the tables that somebody waits for and those that are merely due;
//   - among either, it takes the table whose last pass is the oldest.
//
// The sync states belong to the goroutine that follows the log. The comparing goroutines reach them through betweenTransactions.

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect/change"
)

const (
	keyCompareInterval = "compare.interval.ms"
	keyCompareRate     = "compare.rows.per.second"
)

const (
	// firstRetryDelay separates the starts of a periodic pass that has not ended, as in a restart, and the comparisons of an unsettled
	// table. It doubles up to maxRetryDelay.
	firstRetryDelay = time.Minute
	maxRetryDelay   = 24 * time.Hour
	// turnPatience is how long a connector may hold the turn before its pass begins, so that its snapshot does not hold up the others.
	turnPatience = 10 * time.Second
	// flushPatience is how long a flush waits for the comparisons after an upgrade or a restart of the database, so that small
	// tables never show their warning.
	flushPatience = time.Minute
)

// comparisonState is the part of a syncState that concerns comparisons.
type comparisonState struct {
	Compared  capturestate.Comparison `json:"compared,omitzero"`
	Comparing partialComparison       `json:"comparing,omitzero"`
	// Tolerated means that a user has dismissed a warning whose differences no comparison had counted. The next one makes them Known.
	Tolerated bool `json:"tolerated,omitempty"`
	// Known has the differences that readers are warned of, or that a user has dismissed.
	Known findings `json:"known,omitzero"`
	// Suspected means that a comparison has seen new differences, and failed before it could confirm them.
	Suspected bool `json:"suspected,omitempty"`
	// Doubted means that the database may have gone back since the last comparison; see continuity.go.
	Doubted bool `json:"doubted,omitempty"`
	// UncheckedMs is when a comparison has ended without an answer to such a doubt. A warning lasts while it is set.
	UncheckedMs int64 `json:"unchecked_ms,omitempty"`
}

// partialComparison is a comparison that has begun.
type partialComparison struct {
	Request uint64 `json:"request,omitempty"` // the latest one at the start of its last pass
	Starts  int    `json:"starts,omitempty"`  // of its passes
	StartMs int64  `json:"start_ms,omitempty"`
}

// comparisonJob is what a pass needs to know of a table's sync state.
type comparisonJob struct {
	name            Name
	lane            capturestate.Lane
	before          partialComparison // the state before the pass
	version         uint64            // of the sync state
	history         string
	topics, absent  []string
	shared, upgrade bool
}

// AttachReader implements capturestate.Verifier.
func (s *source) AttachReader(r capturestate.TopicReader, c *capturestate.Comparer) {
	s.reader = r
	if _, comparable := s.db.(Comparable); comparable {
		s.comparer = c
	}
}

// call is a function for the goroutine that follows the log. Its error ends the attempt.
type call func(context.Context) error

// betweenTransactions runs a function in the goroutine that follows the log, which is not available during a snapshot. Unless soon is
// set, an idle log delays that by a second.
func (s *source) betweenTransactions(ctx context.Context, soon bool, f call) error {
	done := make(chan error, 1)
	tick := time.NewTicker(100 * time.Millisecond) // the log may have used up a wake before the call was offered
	defer tick.Stop()
	for {
		if soon {
			s.barrier.Wake()
		}
		select {
		case s.calls <- func(ctx context.Context) (err error) {
			defer func() { done <- err }()
			return f(ctx)
		}:
			return <-done
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// serveCalls belongs to Log.poll.
func (s *source) serveCalls(ctx context.Context) error {
	for range capturestate.Lanes {
		select {
		case f := <-s.calls:
			if err := f(ctx); err != nil {
				return err
			}
		default:
		}
	}
	return nil
}

// compareTables serves one lane until ctx ends.
func (s *source) compareTables(ctx context.Context, lane capturestate.Lane) {
	last := periodic
	for busy := true; ctx.Err() == nil; {
		if s.betweenTransactions(ctx, busy, func(context.Context) error {
			_, why := s.nextComparison(lane, last)
			busy = why != notDue
			return nil
		}) != nil {
			return
		}
		if !busy {
			_ = backoff.Sleep(ctx, probeInterval/2) // the loop notices the end of the context
		} else if s.comparer.Turn.Take(ctx, lane) == nil {
			last = s.takeTurn(ctx, lane, last)
		}
	}
}

// takeTurn runs one pass, releases the turn, and returns why the table was due. last is that of the lane's previous pass.
func (s *source) takeTurn(ctx context.Context, lane capturestate.Lane, last dueness) (why dueness) {
	var job comparisonJob
	var begun bool
	brief, cancel := context.WithTimeout(ctx, turnPatience)
	defer cancel()
	if err := s.betweenTransactions(brief, true, func(ctx context.Context) (err error) {
		var n Name
		if n, why = s.nextComparison(lane, last); why != notDue {
			job, begun, err = s.beginComparison(ctx, n)
		}
		return err
	}); err != nil || !begun {
		s.comparer.Turn.Release(lane)
		return last
	}
	r, failure := s.comparePass(ctx, job)
	if s.comparer.Turn.Release(lane); ctx.Err() != nil {
		return why
	}
	// An error ends the attempt, and so ctx.
	_ = s.betweenTransactions(ctx, true, func(ctx context.Context) error { return s.endPass(ctx, job, r, failure) })
	if _, permanent := errors.AsType[incomparable](failure); failure != nil && !permanent && !errors.Is(failure, errLarge) {
		_ = backoff.Sleep(ctx, time.Second) // the caller notices the end of the context
	}
	return why
}

// dueness says why a table is to be compared now.
type dueness int

const (
	notDue dueness = iota
	periodic
	awaited // by a request, or by readers that are warned meanwhile
)

func retryDelay(retries int) time.Duration {
	return min(firstRetryDelay<<min(retries, 20), maxRetryDelay)
}

func (s *source) dueness(n Name, requests capturestate.ComparisonRequests) dueness {
	p, nowMs := s.tables[n], s.task.Now().UnixMilli()
	if _, there := s.ids[n]; !there || s.isPending(n) {
		return notDue
	}
	if requests[n.String()] > p.Compared.Request {
		return awaited
	}
	if p.unsettled() {
		if !p.newlyDoubted() && nowMs < p.Compared.EndedMs+retryDelay(max(0, p.unsettledRounds-1)).Milliseconds() {
			return notDue
		}
		return awaited
	}
	interval, c := s.settings.Duration(keyCompareInterval), p.Comparing
	dueMs := max(p.Compared.EndedMs, p.ReadMs) + interval.Milliseconds()
	justDismissed := p.Tolerated && p.Compared.EndedMs < p.ReadMs // any difference until the next comparison is accepted too
	if c.Starts > 0 {
		dueMs = c.StartMs + min(interval, retryDelay(c.Starts-1)).Milliseconds()
	} else if justDismissed {
		dueMs = 0
	}
	if interval == 0 || nowMs < dueMs {
		return notDue
	}
	return periodic
}

// nextComparison prefers a table that is due for another reason than the last one.
func (s *source) nextComparison(lane capturestate.Lane, last dueness) (next Name, why dueness) {
	if s.reached.at.IsZero() { // each pass would hold the turn while capture reads its backlog
		return next, notDue
	}
	requests := s.comparer.Requests()
	for n, p := range s.tables {
		due := s.dueness(n, requests)
		if p.lane != lane || due == notDue {
			continue
		}
		if why == notDue || due != why && due != last || due == why && p.lastPassMs() < s.tables[next].lastPassMs() {
			next, why = n, due
		}
	}
	return next, why
}

func (p *progress) lastPassMs() int64 { return max(p.Compared.EndedMs, p.Comparing.StartMs) }

// beginComparison stores the start of a pass, unless the table cannot be compared.
func (s *source) beginComparison(ctx context.Context, n Name) (_ comparisonJob, begun bool, _ error) {
	p := s.tables[n]
	p.Comparing.Request = max(s.comparer.Requests()[n.String()], p.Compared.Request)
	if why := s.obstacle(); why != "" {
		return comparisonJob{}, false, s.conclude(ctx, n, ending{stopped: why})
	}
	job := comparisonJob{name: n, lane: p.lane, before: p.Comparing, history: p.History, absent: p.Absent, upgrade: p.Unverified}
	p.Comparing.Starts++
	p.Comparing.StartMs = s.task.Now().UnixMilli()
	err := s.save(ctx, n)
	job.version = p.version
	if p.Routing == s.routing {
		job.topics = slices.Clone(p.Topics)
	}
	for other, q := range s.tables {
		// Release 0.3.0 has stored no topics, so any table may lead to this one's.
		unknown := len(s.settings.List("transforms")) > 0 && p.Unverified && (q.Topics == nil || p.Topics == nil)
		job.shared = job.shared || other != n && (unknown || len(union(q.Topics, job.topics)) < len(q.Topics)+len(job.topics))
	}
	return job, true, err
}

// obstacle returns why the settings rule out a comparison, or "".
func (s *source) obstacle() string {
	switch {
	case !s.settings.Snapshots():
		return "snapshot.mode takes no snapshots, so its topic has only the rows that have changed"
	case slices.ContainsFunc([]string{change.OpCreate, change.OpUpdate, change.OpDelete}, s.settings.Skips):
		return "skipped.operations leaves out changes"
	}
	return ""
}

// flushed returns the last flush request that counts as fulfilled.
func (s *source) flushed() uint64 {
	if s.flushDeadline.IsZero() {
		return s.reached.request
	}
	for n := range s.ids {
		p := s.tables[n]
		endsSoon := p != nil && (p.Unverified || p.Doubted) && p.lane == capturestate.ShortLane && p.unsettledRounds == 0
		if endsSoon && s.task.Now().Before(s.flushDeadline) {
			return 0
		}
	}
	s.flushDeadline = time.Time{}
	return s.reached.request
}
