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
	if err == nil || s.life.Err() != nil || errors.Is(err, fault.UnsupportedVersion) {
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

// topicMention matches the two ways in which errors name a topic: "topic orders", and the partition "orders/0".
var topicMention = regexp.MustCompile(`topic "?([\w.-]+)"?|([\w.-]+)/\d+\b`)

// problemOf is an error as one line of health. That goes to viewers who may not see every topic, so it names none; the log does.
func problemOf(err error, t *placement.Table) string {
	line := strings.ReplaceAll(err.Error(), "\n", "; ")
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
	return reportOf(s.Now(), s.started, h.Configured, s.Config.Interval, s.failedRun.Load())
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
