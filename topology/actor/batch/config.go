package batch

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// Config defines an actor type. Zero values stand for the defaults.
type Config struct {
	Type        string
	StateFormat string // as serde.Format names it, for queries
	Partitions  int    // of the mailbox; default: see plan.Partitions

	// Methods are the names of its methods. No handler gets a message with another one, or without one unless "" is among them.
	// Empty: the type has no methods. The defaults of FailCalls and Block do not depend on it.
	Methods []string
	// NeedsMethods makes Build fail unless there are some by then; see topology.Mailbox.AddMethod.
	NeedsMethods bool

	Handle Handler
	// Inline, if set, is called once for each task, and its result gets the messages instead of Handle.
	Inline func() InlineHandler

	SendsTo  []string // the other types that it sends to
	Asks     []string // the types whose replies it gets; it may also send to them
	Emits    []string // the topics that it writes
	EmitsAny bool     // it may also write other topics, which must exist

	ExpireAfter  time.Duration        // deletes the state of an actor without messages and timers; default: never
	KeepRequests time.Duration        // how long request ids are remembered; default: DefaultKeepRequests
	OnError      topology.ErrorPolicy // default: the builder's

	FailCalls bool // a client's call that fails is its caller's error, at the first attempt and without the policy
	Block     bool // where the policy decides Fail, only the message's actor stops

	// These are optional, are called within a task's step, and must not block.
	CheckState func(state []byte) error                                   // for an operator's edit; default: by StateFormat
	CallFailed func(at mailbox.Position, m *mailbox.Message, cause error) // for FailCalls
	Round      func() any                                                 // whenever its result changes, blocked actors are retried
	Serves     func() bool                                                // with Round: while false, that retry waits and errors stay
	Watch      func() func(Blocked)                                       // once for each task; the result hears of every change

	InFlight      int            // batches for each task; default 1
	BatchMessages int            // default 1
	BatchBytes    int            // of states and messages, exceeded by at most one of each; default 1 MiB
	Backlog       int            // unfinished messages at which a task stops reading; default 10,000, or twice what can be in flight
	Attempts      int            // before the error policy applies; default 3
	Backoff       backoff.Policy // between attempts; default 100 ms to 10 s
	Timeout       time.Duration  // of the context of Handle; default 30 s
}

// DefaultKeepRequests is how long request ids are remembered by default.
const DefaultKeepRequests = time.Hour

// NoTimeout is a Config.Timeout that never ends.
const NoTimeout = 100 * 365 * 24 * time.Hour

const (
	maxInFlight     = 1 << 16
	maxBacklogBytes = 16 << 20
)

func (c Config) withDefaults() Config {
	c.KeepRequests = cmp.Or(c.KeepRequests, DefaultKeepRequests)
	c.InFlight, c.BatchMessages, c.BatchBytes = cmp.Or(c.InFlight, 1), cmp.Or(c.BatchMessages, 1), cmp.Or(c.BatchBytes, 1<<20)
	c.Backlog = cmp.Or(c.Backlog, max(10_000, 2*c.InFlight*c.BatchMessages))
	c.Attempts, c.Timeout = cmp.Or(c.Attempts, 3), cmp.Or(c.Timeout, 30*time.Second)
	c.Backoff.Min, c.Backoff.Max = cmp.Or(c.Backoff.Min, 100*time.Millisecond), cmp.Or(c.Backoff.Max, 10*time.Second)
	return c
}

// validate reports every fault of a Config that has its defaults.
func (c Config) validate() error {
	errs := []error{mailbox.CheckType(c.Type)}
	need := func(ok bool, format string, args ...any) {
		if !ok {
			errs = append(errs, fmt.Errorf(format, args...))
		}
	}
	need(c.Handle != nil || c.Inline != nil, "it has no handler")
	need(c.Partitions >= 0, "Partitions is %d", c.Partitions)
	need(c.ExpireAfter == 0 || c.ExpireAfter >= time.Second, "ExpireAfter is %s, and must be at least a second", c.ExpireAfter)
	need(c.KeepRequests >= time.Second, "KeepRequests is %s, and must be at least a second", c.KeepRequests)
	need(c.InFlight >= 1 && c.InFlight <= maxInFlight, "the concurrency is %d, and must be from 1 to %d", c.InFlight, maxInFlight)
	need(c.BatchMessages >= 1 && c.BatchBytes >= 1, "a batch has %d messages and %d bytes", c.BatchMessages, c.BatchBytes)
	need(c.Backlog >= c.InFlight, "Backlog is %d, less than the concurrency of %d", c.Backlog, c.InFlight)
	need(c.Attempts >= 1, "Attempts is %d, and must be at least 1", c.Attempts)
	need(time.Millisecond <= c.Backoff.Min && c.Backoff.Min <= c.Backoff.Max,
		"Backoff is from %s to %s, and must begin at a millisecond or more and not get shorter", c.Backoff.Min, c.Backoff.Max)
	need(c.Timeout >= time.Millisecond, "Timeout is %s, and must be at least a millisecond", c.Timeout)
	return errors.Join(errs...)
}
