package observe

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/millstream-io/millstream/cluster/gateway/postgres"
)

// postgresMeter counts the activity of the PostgreSQL gateway.
type postgresMeter struct {
	opened, completed, received, sent prometheus.Counter
	open                              prometheus.Gauge
	closed, failed                    *prometheus.CounterVec
}

// Postgres returns the observer of the node's PostgreSQL gateway.
func (m *Metrics) Postgres() postgres.Observer { return m.postgres }

func newPostgresMeter(r *prometheus.Registry) *postgresMeter {
	p := &postgresMeter{
		opened:    counter(r, "millstream_postgres_opened_connections_total", "Connections accepted."),
		open:      gauge(r, "millstream_postgres_open_connections", "Connections that are open."),
		closed:    counters(r, "millstream_postgres_closed_connections_total", "Connections that ended, by cause.", "cause"),
		completed: counter(r, "millstream_postgres_completed_statements_total", "Statements that succeeded."),
		failed:    counters(r, "millstream_postgres_failed_statements_total", "Statements that failed, by SQLSTATE.", "code"),
		received:  counter(r, "millstream_postgres_received_bytes_total", "Bytes that were read from clients."),
		sent:      counter(r, "millstream_postgres_sent_bytes_total", "Bytes that were written to clients."),
	}
	for _, c := range []postgres.Cause{
		postgres.CauseClient, postgres.CauseDrain, postgres.CauseMalformed, postgres.CauseTimeout, postgres.CauseSlow, postgres.CausePanic,
		postgres.CauseLimit, postgres.CauseLogin,
	} {
		p.closed.WithLabelValues(string(c))
	}
	return p
}

// Opened implements postgres.Observer.
func (p *postgresMeter) Opened() {
	p.opened.Inc()
	p.open.Inc()
}

// Closed implements postgres.Observer.
func (p *postgresMeter) Closed(c postgres.Cause) {
	p.open.Dec()
	p.closed.WithLabelValues(string(c)).Inc()
}

// Completed implements postgres.Observer.
func (p *postgresMeter) Completed() { p.completed.Inc() }

// Failed implements postgres.Observer.
func (p *postgresMeter) Failed(sqlstate string) { p.failed.WithLabelValues(sqlstate).Inc() }

// Received implements postgres.Observer.
func (p *postgresMeter) Received(bytes int) { p.received.Add(float64(bytes)) }

// Sent implements postgres.Observer.
func (p *postgresMeter) Sent(bytes int) { p.sent.Add(float64(bytes)) }
