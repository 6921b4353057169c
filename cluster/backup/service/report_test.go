package service

import (
	"errors"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
)

// Goal: a schedule is reported when it is overdue or fails, and no longer once any node has succeeded. Method: an hourly one at several
// ages.
func TestReport(t *testing.T) {
	now := time.Unix(1e9, 0)
	ago := func(hours time.Duration) time.Time { return now.Add(-hours * time.Hour) }
	overdue := placement.BackupReport{Overdue: 3 * time.Hour, Interval: time.Hour}
	for name, c := range map[string]struct {
		started, last time.Time
		failed        *failedRun
		want          placement.BackupReport
	}{
		"due, and running":     {started: ago(9), last: ago(2)},
		"overdue":              {started: ago(0), last: ago(3), want: overdue},
		"none yet":             {started: ago(1)},
		"none for long":        {started: ago(3), want: overdue},
		"failing":              {ago(9), ago(1), &failedRun{ago(1), 9, "why"}, placement.BackupReport{Failures: 9, Problem: "why"}},
		"the first one fails":  {started: ago(0), failed: &failedRun{count: 1}, want: placement.BackupReport{Failures: 1}},
		"another has made one": {started: ago(9), last: ago(0), failed: &failedRun{ago(1), 9, "why"}},
	} {
		if got := reportOf(now, c.started, c.last, time.Hour, c.failed); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}

// Goal: the error of a backup reaches health as one line without the names of topics. Method: errors as the steps of a backup word them.
func TestProblemNamesNoTopic(t *testing.T) {
	table := &placement.Table{Topics: map[string]*placement.Topic{"pay.roll": {}}}
	for text, want := range map[string]string{
		"node 2: copy pay.roll/12: read-only file system": "node 2: copy a partition: read-only file system",
		"no leader has confirmed the cut of pay.roll/0":   "no leader has confirmed the cut of a partition",
		`topic "pay.roll" is being restored`:              "a topic is being restored",
		"put s3://bucket/2026: denied\nHTTP/2 has failed": "put s3://bucket/2026: denied; HTTP/2 has failed",
	} {
		if got := problemOf(errors.New(text), table); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
