package topology

import (
	"context"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/plan"
)

// JoinForeign is a foreign-key join (KIP-213): it joins each row of the left table with the right row whose key it refers to.
// foreign extracts that key; it must be deterministic, and returns ok false if the row has none. The result is keyed like the
// left table, and has a row for each left row whose right row exists, with the later of their two times. It is kept in store and
// follows every change on either side: a change of a right row updates all left rows that refer to it.
//
// The tables may have different partition counts, and may be the same table. A left row subscribes at the task that has its right
// row, through the repartition topic "<store>-subscription", and gets responses through "<store>-response". A result therefore
// follows its cause by one or two commits, and of several quick changes only the last may appear. Both tables must be partitioned
// by key as repartition topics are, which is how Kafka's Java producer does it; otherwise call Repartition before ToTable. The
// right values are encoded with the serde of their store, or that of Table.WithValue.
func JoinForeign[K, L, F, R, O any](
	l Table[K, L], r Table[F, R], foreign func(K, L) (key F, ok bool), f func(L, R) O, store Store[K, O], opts ...Option,
) Table[K, O] {
	return joinForeign(l, r, foreign, tablesJoin[K, L, R, O]{kind: "joinForeign", f: f, call: func(
		_ *instance, _ K, l Opt[L], r Opt[R],
	) (O, error) {
		return f(l.Value, r.Value), nil
	}}, store, opts)
}

// LeftJoinForeign is JoinForeign with a result for every left row. ok says whether the row has a foreign key whose right row
// exists.
func LeftJoinForeign[K, L, F, R, O any](
	l Table[K, L], r Table[F, R], foreign func(K, L) (key F, ok bool), f func(l L, r R, ok bool) O, store Store[K, O],
	opts ...Option,
) Table[K, O] {
	return joinForeign(l, r, foreign, tablesJoin[K, L, R, O]{kind: "leftJoinForeign", left: true, f: f, call: func(
		_ *instance, _ K, l Opt[L], r Opt[R],
	) (O, error) {
		return f(l.Value, r.Value, r.Ok), nil
	}}, store, opts)
}

// TryJoinForeign is JoinForeign with the task's context, the left key, and an error, which goes to the node's error policy. If
// the policy skips the record, the key has no row in the result. The failed record is one from the response topic.
func TryJoinForeign[K, L, F, R, O any](
	l Table[K, L], r Table[F, R], foreign func(K, L) (key F, ok bool),
	f func(ctx context.Context, k K, l L, r R) (O, error), store Store[K, O], opts ...Option,
) Table[K, O] {
	return joinForeign(l, r, foreign, tablesJoin[K, L, R, O]{kind: "tryJoinForeign", f: f, call: func(
		in *instance, k K, l Opt[L], r Opt[R],
	) (O, error) {
		return f(in.ctx, k, l.Value, r.Value)
	}}, store, opts)
}

// TryLeftJoinForeign is LeftJoinForeign with context, key and error; see TryJoinForeign.
func TryLeftJoinForeign[K, L, F, R, O any](
	l Table[K, L], r Table[F, R], foreign func(K, L) (key F, ok bool),
	f func(ctx context.Context, k K, l L, r R, ok bool) (O, error), store Store[K, O], opts ...Option,
) Table[K, O] {
	return joinForeign(l, r, foreign, tablesJoin[K, L, R, O]{kind: "tryLeftJoinForeign", left: true, f: f, call: func(
		in *instance, k K, l Opt[L], r Opt[R],
	) (O, error) {
		return f(in.ctx, k, l.Value, r.Value, r.Ok)
	}}, store, opts)
}

// foreignJoin is a foreign-key join while it is being built (KIP-213):
//
//	left → asks → subscription topic → answers ← right
//	        ↓                             ↓
//	      joins ←──── response topic ─────┘
type foreignJoin[K, L, F, R, O any] struct {
	l       Table[K, L]
	r       Table[F, R]
	out     *table[K, O]
	foreign func(K, L) (F, bool)
	how     tablesJoin[K, L, R, O]
	store   Store[K, O]
	right   serde.Serde[R]

	asks, answers, joins     *node
	subscriptions, responses *repartition
	subscribed, results      *plan.Store
}

