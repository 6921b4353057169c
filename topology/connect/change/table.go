package change

import (
	"reflect"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Shape describes the records of a table.
type Shape struct {
	Topic   string
	Columns []data.Field
	Key     []int        // indexes into Columns; if empty, records have no key
	Source  *data.Schema // of Event.Source

	Unwrap       bool // write the row instead of the envelope, and only a tombstone for a delete
	NoTombstones bool // write no tombstone after a delete event
}

// Table builds the records of one table. It is valid until the table's columns change.
type Table struct {
	shape              Shape
	key, row, envelope *data.Schema
}

// Event is a change of one row. A row has a member for each column; nil means no row.
type Event struct {
	Op            string
	Before, After data.Object
	Source        data.Object
	Time          time.Time // when the database made the change: the record's timestamp
	Seen          time.Time // when the connector read it: ts_ms
}

// NewTable builds the table's schemas, with Debezium's names.
func NewTable(s Shape) *Table {
	name := schemaName(s.Topic)
	t := &Table{shape: s, row: &data.Schema{Type: data.TypeStruct, Optional: true, Name: name + ".Value", Fields: s.Columns}}
	if len(s.Key) > 0 {
		t.key = &data.Schema{Type: data.TypeStruct, Name: name + ".Key"}
		for _, i := range s.Key {
			t.key.Fields = append(t.key.Fields, s.Columns[i])
		}
	}
	t.envelope = &data.Schema{Type: data.TypeStruct, Name: name + ".Envelope", Version: 1, Fields: []data.Field{
		{Name: "before", Schema: t.row},
		{Name: "after", Schema: t.row},
		{Name: "source", Schema: s.Source},
		{Name: "op", Schema: &data.Schema{Type: data.TypeString}},
		{Name: "ts_ms", Schema: &data.Schema{Type: data.TypeInt64, Optional: true}},
	}}
	if s.Unwrap {
		t.row.Optional = false
	}
	return t
}

// schemaName reduces a topic name to the characters that Avro and Protobuf allow in a name.
func schemaName(topic string) string {
	parts := strings.Split(topic, ".")
	for i, part := range parts {
		part = strings.ReplaceAll(part, "-", "_")
		if part == "" || part[0] >= '0' && part[0] <= '9' {
			part = "_" + part
		}
		parts[i] = part
	}
	return strings.Join(parts, ".")
}

// Topic joins names with dots, and replaces each character that is invalid in a topic name by _.
func Topic(names ...string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || r == '.' || r == '-' {
			return r
		}
		return '_'
	}, strings.Join(names, "."))
}

// Key returns the key of a row, or null if the table has no key.
func (t *Table) Key(row data.Object) data.Value {
	if t.key == nil || row == nil {
		return data.Value{}
	}
	key := make(data.Object, len(t.shape.Key))
	for i, column := range t.shape.Key {
		key[i] = row[column]
	}
	return data.Value{Schema: t.key, Tree: key}
}

// Moves reports whether an event changes the key of its row.
func (t *Table) Moves(e Event) bool {
	if e.Before == nil || e.After == nil {
		return false
	}
	for _, i := range t.shape.Key {
		if !reflect.DeepEqual(e.Before[i].Value, e.After[i].Value) {
			return true
		}
	}
	return false
}

// Append appends the records of an event: at most three, without a source offset. A delete is followed by a tombstone, and an
// update that changes the key becomes a delete and a create. With Unwrap, a delete without a key cannot be expressed and yields
// no record.
func (t *Table) Append(dst []connect.Record, e Event) []connect.Record {
	if t.Moves(e) {
		gone, made := e, e
		gone.Op, gone.After, made.Op, made.Before = OpDelete, nil, OpCreate, nil
		return t.Append(t.Append(dst, gone), made)
	}
	r := connect.Record{Topic: t.shape.Topic, Key: t.Key(e.After), Time: e.Time}
	if e.Op == OpDelete {
		r.Key = t.Key(e.Before)
	}
	tombstone := r
	switch {
	case !t.shape.Unwrap:
		r.Value = data.Value{Schema: t.envelope, Tree: data.Object{
			{Name: "before", Value: tree(e.Before)}, {Name: "after", Value: tree(e.After)}, {Name: "source", Value: e.Source},
			{Name: "op", Value: e.Op}, {Name: "ts_ms", Value: e.Seen.UnixMilli()},
		}}
		dst = append(dst, r)
	case e.After != nil:
		r.Value = data.Value{Schema: t.row, Tree: e.After}
		dst = append(dst, r)
	}
	if e.Op == OpDelete && r.Key.Tree != nil && (t.shape.Unwrap || !t.shape.NoTombstones) {
		dst = append(dst, tombstone)
	}
	return dst
}

func tree(row data.Object) any {
	if row == nil {
		return nil
	}
	return row
}
