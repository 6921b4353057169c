package capture

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Table is a table for as long as its columns stay the same. It does not change once it has been handed on.
type Table struct {
	Name    Name
	Columns []Column
	// Order has the places of the key's columns, in the order of its index. Records have them in the order of the table, which the
	// log knows too. None: the table has no key.
	Order []int
	// Collation is what else decides the order of keys.
	Collation string
	// Connector and Origin describe "source" in the envelope: a word for the database, and the fields that are its own.
	Connector string
	Origin    []data.Field

	records *change.Table
	shown   []int // places of the columns that records have
	source  data.Object
}

// Key is the values of Order.
func (t *Table) Key(row Row) Row {
	key := make(Row, len(t.Order))
	for i, column := range t.Order {
		key[i] = row[column]
	}
	return key
}

// prepare makes the schemas, once.
func (t *Table) prepare(s *Settings) {
	if t.records != nil {
		return
	}
	text := &data.Schema{Type: data.TypeString}
	shape := change.Shape{Topic: s.Topic(t.Name), Unwrap: s.Bool("unwrap"), NoTombstones: !s.Bool("tombstones.on.delete")}
	shape.Source = &data.Schema{Type: data.TypeStruct, Name: "io.debezium.connector." + t.Connector + ".Source", Fields: append([]data.Field{
		{Name: "ts_ms", Schema: &data.Schema{Type: data.TypeInt64}}, {Name: "snapshot", Schema: text},
		{Name: "connector", Schema: text}, {Name: "name", Schema: text}, {Name: "table", Schema: text},
	}, t.Origin...)}
	for _, f := range shape.Source.Fields {
		t.source = append(t.source, data.Member{Name: f.Name})
	}
	t.source[2].Value, t.source[3].Value, t.source[4].Value = t.Connector, s.Config["topic.prefix"], t.Name.Table
	for i, c := range t.Columns {
		// Only the key is sure to be there: the log does not say what may be null, and a deletion has little else.
		schema := c.Schema
		if slices.Contains(t.Order, i) {
			needed := *schema
			needed.Optional, schema = false, &needed
			shape.Key = append(shape.Key, len(shape.Columns))
		} else if !s.columns.takes(t.Name.String() + "." + c.Name) {
			continue
		}
		t.shown, shape.Columns = append(t.shown, i), append(shape.Columns, data.Field{Name: c.Name, Schema: schema})
	}
	t.records = change.NewTable(shape)
}

// appendRecords adds the records of an event. A value that cannot be read makes it one bad record.
func (t *Table) appendRecords(dst []connect.Record, s *Settings, e Event, now time.Time) []connect.Record {
	t.prepare(s)
	c := change.Event{Op: e.Op, Time: e.Time, Seen: now, Source: slices.Clone(t.source)}
	c.Source[0].Value, c.Source[1].Value = e.Time.UnixMilli(), "false"
	if e.Op == change.OpRead {
		c.Source[1].Value = "true"
	}
	for i, v := range e.Origin {
		c.Source[len(c.Source)-len(e.Origin)+i].Value = v
	}
	var errBefore, errAfter error
	c.Before, errBefore = t.object(e.Before)
	c.After, errAfter = t.object(e.After)
	if err := cmp.Or(e.Bad, errAfter, errBefore); err != nil {
		return append(dst, t.bad(s, e, err))
	}
	first := len(dst)
	dst = t.records.Append(dst, c)
	for i := first; i < len(dst); i++ {
		dst[i].Pinned = dst[i].Key.Tree == nil // only one partition keeps the order of what has no key
	}
	return dst
}

func (t *Table) object(row Row) (o data.Object, err error) {
	if row == nil {
		return nil, nil
	}
	o = make(data.Object, len(t.shown))
	for i, place := range t.shown {
		c := &t.Columns[place]
		o[i].Name = c.Name
		if text := row[place]; IsUnsent(text) {
			o[i].Value = unavailable(c.Schema)
		} else if text != nil {
			if o[i].Value, err = c.Parse(text); err != nil {
				return nil, fmt.Errorf("column %q of %q: %w", c.Name, t.Name, err)
			}
		}
	}
	return o, nil
}

// unavailable is Debezium's mark, in the types that can hold it.
func unavailable(s *data.Schema) any {
	switch {
	case s.Type == data.TypeString:
		return change.Unavailable
	case s.Type == data.TypeBytes && s.Name == "":
		return []byte(change.Unavailable)
	case s.Type == data.TypeArray && unavailable(s.Element) != nil:
		return []any{unavailable(s.Element)}
	}
	return nil
}

func (t *Table) bad(s *Settings, e Event, why error) connect.Record {
	row := e.After
	if row == nil {
		row = e.Before
	}
	var shown Row
	for _, place := range t.shown {
		shown = append(shown, row[place])
	}
	joined := func(r Row) data.Value { return data.Bytes(bytes.Join(r, []byte("\t"))) }
	return connect.Record{Topic: s.Topic(t.Name), Key: joined(t.Key(row)), Value: joined(shown), Time: e.Time, Bad: why}
}

// weight is about the memory of an event's records.
func (e Event) weight() int {
	n := 200
	for _, row := range []Row{e.Before, e.After} {
		for _, v := range row {
			n += 16 + len(v)
		}
	}
	return n
}
