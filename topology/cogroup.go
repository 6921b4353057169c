package topology

import (
	"context"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/state/serde"
)

// Cogrouped is several grouped streams that are aggregated into the same results; see Cogroup.
type Cogrouped[K, A any] struct {
	begin func() A
	parts []CogroupPart[K, A]
}

// CogroupPart is one grouped stream of a cogroup, with any value type. Adding and TryAdding return one.
type CogroupPart[K, A any] interface {
	// builder is that of its stream.
	builder() *Builder

	// keys is the serde of its keys; nil: not known.
	keys() serde.Serde[K]

	// ready brings all records of a key into one task, and returns the node that emits them and the serde of their keys. join
	// connects them to the cogroup.
	ready(name string, key serde.Serde[K]) (from *node, own serde.Serde[K], join func(into *cogroup[K, A]))
}

// Adder is a grouped stream, with the function that aggregates its records into the results of a cogroup.
type Adder[K, V, A any] struct {
	g      Grouped[K, V]
	f      any // the user's function
	update func(begin func() A) update[K, V, A]
	late   *Stream[K, V]
}

// Adding returns a part of a cogroup. add aggregates one record of g into a result, as in Aggregate.
func Adding[K, V, A any](g Grouped[K, V], add func(K, V, A) A) Adder[K, V, A] {
	return Adder[K, V, A]{g: g, f: add, update: func(begin func() A) update[K, V, A] { return aggregating(begin, add) }}
}

// TryAdding is Adding with the whole record and an error, which goes to the error policy of the aggregating node.
func TryAdding[K, V, A any](g Grouped[K, V], add func(context.Context, Record[K, V], A) (A, error)) Adder[K, V, A] {
	return Adder[K, V, A]{g: g, f: add, update: func(begin func() A) update[K, V, A] { return tryAggregating(begin, add) }}
}

// LateInto makes CogroupWindowed and CogroupSessions set *into to a stream of this part's late records.
func (a Adder[K, V, A]) LateInto(into *Stream[K, V]) Adder[K, V, A] {
	a.late = into
	return a
}

// Cogroup aggregates several grouped streams, with the same key type and any value types, into one table with one state store
// (KIP-150). begin creates the initial result of a key, and each part adds its records. Continue with Aggregate, CogroupWindowed
// or CogroupSessions. Records without a key or a value are skipped and counted.
//
// The topics of all parts must be co-partitioned: the same number of partitions, and the same key encoding. A part whose key was
// changed goes through a repartition topic: "<store>-1" for the first part and so on, unless its group is Named.
func Cogroup[K, A any](begin func() A, first CogroupPart[K, A], others ...CogroupPart[K, A]) Cogrouped[K, A] {
	return Cogrouped[K, A]{begin: begin, parts: append([]CogroupPart[K, A]{first}, others...)}
}

// Aggregate keeps one result per key. A result that its serde encodes as null deletes the row.
func (c Cogrouped[K, A]) Aggregate(store Store[K, A], opts ...Option) Table[K, A] {
	all := c.gather(store.name)
	t := aggregate(all.grouped(), "aggregate", store, addShare[K, A], opts)
	all.settle(t.from, nil)
	return t
}

// CogroupWindowed keeps one result per key and window, for any kind of Windows. Option: EmitFinal.
func CogroupWindowed[K, A any](c Cogrouped[K, A], w Windows, store WindowStore[K, A], opts ...Option) Table[Windowed[K], A] {
	all := c.gather(store.name)
	t := aggregateWindowed(all.grouped(), "aggregateWindowed", w, store, addShare[K, A], opts)
	all.settle(t.from, t.late)
	return t.Table
}

// CogroupSessions keeps one result per key and session; the records of all parts form the sessions together. See
// AggregateSessions. Option: EmitFinal.
func CogroupSessions[K, A any](
	c Cogrouped[K, A], w SessionWindows, merge func(k K, earlier, later A) A, store SessionStore[K, A], opts ...Option,
) Table[Session[K], A] {
	all := c.gather(store.name)
	t := aggregateSessions(all.grouped(), "aggregateSessions", w, store, addShare[K, A], merge, opts)
	all.settle(t.from, t.late)
	return t.Table
}

// share hides the value type of a part's record from the aggregators.
type share[A any] struct {
	add  func(sum A, has bool) (A, error)
	late func() error
}

