package capture

// A table is compared with its topic on request, once after an upgrade from release 0.3.0, and compare.interval.ms after its last
// comparison or snapshot. The first two are urgent. The unit of work is a pass (see comparison.go): tables take turns by the start of
// their last pass, and the sync state has the finished ones, so a restart repeats at most one.
//
// The sync states belong to the goroutine that follows the log. The comparing goroutine reaches them through betweenTransactions.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect/change"
)

const (
	keyCompareInterval = "compare.interval.ms"
	keyCompareRate     = "compare.rows.per.second"
	keyComparePass     = "compare.keys.per.pass"
)

const (
	// maxPassFailures is how often a pass may fail before its table counts as incomparable.
	maxPassFailures = 3
	// firstRetryDelay separates the starts of a periodic pass that has not ended, as in a restart. It doubles up to the interval.
	firstRetryDelay = time.Minute
	// turnPatience is how long a table waits for the turn before a more urgent one may take its place.
	turnPatience = 10 * time.Second
	// upgradeFlushTime is how long a flush waits for the comparisons after an upgrade, so that small tables never show their warning.
	upgradeFlushTime = time.Minute
)

// unproven is a syncState.Omitted. Release 0.3.0 did not notice a new key, a replaced column, changed settings, a start-over, or a
// truncation in a shared topic.
const unproven = "an earlier release captured it, which missed some changes of keys, columns and settings, and a comparison at the " +
	"upgrade could not prove them equal"

// foundDifferent is a Gap.Why.
const foundDifferent = "a comparison has found missing, surplus or different rows, as after a change that the database did not log"

// comparisonState is the part of a syncState that concerns comparisons.
type comparisonState struct {
	Compared  capturestate.Comparison `json:"compared,omitzero"`
	Comparing partialComparison       `json:"comparing,omitzero"`
	// Tolerated means that a user has dismissed a warning, so that a difference is no news until the table is read again or found equal.
	Tolerated bool `json:"tolerated,omitempty"`
}

// partialComparison is a comparison that has begun.
type partialComparison struct {
	Request uint64 `json:"request,omitempty"` // the latest one at its start
	Next    uint64 `json:"next,omitempty"`    // the first key hash of its next pass
	Starts  int    `json:"starts,omitempty"`  // of that pass
	StartMs int64  `json:"start_ms,omitempty"`
	findings
}

