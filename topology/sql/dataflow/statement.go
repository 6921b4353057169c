package dataflow

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Statement says how the results of one of ksqlDB's statements become records. The fields are those of bind.Output.
type Statement struct {
	Key         []int `json:"key,omitempty"`
	WindowStart int   `json:"window_start"`
	WindowEnd   int   `json:"window_end"`
	Upsert      bool  `json:"upsert,omitempty"`
	KeepsKey    bool  `json:"keeps_key,omitempty"`
}

// NewStatement prepares CREATE STREAM or TABLE … AS, INSERT … SELECT, or ksqlDB's push query. Errors are *syntax.Error.
func NewStatement(bound *bind.Output, env source.Env) (*Query, error) {
	q, err := NewPush(bound.Plan, env)
	if err != nil {
		return nil, err
	}
	q.Statement = &Statement{
		Key: bound.Key, WindowStart: bound.WindowStart, WindowEnd: bound.WindowEnd, Upsert: bound.Upsert, KeepsKey: bound.KeepsKey,
	}
	rel.Walk(q.Plan.Root, func(n *rel.Node) bool {
		switch n.Op.(type) {
		case *rel.Join, *rel.Over, *rel.Rank: // they repartition records, whose keys then follow from the sink's columns
			q.Statement.KeepsKey = false
		}
		return true
	})
	if bound.Sink.Topic != "" {
		q.Sink = new(bound.Sink)
	}
	return q, nil
}

// window returns the columns with which the key of a table's record ends.
func (s *Statement) window() []int {
	return slices.DeleteFunc([]int{s.WindowEnd, s.WindowStart}, func(c int) bool { return c < 0 || !s.Upsert })
}

// isRowMap reports whether n is a Project or a Filter.
func isRowMap(n *rel.Node) bool {
	_, filters := n.Op.(*rel.Filter)
	_, projects := n.Op.(*rel.Project)
	return filters || projects
}

// selected returns the first node from n down that is neither a Project nor a Filter, and those above it, bottom-up.
func selected(n *rel.Node) (base *rel.Node, maps []*rel.Node) {
	for ; isRowMap(n); n = n.Inputs[0] {
		maps = append(maps, n)
	}
	slices.Reverse(maps)
	return n, maps
}

// lowerStatement adds all nodes of a query with a Statement.
func (l *lowering) lowerStatement() error {
	st, root := l.query.Statement, l.query.Plan.Root
	l.prepareTables()
	if st.Upsert && len(st.Key) == 0 {
		return l.lowerResult()
	}
	key := slices.Concat(st.Key, st.window())
	var f flow
	var err error
	if st.Upsert {
		f, err = l.tableRows(key)
	} else {
		f, err = l.streamRows(root)
	}
	if err != nil {
		return err
	}
	l.atResult()
	if l.plan.Upsert = st.Upsert; l.transient {
		l.push(f, operator.NewKey(f.columns, key))
		return nil
	}
	encoder, err := source.NewEncoder(l.plan.Sink, l.env.Formats)
	if err != nil {
		return syntax.Errorf(root.Pos, "%v", err)
	}
	if l.note("sink", st.Upsert); st.Upsert {
		l.note(l.plan.Sink.KeyFormat, l.plan.Sink.KeySpec().Columns, pick(l.lineage(root).columns, encoder.Keys))
	}
	l.withHeaders(encoder, l.statementRecords(f, encoder)).To(source.Topic(encoder))
	return l.servePulls()
}

// prepareTables applies ksqlDB's rules for a query that reads one table.
func (l *lowering) prepareTables() {
	root := l.query.Plan.Root
	base, maps := selected(root)
	if scans := scansOf(root); len(scans) == 1 && scans[0].Source.Table {
		in := l.inputs[scans[0].Source.Topic]
		plain := in.KeyFormat == source.KafkaFormat && in.KeyTypes().Plain() != row.Unknown
		in.stays, in.skipsNulls = plain && !l.ordersMovedKeys(in), !in.Hashed
		if _, copies := base.Op.(*rel.Scan); copies {
			in.copied, in.latest = base, l.options.Latest
			in.tombstones = len(maps) == 0 || len(maps) == 1 && isProject(root)
		}
	}
}

func isProject(n *rel.Node) bool {
	_, ok := n.Op.(*rel.Project)
	return ok
}

