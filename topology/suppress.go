package topology

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/plan"
)

// Suppression says how long Suppress buffers changes, and how many; see UntilWindowsClose and UntilTimeLimit. It is a value: its
// methods return a modified copy.
type Suppression struct {
	windows bool
	timed   bool
	limit   time.Duration
	bound   BufferBound
	bounded bool
	early   bool // a full buffer emits its oldest changes; otherwise it fails
}

// UntilWindowsClose buffers the changes of a windowed or session table until the window closes. It emits one final result per
// window, and nothing for windows that were deleted before. Unlike EmitFinal, it can follow Filter, MapTableValues and table
// joins, and other readers of the table still see every change.
func UntilWindowsClose() Suppression { return Suppression{windows: true} }

// UntilTimeLimit buffers the changes of a key until stream time is d past the first of them, and emits the last. Further changes
// do not extend the wait.
func UntilTimeLimit(d time.Duration) Suppression { return Suppression{timed: true, limit: d} }

// BufferBound limits the buffer of each task. 0 means no limit; at least one field must be positive.
type BufferBound struct {
	Keys  int
	Bytes int // of the encoded keys and values
}

// EmitEarlyAbove emits the changes that are due first while the buffer exceeds b. It is only for UntilTimeLimit, because the
// result of an open window is not final.
func (s Suppression) EmitEarlyAbove(b BufferBound) Suppression {
	s.bound, s.bounded, s.early = b, true, true
	return s
}

// FailAbove stops the application, whatever its error policy, at the record that would make the buffer exceed b. Nothing is lost:
// with a higher bound, it resumes at that record.
func (s Suppression) FailAbove(b BufferBound) Suppression {
	s.bound, s.bounded, s.early = b, true, false
	return s
}

// faults returns what is wrong with s, for a table with or without windows.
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

// Suppress returns the table with fewer changes (KIP-328): those of a key are buffered as until says, and only the last is
// emitted, with its own time and without headers. A join with the result sees only what was emitted. The buffer is a state store
// of that name, on disk and with a changelog. Both kinds of suppression use stream time: if the inputs may be silent for long,
// give the builder IdleAfter.
func (t Table[K, V]) Suppress(name string, until Suppression, opts ...Option) Table[K, V] {
	n := t.operator("suppress", opts, 0)
	n.meets, n.awaitsWindows, n.Timing.UsesStreamTime = true, until.windows, true
	n.deferBy(until.limit)
	for _, f := range until.faults(t.over != nil) {
		t.b.fault(n.at, "%s %s", n.Name, f)
	}
	if name == "" {
		t.b.fault(n.at, "%s has an empty name", n.Name)
		name = n.Name // only to continue collecting errors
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
	out.look = func(in *instance) lookup[K, V] { return lookupEmitted(openRows(in, d.Store, held), t.look(in)) }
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

// WithValue returns the same table with a serde for its values, which Suppress, JoinForeign, and sinks without a serde use. A
// table of structs needs it after MapTableValues or a join.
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

// overBoth returns when the windows of both joined tables have closed; nil if one has no windows.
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
