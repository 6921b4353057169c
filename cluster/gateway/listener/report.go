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
	Crowded    Reason = "crowded"    // too many connections were pending
	Late       Reason = "late"       // the client did not authenticate within LoginTimeout
	Full       Reason = "full"       // the listener has reached its connection limit
	PlainText  Reason = "plain_text" // a plaintext client at a TLS listener
	SpeaksTLS  Reason = "speaks_tls" // a TLS client at a plaintext listener
	Handshake  Reason = "handshake"  // the TLS handshake failed in another way
	NoLogin    Reason = "no_login"   // the client sent a request before it had authenticated
	Unreadable Reason = "unreadable" // the client does not speak the listener's protocol
)

// reportsAMinute bounds the log lines of each reason. Anybody who reaches a door can cause them.
const reportsAMinute = 20

var reports = map[Reason]string{
	Crowded:    "connection closed before its login: too many wait for one",
	Late:       "connection closed: no login in time",
	Full:       "connection closed: the door has all that it takes",
	PlainText:  "a client without TLS: this door speaks TLS only",
	SpeaksTLS:  "a client with TLS: this door has none",
	Handshake:  "TLS handshake failed",
	NoLogin:    "a client asks without a login",
	Unreadable: "connection closed before its login: it does not speak the door's protocol",
}

// Report returns a Rejected that tells the log, of each reason a few times a minute.
func Report(log *slog.Logger, now func() time.Time) func(remote string, why Reason, err error) {
	var mu sync.Mutex
	var since time.Time
	told := map[Reason]int{}
	return func(remote string, why Reason, err error) {
		mu.Lock()
		if at := now(); at.Sub(since).Abs() >= time.Minute {
			since = at
			clear(told)
		}
		told[why]++
		quiet := told[why] > reportsAMinute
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
