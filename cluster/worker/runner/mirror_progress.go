package runner

import (
	"time"

	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/mirror"
)

// mirrorInterval is how often a mirror's progress is collected, which costs a walk over its partitions.
const mirrorInterval = time.Second

// mirrorMeter collects the progress of one attempt of a mirror.
type mirrorMeter struct {
	tracker  mirrorstatus.Tracker
	at       time.Time
	lag      int64
	warnings []string
}

// measureMirror publishes a mirror's progress when that is due, and returns its lag in records and the warnings about its topics, which
// are read-only. The lag of other plugins is -1.
func (r *source) measureMirror() (lag int64, warnings []string) {
	plugin, ok := r.plugin.(mirror.Reporter)
	if !ok {
		return -1, nil
	}
	m, now := &r.mirrorMeter, r.Task.Now()
	if age := now.Sub(m.at); age >= 0 && age < mirrorInterval {
		return m.lag, m.warnings
	}
	progress := plugin.MirrorProgress()
	for i, t := range progress.Topics {
		if t.Reason != "" {
			progress.Topics[i].Reason = r.shown([]string{t.Reason})[0]
		}
	}
	for topic, warning := range progress.Doubts {
		progress.Doubts[topic] = r.shown([]string{warning})[0]
	}
	report, more := m.tracker.Observe(now, progress)
	m.at, m.lag = now, report.Lag(now)
	m.warnings = report.Warnings(r.name, func(topic string) bool {
		_, exists := r.Port.Table().Topic(topic)
		return exists
	})
	r.Progress.change(func(st *Status) {
		st.Mirror = report
		st.MirrorCopied.Records += more.Records
		st.MirrorCopied.Bytes += more.Bytes
	})
	return m.lag, m.warnings
}
