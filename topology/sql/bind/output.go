package bind

import (
	"cmp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Continuous binds a *syntax.Create or a *syntax.Insert with a Query, or a *syntax.Query with EMIT. In either dialect a stream looks
// up the table that it is joined with, and NULL is no group. Errors are as those of Query.
func Continuous(st syntax.Statement, env Env) (*Output, error) {
	q, push := st.(*syntax.Query)
	switch st := st.(type) {
	case *syntax.Create:
		q = st.Query
	case *syntax.Insert:
		q = st.Query
	}
	if q == nil {
		return nil, syntax.Codef(syntaxError, st.Span().Pos, "the statement has no SELECT")
	}
	if !push && q.Limit != nil && len(q.OrderBy) == 0 {
		return nil, syntax.Codef(featureNotSupported, q.Limit.Position(), "a persistent query has no end; leave LIMIT out")
	}
	return run(env, q.Pos, func(b *binder) *Output {
		b.continuous, b.records = true, true
		o := &output{b: b, result: b.query(q, nil, nil), Output: &Output{WindowStart: -1, WindowEnd: -1}}
		if b.checkEmit(q, o.result); b.failed() {
			return nil
		}
		switch st := st.(type) {
		case *syntax.Create:
			o.create(st)
		case *syntax.Insert:
			o.insert(st)
		default:
			o.Upsert = o.changes
			o.selectWithKey(o.Upsert)
		}
		o.finish(q.Emit)
		return o.Output
	})
}

// output builds an Output from the result of its query.
type output struct {
	*Output
	*result
	b       *binder
	root    []*column     // of the plan
	exprs   []syntax.Expr // of root
	visible int
}

// add returns the index in the root of a column of the result, which it adds if need be.
func (o *output) add(e syntax.Expr) int {
	c := e.(*variable).column
	if !slices.Contains(o.root, c) {
		o.root, o.exprs = append(o.root, c), append(o.exprs, e)
	}
	return slices.Index(o.root, c)
}

// selectWithKey makes the root the selected columns, and with keyed also those of the key that are not selected.
func (o *output) selectWithKey(keyed bool) {
	o.visible = len(o.names)
	o.root = slices.Clone(o.b.typed(o.result).columns[:o.visible])
	o.exprs = variables(o.root, o.node.Pos)
	if keyed {
		o.Key = mapped(o.key, func(p keyPart) int { return o.add(p.expr) })
	}
}

func (o *output) finish(emit syntax.Emit) {
	if w := o.window; w != nil {
		if o.WindowStart = o.add(w.start); w.session {
			o.WindowEnd = o.add(w.end)
		}
	}
	t := o.b.firstColumns(o.table, len(o.root))
	if !slices.Equal(t.columns, o.root) {
		t = o.b.project(o.table, o.root, o.exprs)
	}
	o.Plan = o.b.plan(t, o.visible, emit)
}

// keyItems returns the indexes of the key's parts among the result's columns.
func (o *output) keyItems() []int {
	return mapped(o.key, func(p keyPart) int { return o.place(p.expr.(*variable).column) })
}

func (o *output) checkSink(name syntax.Name) {
	switch {
	case o.first == nil:
		o.b.refuse(featureNotSupported, name.Pos, "a persistent query reads a stream or a table; for constant rows write INSERT … VALUES")
	case slices.Contains(o.b.topics, o.Sink.Topic):
		o.b.refuse(invalidRecursion, name.Pos, "the query would write the topic that it reads; records would go round for ever")
	}
}

// create makes the sink of a CREATE … AS.
func (o *output) create(c *syntax.Create) {
	b := o.b
	w, err := source.ReadWith(c)
	switch {
	case err != nil:
		b.fail(err)
	case len(c.Columns) > 0:
		b.refuse(syntaxError, c.Columns[0].Name.Pos, "the columns are those of the SELECT; leave this list out, and name them with AS")
	case c.Table && !o.changes:
		b.refuse(wrongObjectType, c.Name.Pos, "the result is a stream; write CREATE STREAM, or GROUP BY with LATEST_BY_OFFSET for a table")
	case c.Table && o.key == nil:
		b.refuse(featureNotSupported, c.Name.Pos, "the rows of this result have no key; write CREATE MATERIALIZED VIEW, which needs none")
	}
	o.Sink, o.Upsert = w.Source, c.Table
	if o.checkSink(c.Name); b.failed() {
		return
	}
	o.Sink.Partitions = cmp.Or(o.Sink.Partitions, o.first.Partitions)
	sameFormat := w.KeyFormat == "" || w.KeyFormat == o.first.KeyFormat || len(o.key) == 0
	o.KeepsKey = o.plain && w.KeyFormat != source.NoFormat && sameFormat && o.first.KeyFormat != source.DebeziumFormat
	if o.KeepsKey {
		o.Sink.KeyFormat, o.Sink.WrappedKey = cmp.Or(w.KeyFormat, o.first.KeyFormat), o.first.WrappedKey
	}
	o.selectWithKey((w.KeyFormat != source.NoFormat || c.Table) && (!o.KeepsKey || o.showsKey()))
	o.declareColumns(w.InValue(o.Sink.ValueFormat != source.KafkaFormat && !o.Sink.Unwrapped))
	if o.Sink.KeyFormat == "" && source.FitsKafka(o.Sink.KeySpec().Columns) {
		o.Sink.KeyFormat = source.KafkaFormat
	}
	o.Sink.KeyFormat = cmp.Or(o.Sink.KeyFormat, source.JSONFormat)
	if c.Table && o.window != nil {
		o.Sink.WindowMs, o.Sink.Session = o.window.sizeMs, o.window.session
	}
}

// showsKey reports whether the source's key is selected exactly: all columns, in order and with their names.
func (o *output) showsKey() bool {
	items := o.keyItems()
	return slices.IsSorted(items) && slices.EqualFunc(items, o.first.KeyColumns(), func(item, column int) bool {
		return item < len(o.names) && (o.first.KeySpec().Unwrapped || strings.EqualFold(o.names[item], o.first.Columns[column].Name))
	})
}

func (o *output) declareColumns(keyInValue bool) {
	var items []item
	for i, c := range o.root {
		pos, isKey := o.b.value(o.result, o.place(c)).Position(), slices.Contains(o.Key, i)
		if c.typ.Kind == row.Unknown {
			o.b.refuse(datatypeMismatch, pos, "this column has no type; write CAST(NULL AS VARCHAR), say")
		}
		items = append(items, item{name: c.name, pos: pos})
		o.Sink.Columns = append(o.Sink.Columns, source.Column{
			Column: row.Column{Name: c.name, Type: source.ResultType(c.typ, o.b.env.Scope.Times)},
			Key:    isKey, OnlyInKey: isKey && (i >= o.visible || !keyInValue),
		})
	}
	o.b.checkUniqueNames(items)
}
