package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// sessionRows gives rows the bounds of their sessions, and updates them as sessions grow, merge and split.
func (l *lowering) sessionRows(n *rel.Node, w *rel.Window, f flow) flow {
	name := l.name("session")
	l.note(name, l.lineage(n))
	f.stream = l.stateless(f, operator.Map(func(r row.Row) (row.Row, error) {
		if !r[w.Time].Set {
			return nil, nil
		}
		return r, nil
	}))
	f = l.grouped(f, w.PartitionBy, name)
	template := operator.Over{
		Key: operator.NewKey(f.columns, w.PartitionBy), Order: operator.NewOrder(f.columns, []rel.SortKey{{Column: w.Time}}),
		Width: len(f.columns), Compute: operator.SessionBounds(w),
	}
	f = l.batched(f, l.store(name, "all input rows", f.bound), template.Key, func() operator.Grouped { return new(template) })
	f.unique = nil
	return f
}

// groupsBySession reports whether each group of an Aggregate is one session of its input, and no call reads the changing bounds.
func groupsBySession(n *rel.Node, w *rel.Window) bool {
	op, start := n.Op.(*rel.Aggregate), len(n.Inputs[0].Columns)-2
	isBound := func(c int) bool { return c >= start }
	keys := slices.DeleteFunc(slices.Clone(op.GroupBy), isBound)
	return setsOf(keys).within(w.PartitionBy) && setsOf(w.PartitionBy).within(keys) && !readsBounds(n)
}

// sessionAggregate keeps one row for each open session. A session that grows or merges is retracted before its successor is added.
func (l *lowering) sessionAggregate(g windowGroups, f flow) flow {
	name, w, keys := l.name("session"), g.window, sequence(2, g.keys)
	// Calls expect the bounds in the first two columns, and do not read them.
	inputs := g.inputs[2:]
	f.stream = l.mapRows(f, operator.Pick(append([]int{-1, -1}, inputs...), row.Value{}))
	f = l.groupInput(withBounds(f, inputs), keys, g.ksql, name)
	key := operator.NewKey(f.columns, keys)
	keyed := withKeys(f.stream, func(r row.Row) source.Key { return source.Key{Text: string(key.Append(nil, r)), Set: true} })

	// A closed session is kept for another gap, so that a late row does not start one that overlaps it.
	keptMs := 2*w.SizeMs + g.graceMs
	l.report(name, "a row for each open session", boundByTime(keptMs)+" after its last row")
	var opts []topology.Option
	if l.final() {
		opts = append(opts, topology.EmitFinal())
	}
	s := operator.NewSession(2+g.keys, g.calls, l.metered(), g.tooLarge)
	sessions := topology.AggregateSessions(keyed.GroupByKey(),
		topology.Sessions(span(w.SizeMs)).Grace(span(g.graceMs)).Retention(max(span(keptMs), span(w.SizeMs)+span(g.graceMs))),
		func() row.Row { return make(row.Row, s.Width) },
		func(_ source.Key, in, state row.Row) row.Row { return s.Add(state, in) },
		func(_ source.Key, state, later row.Row) row.Row { return s.Merge(state, later) },
		topology.SessionKV(name, source.Keys, source.Packed(s.Width), l.storeOptions()...), append(opts, topology.Named(name))...)

	changes := topology.MapChanges(sessions.Table, func(k topology.Session[source.Key], before, after topology.Opt[row.Row]) row.Row {
		result := func(state row.Row) row.Row {
			if state == nil {
				return nil
			}
			all := s.Results(make(row.Row, 0, 2+g.keys+len(g.calls)), state)
			all[0], all[1] = row.FromInt(k.Start.UnixMilli()), operator.SessionEnd(w, k.End.UnixMilli())
			return source.Pick(all, g.outputs)
		}
		return operator.Change{Old: result(before.Value), New: result(after.Value)}.Encode()
	})
	f = g.results(f)
	f.stream, f.appendOnly = withKeys(changes, func(row.Row) source.Key { return source.Key{} }), l.final()
	if l.defers && !l.final() {
		f.unique = nil // so the result store drops the sessions that were replaced within a commit
	}
	if end := slices.Index(g.outputs, 1); end >= 0 {
		ms := -operator.SessionEnd(w, 0).Int()
		l.times[g.node] = eventTime{columns: map[int]lag{end: {minMs: ms, maxMs: ms}}, graceMs: g.time.graceMs}
	}
	return f
}
