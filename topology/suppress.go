package topology

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/plan"
)

// Suppression says how long Suppress holds changes back, and how many; see UntilWindowsClose and UntilTimeLimit. It is a
// value: its methods return a changed copy.
type Suppression struct {
	windows bool
	timed   bool
	limit   time.Duration
	bound   BufferBound
	bounded bool
	early   bool // a full buffer gives out its oldest changes; else it is a failure
}

// UntilWindowsClose holds the changes of a table of windows or sessions back until these are over: one final result for
// each, and nothing for those that were deleted before. Other than EmitFinal it can stand behind Filter, MapTableValues and
// joins of tables, and leaves the table with every change to others.
func UntilWindowsClose() Suppression { return Suppression{windows: true} }

// UntilTimeLimit holds the changes of a key back until stream time is d behind the first of them, and gives out the last.
// Further changes do not prolong the wait.
func UntilTimeLimit(d time.Duration) Suppression { return Suppression{timed: true, limit: d} }

// BufferBound is how much each task may hold back. 0 does not bound; one of the two is above.
type BufferBound struct {
	Keys  int
	Bytes int // of the encoded keys and values
}

// EmitEarlyAbove gives out the changes that are due first while more than b is held back. It is for UntilTimeLimit: the
// result of an open window is not final.
func (s Suppression) EmitEarlyAbove(b BufferBound) Suppression {
	s.bound, s.bounded, s.early = b, true, true
	return s
}

// FailAbove stops the application, whatever its error policy is, at the record with which more than b would be held back.
// Nothing is lost: it goes on there with a higher bound.
func (s Suppression) FailAbove(b BufferBound) Suppression {
	s.bound, s.bounded, s.early = b, true, false
	return s
}

// faults says what is wrong with s for a table that has windows, or has none.
func (s Suppression) faults(windowed bool) (all []string) {
	switch {
	case !s.windows && !s.timed:
		all = append(all, "is not told how long to wait: give it UntilWindowsClose or UntilTimeLimit")
	case s.windows && !windowed:
		all = append(all, "waits for windows to close, and the table is not the result of windows or sessions: use UntilTimeLimit")
	case s.timed && (s.limit < 0 || s.limit%time.Millisecond != 0):
		all = append(all, fmt.Sprintf("has a time limit of %s: whole milliseconds, and not below 0, may be", s.limit))
	}
	if s.windows && s.early {
		all = append(all, "would give out results that are not final: use FailAbove, or UntilTimeLimit")
	}
	if b := s.bound; s.bounded && (b.Keys < 0 || b.Bytes < 0 || b == BufferBound{}) {
		all = append(all, fmt.Sprintf("has a bound of %d keys and %d bytes: one has to be above 0, none below", b.Keys, b.Bytes))
	}
	return all
}

// Suppress returns the table with fewer changes: those of a key are held back as until says, and only the last of them is
// given out, with its own time and without headers. Whoever joins with the result sees what was given out. They wait in a
// store of that name, on the disk and with a changelog. Both kinds of waiting count in stream time: where no records may
// come for long, give the builder IdleAfter.
func (t Table[K, V]) Suppress(name string, until Suppression, opts ...Option) Table[K, V] {
	n := t.operator("suppress", opts, 0)
	n.meets, n.awaitsWindows, n.Timing.UsesStreamTime = true, until.windows, true
	n.deferBy(until.limit)
	for _, f := range until.faults(t.over != nil) {
		t.b.fault(n.at, "%s %s", n.Name, f)
	}
	if name == "" {
		t.b.fault(n.at, "%s has an empty name", n.Name)
		name = n.Name // only to go on collecting faults
	}
	value := orDefault(t.b, t.value)
	if value == nil {
		t.b.faults = append(t.b.faults, refused(n.at, "%s has no serde for the values that it holds back", n.Name).
			WithHint("name one with WithValue at the table, or give the builder topology.StructsAsJSON()"))
	}
	held := decl[K, V]{name: name, key: resolve(t.b, n, "key", t.key), value: value, inner: true}
	d := t.b.own(n, heldHandle[K, V]{held}, 0)
	d.KeyFormat, d.ValueFormat = serde.Format(held.key), serde.Format(held.value)
	t.wantOld()
	out := newTable[K, V](t.b, n, t.key, t.value, t.name)
	if t.over != nil {
		out.over = func(k K) int64 { return t.over(k) + until.limit.Milliseconds() }
	}
	out.look = func(in *instance) lookup[K, V] { return lookBehindHeld(openRows(in, d.Store, held), t.look(in)) }
	t.attach(n, func(in *instance) tableFlow[K, V] {
		s := &suppressor[K, V]{
			in: in, node: n.Node, rows: openRows(in, d.Store, held), until: until, over: t.over, old: out.old,
			next: out.flow(in), due: newAgenda(in, d.Store, 'd'),
		}
		s.visit = s.release
		in.releases = append(in.releases, lastTimer{n.ID, s.advance})
		if until.windows {
			in.awaits(n, s.due.first, n.delay+n.behind)
		} else {
			in.awaits(n, s.due.first, n.delay)
		}
		return s.take
	})
	return Table[K, V]{out}
}

// WithValue returns the same table with a serde for its values: that with which Suppress, JoinForeign, and sinks that name
// none, write them. It is what a table of structs needs behind MapTableValues or a join.
func (t Table[K, V]) WithValue(value serde.Serde[V]) Table[K, V] {
	must(t.table != nil, "WithValue is called on a Table that no operator made")
	out := *t.table
	out.value, out.outs, out.old, out.ask = value, nil, false, t.wantOld
	out.outlet = outlet{of: &t.outlet}
	if !t.b.built {
		t.outs = append(t.outs, out.flow)
	}
	return Table[K, V]{&out}
}

// overBoth is when the windows of two tables that are joined are over; nil where one has none.
func overBoth[K any](l, r func(K) int64) func(K) int64 {
	if l == nil || r == nil {
		return nil
	}
	return func(k K) int64 { return max(l(k), r(k)) }
}

// heldHandle is the store of Suppress.
type heldHandle[K, V any] struct{ decl[K, V] }

func (heldHandle[K, V]) kind() plan.StoreKind  { return plan.StoreSuppress }
func (heldHandle[K, V]) same(StoreHandle) bool { return false }
