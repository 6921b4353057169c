package service

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// overdueMargin is added to two intervals, after which a backup is overdue. A backup counts from its cut, and with a short interval it
// may well take longer than that.
const overdueMargin = time.Minute

// failedRun is the scheduled backups that have failed at this node in a row. It is immutable.
type failedRun struct {
	after   time.Time // history.Configured at that time; any other value means that a node has succeeded since
	count   int
	problem string
}

// noteScheduled takes the result of a scheduled backup.
func (s *Service) noteScheduled(err error) {
	// Backups wait for the end of an upgrade from a build without them, and scripts wait for a healthy cluster between its nodes.
	if err == nil || s.ctx.Err() != nil || errors.Is(err, fault.UnsupportedVersion) && len(s.Config.Exclude) == 0 {
		s.failedRun.Store(nil)
		return
	}
	h, _ := s.history()
	run := &failedRun{after: h.Configured, count: 1, problem: problemOf(err, s.Cluster.Table())}
	if before := s.failedRun.Load(); before != nil && before.after.Equal(run.after) {
		run.count += before.count
	}
	s.failedRun.Store(run)
}

// notePruned takes the result of a scheduled prune.
func (s *Service) notePruned(err error) {
	if err == nil || s.ctx.Err() != nil {
		s.failedPrune.Store(nil)
		return
	}
	s.recordFailure(fmt.Errorf("prune old backups: %w", err))
	s.Logger.Warn("old backups were not pruned", "err", err)
	h, _ := s.history()
	s.failedPrune.Store(&failedRun{after: h.Configured, problem: problemOf(err, s.Cluster.Table())})
}

// expireFailedPrune ends the warning after a backup by the operator or by another controller.
func (s *Service) expireFailedPrune() {
	h, _ := s.history()
	if failed := s.failedPrune.Load(); failed != nil && !failed.after.Equal(h.Configured) {
		s.failedPrune.Store(nil)
	}
}

// topicMention matches the two ways in which errors name a topic: "topic orders", and the partition "orders/0".
var topicMention = regexp.MustCompile(`topic "?([\w.-]+)"?|([\w.-]+)/\d+\b`)

// problemOf is an error as one line of health. That goes to viewers who may not see every topic, so it names none; the log does.
func problemOf(err error, t *placement.Table) string { return lineOf(err.Error(), t) }

func lineOf(problem string, t *placement.Table) string {
	line := strings.ReplaceAll(problem, "\n", "; ")
	line = topicMention.ReplaceAllStringFunc(line, func(mention string) string {
		switch names := topicMention.FindStringSubmatch(mention); {
		case t.Topics[names[1]] != nil:
			return "a topic"
		case t.Topics[names[2]] != nil:
			return "a partition"
		}
		return mention
	})
	return fmt.Sprintf("%.500s", line)
}

// Report returns the state of the schedule for the node's heartbeat. It does not block.
func (s *Service) Report() placement.BackupReport {
	if s.Config.Interval == 0 {
		return placement.BackupReport{}
	}
	h, _ := s.history()
	r := reportOf(s.Now(), s.started, h.Configured, s.Config.Interval, s.failedRun.Load())
	r.Skipped, r.OtherWriter = h.Skipped, h.OtherWriter
	if failed := s.failedPrune.Load(); failed != nil {
		r.PruneProblem = failed.problem
	}
	if verified := s.verified.Load(); verified != nil {
		r.Verification = *verified
	}
	return r
}

// reportOf judges a schedule whose last complete backup was cut at last. Without any, the node's start takes its place.
func reportOf(now, started, last time.Time, interval time.Duration, failed *failedRun) (r placement.BackupReport) {
	if failed != nil && failed.after.Equal(last) {
		r.Failures, r.Problem = failed.count, failed.problem
	}
	if last.IsZero() {
		last = started
	}
	if age := now.Sub(last); age > 2*interval+overdueMargin {
		r.Overdue, r.Interval = age, interval
	}
	return r
}
