package observe

import "github.com/prometheus/client_golang/prometheus"

// Health is the state of the whole cluster as this node sees it. The numbers other than Level count partitions.
type Health struct {
	Level                                            int // 0 healthy, 1 reduced fault tolerance, 2 something is unavailable
	Offline, UnderReplicated, Damaged, Moving, Stuck int

	UpgradeHeld bool
	Probes      []Probe // of this node only
}

// Probe is the state of a listener or a share of the memory, which the node checks itself.
type Probe struct {
	Name     string
	Failing  bool
	Answered uint64
}

// The metrics of cluster health, and of disk monitoring.
var (
	healthLevel = describe("millstream_cluster_health",
		"The exit code of millstream cluster health: 0 healthy, 1 reduced fault tolerance, 2 something is unavailable.")
	offline         = describe("millstream_cluster_offline_partitions", "Partitions without a leader.")
	underReplicated = describe("millstream_cluster_under_replicated_partitions", "Partitions with a voter that is out of sync.")
	damagedAnywhere = describe("millstream_cluster_damaged_partitions", "Partitions with a damaged replica on any node.")
	moving          = describe("millstream_cluster_moving_partitions", "Partitions whose replicas are moving to other nodes.")
	stuck           = describe("millstream_cluster_stuck_moves", "Moves that make no progress, or are needed and cannot begin.")
	upgradeHeld     = describe("millstream_cluster_upgrade_held", "1 while an upgrade is held open, else 0.")
	stalled         = describe("millstream_store_stalled_seconds", "How long a write to the disk has been stalled.")
	scrubbedBytes   = describe("millstream_store_scrubbed_bytes_total", "Bytes that the scrubber has verified.")
	scrubbedAt      = describe("millstream_store_last_scrub_timestamp_seconds",
		"When the scrubber last finished with all logs; omitted until then.")
	probeFailing = describe("millstream_member_probe_failing",
		"1 while a listener or a share of the memory does not serve clients, else 0.", "probe")
	probeAnswers = describe("millstream_member_probe_answers_total", "Requests of the node itself that a listener has answered.", "probe")

	healthMetrics = []*prometheus.Desc{
		healthLevel, offline, underReplicated, damagedAnywhere, moving, stuck, stalled, scrubbedBytes, scrubbedAt, probeFailing, probeAnswers,
		upgradeHeld,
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
	s.gauge(upgradeHeld, truth(h.UpgradeHeld))
	for _, p := range h.Probes {
		s.gauge(probeFailing, truth(p.Failing), p.Name)
		if p.Answered > 0 { // a pool, and a listener that cannot be dialled, get no requests
			s.counter(probeAnswers, p.Answered, p.Name)
		}
	}
	s.gauge(stalled, of.StalledFor.Seconds())
	s.counter(scrubbedBytes, of.ScrubbedBytes)
	if of.ScrubbedMs > 0 {
		s.gauge(scrubbedAt, float64(of.ScrubbedMs)/1000)
	}
}
