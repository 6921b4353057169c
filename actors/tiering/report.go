package tiering

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/offload"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	slowJob     = time.Minute     // a job that runs longer is reported, because a store that hangs returns no error
	reportAfter = 5 * time.Second // shorter problems are normal, for example while a node starts
	logEvery    = time.Minute
	maxNamed    = 5 // objects of each kind in a heartbeat
)

// problem is the time in which some work has been waiting without a break.
type problem struct{ since, loggedAt time.Time }

func (s *scheduler) publish() {
	now := s.p.Now()
	next := &snapshot{partitions: make(map[record.TopicPartition]offload.Status, len(s.partitions)), totals: s.totals}
	var cause error
	if s.topics.anyTiered {
		cause = *s.blocked.Load()
	}
	for tp, p := range s.partitions {
		status := p.statusAt(now)
		next.partitions[tp] = status
		if next.report.LagBytes += status.LagBytes; status.Err != nil {
			next.report.Waiting++
			cause = cmp.Or(cause, status.Err)
		}
		if v := p.view(); v != nil && v.Earliest() < v.LogStart && s.p.HasStream(tp) {
			next.report.Streams++
		}
	}
	cause = cmp.Or(cause, s.topics.err, s.own.err)
	s.reportObjects(&next.report)
	next.report.Probe, next.report.Problem = s.probe.written, s.describe(now, cause)
	next.report.InLog = next.report.Problem != "" && fault.CodeOf(cause) != fault.StorageError
	next.copiedAt = s.own.copiedAt
	s.published.Store(next)
}

// reportObjects adds whose the objects are, and what the scrub has found.
func (s *scheduler) reportObjects(r *placement.TieringReport) {
	s.own.report(r)
	r.InUse, r.Checking, r.UnknownTopic = s.topics.anyTiered, s.checking(), s.topics.unknown
	for _, p := range s.partitions {
		if p.status.Spared != "" {
			r.Spared = append(r.Spared, p.status.Spared)
		}
		for _, f := range p.status.Findings {
			if f.Lost {
				r.Lost = append(r.Lost, f.Err.Error())
			} else {
				r.Unreadable = append(r.Unreadable, f.Err.Error())
			}
		}
	}
	r.Lost, r.Unreadable, r.Spared = firstNamed(r.Lost), firstNamed(r.Unreadable), firstNamed(r.Spared)
}

func firstNamed(all []string) []string {
	slices.Sort(all)
	all = slices.Compact(all)
	return all[:min(len(all), maxNamed)]
}

// statusAt updates the status of a partition whose task is owned by a job.
func (p *ledPartition) statusAt(now time.Time) offload.Status {
	status := p.status
	if v := p.view(); v != nil && status.LagBytes > 0 {
		status.LagBytes += v.Committed - p.committed
	}
	if began := p.beganMs.Load(); began > 0 && now.UnixMilli()-began >= slowJob.Milliseconds() {
		status.Err = fault.New(fault.StorageError, "the object store is slow or does not respond: a job has been running for %s",
			now.Sub(time.UnixMilli(began)).Round(time.Second))
	}
	return status
}

// describe logs a lasting problem, and returns its text for health.
func (s *scheduler) describe(now time.Time, cause error) string {
	p := &s.problem
	if cause == nil {
		if !p.loggedAt.IsZero() {
			s.p.Logger.Info("tiered storage works again", "took", now.Sub(p.since))
		}
		*p = problem{}
		return ""
	}
	if p.since = cmp.Or(p.since, now); now.Sub(p.since) < reportAfter {
		return ""
	}
	if now.Sub(p.loggedAt) >= logEvery {
		p.loggedAt = now
		s.p.Logger.Warn("tiered storage waits", "err", cause)
	}
	if code := fault.CodeOf(cause); code != fault.StorageError { // a replica's errors name its topic, which not every viewer may see
		return fmt.Sprintf("a partition's log fails with %s; the node's log has the details", code)
	}
	return cause.Error()
}
