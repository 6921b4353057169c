package topology

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/plan"
)

// gate is a table-table join in which one cause can change both sides. The side that is notified first would find the other
// already changed, and could not know the previous result. So the join collects changes while it is held, and then emits one per
// key.
//
// Invariant: joins are released in the order of their creation, so each has by then received the changes of all joins upstream.
type gate interface {
	hold()
	release() error
	holdForTimer()
	reset()
}

// ancestors marks, by ID, n and the nodes whose records reach it without a topic in between.
func (b *Builder) ancestors(n *node) []bool {
	is := make([]bool, len(b.nodes))
	is[n.ID] = true
	for grown := true; grown; {
		grown = false
		for _, m := range slices.Backward(b.nodes) {
			if !is[m.ID] && slices.ContainsFunc(m.Next, func(to *plan.Node) bool { return is[to.ID] }) {
				is[m.ID], grown = true, true
			}
		}
	}
	return is
}

// commonCauses finds what can change the tables of two nodes at once: tables upstream of both, and stream time, which makes final
// results visible to lookups before they are emitted.
func (b *Builder) commonCauses(l, r *node) (tables []*node, byTime bool) {
	left, right := b.ancestors(l), b.ancestors(r)
	for _, n := range b.nodes {
		if n.table && left[n.ID] && right[n.ID] {
			tables = append(tables, n)
		}
		byTime = byTime || n.final && (left[n.ID] || right[n.ID])
	}
	return tables, byTime
}

// holding holds the joins that n reaches on both sides, while next processes a change.
func holding[K, V any](in *instance, n *node, next tableFlow[K, V]) tableFlow[K, V] {
	gates := make([]gate, len(n.gates))
	for i, g := range n.gates {
		gates[i] = g(in)
	}
	return func(c *change[K, V]) error {
		holdAll(gates)
		if err := next(c); err != nil {
			return err
		}
		return releaseAll(gates)
	}
}

func holdAll(gates []gate) {
	for _, g := range gates {
		g.hold()
	}
}

func releaseAll(gates []gate) error {
	for _, g := range gates {
		if err := g.release(); err != nil {
			return err
		}
	}
	return nil
}

// holdForTimers holds the joins downstream of final results until their own timers fire, if stream time has advanced and timers
// are pending.
func (in *instance) holdForTimers() {
	for _, g := range in.gates {
		g.holdForTimer()
	}
}

// lastTimer is the timer of an operator that must fire after those upstream.
type lastTimer struct {
	node int
	run  func(streamTime int64) error
}

// resetGates discards the leftovers of a record whose processing failed.
func (in *instance) resetGates() {
	for _, g := range in.gates {
		g.reset()
	}
}

// gatheredSide is a gatherer's state for one side of a key.
type gatheredSide[V any] struct {
	before, now Opt[V]
	ms          int64 // event time of now
	changed     bool
}

func (s *gatheredSide[V]) note(before, now Opt[V], at time.Time) {
	if !s.changed {
		s.before = before
	}
	s.now, s.ms, s.changed = now, at.UnixMilli(), true
}

// findSide looks up a side that has not changed.
func findSide[K, V any](s *gatheredSide[V], look lookup[K, V], k K) (err error) {
	if !s.changed {
		s.now.Value, s.ms, s.now.Ok, err = look(k)
		s.before = s.now
	}
	return err
}

// gathered is the changes of one key.
type gathered[K, L, R any] struct {
	key  K
	meta Meta // of the last change
	l    gatheredSide[L]
	r    gatheredSide[R]
}

// gatherer is a gate in one task. It keeps no state beyond the current record.
type gatherer[K, L, R, O any] struct {
	in     *instance
	node   *node
	how    *tablesJoin[K, L, R, O]
	left   lookup[K, L]
	right  lookup[K, R]
	next   tableFlow[K, O]
	byTime bool

	key     encoder[K]
	keyInfo serde.Info
	holds   int  // by tables
	timed   bool // it is held until its timer fires
	keys    []gathered[K, L, R]
	index   map[string]int // of keys; nil without any
	looked  int            // how many entries of keys have both sides
	out     change[K, O]
}

