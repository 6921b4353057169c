package observe

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Security counts logins, refusals and pauses. It is safe for concurrent use. All labels are words of the member's own.
type Security struct {
	logins, denied, turned, throttles, paused *prometheus.CounterVec

	unaudited prometheus.Counter
	expiry    *prometheus.GaugeVec
}

// Security is the meter of what the doors ask of clients.
func (m *Metrics) Security() *Security { return m.security }

func newSecurity(r *prometheus.Registry) *Security {
	s := &Security{
		logins: counters(r, "millstream_security_logins_total", "Authentication attempts, by listener and outcome.", "door", "outcome"),
		denied: counters(r, "millstream_security_denied_operations_total", "Operations that no rule allowed, by door.", "door"),
		turned: counters(r, "millstream_security_turned_connections_total",
			"Connections that were turned away before a login, by door and cause.", "door", "cause"),
		throttles: counters(r, "millstream_security_throttles_total", "Pauses that quotas asked of clients, by limit.", "limit"),
		paused:    counters(r, "millstream_security_throttled_seconds_total", "Length of those pauses, by limit.", "limit"),
		unaudited: counter(r, "millstream_security_unaudited_events_total", "Events that are missing in the audit topic."),
		expiry: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "millstream_security_certificate_expiry_seconds", Help: "When the first certificate of a file expires, since 1970.",
		}, []string{"file"}),
	}
	r.MustRegister(s.expiry)
	return s
}

// Login counts one.
func (s *Security) Login(door string, ok bool) {
	outcome := "failed"
	if ok {
		outcome = "ok"
	}
	s.logins.WithLabelValues(door, outcome).Inc()
}

// Denied counts an operation that was refused.
func (s *Security) Denied(door string) { s.denied.WithLabelValues(door).Inc() }

// Rejected counts a connection that was turned away.
func (s *Security) Rejected(door, cause string) { s.turned.WithLabelValues(door, cause).Inc() }

// Throttled counts a pause.
func (s *Security) Throttled(limit string, pause time.Duration) {
	s.throttles.WithLabelValues(limit).Inc()
	s.paused.WithLabelValues(limit).Add(pause.Seconds())
}

// Unaudited counts events that the audit has dropped.
func (s *Security) Unaudited(events int) { s.unaudited.Add(float64(events)) }

// Expires tells when the first certificate of a file does.
func (s *Security) Expires(file string, at time.Time) {
	s.expiry.WithLabelValues(strings.ToValidUTF8(file, "?")).Set(float64(at.Unix()))
}
