package observe

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/gateway/nats"
	"github.com/millstream-io/millstream/cluster/gateway/nats/jetstream"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
)

// natsMeter counts the activity of the NATS gateway and its router.
type natsMeter struct {
	opened, refused, dropped   prometheus.Counter
	in, inBytes, out, outBytes prometheus.Counter
	open, subscriptions        prometheus.Gauge
	closed, unstored           *prometheus.CounterVec
}

// NATS returns the observer of the node's NATS gateway.
func (m *Metrics) NATS() nats.Observer { return m.nats }

// Router returns the observer of that gateway's plain subjects.
func (m *Metrics) Router() router.Observer { return m.nats }

// Unstored counts a publish for jetstream.Options.
func (m *Metrics) Unstored(why jetstream.Loss) { m.nats.unstored.WithLabelValues(string(why)).Inc() }

func newNATSMeter(r *prometheus.Registry) *natsMeter {
	n := &natsMeter{
		opened:        counter(r, "millstream_nats_opened_connections_total", "Connections accepted."),
		open:          gauge(r, "millstream_nats_open_connections", "Connections that are open."),
		closed:        counters(r, "millstream_nats_closed_connections_total", "Connections that ended, by cause.", "cause"),
		in:            counter(r, "millstream_nats_received_messages_total", "Messages that clients published."),
		inBytes:       counter(r, "millstream_nats_received_bytes_total", "Bytes that were read from clients."),
		out:           counter(r, "millstream_nats_sent_messages_total", "Messages that were written to clients."),
		outBytes:      counter(r, "millstream_nats_sent_bytes_total", "Bytes that were written to clients."),
		subscriptions: gauge(r, "millstream_nats_open_subscriptions", "Subscriptions of this node's clients."),
		refused:       counter(r, "millstream_nats_refused_subscriptions_total", "Subscriptions rejected at the limit."),
		dropped: counter(r, "millstream_nats_dropped_messages_total",
			"Plain messages for clients of another node that overflowed its queue, or may not have reached it."),
		unstored: counters(r, "millstream_nats_unstored_messages_total",
			"Publishes without a reply subject, or to a no_ack stream, that were not stored, by cause: refused, or unavailable "+
				"(no leader or no response; the message may be stored).", "cause"),
	}
	n.unstored.WithLabelValues(string(jetstream.LossRefused))
	n.unstored.WithLabelValues(string(jetstream.LossUnavailable))
	for _, c := range []nats.Cause{
		nats.CauseClient, nats.CauseDrain, nats.CauseMalformed, nats.CauseTimeout, nats.CauseSlow, nats.CausePanic, nats.CauseLimit,
		nats.CauseLogin,
	} {
		n.closed.WithLabelValues(string(c))
	}
	return n
}

// Opened implements nats.Observer.
func (n *natsMeter) Opened() {
	n.opened.Inc()
	n.open.Inc()
}

// Closed implements nats.Observer.
func (n *natsMeter) Closed(c nats.Cause) {
	n.closed.WithLabelValues(string(c)).Inc()
	n.open.Dec()
}

// Received implements nats.Observer.
func (n *natsMeter) Received(messages, bytes int) {
	n.in.Add(float64(messages))
	n.inBytes.Add(float64(bytes))
}

// Sent implements nats.Observer.
func (n *natsMeter) Sent(messages, bytes int) {
	n.out.Add(float64(messages))
	n.outBytes.Add(float64(bytes))
}

// Subscribed implements router.Observer.
func (n *natsMeter) Subscribed(change int) { n.subscriptions.Add(float64(change)) }

// SubscriptionRefused implements router.Observer.
func (n *natsMeter) SubscriptionRefused() { n.refused.Inc() }

// Dropped implements router.Observer.
func (n *natsMeter) Dropped(messages int) { n.dropped.Add(float64(messages)) }
