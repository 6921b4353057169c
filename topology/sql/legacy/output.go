package legacy

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// output is where the results of a query go.
type output struct {
	sink    source.Source
	encoder *source.Encoder // nil: to Options.Emit
	table   bool            // results replace each other, and deleted rows are emitted

	keyItems []int    // for each value of the internal key, the item that has it; -1: none
	keyTypes keyTypes // of that key, where results are those of a table
	windowed bool     // it ends with the start of a window
	keepsKey bool     // records keep their input keys

	fit []expr.Compiled // of an INSERT: computes the sink's columns from a result
}

// keyPart is a value of a result's key, and the expressions that equal it.
type keyPart struct {
	expr  syntax.Expr
	texts []string
}

// keyParts returns the parts of the key of a query's results.
func (q *query) keyParts() (parts []keyPart) {
	switch first := q.from[0]; {
	case q.grouping != nil:
		for i, e := range q.grouping.by {
			parts = append(parts, keyPart{e, q.grouping.texts[i : i+1]})
		}
	case q.PartitionBy != nil:
		e := q.orItem(q.PartitionBy)
		parts = []keyPart{{e, []string{q.from.canonical(e)}}}
	case len(q.joins) > 0:
		last := q.joins[len(q.joins)-1]
		if parts = []keyPart{{nil, last.keyedBy}}; last.Kind != syntax.FullJoin {
			parts[0] = keyPart{last.left.expr, append([]string{last.left.text}, last.keyedBy...)}
		}
	default:
		for _, column := range first.KeyColumns() {
			parts = append(parts, keyPart{first.ref(column, q.Pos), []string{first.canonical(column)}})
		}
	}
	return parts
}

// newOutput uses the topic in Options, also for the sink's schemas.
func newOutput(q *query, st syntax.Statement, topic string) (*output, error) {
	if q.PartitionBy != nil && q.from[0].Table {
		return nil, syntax.Errorf(q.PartitionBy.Position(), "the rows of a table keep their keys; PARTITION BY is for streams")
	}
	o := &output{table: q.upsert(), windowed: q.from[0].WindowMs > 0, keyTypes: q.from[0].KeyTypes()}
	if q.grouping != nil {
		o.keyTypes, o.windowed = q.grouping.keyTypes, q.Window != nil
	}
	for _, part := range q.keyParts() {
		o.keyItems = append(o.keyItems, slices.IndexFunc(q.items, func(it item) bool { return slices.Contains(part.texts, it.text) }))
	}
	if _, transient := st.(*syntax.Select); transient {
		return o, nil
	}
	if q.Limit >= 0 {
		return nil, syntax.Errorf(q.LimitPos, "a persistent query has no end; leave LIMIT out")
	}
	var (
		name syntax.Name
		err  error
	)
	switch st := st.(type) {
	case *syntax.Create:
		name, err = st.Name, o.create(q, st)
	case *syntax.Insert:
		name, err = st.Into, o.insert(q, st)
	}
	if err != nil {
		return nil, err
	}
	o.sink.Topic = cmp.Or(topic, o.sink.Topic)
	if slices.ContainsFunc(q.from, func(r *relation) bool { return r.Topic == o.sink.Topic }) {
		return nil, syntax.Errorf(name.Pos, "the query would write the topic that it reads; records would go round for ever")
	}
	if o.encoder, err = source.NewEncoder(o.sink, q.env.Formats); err != nil {
		return nil, syntax.Errorf(name.Pos, "%v", err)
	}
	return o, nil
}

// plain reports whether records come out of the query with the keys of its source.
func (q *query) plain() bool { return !q.upsert() && len(q.joins) == 0 && q.PartitionBy == nil }

