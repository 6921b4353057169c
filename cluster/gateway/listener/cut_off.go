package listener

import (
	"log/slog"
	"sync/atomic"
	"time"
)

// CutOff describes a client whose connection is closed because it stalls, or holds too much memory.
type CutOff struct {
	User     string // empty without authentication
	Remote   string // "host:port"
	ClientID string
	Method   string // of the gRPC or HTTP request; else empty
	Held     int64  // bytes of the node's memory
	Why      error
}

// CutOffLog logs the clients that one listener cuts off: at most reportsPerMinute in a minute, since any client can cause that. The next
// line says how many were left out. It is safe for concurrent use.
type CutOffLog struct {
	log      *slog.Logger
	listener string

	since           atomic.Int64 // start of the minute, in Unix nanoseconds
	lines, unlogged atomic.Int64
}

// NewCutOffLog returns the log of a listener, such as "kafka".
func NewCutOffLog(log *slog.Logger, listener string) *CutOffLog {
	return &CutOffLog{log: log, listener: listener}
}

// Add logs one client.
func (l *CutOffLog) Add(c CutOff) {
	now, since := time.Now().UnixNano(), l.since.Load()
	if time.Duration(now-since).Abs() >= time.Minute && l.since.CompareAndSwap(since, now) {
		l.lines.Store(0)
	}
	if l.lines.Add(1) > reportsPerMinute {
		l.unlogged.Add(1)
		return
	}
	facts := []any{"listener", l.listener, "user", c.User, "remote", c.Remote, "client_id", c.ClientID, "bytes", c.Held, "err", c.Why}
	if c.Method != "" {
		facts = append(facts, "method", c.Method)
	}
	if n := l.unlogged.Swap(0); n > 0 {
		facts = append(facts, "others_not_logged", n)
	}
	l.log.Warn("client cut off", facts...)
}
