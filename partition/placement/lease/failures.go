package lease

import (
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	// quickRetry follows an unavailable controller. It does not grow, because the lease runs out in the meantime.
	quickRetry = 100 * time.Millisecond
	// standaloneRetry follows an error on a standalone node, where no lease runs out.
	standaloneRetry = time.Second
	// unavailableWarning is how long the controller may be unavailable before that is logged.
	unavailableWarning = 15 * time.Second
)

// rejectedBackoff follows a rejection. Most last only until another node has stopped its tasks, so the first retries are
// quick. A lasting rejection costs no more than regular heartbeats do.
var rejectedBackoff = backoff.Policy{Min: quickRetry, Max: placement.HostBeat}

// Result says what a response means for the run.
type Result struct {
	Admitted bool // the controller has accepted the first heartbeat of the run
	Fatal    bool // a retry would get the same error, so the run must end with it
	Warn     bool // the error should be logged; set once for consecutive errors of one kind
}

// Unavailable reports whether an error only says that no controller or leader can be reached at the moment.
func Unavailable(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.NotController || code == fault.Unreachable || code == fault.RequestTimedOut || code == fault.LeaderNotAvailable
}

// failures tracks the heartbeats that have failed since the last success.
type failures struct {
	since  time.Time
	delay  time.Duration // after the last rejection
	warned fault.Code    // of the last warning
}

// add classifies an error and returns the delay before the next heartbeat.
func (f *failures) add(now time.Time, c Config, err error) (Result, time.Duration) {
	if f.since.IsZero() {
		f.since = now
	}
	code, warnAfter, delay := fault.CodeOf(err), c.WarnAfter, standaloneRetry
	switch {
	case !c.RetryAll && permanent(code, c.Shared):
		return Result{Fatal: true}, quickRetry // the next heartbeat ends the run
	case c.Shared && Unavailable(err):
		// An election is no reason for a warning, and its errors alternate between several codes.
		code, warnAfter, delay = fault.Unreachable, max(warnAfter, unavailableWarning), quickRetry
	case c.Shared:
		f.delay = rejectedBackoff.Next(f.delay)
		delay = f.delay
	}
	if code == f.warned || now.Sub(f.since) < warnAfter {
		return Result{}, delay
	}
	f.warned = code
	return Result{Warn: true}, delay
}

// permanent reports whether a retry cannot help. In a cluster, other errors that a client would not retry do pass: a reset
// or a rolling upgrade ends, and a new node appears in the table.
func permanent(code fault.Code, shared bool) bool {
	return code == fault.PolicyViolation || code == fault.InvalidRequest || code == fault.AuthenticationFailed || code.Denied() ||
		!shared && !code.Retryable()
}