// create makes the sink of a CREATE … AS.
func (o *output) create(q *query, c *syntax.Create) error {
	w, err := source.ReadWith(c)
	first := q.from[0]
	switch {
	case err != nil:
		return err
	case len(c.Columns) > 0:
		return syntax.Errorf(c.Columns[0].Name.Pos, "the columns are those of the SELECT; leave this list out, and name them with AS")
	case c.Table && !q.upsert():
		return syntax.Errorf(c.Name.Pos, "the result is a stream; write CREATE STREAM, or GROUP BY with LATEST_BY_OFFSET for a table")
	}
	o.sink, o.table = w.Source, c.Table
	o.sink.Partitions = cmp.Or(o.sink.Partitions, first.Partitions)
	sameFormat := w.KeyFormat == "" || w.KeyFormat == first.KeyFormat || len(o.keyItems) == 0
	o.keepsKey = q.plain() && w.KeyFormat != source.NoFormat && sameFormat
	if o.keepsKey {
		o.sink.KeyFormat, o.sink.WrappedKey = cmp.Or(w.KeyFormat, first.KeyFormat), first.WrappedKey
	}
	if w.KeyFormat == source.NoFormat && !c.Table || o.keepsKey && !o.showsKey(q) {
		o.keyItems = nil
	}
	if err := o.addKeyItems(q); err != nil {
		return err
	}
	inValue := w.InValue(o.sink.ValueFormat != source.KafkaFormat && !o.sink.Unwrapped)
	for i, column := range q.columns() {
		if column.Type.Kind == row.Unknown {
			return syntax.Errorf(q.items[i].pos, "this column has no type; write CAST(NULL AS VARCHAR), say")
		}
		isKey := slices.Contains(o.keyItems, i)
		o.sink.Columns = append(o.sink.Columns, source.Column{Column: column, Key: isKey, OnlyInKey: isKey && (i >= q.shown || !inValue)})
	}
	if o.sink.KeyFormat == "" && source.FitsKafka(o.sink.KeySpec().Columns) {
		o.sink.KeyFormat = source.KafkaFormat
	}
	o.sink.KeyFormat = cmp.Or(o.sink.KeyFormat, source.JSONFormat)
	if c.Table && o.windowed {
		o.sink.WindowMs = first.WindowMs
		if q.Window != nil {
			o.sink.WindowMs = q.Window.Size.Milliseconds()
		}
	}
	return nil
}

// showsKey reports whether the items include the source's key exactly: all columns, in order and with their names.
func (o *output) showsKey(q *query) bool {
	first := q.from[0]
	if slices.Contains(o.keyItems, -1) || !slices.IsSorted(o.keyItems) {
		return false
	}
	return first.KeySpec().Unwrapped || slices.EqualFunc(o.keyItems, first.KeyColumns(), func(item, column int) bool {
		return strings.EqualFold(q.items[item].name, first.names[column])
	})
}

// addKeyItems adds the parts of the key that SELECT leaves out. They are in the key only.
func (o *output) addKeyItems(q *query) error {
	for i, part := range q.keyParts()[:len(o.keyItems)] {
		if o.keyItems[i] < 0 {
			o.keyItems[i] = len(q.items)
			q.items = append(q.items, item{name: q.freeName(cmp.Or(q.nameOf(part.expr), source.RowKey)), expr: part.expr, pos: q.Pos})
		}
	}
	return q.bind()
}

// insert fits the items into the columns of a stream: by the list of the statement, else by their names, else by their order.
func (o *output) insert(q *query, i *syntax.Insert) (err error) {
	if o.sink, err = source.TargetOf(i, q.env); err != nil {
		return err
	}
	if o.sink.Table {
		return syntax.Errorf(i.Into.Pos, "INSERT … SELECT writes a stream, and %s is a table", syntax.QuoteName(o.sink.Name))
	}
	places, err := o.placesOf(q, i)
	if err != nil {
		return err
	}
	o.table, o.fit = false, make([]expr.Compiled, len(o.sink.Columns))
	for at := range o.fit {
		o.fit[at].Eval = func(row.Row) row.Value { return row.Value{} }
	}
	var keyItems []int
	for n, at := range places {
		to, ok := o.sink.Columns[at], false
		if o.fit[at], ok = expr.Widen(expr.Column(n, q.outputs[n].Type), to.Type); !ok {
			return syntax.Errorf(q.items[n].pos, "the column %s is %s, and this is %s; write CAST(… AS %[2]s)",
				syntax.QuoteName(to.Name), to.Type, q.outputs[n].Type)
		}
		if to.Key {
			keyItems = append(keyItems, n)
		}
	}
	if q.PartitionBy != nil && !slices.Equal(keyItems, o.keyItems) {
		return syntax.Errorf(q.PartitionBy.Position(), "the keys of %s are its KEY columns; leave PARTITION BY out",
			syntax.QuoteName(o.sink.Name))
	}
	o.keepsKey = q.plain() && len(o.sink.KeySpec().Columns) == 0 && o.sink.KeyFormat != source.NoFormat
	return nil
}

