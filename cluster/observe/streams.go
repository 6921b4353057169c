package observe

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/partition/stream"
)

// Streams holds the totals for the publishes and queues of all streams on a node. It is safe for concurrent use.
type Streams struct {
	stored, duplicates, refused, retried prometheus.Counter
	first, again, settled, deadLetters   prometheus.Counter
	dropped, removed                     prometheus.Counter
	unrepublished, republishGaps         prometheus.Counter
	queues                               prometheus.Gauge
}

// Streams is the observer of the node's streams.
func (m *Metrics) Streams() *Streams { return m.streams }

func newStreams(r *prometheus.Registry) *Streams {
	published := counters(r, "millstream_stream_published_records_total",
		"Records published to streams on this node, by decision: stored, duplicate or refused.", "decision")
	delivered := counters(r, "millstream_queue_delivered_records_total",
		"Records that queues on this node have delivered, for the first time or again.", "kind")
	lost := counters(r, "millstream_share_lost_records_total",
		"Records that share groups neither acknowledged nor dead-lettered, by cause: dropped at the delivery limit, or removed.", "cause")
	return &Streams{
		dropped: lost.WithLabelValues("dropped"), removed: lost.WithLabelValues("removed"),
		stored: published.WithLabelValues("stored"), duplicates: published.WithLabelValues("duplicate"),
		refused: published.WithLabelValues("refused"),
		retried: counter(r, "millstream_stream_append_retries_total", "Appends that were decided again because another producer wrote first."),
		first:   delivered.WithLabelValues("first"), again: delivered.WithLabelValues("again"),
		settled:     counter(r, "millstream_queue_settled_records_total", "Outcomes that workers have reported to queues on this node."),
		deadLetters: counter(r, "millstream_queue_dead_records_total", "Dead letters that queues on this node have written."),
		queues:      gauge(r, "millstream_queue_awake_queues", "Queues of the streams that have an actor on this node."),

		unrepublished: counter(r, "millstream_stream_unrepublished_records_total",
			"Records that were not republished: the subject is invalid, the owner's permissions are missing or not yet known, "+
				"the leader has no NATS listener, or over 64 MiB came at once."),
		republishGaps: counter(r, "millstream_stream_republish_restarts_total",
			"Starts of republishing streams on this node, before each of which records may not have been republished."),
	}
}

// Count adds the counts of one stream.
func (s *Streams) Count(n stream.Counts) {
	add := func(c prometheus.Counter, n int) {
		if n > 0 {
			c.Add(float64(n))
		}
	}
	add(s.stored, n.Stored)
	add(s.duplicates, n.Duplicates)
	add(s.refused, n.Refused)
	add(s.retried, n.Retried)
	add(s.unrepublished, n.Unrepublished)
	add(s.republishGaps, n.RepublishGaps)
	add(s.first, n.Delivered-n.Redelivered)
	add(s.again, n.Redelivered)
	add(s.settled, n.Settled)
	add(s.deadLetters, n.DeadLetters)
	add(s.dropped, n.Dropped)
	add(s.removed, n.Removed)
	if n.Queues != 0 {
		s.queues.Add(float64(n.Queues))
	}
}
