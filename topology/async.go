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

// Async turns every value into another one by a call that is slow, to another service mostly, and keeps the key. Each task
// makes up to n calls at once, on goroutines of their own: call must be safe for that, cannot reach stores, and has to
// return when its ctx ends. Records of one key are called one after the other, and their results keep that order; other keys
// overtake them. Records without a key are in no order. A null value stays null without a call, in its place.
//
// A call that fails is made again (CallAttempts, CallBackoff, CallTimeout, Permanent). Then the error goes to the node's
// policy at StageProcess; RetryAfter holds up only that key.
//
// Records that are unfinished at a commit are kept in the store "<name>-calls", with the serdes of s, and the next life of
// the task calls for them again. So a call can be repeated, also with ExactlyOnce; its result counts once. name is unique in
// the topology, and also names the repartition topic if keys were changed. Further options: Backlog, InOrder.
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
	maxRowWithInput = 900 << 10 // bytes: it still fits a batch of the changelog
	defaultAttempts = 3
	defaultBackoff  = 100 * time.Millisecond
	longestBackoff  = 10 * time.Second
	defaultTimeout  = 30 * time.Second
)

// callOptions is how an Async makes its calls.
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

// callOption is an option of Async that is refused with a reason unless it is ok.
func callOption(set func(*callOptions), ok bool, format string, args ...any) Option {
	return onlyNode(func(o *nodeOptions) {
		if set(o.callOptions()); !ok {
			o.faults = append(o.faults, fmt.Sprintf(format, args...))
		}
	})
}

// CallAttempts says how often Async tries the call for a record before the error goes to the policy; without it 3 times.
// A new life of the task counts anew.
func CallAttempts(n int) Option {
	return callOption(func(c *callOptions) { c.attempts = n }, n >= 1, "CallAttempts is %d, 1 is the least", n)
}

// CallBackoff says how long Async waits behind a call that failed: first, and then twice as long each time up to longest.
// Without it that is 100 ms and 10 s. A key that waits takes none of the n calls.
func CallBackoff(first, longest time.Duration) Option {
	return callOption(func(c *callOptions) { c.first, c.longest = first, longest }, time.Millisecond <= first && first <= longest,
		"CallBackoff is from %s to %s, it begins at a millisecond or more and does not get shorter", first, longest)
}

// CallTimeout says when the context of each call of Async ends; without it after 30 s.
func CallTimeout(d time.Duration) Option {
	return callOption(func(c *callOptions) { c.timeout = d }, d >= time.Millisecond, "CallTimeout is %s, a millisecond is the least", d)
}

// Backlog says how many unfinished records Async holds in a task before that stops reading; without it 10,000, or twice the
// calls if that is more. It also stops at 16 MiB. So far it reads ahead of slow keys to find others.
func Backlog(records int) Option {
	return callOption(func(c *callOptions) { c.backlog = records }, records >= 1, "Backlog is %d, 1 is the least", records)
}

// InOrder lets Async give all results of a task out in the order of their records. Calls still run at once, but a slow one
// holds up the results behind it. It is for windows behind a repartition topic, for which results that were overtaken could be
// late.
func InOrder() Option { return callOption(func(c *callOptions) { c.inOrder = true }, true, "") }

// Permanent marks the error of a call of Async as one that another attempt would meet again: it goes to the policy at once.
// Its text stays the same, and nil stays nil.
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

// stageOf tells at which stage a call failed, and whether for good.
func stageOf(err error) (s Stage, permanent bool) {
	if p, ok := errors.AsType[permanentError](err); ok {
		return p.stage, true
	}
	return StageProcess, false
}

type attemptKey struct{}

// Attempt tells a call of Async, by its context, which attempt for its record it is in this life of the task, from 1 on. It
// is 0 for any other context.
func Attempt(ctx context.Context) int {
	n, _ := ctx.Value(attemptKey{}).(int)
	return n
}

// asyncOperator is what of an Async knows the types. Records wait as bytes: so a call has a copy of its own, and the same in
// every attempt and every life.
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

// mindsTime reports whether stream time may matter to somebody behind n in its task.
func mindsTime(n *plan.Node, seen map[*plan.Node]bool) bool {
	return slices.ContainsFunc(n.Next, func(next *plan.Node) bool {
		if seen[next] {
			return false
		}
		seen[next] = true
		return next.Kind != kindAsync && len(next.Stores) > 0 || next.Kind == "process" || mindsTime(next, seen)
	})
}