func addShare[K, A any](_ *instance, r *Record[K, *share[A]], sum A, has bool) (A, error) {
	return r.Value.add(sum, has)
}

// cogroup is the records of all parts as one stream, while it is being built.
type cogroup[K, A any] struct {
	*stream[K, *share[A]]
	begin func() A
	lates []func(aggregator *node) // of the parts that use LateInto
}

func (c Cogrouped[K, A]) gather(store string) *cogroup[K, A] {
	must(len(c.parts) > 0, "a Cogrouped is used that Cogroup did not make")
	must(!slices.Contains(c.parts, nil), "Cogroup is given nil for a part: Adding makes them")
	b := c.parts[0].builder()
	var key serde.Serde[K]
	for _, p := range c.parts {
		if key == nil {
			key = p.keys()
		}
	}
	from, keys, joins := make([]*node, len(c.parts)), make([]serde.Serde[K], len(c.parts)), []func(*cogroup[K, A]){}
	for i, p := range c.parts {
		if p.builder() != b {
			b.fault(caller(), "part %d of the cogroup of store %q is of another builder", i+1, store)
			continue
		}
		var join func(*cogroup[K, A])
		from[i], keys[i], join = p.ready(fmt.Sprint(store, "-", i+1), key)
		joins = append(joins, join)
	}
	n := b.add("cogroup", nodeOptions{}, 0)
	n.meets = true
	b.needs(n, c.begin)
	for i := 1; i < len(from); i++ {
		if from[i] != nil {
			sameKeys(b, n, from[0], keys[0], from[i], keys[i])
		}
	}
	all := &cogroup[K, A]{stream: &stream[K, *share[A]]{b: b, from: n, key: key}, begin: c.begin}
	for _, join := range joins {
		join(all)
	}
	return all
}

func (c *cogroup[K, A]) grouped() Grouped[K, *share[A]] {
	return Grouped[K, *share[A]]{&grouped[K, *share[A]]{s: Stream[K, *share[A]]{c.stream}}}
}

// settle routes an aggregator's late records back to their parts; late is nil if it has no windows.
func (c *cogroup[K, A]) settle(aggregator *node, late *stream[K, *share[A]]) {
	for _, set := range c.lates {
		set(aggregator)
	}
	if late == nil {
		if len(c.lates) > 0 {
			c.b.fault(aggregator.at, "%s has no windows, so nothing is late: leave LateInto out", aggregator.Name)
		}
		return
	}
	late.outs = append(late.outs, func(*instance) flow[K, *share[A]] {
		return func(r *Record[K, *share[A]]) error { return r.Value.late() }
	})
}

func (a Adder[K, V, A]) builder() *Builder {
	must(a.g.grouped != nil, "a Grouped is used that no group made")
	return a.g.s.b
}

func (a Adder[K, V, A]) keys() serde.Serde[K] { return a.g.s.key }

func (a Adder[K, V, A]) ready(name string, key serde.Serde[K]) (*node, serde.Serde[K], func(*cogroup[K, A])) {
	learnKey(a.g.s, key)
	s := a.g.ready(name)
	return s.from, s.key, func(into *cogroup[K, A]) {
		s.b.needs(into.from, a.f)
		late := s.emittedBy(into.from)
		if a.late != nil {
			into.lates = append(into.lates, func(aggregator *node) { late.from, *a.late = aggregator, late })
		}
		s.attachSide(into.from, func(in *instance) flow[K, V] {
			next := once(in, into.from, func() flow[K, *share[A]] { return into.flow(in) })
			return passShares(in, a.update(into.begin), late.flow(in), next)
		})
	}
}

// passShares returns the receiver for the records of one part.
func passShares[K, V, A any](in *instance, f update[K, V, A], late flow[K, V], next flow[K, *share[A]]) flow[K, V] {
	var present *Record[K, V]
	out := Record[K, *share[A]]{Value: &share[A]{
		add:  func(sum A, has bool) (A, error) { return f(in, present, sum, has) },
		late: func() error { return late(present) },
	}}
	return func(r *Record[K, V]) error {
		present, out.Key, out.NullKey, out.NullValue, out.Meta = r, r.Key, r.NullKey, r.NullValue, r.Meta
		return next(&out)
	}
}
