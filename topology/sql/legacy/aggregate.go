package legacy

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// groupsStore is the state store with the state of each group, or of each group in each window.
const groupsStore = "groups"

// aggregate adds the topology nodes for GROUP BY, HAVING and SELECT. It returns the stream of result changes.
func (p *planner) aggregate(f flow) stream {
	g := p.grouping
	p.at(g.by[0].Position(), "GROUP BY")
	p.note(groupsStore, g.texts, g.keyTypes, g.arguments.names, g.state.names)
	p.kept = &kept{keyTypes: g.keyTypes, partitions: f.partitions, spread: true, present: g.present}
	begin := func() row.Row { return make(row.Row, g.state.width) }
	var changes stream
	switch add, narrow := g.adder(false), g.narrower(); {
	case p.from[0].Table:
		keyOf := p.keyOf(g.keyTypes, g.keys)
		grouped := topology.GroupTableBy(f.table, keys, func(k key, r row.Row) (key, row.Row) { return keyOf(k, r), narrow(r) })
		changes = p.having(topology.AggregateTable(grouped.WithValue(source.Packed(g.arguments.width)), begin, add, g.adder(true), p.groups()))
	case p.Window == nil:
		changes = p.having(topology.Aggregate(p.grouped(f, narrow), begin, add, p.groups()))
	default:
		changes = p.windowed(p.grouped(f, narrow), begin, add)
	}
	p.at(p.Pos, "SELECT")
	return topology.TryMapValues(changes, func(_ context.Context, r record) (row.Row, error) {
		frame, err := g.frameOf(r.Key, r.Value)
		if err != nil {
			return nil, err
		}
		return p.project(frame)
	})
}

// groups returns the state store of aggregates without windows.
func (p *planner) groups() topology.Store[key, row.Row] {
	store := p.store(groupsStore, p.grouping.state.width)
	p.kept.store = plainStore{store}
	return store
}

func (p *planner) grouped(f flow, narrow func(row.Row) row.Row) topology.Grouped[key, row.Row] {
	g, s := p.grouping, f.stream
	keyed := len(g.texts) == 1 && slices.Contains(f.keyedBy, g.texts[0])
	if !keyed {
		s = topology.SelectKey(s, keys, p.keyOf(g.keyTypes, g.keys))
	}
	if s = topology.MapValues(s, narrow).WithSerdes(keys, source.Packed(g.arguments.width)); keyed {
		p.kept.spread = f.spread
		return s.GroupByKey()
	}
	return p.spread(s, groupsStore, f.partitions).GroupByKey()
}

func (p *planner) having(t table) stream {
	if g := p.grouping; g.having != nil {
		p.at(p.Having.Position(), "HAVING")
		t = t.Filter(func(k key, state row.Row) bool { return g.passes(k, 0, state) })
	}
	return t.ToStream()
}

func (p *planner) windowed(grouped topology.Grouped[key, row.Row], begin func() row.Row, add func(key, row.Row, row.Row) row.Row) stream {
	g, w := p.grouping, p.Window
	p.at(w.Pos, "WINDOW")
	p.note(w.Size, w.Advance, graceOf(w.Grace), g.windows().Kept(), p.Emit == syntax.EmitFinal)
	var storeOpts []topology.WindowStoreOption
	for _, o := range p.storeOptions() {
		storeOpts = append(storeOpts, o)
	}
	store := topology.WindowKV[key, row.Row](groupsStore, keys, source.Packed(g.state.width), storeOpts...)
	p.kept.store, p.kept.windowed, p.kept.windows = windowStore{store}, true, g.windows()
	var opts []topology.Option
	if p.Emit == syntax.EmitFinal {
		opts, p.kept = append(opts, topology.EmitFinal()), nil // the store has results that are not final
	}
	t := topology.AggregateWindowed(grouped, g.windows(), begin, add, store, opts...).Table
	if g.having != nil {
		p.at(p.Having.Position(), "HAVING")
		t = t.Filter(func(k topology.Windowed[key], state row.Row) bool { return g.passes(k.Key, k.Start.UnixMilli(), state) })
	}
	return topology.SelectKey(t.ToStream(), keys, func(k topology.Windowed[key], _ row.Row) key {
		return k.Key.InWindow(k.Start.UnixMilli())
	})
}

// narrower returns the function that extracts the aggregates' arguments from a joined row.
func (g *grouping) narrower() func(row.Row) row.Row {
	var columns []expr.Compiled
	for _, name := range g.arguments.names {
		columns = append(columns, g.columns[name])
	}
	return func(r row.Row) row.Row { return evaluate(columns, r) }
}

// adder returns the function that adds arguments to a state, or retracts them. A group that has lost its last row has no state.
func (g *grouping) adder(remove bool) func(_ key, arguments, state row.Row) row.Row {
	type part struct {
		from, to int
		apply    func(state, in row.Row)
	}
	var parts []part
	for _, name := range g.state.names {
		if a, ok := g.aggregates[name]; ok && remove {
			parts = append(parts, part{g.state.find(name), g.state.find(name) + a.Width, a.Remove})
		} else if ok {
			parts = append(parts, part{g.state.find(name), g.state.find(name) + a.Width, a.Add})
		}
	}
	rows, step := g.state.find(rowsOfGroup), int64(1)
	if remove {
		step = -1
	}
	return func(_ key, arguments, state row.Row) row.Row {
		if state == nil {
			state = make(row.Row, g.state.width)
		}
		arguments = g.q.meter(arguments)
		for _, p := range parts {
			p.apply(state[p.from:p.to], arguments)
		}
		if rows >= 0 {
			if state[rows] = row.FromInt(state[rows].Int() + step); state[rows].Int() <= 0 {
				return nil
			}
		}
		return state
	}
}

func (g *grouping) frame(k key, startMs int64, state row.Row) (row.Row, error) {
	frame, err := g.keyTypes.Decode(append(make(row.Row, 0, len(state)+len(g.by)+2), state...), k)
	if w := g.q.Window; w != nil {
		frame = append(frame, row.FromInt(startMs), row.FromInt(startMs+w.Size.Milliseconds()))
	}
	return frame, err
}

// frameOf is frame for a key that ends with its window, if it has one.
func (g *grouping) frameOf(k key, state row.Row) (_ row.Row, err error) {
	var startMs int64
	if g.q.Window != nil {
		if k, startMs, err = k.CutWindow(); err != nil {
			return nil, err
		}
	}
	return g.frame(k, startMs, state)
}

// passes reports whether HAVING keeps a group.
func (g *grouping) passes(k key, startMs int64, state row.Row) bool {
	if !g.beyond {
		return g.having.Eval(g.q.meter(state)).True()
	}
	frame, err := g.frame(k, startMs, state)
	return err == nil && g.having.Eval(g.q.meter(frame)).True()
}

// present builds the result from a stored state, or returns nil if HAVING drops it.
func (g *grouping) present(k key, startMs int64, state row.Row) row.Row {
	frame, err := g.frame(k, startMs, state)
	if err != nil || g.having != nil && !g.having.Eval(g.q.meter(frame)).True() {
		return nil
	}
	r, _ := g.q.project(frame) // a row that is too wide was not written either
	return r
}
