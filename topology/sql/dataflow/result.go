package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// resultStore is the name of the last store of a query.
const resultStore = "result"

// lowerResult adds all nodes of a materialized view, or of a push query.
func (l *lowering) lowerResult() error {
	q, root := l.query, l.query.Plan.Root
	f, err := l.lower(root)
	if err != nil {
		return err
	}
	l.atResult()
	key, id := q.Key, []int{len(f.columns)}
	switch l.plan.Upsert = !l.transient || !f.appendOnly; {
	case !l.plan.Upsert:
		key = nil
	case !q.Keyed:
		f, key = l.withRowIDs(f), id
	case len(key) == 0: // a record needs a key
		f.stream = l.mapRows(f, operator.Pick(append(sequence(0, len(f.columns)), -1), row.FromText("0")))
		f.columns, f.partitions, key = withRowID(f.columns), 1, id
		f = l.materialize(f, key)
	default:
		if err := l.serveFromGroups(f, key); err != nil {
			return err
		}
		if l.plan.Table == nil {
			f = l.materialize(f, key)
		}
	}
	if l.transient {
		l.push(f, operator.NewKey(f.columns, key))
		return nil
	}
	// Earlier results stay in the topic, so only an equal view can go on with them.
	l.note("view", l.lineage(root), q.Plan.Emit, digest(l.plan.Sources, q.Sink.Columns), q.Sink.KeyFormat, q.Sink.ValueFormat)
	if err := l.writeView(f, key); err != nil {
		return syntax.Errorf(root.Pos, "the view cannot be written: %v", err)
	}
	return nil
}

func (l *lowering) withRowIDs(f flow) flow {
	appendOnly := f.appendOnly
	var s store
	if appendOnly {
		s = l.store(resultStore, "the number of rows", boundConstant, topology.InMemory())
	} else {
		s = l.store(resultStore, "a count for each distinct row", f.bound)
	}
	f.by = nil // it works in any partition
	f.stream = l.stateful(f, resultStore, s, func() operator.Operator { return &operator.RowIDs{AppendOnly: appendOnly, Defer: l.defers} })
	f.columns = withRowID(f.columns)
	return f
}

// serveFromGroups sets Plan.Table if the rows of a view are the groups of an operator, so that they need no second store. With HAVING or
// DISTINCT arguments a scan would read far more than the result, and an expression would be evaluated again for each reader.
func (l *lowering) serveFromGroups(f flow, key []int) error {
	base, above := selected(l.query.Plan.Root)
	kept := l.kept[base]
	if l.query.Layout == FirstLayout || !l.view || !kept.onlyGroups || kept.store.ttlMs > 0 || slices.ContainsFunc(above, evaluates) ||
		!f.unique.within(key) || !f.by.within(key) {
		return nil
	}
	err := l.servePulls()
	if l.plan.Table != nil {
		l.plan.Table.LacksTimes = true
	}
	return err
}

// materialize puts the changes of each key in order, given that the key is unique once the query has caught up. For a persistent
// query it also sets Plan.Table, which returns the rows of f.
func (l *lowering) materialize(f flow, columns []int) flow {
	ordered := f.appendOnly || f.unique.within(columns)
	if ordered && l.transient {
		return f
	}
	f = l.grouped(f, columns, resultStore)
	s := l.store(resultStore, "the rows of the result", f.bound)
	template := operator.LiveRows{Key: operator.NewKey(f.columns, columns), Width: len(f.columns)}
	if ordered {
		f.stream = l.stateful(f, resultStore, s, func() operator.Operator { return new(template) })
	} else {
		f = l.batched(f, s, template.Key, func() operator.Grouped { return new(template) })
	}
	if f.unique = setsOf(columns); !l.transient && s.ttlMs == 0 {
		l.plan.Table = newTable(l.options.App, s, f, columns)
	}
	return f
}

func (l *lowering) push(f flow, key operator.Key) {
	emit := func(t *operator.Task, c operator.Change) {
		if t.Err != nil {
			return
		}
		if err := l.options.Emit(string(key.Append(nil, c.Row())), c.Row()[:l.query.Plan.Visible], c.New == nil); err != nil {
			t.Fail(stopped{err})
		}
	}
	l.stateless(f, operator.Func(func(t *operator.Task, c operator.Change) { key.Split(t, c, emit) }))
}

func (l *lowering) writeView(f flow, key []int) error {
	sink := l.plan.Sink
	encoder, err := source.NewEncoder(sink, l.env.Formats)
	if err != nil {
		return err
	}
	writeKey, err := source.KeyWriter(sink, l.env.Formats) // unlike Encoder.KeyOf, it writes a single NULL
	if err != nil {
		return err
	}
	l.withHeaders(encoder, l.process(f, processor{rekeys: true, upserts: true}, func() operator.Operator {
		return &operator.Upserts{Key: key, WriteKey: writeKey}
	})).To(source.Topic(encoder))
	return nil
}