func (o *output) placesOf(q *query, i *syntax.Insert) (places []int, err error) {
	named := i.Columns
	if len(named) == 0 {
		for _, it := range q.items {
			named = append(named, syntax.Name{Text: it.name, Pos: it.pos})
		}
	}
	if places, err = o.sink.PlacesOf(named); err != nil && len(i.Columns) == 0 && len(q.items) == len(o.sink.Columns) {
		return format.AllSlots(len(q.items)), nil
	}
	if err == nil && len(places) != len(q.items) {
		err = syntax.Errorf(q.Pos, "there are %d values for %d columns", len(q.items), len(places))
	}
	return places, err
}

// write adds the nodes that emit results.
func (p *planner) write(results stream, o *output) {
	p.at(p.Pos, "INTO "+cmp.Or(o.sink.Name, "the response"))
	if o.encoder == nil {
		topology.TryForEach(results, func(_ context.Context, r record) error { return p.emit(r, o) })
		return
	}
	p.note("sink", o.table)
	if o.table {
		p.note(o.sink.KeyFormat, o.sink.KeySpec().Columns, o.keyOrder())
	} else if p.upsert() {
		results = results.Filter(func(_ key, r row.Row) bool { return r != nil })
	}
	if o.fit != nil {
		results = topology.MapValues(results, func(r row.Row) row.Row { return evaluate(o.fit, r) })
	}
	switch {
	case o.keepsKey:
	case !o.table && !slices.ContainsFunc(p.items, func(it item) bool { return it.expr == nil }):
		results = topology.TrySelectKey(results, keys, func(_ context.Context, r record) (key, error) {
			return o.encoder.KeyOf(source.Pick(r.Value, o.encoder.Keys))
		})
	case o.sink.KeyFormat != source.KafkaFormat || o.keyTypes.Plain() == row.Unknown:
		results = topology.TrySelectKey(results, keys, o.tableKey())
	}
	results.To(source.Topic(o.encoder))
}

// keyOrder returns, for each key column of the sink, its index in the internal key.
func (o *output) keyOrder() (order []int) {
	for _, at := range o.encoder.Keys {
		order = append(order, slices.Index(o.keyItems, at))
	}
	return order
}

// split decodes an internal key.
func (o *output) split(k key) (values row.Row, startMs int64, err error) {
	if o.windowed {
		if k, startMs, err = k.CutWindow(); err != nil {
			return nil, 0, err
		}
	}
	values, err = o.keyTypes.Decode(nil, k)
	return values, startMs, err
}

// tableKey returns the function that writes a row's key in the sink's format. A deleted row has only its key.
func (o *output) tableKey() func(context.Context, record) (key, error) {
	order := o.keyOrder()
	return func(_ context.Context, r record) (key, error) {
		values, startMs, err := o.split(r.Key)
		if err != nil {
			return key{}, err
		}
		k, err := o.encoder.KeyOf(source.Pick(values, order))
		if o.windowed {
			k = k.InWindow(startMs)
		}
		return k, err
	}
}

func (p *planner) emit(r record, o *output) error {
	deleted := r.Value == nil
	if deleted {
		values, startMs, err := o.split(r.Key)
		if err != nil {
			return err
		}
		r.Value = make(row.Row, len(p.items))
		for i, at := range o.keyItems {
			put(r.Value, at, values[i])
		}
		for at, it := range p.items {
			if ref, ok := it.expr.(*syntax.ColumnRef); ok && o.windowed && ref.Name.Matches(source.WindowStart) {
				r.Value[at] = row.FromInt(startMs)
			}
		}
	}
	if err := p.options.Emit(r.Key.Text, r.Value, deleted); err != nil {
		return stopped{err}
	}
	return nil
}
