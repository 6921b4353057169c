package actor

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor/batch"
)

// Option changes how an actor type runs.
type Option interface{ apply(*settings) }

type settings struct {
	batch.Config
	needConcurrent string // the name of an option that needs Concurrent
	isUncontained  bool
	faults         []error
}

type option func(*settings)

func (f option) apply(s *settings) { f(s) }

// positive returns v, and notes a fault unless it is above 0.
func positive[T int | time.Duration](s *settings, name string, v T) T {
	if v <= 0 {
		s.faults = append(s.faults, fmt.Errorf("%s is %v, and must be positive", name, v))
	}
	return max(v, 0)
}

// SendsTo lets the handler Tell the actors of another type of the topology. Its own type needs no declaration.
func SendsTo[S, M, R any](t Type[S, M, R]) Option {
	return option(func(s *settings) { s.SendsTo = append(s.SendsTo, t.Name) })
}

// Emits lets the handler Emit to a topic. To get the records as a stream instead, use Output.
func Emits[K, V any](t topology.Topic[K, V]) Option {
	return option(func(s *settings) {
		s.Emits = append(s.Emits, t.Name)
		s.faults = append(s.faults, checkTopic(t))
	})
}

// Partitions sets the partition count of the mailbox, which is the number of tasks. It cannot change without a reset. By default, a
// new mailbox gets as many partitions as the topology's largest input, and at least 4.
func Partitions(n int) Option {
	return option(func(s *settings) { s.Partitions = positive(s, "Partitions", n) })
}

// ExpireAfter deletes the state of an actor that has handled no message for d and has no timer. That happens up to an eighth of d
// late. d is at least a second.
func ExpireAfter(d time.Duration) Option {
	return option(func(s *settings) { s.ExpireAfter = positive(s, "ExpireAfter", d) })
}

// KeepRequests sets for how long after its first handling a request id may be sent again without a second effect. The default is an
// hour, and the least a second. Each request's reply takes disk space for that long.
func KeepRequests(d time.Duration) Option {
	return option(func(s *settings) { s.KeepRequests = positive(s, "KeepRequests", d) })
}

// OnError sets the error policy of the type, instead of the builder's.
func OnError(f topology.ErrorPolicy) Option { return option(func(s *settings) { s.OnError = f }) }

// FailCalls keeps the failure of a client's call to that call. If its handler returns an error or panics, the call has no effect, its
// caller gets the error at once, and the actor takes its next message. No attempt follows, and the error policy does not apply.
func FailCalls() Option { return option(func(s *settings) { s.FailCalls = true }) }

// BlockOnError stops only one actor where the error policy would stop the application, and treats a panic as an error. The actor's
// messages wait in the store, in order, until the failed one is retried or skipped. Each start of its task retries it.
func BlockOnError() Option { return option(func(s *settings) { s.Block = true }) }

// NoContainment takes FailCalls and BlockOnError away from the defaults of DefineMethods, so that the error policy alone decides. Each
// of them still applies if it is given.
func NoContainment() Option { return option(func(s *settings) { s.isUncontained = true }) }

// Concurrent is for handlers that wait, typically for another service. Each task runs up to n of them at once, on separate goroutines
// and for different actors. A handler must return when its context ends. Errors are retried before the policy applies, unless they are
// topology.Permanent, and a retry delays only its own actor.
func Concurrent(n int) Option {
	return option(func(s *settings) { s.InFlight = positive(s, "Concurrent", n) })
}

// Attempts sets how often a Concurrent handler tries a message before the error policy applies. The default is 3.
func Attempts(n int) Option {
	return option(func(s *settings) { s.needConcurrent, s.Attempts = "Attempts", positive(s, "Attempts", n) })
}

// Backoff sets the waits between those attempts: first, then twice as long each time, up to longest. The defaults are 100 ms and 10 s.
func Backoff(first, longest time.Duration) Option {
	return option(func(s *settings) {
		s.needConcurrent, s.Backoff.Min, s.Backoff.Max = "Backoff", positive(s, "Backoff", first), positive(s, "Backoff", longest)
	})
}

// Timeout sets the timeout of a Concurrent handler's context. The default is 30 s.
func Timeout(d time.Duration) Option {
	return option(func(s *settings) { s.needConcurrent, s.Timeout = "Timeout", positive(s, "Timeout", d) })
}

// Backlog sets how many messages may wait for Concurrent handlers before a task stops reading. The default is 10,000, or twice the
// concurrency if that is more. Reading also stops at 16 MiB.
func Backlog(messages int) Option {
	return option(func(s *settings) { s.needConcurrent, s.Backlog = "Backlog", positive(s, "Backlog", messages) })
}
