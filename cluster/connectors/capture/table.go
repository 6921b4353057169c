package capture

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Table describes a table until its columns change. It is immutable once it has been passed on.
type Table struct {
	Name    Name
	Columns []Column
	// Order holds the indexes of the key's columns, in the order of the key's index. It is empty if the table has no key. Records
	// have these columns in table order, which the log knows too.
	Order []int
	// Collation identifies anything else that determines the order of keys.
	Collation string
	// Unindexed means that the order is not that of an index, so that each scan sorts the whole table. A View sets it.
	Unindexed bool
	// Connector and Origin describe "source" in the envelope: the kind of database, and its specific fields.
	Connector string
	Origin    []data.Field

	// KeyOnly means that the row before a change has only the key.
	KeyOnly bool
	// EstimatedRows is set by a View, from the database's statistics; 0: unknown.
	EstimatedRows int64

	records *change.Table
	shown   []int    // indexes of the columns that records include
	shaped  []Column // those columns, as the settings represent them
	typed   []typedColumn
	key     []string // see Settings.keyNames
	sample  bool     // its schemas have the types of the database
	// Why no change can be written, and why no update or delete can.
	unusable, unchangeable error
	source                 data.Object
}

// Key returns the values of the columns in Order.
func (t *Table) Key(row Row) Row {
	key := make(Row, len(t.Order))
	for i, column := range t.Order {
		key[i] = row[column]
	}
	return key
}

// prepare builds the schemas, once.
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
	var key []int
	key, t.unusable = s.keyOf(t)
	for i, c := range t.Columns {
		inKey := slices.Contains(key, i)
		if !inKey && !slices.Contains(t.Order, i) && !s.TakesColumn(t.Name, c.Name) {
			continue
		}
		if c = s.shaped(t.Name, c); inKey {
			shape.Key = append(shape.Key, len(shape.Columns))
		}
		if t.sample {
			c.Schema = s.withColumnType(t.Columns[i], c)
		}
		// Only the key is sure to be present: the log does not say which columns are nullable, and a delete has little else.
		schema := c.Schema
		if slices.Contains(t.Order, i) {
			needed := *schema
			needed.Optional, schema = false, &needed
		} else if inKey && t.KeyOnly {
			t.unchangeable = fmt.Errorf("the log lacks the former value of %q, which message.key.columns names: run ALTER TABLE %s "+
				"REPLICA IDENTITY FULL, and set errors.tolerance=all for the changes before that", c.Name, t.Name)
		}
		t.shown, t.shaped = append(t.shown, i), append(t.shaped, c)
		shape.Columns = append(shape.Columns, data.Field{Name: c.Name, Schema: schema})
	}
	t.records, t.key, t.typed = change.NewTable(shape), s.keyNames(t), typedColumns(t.shaped, s.plain)
}

// appendRecords appends the records of an event. If a value cannot be parsed, the event becomes one bad record.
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
	var exact change.Exact
	c.Before, exact.Before, errBefore = t.object(e.Before, s.plain)
	c.After, exact.After, errAfter = t.object(e.After, s.plain)
	err := cmp.Or(e.Bad, t.unusable, errAfter, errBefore)
	if err == nil && (e.Op == change.OpUpdate || e.Op == change.OpDelete) {
		err = t.unchangeable
	}
	if err != nil {
		return append(dst, t.bad(s, e, err))
	}
	first := len(dst)
	dst = t.records.Append(dst, c)
	var headers []record.Header
	if header, noted := exact.Header(); noted {
		headers = append(headers, header)
	}
	if header, needed := t.plainTypes(c.Before, c.After); needed {
		headers = append(headers, header)
	}
	for i := first; i < len(dst); i++ {
		dst[i].Pinned = dst[i].Key.Tree == nil // records without a key stay in order only within one partition
		dst[i].Headers = slices.Clone(headers)
	}
	return dst
}

func (t *Table) object(row Row, plain bool) (o data.Object, notes map[string]change.Note, err error) {
	if row == nil {
		return nil, nil, nil
	}
	o = make(data.Object, len(t.shown))
	for i, place := range t.shown {
		c := &t.shaped[i]
		o[i] = data.Member{Name: c.Name, Value: c.null}
		var note change.Note
		if text := row[place]; IsUnsent(text) {
			o[i].Value, note = unavailable(c.Schema, plain)
		} else if text != nil {
			if o[i].Value, err = c.Parse(text); err != nil {
				return nil, nil, fmt.Errorf("column %q of %q: %w", c.Name, t.Name, err)
			}
			o[i].Value, note = resolve(o[i].Value, c.Schema, plain)
		}
		if note.Text != "" || note.Bounds != nil || note.Elements != nil {
			if notes == nil {
				notes = map[string]change.Note{}
			}
			notes[c.Name] = note
		}
	}
	return o, notes, nil
}

// bad returns the dead letter of an event, without the values that are masked.
func (t *Table) bad(s *Settings, e Event, why error) connect.Record {
	row := e.After
	if row == nil {
		row = e.Before
	}
	var key, shown Row
	for i, place := range t.shown {
		var value []byte
		if row != nil && !t.shaped[i].masked {
			value = row[place]
		}
		if shown = append(shown, value); slices.Contains(t.Order, place) {
			key = append(key, value)
		}
	}
	joined := func(r Row) data.Value { return data.Bytes(bytes.Join(r, []byte("\t"))) }
	return connect.Record{Topic: s.Topic(t.Name), Key: joined(key), Value: joined(shown), Time: e.Time, Bad: why}
}

// weight estimates the memory of an event's records.
func (e Event) weight() int {
	n := 200
	for _, row := range []Row{e.Before, e.After} {
		for _, v := range row {
			n += 16 + len(v)
		}
	}
	return n
}
