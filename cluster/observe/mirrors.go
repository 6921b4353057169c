package observe

import (
	"strconv"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
)

func perMirrorTask(name, help string) *prometheus.Desc { return describe(name, help, "mirror", "task") }

// The metrics of mirrors. None has a topic as a label, since a mirror may have thousands.
var (
	mirrorPaused = describe("millstream_mirror_paused", "1 while a mirror is paused, or removed before its topics are promoted.", "mirror")

	mirrorRecords = perMirrorTask("millstream_mirror_copied_records_total", "Records that the task has copied, in either direction.")
	mirrorBytes   = perMirrorTask("millstream_mirror_copied_bytes_total", "Bytes of the copied records.")
	mirrorLag     = perMirrorTask("millstream_mirror_lag_records", "Offsets that are not copied yet; omitted unless the source is being read.")
	mirrorDelay   = perMirrorTask("millstream_mirror_lag_seconds", "How far the slowest partition is behind, or may be if the source is away.")
	mirrorMissed  = perMirrorTask("millstream_mirror_missed_records", "Offsets of mirrored topics that the source deleted before the copy.")
	mirrorBeyond  = perMirrorTask("millstream_mirror_beyond_cut_records", "Offsets that were written to the source after a promotion.")
	mirrorStopped = perMirrorTask("millstream_mirror_stopped_topics", "Topics with a partition that is not copied until a user acts.")
	mirrorWaiting = perMirrorTask("millstream_mirror_waiting_topics", "Topics with a partition that waits for one of the clusters.")

	mirrorMetrics = []*prometheus.Desc{
		mirrorPaused, mirrorRecords, mirrorBytes, mirrorLag, mirrorDelay, mirrorMissed, mirrorBeyond, mirrorStopped, mirrorWaiting,
	}
)

func (s sink) mirrors(all []mirrorstatus.Metrics) {
	for _, m := range all {
		s.gauge(mirrorPaused, truth(m.Paused), m.Mirror)
		for _, t := range m.Tasks {
			labels := []string{m.Mirror, strconv.Itoa(t.Task)}
			s.counter(mirrorRecords, uint64(t.Copied.Records), labels...)
			s.counter(mirrorBytes, uint64(t.Copied.Bytes), labels...)
			s.gauge(mirrorMissed, float64(t.Missed), labels...)
			s.gauge(mirrorBeyond, float64(t.BeyondCut), labels...)
			s.gauge(mirrorStopped, float64(t.Stopped), labels...)
			s.gauge(mirrorWaiting, float64(t.Waiting), labels...)
			if t.LagRecords >= 0 {
				s.gauge(mirrorLag, float64(t.LagRecords), labels...)
			}
			if t.LagMs >= 0 {
				s.gauge(mirrorDelay, float64(t.LagMs)/1000, labels...)
			}
		}
	}
}
