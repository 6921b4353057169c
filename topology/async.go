package topology

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/plan"
)

// Async maps every value with a slow call, typically to another service, and keeps the key (asynchronous I/O). Each task makes up
// to n calls concurrently, on separate goroutines: call must be safe for concurrent use, cannot access state stores, and must
// return when its ctx ends. Records with the same key are called one at a time, and their results keep that order; results of
// different keys may be reordered. Records without a key are unordered. A null value stays null without a call, and keeps its
// place in the order.
//
// A failed call is retried (see CallAttempts, CallBackoff, CallTimeout and Permanent). After the last attempt, the error goes to
// the node's error policy at StageProcess; RetryAfter delays only that key.
//
// Records that are unfinished at a commit are saved in the store "<name>-calls", with the serdes of s, and are called again after
// the task restarts. A call can therefore be repeated, even with ExactlyOnce, but its result counts once. name must be unique in
// the topology; it also names the repartition topic if keys were changed. Further options: Backlog, InOrder.
func Async[K, V, W any](
	s Stream[K, V], name string, n int, call func(context.Context, Record[K, V]) (W, error), opts ...Option,
) Stream[K, W] {
	must(s.stream != nil, "Async is called on a Stream that no source made")
	o := gather(opts)
	how := *o.callOptions()
	how.slots, o.calls = n, nil
	s = partitioned(s, nodeOptions{onError: o.onError}.after(name))
	b := s.b
	node := b.add(kindAsync, o, 0)
	node.meets, node.Timing.Defers = true, true
	b.needs(node, call)
	if how.backlog == 0 {
		how.backlog = max(defaultBacklog, 2*n)
	}
	if n < 1 || n > maxCalls {
		b.fault(node.at, "%s is to make %d calls at once, it can make from 1 to %d", node.Name, n, maxCalls)
	} else if how.backlog < n {
		b.fault(node.at, "%s has a Backlog of %d records, too few for %d calls at once", node.Name, how.backlog, n)
	}
	if name == "" {
		b.fault(node.at, "%s has no name for its store", node.Name)
	}
	key, value := resolve(b, node, "key", s.key), resolve(b, node, "value", s.value)
	store := b.own(node, Store[K, V]{decl[K, V]{name: name + "-calls", key: key, value: value, inner: true}}, 0)
	return derive(s, node, key, nil, func(in *instance, next flow[K, W]) flow[K, V] {
		topic := changelogOf(in.app, store.Name)
		a := &asyncOperator[K, V, W]{
			call: call, next: next, keySerde: key, valueSerde: value, key: newEncoder(key), value: newEncoder(value),
			keyInfo: serde.Info{Topic: topic, IsKey: true}, valueInfo: serde.Info{Topic: topic},
		}
		a.queue = in.newCallQueue(store.Store, how, a)
		return a.take
	})
}

const kindAsync = "async"

// The limits and defaults of Async.
const (
	maxCalls        = 1 << 16
	defaultBacklog  = 10_000
	maxBacklogBytes = 16 << 20
	maxRowWithInput = 900 << 10 // bytes: small enough for a changelog batch
	defaultAttempts = 3
	defaultBackoff  = 100 * time.Millisecond
	longestBackoff  = 10 * time.Second
	defaultTimeout  = 30 * time.Second
)

// callOptions configures the calls of an Async.
type callOptions struct {
	slots, attempts, backlog int
	first, longest, timeout  time.Duration
	inOrder                  bool
}

func (o *nodeOptions) callOptions() *callOptions {
	if o.calls == nil {
		o.calls = &callOptions{attempts: defaultAttempts, first: defaultBackoff, longest: longestBackoff, timeout: defaultTimeout}
	}
	return o.calls
}

// callOption returns an option of Async that is rejected with the given reason unless ok is true.
func callOption(set func(*callOptions), ok bool, format string, args ...any) Option {
	return onlyNode(func(o *nodeOptions) {
		if set(o.callOptions()); !ok {
			o.faults = append(o.faults, fmt.Sprintf(format, args...))
		}
	})
}

// CallAttempts sets how many times Async tries the call for a record before the error goes to the error policy. The default is 3.
// The count starts again when the task restarts.
func CallAttempts(n int) Option {
	return callOption(func(c *callOptions) { c.attempts = n }, n >= 1, "CallAttempts is %d, 1 is the least", n)
}

// CallBackoff sets how long Async waits after a failed call: first, then twice as long each time, up to longest. The defaults are
// 100 ms and 10 s. A key that is waiting does not occupy one of the n concurrent calls.
func CallBackoff(first, longest time.Duration) Option {
	return callOption(func(c *callOptions) { c.first, c.longest = first, longest }, time.Millisecond <= first && first <= longest,
		"CallBackoff is from %s to %s, it begins at a millisecond or more and does not get shorter", first, longest)
}

