package observe

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/partition/stream"
)

// Streams is what the streams of a member tell of their publishes and queues, all together. It is safe for concurrent use.
type Streams struct {
	stored, duplicates, refused, retried prometheus.Counter
	first, again, settled, deadLetters   prometheus.Counter
	queues                               prometheus.Gauge
}

// Streams is the observer of the member's streams.
func (m *Metrics) Streams() *Streams { return m.streams }

func newStreams(r *prometheus.Registry) *Streams {
	published := counters(r, "millstream_stream_published_records_total",
		"Records that streams on this member have decided about: stored, duplicate or refused.", "decision")
	delivered := counters(r, "millstream_queue_delivered_records_total",
		"Records that queues on this member have handed out: for the first time, or again.", "kind")
	return &Streams{
		stored: published.WithLabelValues("stored"), duplicates: published.WithLabelValues("duplicate"),
		refused: published.WithLabelValues("refused"),
		retried: counter(r, "millstream_stream_append_retries_total", "Appends that were decided again, because somebody else wrote first."),
		first:   delivered.WithLabelValues("first"), again: delivered.WithLabelValues("again"),
		settled:     counter(r, "millstream_queue_settled_records_total", "Outcomes that workers have told queues on this member."),
		deadLetters: counter(r, "millstream_queue_dead_records_total", "Dead letters that queues on this member have written."),
		queues:      gauge(r, "millstream_queue_awake_queues", "Queues of the streams that have an actor on this member."),
	}
}

// Count adds what has happened in one stream.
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
	add(s.first, n.Delivered-n.Redelivered)
	add(s.again, n.Redelivered)
	add(s.settled, n.Settled)
	add(s.deadLetters, n.DeadLetters)
	if n.Queues != 0 {
		s.queues.Add(float64(n.Queues))
	}
}