func joinForeign[K, L, F, R, O any](
	l Table[K, L], r Table[F, R], foreign func(K, L) (F, bool), how tablesJoin[K, L, R, O], store Store[K, O], opts []Option,
) Table[K, O] {
	must(l.table != nil && r.table != nil, "%s is called with a Table that no operator made", how.kind)
	b, o := l.b, gather(opts)
	j := &foreignJoin[K, L, F, R, O]{l: l, r: r, foreign: foreign, how: how, store: store}
	j.asks = b.add("foreignKey", nodeOptions{onError: o.onError}, 0)
	j.subscriptions = b.repartition(nodeOptions{name: store.name + "-subscription", onError: o.onError})
	j.answers = b.add("foreignRows", nodeOptions{onError: o.onError}, 0)
	j.responses = b.repartition(nodeOptions{name: store.name + "-response", onError: o.onError})
	j.joins = b.add(how.kind, o, 0)
	j.answers.meets, j.joins.meets = true, true
	j.asks.Timing.JoinsTables, j.answers.Timing.JoinsTables = true, true
	b.needs(j.asks, foreign)
	b.needs(j.joins, how.f)
	j.results = b.own(j.joins, store, 0).Store
	j.subscribed = b.own(j.answers, besideStore(store, "-subscriptions"), 0).Store
	j.out = newTable[K, O](b, j.joins, l.key, store.value, store.name)
	j.out.look = func(in *instance) lookup[K, O] { return lookIn(openRows(in, j.results, store.decl)) }
	if r.b != b {
		b.fault(j.joins.at, "%s joins tables of different builders", j.joins.Name)
		return Table[K, O]{j.out}
	}
	j.right = orDefault(b, r.value)
	if j.right == nil {
		b.faults = append(b.faults, refused(j.joins.at, "%s has no serde for the values of its right table", j.joins.Name).
			WithHint("name one with WithValue at the table, or give the builder topology.StructsAsJSON()"))
	}
	b.checkKeyed(j.joins, l.name)
	b.checkKeyed(j.joins, r.name)
	if !b.built {
		j.connect(b)
	}
	return Table[K, O]{j.out}
}

// checkKeyed rejects a windowed table: its rows are partitioned by the key without the window, so subscriptions would go to the
// wrong task.
func (b *Builder) checkKeyed(n *node, store string) {
	if d := b.stores[store]; d != nil && d.Kind != plan.StoreKeyValue {
		b.faults = append(b.faults, refused(n.at, "%s joins the windows of store %q, which are not partitioned by their keys",
			n.Name, store).WithHint("make a plain table of them: ToStream, Repartition, ToTable"))
	}
}

func (j *foreignJoin[K, L, F, R, O]) connect(b *Builder) {
	left := func(in *instance) *foreignLeft[K, L, F, R, O] {
		return once(in, j.joins, func() *foreignLeft[K, L, F, R, O] { return newForeignLeft(in, j) })
	}
	right := func(in *instance) *foreignRight[F, R] {
		return once(in, j.answers, func() *foreignRight[F, R] { return newForeignRight(in, j) })
	}
	j.l.wantOld()
	j.l.attach(j.asks, func(in *instance) tableFlow[K, L] { return left(in).take })
	j.r.attach(j.answers, func(in *instance) tableFlow[F, R] { return right(in).take })
	b.connect(j.asks, j.subscriptions.sink)
	b.connect(j.asks, j.joins) // joins reads the left table
	b.connect(j.subscriptions.source, j.answers)
	b.connect(j.answers, j.responses.sink)
	b.connect(j.responses.source, j.joins)
	j.subscriptions.source.chain = func(in *instance) plan.Chain { return right(in) }
	j.responses.source.chain = func(in *instance) plan.Chain { return left(in) }
	for _, r := range []*repartition{j.subscriptions, j.responses} {
		r.source.Follows = true
		b.sources[r.Topic] = r.source
	}
}
