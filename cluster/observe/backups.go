package observe

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Backups is the state of the cluster's backups.
type Backups struct {
	Last     time.Time     // the cut of the last complete one; zero without any
	Interval time.Duration // of the schedule; zero without one
	Failures int64         // of those that this node has coordinated
}

var (
	backupLast = describe("millstream_backup_last_success_timestamp_seconds",
		"The time that the cluster's last complete backup restores; 0 without one.")
	backupInterval = describe("millstream_backup_interval_seconds", "The time between scheduled backups; 0 without a schedule.")
	backupFailures = describe("millstream_backup_failures_total", "Backups that this node has coordinated, and that did not complete.")

	backupMetrics = []*prometheus.Desc{backupLast, backupInterval, backupFailures}
)

func (s sink) backups(b Backups) {
	s.gauge(backupLast, float64(max(b.Last.UnixMilli(), 0))/1000)
	s.gauge(backupInterval, b.Interval.Seconds())
	s.counter(backupFailures, uint64(b.Failures))
}