// joinGathering attaches a join whose sides have common causes.
func joinGathering[K, L, R, O any](
	l Table[K, L], r Table[K, R], out *table[K, O], how *tablesJoin[K, L, R, O], tables []*node, byTime bool,
) {
	n := out.from
	open := func(in *instance) *gatherer[K, L, R, O] {
		return once(in, n, func() *gatherer[K, L, R, O] {
			g := &gatherer[K, L, R, O]{
				in: in, node: n, how: how, left: l.look(in), right: r.look(in), next: out.flow(in), byTime: byTime,
				key: newEncoder(l.key), keyInfo: serde.Info{Topic: changelogOf(in.app, l.name), IsKey: true},
			}
			in.gates = append(in.gates, g)
			if byTime {
				in.releases = append(in.releases, lastTimer{n.ID, g.timer})
			}
			return g
		})
	}
	for _, t := range tables {
		t.gates = append(t.gates, func(in *instance) gate { return open(in) })
	}
	l.attach(n, func(in *instance) tableFlow[K, L] { return open(in).takeLeft })
	r.attach(n, func(in *instance) tableFlow[K, R] { return open(in).takeRight })
}

func (g *gatherer[K, L, R, O]) hold() { g.holds++ }

func (g *gatherer[K, L, R, O]) release() error {
	g.holds--
	return g.settle()
}

func (g *gatherer[K, L, R, O]) holdForTimer() {
	g.timed = g.byTime && g.in.timersAt < g.in.streamMs()
}

func (g *gatherer[K, L, R, O]) timer(int64) error {
	g.timed = false
	return g.settle()
}

func (g *gatherer[K, L, R, O]) takeLeft(c *change[K, L]) error {
	e, err := g.entry(c.Key, &c.Meta)
	if e == nil {
		return err
	}
	e.l.note(Opt[L]{c.Old, c.HasOld}, Opt[L]{c.New, c.HasNew}, c.Time)
	return g.settle()
}

func (g *gatherer[K, L, R, O]) takeRight(c *change[K, R]) error {
	e, err := g.entry(c.Key, &c.Meta)
	if e == nil {
		return err
	}
	e.r.note(Opt[R]{c.Old, c.HasOld}, Opt[R]{c.New, c.HasNew}, c.Time)
	return g.settle()
}

// entry returns nil if the key was rejected.
func (g *gatherer[K, L, R, O]) entry(k K, m *Meta) (*gathered[K, L, R], error) {
	key, err := g.key.encode(g.keyInfo, k, false)
	if err != nil {
		return nil, g.in.rt.Refuse(StageEncode, g.node.Node, err)
	}
	i, ok := g.index[string(key)]
	if !ok {
		if g.index == nil {
			g.index = map[string]int{}
		}
		i = len(g.keys)
		g.index[string(key)], g.keys = i, append(g.keys, gathered[K, L, R]{key: k})
	}
	g.keys[i].meta = *m
	return &g.keys[i], nil
}

// settle proceeds as far as the holds allow. Unchanged sides are looked up as soon as no table is in the middle of a change,
// because a timer may expire their windows.
func (g *gatherer[K, L, R, O]) settle() error {
	if g.holds > 0 {
		return nil
	}
	for ; g.looked < len(g.keys); g.looked++ {
		e := &g.keys[g.looked]
		err := findSide(&e.l, g.left, e.key)
		if err == nil {
			err = findSide(&e.r, g.right, e.key)
		}
		if err != nil {
			e.l, e.r = gatheredSide[L]{}, gatheredSide[R]{} // no result, if the policy skips the error
			if err := g.in.stopped(g.node.Node, err); err != nil {
				return err
			}
		}
	}
	if g.timed {
		return nil
	}
	for i := range g.keys {
		if err := g.give(&g.keys[i]); err != nil {
			return err
		}
	}
	g.reset()
	return nil
}

// keptKeys is the capacity, in keys, that a gatherer retains.
const keptKeys = 8

func (g *gatherer[K, L, R, O]) reset() {
	g.holds, g.timed = 0, false
	if len(g.keys) > keptKeys {
		g.keys, g.index = nil, nil
	}
	clear(g.keys)
	clear(g.index)
	g.keys, g.looked = g.keys[:0], 0
}

func (g *gatherer[K, L, R, O]) give(e *gathered[K, L, R]) (err error) {
	g.out = change[K, O]{Key: e.key, Meta: e.meta}
	if g.out.New, g.out.HasNew, err = g.how.row(g.in, g.node, e.key, e.l.now, e.r.now, true); err != nil {
		return err
	}
	if g.out.Old, g.out.HasOld, err = g.how.row(g.in, g.node, e.key, e.l.before, e.r.before, false); err != nil {
		return err
	}
	if !g.out.HasNew && !g.out.HasOld {
		return nil
	}
	if e.l.now.Ok && e.l.ms > g.out.Time.UnixMilli() {
		g.out.Time = time.UnixMilli(e.l.ms)
	}
	if e.r.now.Ok && e.r.ms > g.out.Time.UnixMilli() {
		g.out.Time = time.UnixMilli(e.r.ms)
	}
	return g.next(&g.out)
}
