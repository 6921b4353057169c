package legacy

import (
	"context"
	"slices"
	"time"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxPulledKeys bounds the keys that are looked up one by one. More are found by a scan.
const maxPulledKeys = 10_000

// Pull is a pull query: a SELECT that is served from the state stores of a running query.
type Pull struct {
	Columns []row.Column
	ByKey   bool // otherwise it scans the table

	complete func(streamTime time.Time) bool
	run      func(context.Context, topology.Querier, func(row.Row) error) error // not the puller: see keptStore
}

// puller finds the rows of a Pull.
type puller struct {
	byKey    bool
	q        *query
	app      string
	kept     *kept
	keys     []key
	from, to time.Time // bounds of the windows' starts; a zero to has no bound
}

// CompilePull plans a SELECT without EMIT over the table that keeper writes. ok is false if keeper's state stores cannot serve
// it, so that the topic has to be read.
func CompilePull(s *syntax.Select, env source.Env, keeper *Plan) (_ *Pull, ok bool, err error) {
	if keeper == nil || keeper.kept == nil || !keeper.Sink.Table || len(s.Joins) > 0 || s.Emit != syntax.EmitNone || s.PartitionBy != nil {
		return nil, false, nil
	}
	defer checkpoint.Recover(&err)
	q, err := newQuery(s, env, NewestRevision)
	if err == nil {
		err = q.settle()
		q.tasks.Compiling = nil
	}
	if err != nil {
		return nil, false, err
	}
	in := q.from[0]
	sameColumns := slices.EqualFunc(in.Columns, keeper.Sink.Columns, func(a, b source.Column) bool {
		return a.Name == b.Name && a.Type.Equal(b.Type)
	})
	if q.grouping != nil || !sameColumns || in.Timestamp != "" ||
		max(in.slot(source.RowPartition), in.slot(source.RowOffset), in.slot(source.RowKey)) >= 0 {
		return nil, false, nil
	}
	p := &puller{q: q, app: keeper.Topology.App(), kept: keeper.kept, from: time.UnixMilli(0)}
	conditions := conjuncts(nil, s.Where)
	p.findKeys(conditions)
	p.findWindows(conditions)
	return &Pull{Columns: q.columns(), ByKey: p.byKey, run: p.run, complete: p.complete}, true, nil
}

// Complete reports whether the state stores have all rows that the statement selects, given that no task is past a stream time.
// The stores drop old windows that the topic still has.
func (p *Pull) Complete(streamTime time.Time) bool { return p.complete(streamTime) }

func (p *puller) complete(streamTime time.Time) bool {
	if !p.kept.windowed {
		return true
	}
	last, some := p.kept.windows.LastExpired(streamTime.UnixMilli())
	return !some || last < p.from.UnixMilli()
}

// Run passes the committed rows to emit. It blocks. Its errors are those of topology.Querier and of emit.
func (p *Pull) Run(ctx context.Context, q topology.Querier, emit func(row.Row) error) error {
	return p.run(ctx, q, emit)
}

// conjuncts appends the conditions that e joins with AND.
func conjuncts(dst []syntax.Expr, e syntax.Expr) []syntax.Expr {
	if b, ok := e.(*syntax.Binary); ok && b.Op == "AND" {
		return conjuncts(conjuncts(dst, b.X), b.Y)
	}
	return append(dst, e)
}

// constant returns e as a value of type t, if e is a constant that t holds exactly.
func (p *puller) constant(e syntax.Expr, t row.Type) (row.Value, bool) {
	c, err := expr.Bind(e, expr.Scope{})
	if err != nil || !c.Constant {
		return row.Value{}, false
	}
	c, ok := expr.Widen(c, t)
	if !ok {
		return row.Value{}, false
	}
	return c.Eval(nil), true
}

// compared returns e as a comparison of a column, with the column on the left.
func (p *puller) compared(e syntax.Expr, column string) (op string, with []syntax.Expr) {
	is := func(e syntax.Expr) bool {
		ref, ok := e.(*syntax.ColumnRef)
		return ok && p.q.from.canonical(ref) == column
	}
	switch e := e.(type) {
	case *syntax.In:
		if is(e.X) {
			return "=", e.List
		}
	case *syntax.Between:
		if is(e.X) {
			return "BETWEEN", []syntax.Expr{e.Low, e.High}
		}
	case *syntax.Binary:
		if is(e.X) {
			return e.Op, []syntax.Expr{e.Y}
		}
		if is(e.Y) {
			return map[string]string{"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}[e.Op], []syntax.Expr{e.X}
		}
	}
	return "", nil
}

// allowed lists the values that the conditions allow for a column, or nil if none restricts it.
func (p *puller) allowed(conditions []syntax.Expr, column string, t row.Type) (values row.Row) {
	for _, e := range conditions {
		op, with := p.compared(e, column)
		values = nil
		for _, e := range with {
			if v, ok := p.constant(e, t); ok && op == "=" {
				values = append(values, v)
			}
		}
		if len(values) > 0 && len(values) == len(with) {
			return values
		}
	}
	return nil
}

// findKeys only narrows the search. The whole WHERE is still evaluated for each row.
func (p *puller) findKeys(conditions []syntax.Expr) {
	all := []row.Row{nil}
	for i, column := range p.kept.keyItems {
		values := p.allowed(conditions, p.q.from[0].canonical(column), p.kept.keyTypes[i])
		if len(values) == 0 || len(all)*len(values) > maxPulledKeys {
			return
		}
		var longer []row.Row
		for _, begun := range all {
			for _, v := range values {
				longer = append(longer, append(slices.Clone(begun), v))
			}
		}
		all = longer
	}
	p.byKey = true
	seen := map[key]bool{{}: true}
	for _, values := range all {
		if k := p.kept.keyTypes.Encode(values); !seen[k] {
			p.keys, seen[k] = append(p.keys, k), true
		}
	}
}

// findWindows narrows the search as findKeys does.
func (p *puller) findWindows(conditions []syntax.Expr) {
	in := p.q.from[0]
	if !p.kept.windowed {
		return
	}
	const latest = 1 << 50 // far beyond any window, and far from an overflow
	for _, e := range conditions {
		op, with := p.compared(e, in.canonical(len(in.names)-2))
		if op == "" || op == "=" && len(with) > 1 {
			continue
		}
		low, lowOK := p.constant(with[0], row.Of(row.BigInt))
		if lowOK && slices.Contains([]string{"=", ">", ">=", "BETWEEN"}, op) {
			p.from = time.UnixMilli(min(max(low.Int(), p.from.UnixMilli()), latest))
		}
		high, highOK := p.constant(with[len(with)-1], row.Of(row.BigInt))
		if highOK && slices.Contains([]string{"=", "<", "<=", "BETWEEN"}, op) {
			p.to = time.UnixMilli(min(max(high.Int(), 0), latest) + 1)
		}
	}
}

func (p *puller) run(ctx context.Context, q topology.Querier, emit func(row.Row) error) error {
	return p.find(ctx, q, func(k key, startMs int64, stored row.Row, at time.Time) error {
		return p.give(k, startMs, stored, at, emit)
	})
}

func (p *puller) find(ctx context.Context, q topology.Querier, found func(key, int64, row.Row, time.Time) error) error {
	if !p.to.IsZero() && !p.from.Before(p.to) {
		return nil
	}
	s := search{querier: q, app: p.app, from: p.from, to: p.to, found: found}
	if !p.byKey {
		return p.kept.store.scan(ctx, s)
	}
	places := [][]topology.QueryOption{nil}
	if !p.kept.spread && p.kept.partitions > 1 { // not every producer hashes keys as Java's does
		places = nil
		for n := range p.kept.partitions {
			places = append(places, []topology.QueryOption{topology.OnPartition(records.Partition(n))})
		}
	}
	for _, k := range p.keys {
		for _, opts := range places {
			if err := p.kept.store.get(ctx, s, k, opts); err != nil {
				return err
			}
		}
	}
	return nil
}

// give converts a stored row to the row that reading the table's topic would yield.
func (p *puller) give(k key, startMs int64, stored row.Row, at time.Time, emit func(row.Row) error) error {
	whole, in := p.kept.present(k, startMs, stored), p.q.from[0]
	if whole == nil {
		return nil
	}
	r := make(row.Row, in.used.width)
	for column, v := range whole {
		put(r, in.used.find(in.part(column)), v)
	}
	put(r, in.slot(source.RowTime), row.FromInt(at.UnixMilli()))
	put(r, in.slot(source.WindowStart), row.FromInt(startMs))
	put(r, in.slot(source.WindowEnd), row.FromInt(startMs+in.WindowMs))
	if kept, err := p.q.passesWhere(r); !kept {
		return err
	}
	r, err := p.q.project(r)
	if err != nil {
		return err
	}
	return emit(r)
}
