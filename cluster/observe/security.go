package observe

import (
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Security counts authentications, denials and throttling. It is safe for concurrent use. No label value comes from a client.
type Security struct {
	logins, denied, turned, throttles, paused *prometheus.CounterVec

	unaudited prometheus.Counter
	expiry    *prometheus.GaugeVec
}

// Security returns the security metrics of the listeners.
func (m *Metrics) Security() *Security { return m.security }

func newSecurity(r *prometheus.Registry) *Security {
	s := &Security{
		logins: counters(r, "millstream_security_logins_total", "Authentication attempts, by listener and outcome.", "door", "outcome"),
		denied: counters(r, "millstream_security_denied_operations_total", "Operations that no ACL allowed, by listener.", "door"),
		turned: counters(r, "millstream_security_turned_connections_total",
			"Connections rejected before authentication, by listener and cause.", "door", "cause"),
		throttles: counters(r, "millstream_security_throttles_total", "Times that a quota throttled a client, by limit.", "limit"),
		paused:    counters(r, "millstream_security_throttled_seconds_total", "Time for which quotas throttled clients, by limit.", "limit"),
		unaudited: counter(r, "millstream_security_unaudited_events_total", "Events that are missing in the audit topic."),
		expiry: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "millstream_security_certificate_expiry_seconds", Help: "When the first certificate of a file expires, in Unix time.",
		}, []string{"file"}),
	}
	r.MustRegister(s.expiry)
	return s
}

// Login counts an authentication attempt.
func (s *Security) Login(listener string, ok bool) {
	outcome := "failed"
	if ok {
		outcome = "ok"
	}
	s.logins.WithLabelValues(listener, outcome).Inc()
}

// Denied counts a denied operation.
func (s *Security) Denied(listener string) { s.denied.WithLabelValues(listener).Inc() }

// Rejected counts a connection that was rejected before authentication.
func (s *Security) Rejected(listener, cause string) { s.turned.WithLabelValues(listener, cause).Inc() }

// Throttled counts a delay that a quota imposed.
func (s *Security) Throttled(limit string, pause time.Duration) {
	s.throttles.WithLabelValues(limit).Inc()
	s.paused.WithLabelValues(limit).Add(pause.Seconds())
}

// Unaudited counts events that the audit has dropped.
func (s *Security) Unaudited(events int) { s.unaudited.Add(float64(events)) }

// Expires records when the first certificate of a file expires.
func (s *Security) Expires(file string, at time.Time) {
	s.expiry.WithLabelValues(strings.ToValidUTF8(file, "?")).Set(float64(at.Unix()))
}
