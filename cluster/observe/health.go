package observe

import "github.com/prometheus/client_golang/prometheus"

// Health is the whole cluster as this node sees it. All but Level count partitions.
type Health struct {
	Level                                            int // 0 well, 1 less may fail than usual, 2 something cannot be used
	Offline, UnderReplicated, Damaged, Moving, Stuck int
}

// The metrics of the cluster's health, and of what watches the disk.
var (
	healthLevel = describe("millstream_cluster_health",
		"The exit code of millstream cluster health: 0 well, 1 less may fail than usual, 2 something cannot be used.")
	offline         = describe("millstream_cluster_offline_partitions", "Partitions without a leader.")
	underReplicated = describe("millstream_cluster_under_replicated_partitions", "Partitions with a voter that does not keep up.")
	damagedAnywhere = describe("millstream_cluster_damaged_partitions", "Partitions with a damaged replica on any node.")
	moving          = describe("millstream_cluster_moving_partitions", "Partitions whose replicas are on their way to other nodes.")
	stuck           = describe("millstream_cluster_stuck_moves", "Moves that make no progress, or are needed and cannot begin.")
	stalled         = describe("millstream_store_stalled_seconds", "For how long the disk has owed a write.")
	scrubbedBytes   = describe("millstream_store_scrubbed_bytes_total", "Bytes that the scrubber has verified.")
	scrubbedAt      = describe("millstream_store_last_scrub_timestamp_seconds",
		"When the scrubber last finished with all logs; left out before the first time.")

	healthMetrics = []*prometheus.Desc{
		healthLevel, offline, underReplicated, damagedAnywhere, moving, stuck, stalled, scrubbedBytes, scrubbedAt,
	}
)

func (s sink) health(of Snapshot) {
	h := of.Health
	s.gauge(healthLevel, float64(h.Level))
	s.gauge(offline, float64(h.Offline))
	s.gauge(underReplicated, float64(h.UnderReplicated))
	s.gauge(damagedAnywhere, float64(h.Damaged))
	s.gauge(moving, float64(h.Moving))
	s.gauge(stuck, float64(h.Stuck))
	s.gauge(stalled, of.StalledFor.Seconds())
	s.counter(scrubbedBytes, of.ScrubbedBytes)
	if of.ScrubbedMs > 0 {
		s.gauge(scrubbedAt, float64(of.ScrubbedMs)/1000)
	}
}