// CallTimeout sets the timeout of the context of each call of Async. The default is 30 s.
func CallTimeout(d time.Duration) Option {
	return callOption(func(c *callOptions) { c.timeout = d }, d >= time.Millisecond, "CallTimeout is %s, a millisecond is the least", d)
}

// Backlog sets how many unfinished records Async holds per task before the task stops reading (backpressure). The default is
// 10,000, or twice the number of concurrent calls if that is more. Reading also stops at 16 MiB. Up to these limits, Async reads
// past slow keys to find other work.
func Backlog(records int) Option {
	return callOption(func(c *callOptions) { c.backlog = records }, records >= 1, "Backlog is %d, 1 is the least", records)
}

// InOrder makes Async emit all results of a task in the order of their input records. Calls still run concurrently, but a slow
// call delays the results after it. Use it before a repartition topic that feeds windows, where reordered results could be late.
func InOrder() Option { return callOption(func(c *callOptions) { c.inOrder = true }, true, "") }

// Permanent marks the error of an Async call or a concurrent actor as not retryable, so that it goes to the error policy at once. The
// error's text is unchanged, and nil stays nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return permanentError{err, StageProcess}
}

type permanentError struct {
	error
	stage Stage
}

func (e permanentError) Unwrap() error { return e.error }

// Permanent lets other packages recognize the error.
func (permanentError) Permanent() {}

// stageOf returns the stage at which a call failed, and whether the error is permanent.
func stageOf(err error) (s Stage, permanent bool) {
	if p, ok := errors.AsType[permanentError](err); ok {
		return p.stage, true
	}
	return StageProcess, false
}

type attemptKey struct{}

// Attempt returns, from the context of an Async call, the number of the attempt for its record, starting at 1. The count starts
// again when the task restarts. It is 0 for any other context.
func Attempt(ctx context.Context) int {
	n, _ := ctx.Value(attemptKey{}).(int)
	return n
}

// asyncOperator is the typed part of an Async. Records wait as bytes, so each call decodes its own copy, which is the same in
// every attempt and after a restart.
type asyncOperator[K, V, W any] struct {
	queue              *callQueue
	call               func(context.Context, Record[K, V]) (W, error)
	next               flow[K, W]
	key                encoder[K]
	value              encoder[V]
	keySerde           serde.Serde[K]
	valueSerde         serde.Serde[V]
	keyInfo, valueInfo serde.Info
	out                Record[K, W]
}

func (a *asyncOperator[K, V, W]) take(r *Record[K, V]) error {
	key, keyErr := a.key.encode(a.keyInfo, r.Key, r.NullKey)
	value, err := a.value.encode(a.valueInfo, r.Value, r.NullValue)
	if keyErr != nil || err != nil {
		return a.queue.rt.Refuse(StageEncode, a.queue.node, errors.Join(keyErr, err))
	}
	return a.queue.take(&r.Meta, key, value)
}

// run implements typedCalls.
func (a *asyncOperator[K, V, W]) run(ctx context.Context, row *callRow) (result any, err error) {
	r := Record[K, V]{Meta: row.meta(a.queue.partition), NullKey: row.rec.Key == nil}
	if !r.NullKey {
		r.Key, err = a.keySerde.Decode(row.rec.Key, a.keyInfo)
	}
	if err == nil {
		r.Value, err = a.valueSerde.Decode(row.rec.Value, a.valueInfo)
	}
	if err != nil {
		return nil, permanentError{err, StageDecode}
	}
	return a.call(ctx, r)
}

// forward implements typedCalls.
func (a *asyncOperator[K, V, W]) forward(row *callRow, result any) (err error) {
	a.out = Record[K, W]{Meta: row.meta(a.queue.partition), NullKey: row.rec.Key == nil, NullValue: row.rec.Value == nil}
	a.out.Value, _ = result.(W) // nil stands for the zero value
	if !a.out.NullKey {
		if a.out.Key, err = a.keySerde.Decode(row.rec.Key, a.keyInfo); err != nil {
			return a.queue.rt.Refuse(StageDecode, a.queue.node, err)
		}
	}
	return a.next(&a.out)
}

// usesStreamTime reports whether an operator downstream of n in its task may depend on stream time.
func usesStreamTime(n *plan.Node, seen map[*plan.Node]bool) bool {
	return slices.ContainsFunc(n.Next, func(next *plan.Node) bool {
		if seen[next] {
			return false
		}
		seen[next] = true
		return next.Kind != kindAsync && len(next.Stores) > 0 || next.Kind == "process" || usesStreamTime(next, seen)
	})
}
