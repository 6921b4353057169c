package mirrorstatus

import (
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
)

// Metrics are the figures of one mirror on one node.
type Metrics struct {
	Mirror string
	Paused bool // or removed while it has read-only or reversed topics
	Tasks  []TaskMetrics
}

// TaskMetrics sum up the last report of a task. The lags leave out stopped topics, and are -1 if unknown.
type TaskMetrics struct {
	Task              int
	Copied            Copied
	LagRecords, LagMs int64
	Missed, BeyondCut int64
	Stopped, Waiting  int // topics
}

// MetricsOf sums up a report. running is false if the attempt that made it has ended. The time since a stale lag was checked counts as
// lag, since the source may have been written all that time.
func MetricsOf(r *Report, running bool, now time.Time) TaskMetrics {
	m := TaskMetrics{LagRecords: -1}
	if running {
		m.LagRecords = r.Lag(now)
	}
	stopped, waiting, unknown := map[string]bool{}, map[string]bool{}, false
	for _, t := range r.Topics {
		m.BeyondCut += t.BeyondCut
		if t.State == mirror.StatePromoted {
			continue
		}
		m.Missed += t.Missed
		if t.State == mirror.StateStopped {
			stopped[t.Name] = true
			continue
		}
		if t.State == mirror.StateWaiting || !running {
			waiting[t.Name] = true
		}
		switch {
		case t.Checked.IsZero():
			unknown = true
		case isStale(t, now) || !running:
			m.LagMs = max(m.LagMs, t.LagMs, now.Sub(t.Checked).Milliseconds())
		default:
			m.LagMs = max(m.LagMs, t.LagMs)
		}
	}
	if unknown && m.LagMs == 0 {
		m.LagMs = -1
	}
	m.Stopped, m.Waiting = len(stopped), len(waiting)
	return m
}