// comparisonJob is what a pass needs to know of a table's sync state.
type comparisonJob struct {
	name            Name
	first           uint64
	version         uint64 // of the sync state
	latestRequest   uint64 // for any table
	history         string
	topics, absent  []string
	shared, upgrade bool
	urgency         capturestate.Urgency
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

// serveCall belongs to Log.poll.
func (s *source) serveCall(ctx context.Context) error {
	select {
	case f := <-s.calls:
		return f(ctx)
	default:
		return nil
	}
}

// compareTables runs until ctx ends.
func (s *source) compareTables(ctx context.Context) {
	for busy := true; ctx.Err() == nil; {
		var n Name
		var rank int
		if s.betweenTransactions(ctx, busy, func(context.Context) error {
			n, rank = s.nextComparison()
			return nil
		}) != nil {
			return
		}
		if busy = rank != rankNotDue; !busy {
			_ = backoff.Sleep(ctx, probeInterval/2) // the loop notices the end of the context
			continue
		}
		waiting, cancel := context.WithTimeout(ctx, turnPatience)
		err := s.comparer.Turn.Take(waiting, urgencyOf(rank))
		if cancel(); err == nil {
			s.takeTurn(ctx, n)
		}
	}
}

// takeTurn runs one pass, and releases the turn.
func (s *source) takeTurn(ctx context.Context, n Name) {
	var job comparisonJob
	var begun bool
	brief, cancel := context.WithTimeout(ctx, turnPatience) // a snapshot of this connector must not hold up the others
	defer cancel()
	if err := s.betweenTransactions(brief, true, func(ctx context.Context) (err error) {
		job, begun, err = s.beginComparison(ctx, n)
		return err
	}); err != nil || !begun {
		s.comparer.Turn.Release()
		return
	}
	r, failure := s.comparePass(ctx, job)
	if s.comparer.Turn.Release(); ctx.Err() != nil {
		return
	}
	// An error ends the attempt, and so ctx.
	_ = s.betweenTransactions(ctx, true, func(ctx context.Context) error { return s.endPass(ctx, job, r, failure) })
	if _, permanent := errors.AsType[incomparable](failure); failure != nil && !permanent && !errors.Is(failure, errDeferred) {
		_ = backoff.Sleep(ctx, time.Second) // the caller notices the end of the context
	}
}

func latestRequest(requests capturestate.ComparisonRequests) (latest uint64) {
	for _, number := range requests {
		latest = max(latest, number)
	}
	return latest
}

// The ranks of the tables that are due, the most urgent first.
const (
	rankRequested = iota
	rankUpgraded
	rankRequestedLarge
	rankUpgradedLarge
	rankPeriodic
	rankNotDue
)

func urgencyOf(rank int) capturestate.Urgency {
	switch rank {
	case rankRequested, rankUpgraded:
		return capturestate.Urgent
	case rankRequestedLarge, rankUpgradedLarge:
		return capturestate.UrgentLarge
	}
	return capturestate.Periodic
}

func (s *source) rank(n Name, requests capturestate.ComparisonRequests) int {
	p := s.tables[n]
	if _, there := s.ids[n]; !there || s.isPending(n) {
		return rankNotDue
	}
	requested := requests[n.String()] > p.Compared.Request
	switch {
	case requested && p.large:
		return rankRequestedLarge
	case requested:
		return rankRequested
	case p.Unverified && p.large:
		return rankUpgradedLarge
	case p.Unverified:
		return rankUpgraded
	}
	interval, c := s.settings.Duration(keyCompareInterval), p.Comparing
	dueMs := max(p.Compared.EndedMs, p.ReadMs) + interval.Milliseconds()
	if c.Starts > 0 {
		dueMs = c.StartMs + min(interval, firstRetryDelay<<min(c.Starts-1, 20)).Milliseconds()
	} else if c.Next > 0 {
		dueMs = 0
	}
	if interval == 0 || s.task.Now().UnixMilli() < dueMs {
		return rankNotDue
	}
	return rankPeriodic
}

func (s *source) nextComparison() (next Name, rank int) {
	requests, best := s.comparer.Requests(), [2]int64{rankNotDue}
	for n, p := range s.tables {
		place := [2]int64{int64(s.rank(n, requests)), max(p.Compared.EndedMs, p.Comparing.StartMs)}
		if slices.Compare(place[:], best[:]) < 0 {
			next, best = n, place
		}
	}
	return next, int(best[0])
}

// beginComparison stores the start of a pass, unless the table is no longer due or cannot be compared.
func (s *source) beginComparison(ctx context.Context, n Name) (_ comparisonJob, begun bool, _ error) {
	requests := s.comparer.Requests()
	p, rank := s.tables[n], s.rank(n, requests)
	if rank == rankNotDue {
		return comparisonJob{}, false, nil
	}
	if request := max(requests[n.String()], p.Compared.Request); request != p.Comparing.Request {
		p.Comparing = partialComparison{Request: request} // the earlier passes are older than the request
	}
	if why := s.obstacle(); why != "" {
		return comparisonJob{}, false, s.conclude(ctx, n, capturestate.Incomparable, why)
	}
	p.Comparing.Starts++
	p.Comparing.StartMs = s.task.Now().UnixMilli()
	err := s.save(ctx, n)
	job := comparisonJob{
		name: n, first: p.Comparing.Next, version: p.version, latestRequest: latestRequest(requests), history: p.History, absent: p.Absent,
		upgrade: p.Unverified, urgency: urgencyOf(rank),
	}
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

// convertingTransform matches the types of transforms, beside those of staticTransform, that treat all records of a row alike.
var convertingTransform = regexp.MustCompile(`(Cast|TimestampConverter|Flatten)(\$Key|\$Value)?$`)

// excuse returns why a table may differ from its topic although capture has missed nothing, or "".
func (s *source) excuse(p *progress) string {
	unpredictable := func(alias string) bool {
		c := s.settings.Below("transforms." + alias + ".")
		kind := strings.TrimSpace(c["type"])
		return c["predicate"] != "" || !staticTransform.MatchString(kind) && !convertingTransform.MatchString(kind)
	}
	switch {
	case slices.ContainsFunc(s.settings.List("transforms"), unpredictable):
		return "a transform or a predicate may treat a change differently from the row that it leaves"
	case len(p.Partial) > 0:
		return p.Partial[0]
	}
	return ""
}

// endPass stores the outcome of a pass.
func (s *source) endPass(ctx context.Context, job comparisonJob, r passResult, failure error) error {
	n, p := job.name, s.tables[job.name]
	if _, there := s.ids[n]; !there || s.isPending(n) || p.Comparing.Starts == 0 { // a snapshot ends a comparison
		return nil
	}
	if r.differs() && failure == nil && p.version != job.version {
		failure = errAltered
	}
	if errors.Is(failure, errDeferred) {
		p.large = p.large || job.urgency == capturestate.Urgent
		return nil
	}
	if failure != nil {
		why, permanent := errors.AsType[incomparable](failure)
		if p.failures++; !permanent && p.failures < maxPassFailures {
			return nil
		}
		return s.concludeFindings(ctx, n, 0, s.comparer.Scrub(cmp.Or(string(why), failure.Error())))
	}
	if excuse := s.excuse(p); r.differs() && excuse != "" {
		return s.concludeFindings(ctx, n, 0, excuse)
	}
	c := &p.Comparing
	c.Missing, c.Surplus, c.Different, c.Doubt = c.Missing+r.Missing, c.Surplus+r.Surplus, c.Different+r.Different, cmp.Or(c.Doubt, r.Doubt)
	if r.differs() && !s.expectsDifference(n, p) {
		s.task.Logger.Warn("table differs from its topic", "topic", s.settings.Topic(n))
		p.Gap = p.Plus(Gap{Why: foundDifferent, Removed: r.Surplus > 0})
	}
	if r.last == math.MaxUint64 {
		return s.concludeFindings(ctx, n, r.rows, "")
	}
	c.Next, c.Starts, p.failures = r.last+1, 0, 0
	return s.save(ctx, n)
}

// expectsDifference reports whether a table's readers have another warning that explains a difference, or a user has dismissed one.
func (s *source) expectsDifference(n Name, p *progress) bool {
	return p.Tolerated || p.Unverified || p.Unread || p.Omitted != "" && p.Omitted != unproven || len(s.databaseWarnings(n)) > 0
}

// concludeFindings ends a comparison. stopped is why it has not covered all keys, or "".
func (s *source) concludeFindings(ctx context.Context, n Name, rows int64, stopped string) error {
	p := s.tables[n]
	switch f, doubt := p.Comparing.findings, cmp.Or(stopped, p.Comparing.Doubt); {
	case f.differs():
		detail := fmt.Sprintf("rows in the topic: %d missing, %d surplus, %d different", f.Missing, f.Surplus, f.Different)
		if doubt != "" {
			detail += "; others cannot be compared: " + doubt
		}
		if p.Tolerated {
			detail += "; readers are not warned, because of --dismiss"
		}
		return s.conclude(ctx, n, capturestate.Differs, detail)
	case doubt != "":
		return s.conclude(ctx, n, capturestate.Incomparable, doubt)
	case rows == 1:
		return s.conclude(ctx, n, capturestate.Equal, "1 row")
	}
	return s.conclude(ctx, n, capturestate.Equal, fmt.Sprintf("%d rows", rows))
}

func (s *source) conclude(ctx context.Context, n Name, result, detail string) error {
	p := s.tables[n]
	s.task.Logger.Info("table was compared with its topic", "topic", s.settings.Topic(n), "result", result, "detail", detail)
	p.Compared = capturestate.Comparison{Result: result, Detail: detail, EndedMs: s.task.Now().UnixMilli(), Request: p.Comparing.Request}
	if result == capturestate.Equal {
		p.Tolerated = false
	} else if p.Unverified {
		p.Omitted = cmp.Or(p.Omitted, unproven)
	}
	p.Comparing, p.Unverified, p.failures = partialComparison{}, false, 0
	return s.save(ctx, n)
}

// flushed returns the last flush request that counts as fulfilled.
func (s *source) flushed() uint64 {
	if s.upgradeDeadline.IsZero() {
		return s.reached.request
	}
	for n := range s.ids {
		if p := s.tables[n]; p != nil && p.Unverified && s.task.Now().Before(s.upgradeDeadline) {
			return 0
		}
	}
	s.upgradeDeadline = time.Time{}
	return s.reached.request
}
