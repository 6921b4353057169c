package transient

import (
	"cmp"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// Limits are the resource limits of push and pull queries on one node. 0 means the default.
type Limits struct {
	Sessions     int           // concurrent queries: sql-max-sessions
	SessionBytes int64         // memory of one query's stores, repartitioning and collected rows: sql-session-bytes
	SessionTime  time.Duration // duration of one query: sql-session-time
	ScanRows     int           // rows of a pull query with neither a key nor LIMIT: sql-scan-rows
}

// The defaults of Limits. A dashboard's query runs for a day, and must then be repeated.
const (
	DefaultSessions     = 256
	DefaultSessionBytes = 256 << 20
	DefaultSessionTime  = 24 * time.Hour
	DefaultScanRows     = 100_000
)

func (l Limits) withDefaults() Limits {
	return Limits{
		Sessions: cmp.Or(l.Sessions, DefaultSessions), SessionBytes: cmp.Or(l.SessionBytes, DefaultSessionBytes),
		SessionTime: cmp.Or(l.SessionTime, DefaultSessionTime), ScanRows: cmp.Or(l.ScanRows, DefaultScanRows),
	}
}

func (l Limits) tooMany() error {
	return fault.New(fault.ThrottlingQuotaExceeded, "this node answers %d queries already, which is sql-max-sessions", l.Sessions).
		WithHint("try again when one has ended, or raise sql-max-sessions")
}

func (l Limits) displaced() error {
	return fault.New(fault.ThrottlingQuotaExceeded,
		"the query has given way to another client's: this node runs %d, which is sql-max-sessions, and yours are the most", l.Sessions).
		WithHint("run fewer queries and cursors at a time, or raise sql-max-sessions")
}

func (l Limits) tooLarge(what string) error {
	return fault.New(fault.PolicyViolation, "%s keeps more than %d bytes in memory, which is sql-session-bytes", what, l.SessionBytes).
		WithHint("narrow it with WHERE, keep its result in a materialized view, or raise sql-session-bytes")
}

func (l Limits) tooLong() error {
	return fault.New(fault.PolicyViolation, "the query has run for %s, which is sql-session-time", l.SessionTime).
		WithHint("ask again, or raise sql-session-time")
}

func (l Limits) tooManyRows() error {
	return fault.New(fault.PolicyViolation, "the query gives more than %d rows of a table, which is sql-scan-rows", l.ScanRows).
		WithHint("name a key in WHERE, write a LIMIT, use COPY TO, or raise sql-scan-rows")
}
