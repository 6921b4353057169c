package listener

import (
	"log/slog"
	"sync"
	"time"
)

// Reason says why a connection was rejected.
type Reason string

// The reasons.
const (
	Crowded         Reason = "crowded"    // too many connections were pending
	Late            Reason = "late"       // the client did not authenticate within AuthTimeout
	Full            Reason = "full"       // the listener has reached its connection limit
	Displaced       Reason = "displaced"  // at that limit, it gave way to a client with fewer connections
	PlainText       Reason = "plain_text" // a plaintext client at a TLS listener
	SpeaksTLS       Reason = "speaks_tls" // a TLS client at a plaintext listener
	Handshake       Reason = "handshake"  // the TLS handshake failed in another way
	Unauthenticated Reason = "no_login"   // the client sent a request before it had authenticated
	Unreadable      Reason = "unreadable" // the client does not speak the listener's protocol
	NoUpgrade       Reason = "no_upgrade" // the client of a WebSocket listener did not complete its HTTP request in time
	ForeignOrigin   Reason = "origin"     // a browser's page whose origin is not allowed
)

// reportsPerMinute bounds the log lines of each reason. Any client that reaches a listener can cause them.
const reportsPerMinute = 20

var reports = map[Reason]string{
	Crowded:         "connection closed before authentication: too many are pending",
	Late:            "connection closed: not authenticated in time",
	Full:            "connection closed: the listener has reached its connection limit",
	Displaced:       "connection closed: the listener is full, and this user or address has the most connections",
	PlainText:       "a client without TLS: this listener speaks TLS only",
	SpeaksTLS:       "a client with TLS: this listener has none",
	Handshake:       "TLS handshake failed",
	Unauthenticated: "a client sent a request without authentication",
	Unreadable:      "connection closed before authentication: it does not speak the listener's protocol",
	NoUpgrade:       "connection closed: no WebSocket handshake in time; this listener needs a ws:// or wss:// URL",
	ForeignOrigin:   "connection closed: the origin of the page is not allowed",
}

// Report returns a function for Security.Rejected that logs each reason at most reportsPerMinute times a minute.
func Report(log *slog.Logger, now func() time.Time) func(remote string, why Reason, err error) {
	var mu sync.Mutex
	var since time.Time
	reported := map[Reason]int{}
	return func(remote string, why Reason, err error) {
		mu.Lock()
		if at := now(); at.Sub(since).Abs() >= time.Minute {
			since = at
			clear(reported)
		}
		reported[why]++
		quiet := reported[why] > reportsPerMinute
		mu.Unlock()
		if quiet {
			return
		}
		facts := []any{"remote", remote, "cause", string(why)}
		if err != nil {
			facts = append(facts, "err", err)
		}
		log.Warn(reports[why], facts...)
	}
}
