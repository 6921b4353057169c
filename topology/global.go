package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/plan"
)

// GlobalTable is a whole topic as a table, like Kafka Streams' GlobalKTable (KIP-99). Every host keeps a full copy for all its
// tasks, so any record can be joined with any row without repartitioning. It is a small value that can be reused.
type GlobalTable[K, V any] struct {
	b     *Builder
	store *plan.Store
	decl  decl[K, V]
}

// global is a global table of the topology that is being built.
type global struct {
	*plan.Store
	handle StoreHandle
	at     callSite
}

// GlobalTableFrom keeps the newest committed value of every key of a topic, across all partitions, in a state store on every
// host. A null value deletes the row; records without a key are ignored. A task that uses the table processes no record until the
// copy has everything that the topic had when the host started. After that, the copy follows the topic at its own pace,
// regardless of event time.
//
// Rows are the raw bytes of the records, so the store and the topic need the same serdes. The store may be InMemory. It has no
// changelog, because the topic serves as one. Queries read it by its handle, and so do processors, with Using and Open.
func GlobalTableFrom[K, V any](b *Builder, t Topic[K, V], store Store[K, V]) GlobalTable[K, V] {
	must(b != nil, "GlobalTableFrom without a builder")
	at := caller()
	n := &plan.Node{
		ID: -1, Name: "global table " + store.name, Kind: "globalTable", File: at.file, Line: at.line, Sub: plan.NoSub, Topic: t.Name,
	}
	s := &plan.Store{Name: store.name, Kind: plan.StoreKeyValue, Node: n, Sub: plan.NoSub, InMemory: store.spec.inMemory}
	s.KeyFormat, s.ValueFormat = store.formats()
	table := GlobalTable[K, V]{b: b, store: s, decl: store.decl}
	if b.built {
		b.fault(at, "%s is added after Build", n.Name)
		return table
	}
	if err := plan.CheckTopicName(t.Name); err != nil {
		b.fault(at, "%s: %w", n.Name, err)
	}
	if err := plan.CheckTopicName(store.name); err != nil {
		b.faults = append(b.faults, refused(at, "the global table of topic %s has no store with a usable name: %w", t.Name, err).
			WithHint("declare one with topology.KV"))
	}
	if store.spec.versioned {
		b.faults = append(b.faults, refused(at, "the store of %s is versioned, but a global table follows no event time", n.Name).
			WithHint("declare one with topology.KV"))
	}
	missing := store.missing(b.json)
	for _, err := range missing {
		b.fault(at, "%s: %w", n.Name, err)
	}
	if len(missing) == 0 && (!writesAlike(orDefault(b, t.Key), store.key) || !writesAlike(orDefault(b, t.Value), store.value)) {
		b.faults = append(b.faults, refused(at, "%s has other serdes than topic %s, whose bytes it keeps as they are", n.Name, t.Name).
			WithHint("declare the store with the serdes of the topic"))
	}
	if first := b.global(store.name); first != nil {
		b.faults = append(b.faults, refused(at, "store %q belongs to %s", s.Name, first.Node).
			WithHint("call GlobalTableFrom once, and use its table for all joins"))
		return table
	}
	b.globals = append(b.globals, &global{Store: s, handle: store, at: at})
	return table
}

// writesAlike reports whether a topic's serde, if it has one, has the same encoding as a store's.
func writesAlike[T any](topic, store serde.Serde[T]) bool {
	return topic == nil || serde.Format(topic) == serde.Format(store)
}

// global returns the global table with a store of that name, or nil.
func (b *Builder) global(store string) *global {
	if i := slices.IndexFunc(b.globals, func(g *global) bool { return g.Name == store }); i >= 0 {
		return b.globals[i]
	}
	return nil
}

// settleGlobals separates the processors' uses of global tables from those of ordinary stores, and checks for duplicate names.
func (b *Builder) settleGlobals() {
	b.uses = slices.DeleteFunc(b.uses, func(u use) bool {
		g := b.global(u.handle.Name())
		switch {
		case g == nil:
			return false
		case !g.handle.same(u.handle):
			b.fault(u.node.at, "store %q of %s is declared otherwise by %s", g.Name, u.node.Name, g.Node)
		case !slices.Contains(u.node.Globals, g.Store):
			u.node.Globals = append(u.node.Globals, g.Store)
		}
		return true
	})
	for _, g := range b.globals {
		if d := b.stores[g.Name]; d != nil {
			b.faults = append(b.faults, refused(g.at, "store %q of a global table belongs to %s", g.Name, d.maker.Node).
				WithHint("declare a store for each"))
		}
		if n := b.sources[g.Node.Topic]; n != nil && n.Internal {
			b.fault(g.at, "topic %s of %s is the repartition topic of %s", n.Topic, g.Node.Name, n.Node)
		}
	}
}

