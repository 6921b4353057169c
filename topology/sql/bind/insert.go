package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// InsertParameters returns the types of the parameters of INSERT … VALUES. Errors are as those of Query.
func InsertParameters(i *syntax.Insert, env Env) ([]row.Type, error) {
	types, err := run(env, i.Pos, func(b *binder) *[]row.Type {
		b.insertedValues(i, b.target(i.Into))
		return &b.parameters
	})
	if err != nil {
		return nil, err
	}
	return *types, nil
}

// insertedValues checks the rows of INSERT … VALUES, and gives their parameters the types of the columns.
func (b *binder) insertedValues(i *syntax.Insert, into source.Source) {
	types := mapped(into.Columns, func(c source.Column) row.Type { return c.Type })
	if len(i.Columns) > 0 {
		time := source.Column{Column: row.Column{Name: source.RowTime, Type: row.Of(row.Timestamp)}}
		into.Columns = append(slices.Clip(into.Columns), time)
		places, err := into.PlacesOf(i.Columns)
		if err != nil {
			b.fail(err)
		}
		types = mapped(places, func(at int) row.Type { return into.Columns[at].Type })
	}
	for _, values := range i.Rows {
		for n, e := range values {
			if _, isDefault := e.(*syntax.Default); isDefault {
				continue
			}
			if p, ok := b.expression(e, &scope{}, clause{name: "VALUES"}).(*syntax.Parameter); ok && n < len(types) {
				b.infer(p, types[n])
			}
		}
	}
}

func (b *binder) target(name syntax.Name) source.Source {
	find := b.env.Target
	if find == nil {
		find = func(n syntax.Name) (Relation, error) { return b.env.Relation(syntax.Name{}, n) }
	}
	switch found, err := find(name); {
	case err != nil:
		b.fail(err)
	case found.Source == nil:
		b.refuse(wrongObjectType, name.Pos, "only a stream or a table can be written, and %s is a view", syntax.QuoteName(name.Text))
	default:
		return *found.Source
	}
	return source.Source{}
}

// insert fits the selected columns into those of a stream.
func (o *output) insert(i *syntax.Insert) {
	b := o.b
	if o.Sink = b.target(i.Into); o.Sink.Table {
		b.refuse(wrongObjectType, i.Into.Pos, "INSERT … SELECT writes a stream, and %s is a table; "+
			"to copy rows once, add ON CONFLICT DO NOTHING or DO UPDATE", syntax.QuoteName(o.Sink.Name))
	}
	places := o.insertedPlaces(i)
	if o.checkSink(i.Into); b.failed() {
		return
	}
	for _, c := range o.Sink.Columns {
		o.root, o.exprs = append(o.root, b.newColumn(c.Name, c.Type)), append(o.exprs, b.cast(null(i.Pos), c.Type))
	}
	var keyItems []int
	for n, at := range places {
		to := o.Sink.Columns[at]
		if o.exprs[at] = b.assigned(b.value(o.result, n), to.Column); to.Key {
			keyItems = append(keyItems, n)
		}
	}
	body, _ := i.Query.Body.(*syntax.SelectBody)
	if body != nil && len(body.PartitionBy) > 0 && !slices.Equal(keyItems, slices.Sorted(slices.Values(o.keyItems()))) {
		b.refuse(syntaxError, body.PartitionBy[0].Position(), "the keys of %s are its KEY columns; leave PARTITION BY out",
			syntax.QuoteName(o.Sink.Name))
	}
	o.visible, o.Key = len(o.root), o.Sink.KeyColumns()
	o.KeepsKey = o.plain && len(o.Key) == 0 && o.Sink.KeyFormat != source.NoFormat
}

// assigned widens e to the type of a column. The dialect postgres also converts between any numbers.
func (b *binder) assigned(e syntax.Expr, to row.Column) syntax.Expr {
	t := b.typeOf(e)
	_, widens := expr.Widen(expr.Column(0, t), to.Type)
	if widens || b.untyped(e) || b.postgres() && isNumber(t) && isNumber(to.Type) {
		return b.cast(e, to.Type)
	}
	return b.refuse(datatypeMismatch, e.Position(), "the column %s is %s, and this is %s; write CAST(… AS %[2]s)",
		syntax.QuoteName(to.Name), to.Type, t)
}

// insertedPlaces returns the sink's column for each selected one: by the statement's list, else in the dialect ksql by their names,
// else by their order.
func (o *output) insertedPlaces(i *syntax.Insert) []int {
	named := i.Columns
	if len(named) == 0 {
		for n, name := range o.names {
			named = append(named, syntax.Name{Text: name, Pos: o.b.value(o.result, n).Position()})
		}
	}
	places, err := o.Sink.PlacesOf(named)
	switch width := len(o.Sink.Columns); {
	case len(i.Columns) == 0 && (err != nil && len(o.names) == width || o.b.postgres() && len(o.names) <= width):
		return format.AllSlots(len(o.names))
	case err != nil:
		o.b.fail(err)
	case len(places) != len(o.names):
		o.b.refuse(syntaxError, i.Query.Pos, "there are %d values for %d columns", len(o.names), len(places))
	}
	return places
}