// streamRows returns the new rows of n. Old rows are dropped before HAVING and the select list, which are evaluated once for each record.
func (l *lowering) streamRows(n *rel.Node) (flow, error) {
	if isRowMap(n) {
		f, err := l.streamRows(n.Inputs[0])
		if err != nil {
			return f, err
		}
		return l.apply(n, f)
	}
	l.upserted = n
	f, err := l.lower(n)
	if err != nil || f.appendOnly {
		return f, err
	}
	if f.unique == nil && !readsChanges(n) {
		return f, unsupported(n.Pos, "later records can change these results, and a stream cannot retract them; "+
			"write CREATE MATERIALIZED VIEW, or use an event time with WATERMARK FOR")
	}
	f.stream = l.stateless(f, operator.Func(func(t *operator.Task, c operator.Change) { t.Emit(operator.Change{New: c.New}) }))
	f.appendOnly = true
	return f, nil
}

// tableRows returns the changes of the result, in order for each key. A deleted row may have only the columns of the key.
func (l *lowering) tableRows(key []int) (flow, error) {
	root := l.query.Plan.Root
	input, project := root, &rel.Project{}
	if isProject(root) {
		input, project = root.Inputs[0], root.Op.(*rel.Project)
	} else {
		for i, c := range root.Columns {
			project.Exprs = append(project.Exprs, &rel.Ref{Column: i, Type: c.Type})
		}
	}
	// The key of a table is that of its groups, so none of them moves to another record.
	if op, ok := input.Op.(*rel.Aggregate); ok && !slices.ContainsFunc(pick(copiedColumns(project), key), func(c int) bool {
		return c < 0 || c >= len(op.GroupBy)
	}) {
		l.upserted = input
	}
	f, err := l.lower(input)
	if err != nil {
		return f, err
	}
	if f.appendOnly {
		return l.lower(root)
	}
	base, _ := selected(root)
	ordered := f.unique.through(copiedColumns(project)).within(key) || l.joinsByKey(base) || l.upserted != nil
	if l.at(&rel.Node{Op: project, Columns: root.Columns, Pos: root.Pos}); !ordered {
		l.note("result", l.lineage(root))
		if f, err = l.project(root, project, f); err != nil {
			return f, err
		}
		f = l.materialize(f, key)
		l.plan.Table = nil // its key and columns are not those of the sink
		return f, nil
	}
	exprs, err := l.compiler.Exprs(project.Exprs)
	if err != nil {
		return f, err
	}
	f.stream = l.stateless(f, selectList(exprs, key, l.metered()))
	f.columns = root.Columns
	return f, nil
}

// readsChanges reports whether the rows of n come from a table or an aggregate. A stream of those has each new row, as in ksqlDB.
func readsChanges(n *rel.Node) bool {
	switch op := n.Op.(type) {
	case *rel.Aggregate:
		return true
	case *rel.Scan:
		return op.Source.Table
	}
	return len(n.Inputs) > 0 && readsChanges(n.Inputs[0])
}

// selectList projects new rows, and emits the key of a row that is not replaced.
func selectList(exprs []expr.Compiled, key []int, metered bool) operator.Func {
	project := operator.Project(exprs, metered)
	return func(t *operator.Task, c operator.Change) {
		moves := func(column int) bool { return exprs[column].Eval(c.Old) != exprs[column].Eval(c.New) }
		if c.Old != nil && (c.New == nil || slices.ContainsFunc(key, moves)) {
			gone := make(row.Row, len(exprs))
			for _, column := range key {
				gone[column] = exprs[column].Eval(c.Old)
			}
			t.Emit(operator.Change{Old: gone})
		}
		if c.New != nil {
			c.New, t.Rejected = project(c.New)
			t.Emit(operator.Change{New: c.New})
		}
	}
}

// statementRecords gives results the keys of the sink, and deleted rows a null value.
func (l *lowering) statementRecords(f flow, encoder *source.Encoder) stream {
	s, width, shown, window := f.stream, len(f.columns), len(l.plan.Sink.Columns), l.query.Statement.window()
	if !l.query.Statement.KeepsKey {
		s = topology.TrySelectKey(s, source.Keys, func(_ context.Context, r record) (source.Key, error) {
			values := operator.Decode(r.Value, width).Row()
			var parts row.Row
			if len(encoder.Keys) == 1 { // it needs no copy
				parts = values[encoder.Keys[0]:][:1]
			} else {
				parts = source.Pick(values, encoder.Keys)
			}
			key, err := encoder.KeyOf(parts)
			for _, column := range window {
				key = key.InWindow(values[column].Int())
			}
			return key, err
		})
	}
	if f.appendOnly && width == shown {
		return s
	}
	return topology.MapValues(s, func(r row.Row) row.Row {
		if r = operator.Decode(r, width).New; r == nil {
			return nil
		}
		return r[:shown]
	})
}