// addGlobals records the global tables in a graph and its sub-topologies.
func (b *Builder) addGlobals(graph *plan.Graph) {
	slices.SortFunc(b.globals, func(x, y *global) int { return cmp.Compare(x.Name, y.Name) })
	for _, g := range b.globals {
		graph.Globals = append(graph.Globals, g.Store)
		for _, sub := range graph.Subs {
			if slices.ContainsFunc(sub.Nodes, func(n *plan.Node) bool { return slices.Contains(n.Globals, g.Store) }) {
				sub.Globals = append(sub.Globals, g.Store)
			}
		}
	}
}

// globalRows opens a global table.
func (in *instance) globalRows(s *plan.Store) (plan.Rows, error) {
	rt, ok := in.rt.(plan.GlobalRuntime)
	if !ok {
		return nil, fmt.Errorf("task %s has no global tables", in.rt.Task())
	}
	return rt.GlobalRows(s)
}

// JoinGlobal joins a stream with a global table. It looks each record up under the key that key extracts from it, and calls f
// with both values if the table has that row when the record is processed; records without a match are dropped. The result has
// the record's key and time. Records without a value are skipped and counted; a record without a key is joined like any other,
// with the zero key. A row that cannot be decoded fails the record that looks it up, at StageDecode.
func JoinGlobal[K, L, G, R, O any](
	s Stream[K, L], t GlobalTable[G, R], key func(K, L) G, f func(L, R) O, opts ...Option,
) Stream[K, O] {
	call := func(l L, r R, _ bool) O { return f(l, r) }
	return joinGlobal(s, t, globalJoin[K, L, G, R, O]{kind: "joinGlobal", key: key, f: f, call: call}, opts)
}

// LeftJoinGlobal is JoinGlobal with a result for every record. f is called with ok false if the table has no row, or if the
// extracted key encodes as null.
func LeftJoinGlobal[K, L, G, R, O any](
	s Stream[K, L], t GlobalTable[G, R], key func(K, L) G, f func(l L, r R, ok bool) O, opts ...Option,
) Stream[K, O] {
	return joinGlobal(s, t, globalJoin[K, L, G, R, O]{kind: "leftJoinGlobal", left: true, key: key, f: f, call: f}, opts)
}

// globalJoin holds what differs between the variants of a join with a global table.
type globalJoin[K, L, G, R, O any] struct {
	kind string
	left bool
	key  func(K, L) G
	f    any // the user's function
	call func(l L, r R, ok bool) O
}

func joinGlobal[K, L, G, R, O any](s Stream[K, L], t GlobalTable[G, R], how globalJoin[K, L, G, R, O], opts []Option) Stream[K, O] {
	must(t.b != nil, "%s is called with a GlobalTable that GlobalTableFrom did not make", how.kind)
	n := s.operator(how.kind, opts)
	s.b.needs(n, how.key)
	s.b.needs(n, how.f)
	if n.Globals = []*plan.Store{t.store}; t.b != s.b {
		s.b.fault(n.at, "%s joins a global table of another builder", n.Name)
	}
	return derive(s, n, s.key, nil, func(in *instance, next flow[K, O]) flow[K, L] {
		j := &globalJoiner[K, L, G, R, O]{in: in, node: n.Node, how: how, rows: openRows(in, t.store, t.decl), next: next}
		return j.take
	})
}

// globalJoiner is the join of a stream and a global table in one task.
type globalJoiner[K, L, G, R, O any] struct {
	in   *instance
	node *plan.Node
	how  globalJoin[K, L, G, R, O]
	rows *rowsOf[G, R]
	out  Record[K, O]
	next flow[K, O]
}

func (j *globalJoiner[K, L, G, R, O]) take(l *Record[K, L]) error {
	if l.NullValue {
		return j.in.skip(j.node, whyNullValue)
	}
	var row []byte
	var found bool
	key, err := j.rows.keyOf(j.how.key(l.Key, l.Value))
	switch {
	case err != nil:
		return j.in.stopped(j.node, err)
	case key != nil:
		if row, found, err = j.rows.Get(key); err != nil {
			return j.rows.wrap("read", err)
		}
	case !j.how.left:
		return j.in.skip(j.node, whyNullKey)
	}
	var r R
	if found {
		if r, _, err = j.rows.decode(row); err != nil { // any producer may have written the row
			return j.in.rt.Refuse(StageDecode, j.node, err)
		}
	} else if j.in.unmatched(j.node); !j.how.left {
		return nil
	}
	j.out = Record[K, O]{Key: l.Key, Value: j.how.call(l.Value, r, found), NullKey: l.NullKey, Meta: l.Meta}
	return j.next(&j.out)
}
