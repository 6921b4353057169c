package source

// JSON's null in a captured column is a null field, like NULL: in a change event in plain JSON, and in a view's record in Avro or
// Protobuf, whose consumers have always read it so. The header change.HeaderExact tells the two apart:
//
//	{"after":{"doc":{"text":"json:null"},"docs":{"elements":{"0":"json:null"}}}}
//
// A table's key must tell them apart in its bytes. It does so as for microseconds (see fineKey), with a 1 for each JSON null and a 0 for
// each other value. A single Avro value has no room for that, so its row is rejected, as release 0.3.0 skipped it; for an array, see
// hasBlockKey. A stream's key is written as for NULL, and is in the header. An unwrapped Avro value is null for both.

import (
	"errors"
	"slices"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// document is such a column, and its place in a row.
type document struct {
	name  string
	slot  int
	array bool
}

type documents []document

var jsonNull = row.FromText("null")

// newDocuments takes the slot of each column, or -1.
func newDocuments(s Source, slots []int) (all documents) {
	for i, c := range s.Columns {
		t := c.Type
		if t.Kind == row.Array {
			t = *t.Element
		}
		nullable := s.ValueFormat == "AVRO" || s.ValueFormat == "PROTOBUF" && c.Type.Kind != row.Array
		inHeader := nullable && !c.OnlyInKey
		if t.Kind == row.JSON && t.Rules != nil && slots[i] >= 0 && (s.ValueFormat == DebeziumFormat || inHeader) {
			all = append(all, document{c.Name, slots[i], c.Type.Kind == row.Array})
		}
	}
	return all
}

// keyDocuments returns those of a row of the key columns.
func keyDocuments(s Source) documents {
	spec := s.KeySpec()
	if s.KeyFormat == "AVRO" && spec.Lone() {
		return nil
	}
	key := Source{ValueFormat: s.KeyFormat}
	for i := 0; s.Table && s.KeyFormat != DebeziumFormat && i < len(spec.Columns); i++ {
		key.Columns = append(key.Columns, Column{Column: spec.Columns[i]})
	}
	return newDocuments(key, format.AllSlots(len(key.Columns)))
}

var errNullKey = errors.New("a table's key that is a single Avro value cannot tell JSON's null from NULL; write KEY_FORMAT = 'JSON'")

// nulledKeyDocuments returns the key columns whose bytes cannot tell the two apart. It takes the slot of each column, or -1.
func nulledKeyDocuments(s Source, slots []int) (all documents) {
	lone, avro := s.KeySpec().Lone(), s.KeyFormat == "AVRO"
	if s.Table && (!lone || !avro) || hasBlockKey(s) || s.KeyFormat == DebeziumFormat {
		return nil
	}
	for _, i := range s.KeyColumns() {
		if c := s.Columns[i]; avro || c.Type.Kind != row.Array && (lone || s.KeyFormat == "PROTOBUF") {
			all = append(all, newDocuments(Source{ValueFormat: "AVRO", Columns: []Column{{Column: c.Column}}}, slots[i:])...)
		}
	}
	return all
}

// notedDocuments returns all that are in the header.
func notedDocuments(s Source, slots []int) documents {
	return append(newDocuments(s, slots), nulledKeyDocuments(s, slots)...)
}

// replace converts the value of a column, or each of its elements.
func (d document) replace(v row.Value, convert func(row.Value) row.Value) row.Value {
	if !d.array {
		return convert(v)
	} else if !v.Set {
		return v
	}
	elements := v.Parts()
	for i := range elements {
		elements[i] = convert(elements[i])
	}
	return row.Pack(elements...)
}

// restore completes a decoded row.
func (all documents) restore(headers []records.Header, dst row.Row) {
	if all == nil {
		return
	}
	exact, _ := change.ExactOf(headers) // a foreign header has no notes
	for _, d := range all {
		switch note := exact.After[d.name]; {
		case note.Text == change.JSONNull && !dst[d.slot].Set && !d.array:
			dst[d.slot] = jsonNull
		case note.Elements != nil && dst[d.slot].Set && d.array:
			elements := dst[d.slot].Parts()
			for i := range elements {
				if note.Elements[i] == change.JSONNull {
					elements[i] = jsonNull
				}
			}
			dst[d.slot] = row.Pack(elements...)
		}
	}
}

// split is the inverse of restore. It does not change r.
func (all documents) split(r row.Row) (_ row.Row, exact change.Exact) {
	replace := func(d document, v row.Value, note change.Note) {
		if exact.After == nil {
			r, exact.After = slices.Clone(r), map[string]change.Note{}
		}
		r[d.slot], exact.After[d.name] = v, note
	}
	for _, d := range all {
		switch {
		case r == nil || !r[d.slot].Set:
		case d.array:
			elements, notes := r[d.slot].Parts(), map[int]string{}
			for i, v := range elements {
				if v == jsonNull {
					elements[i], notes[i] = row.Value{}, change.JSONNull
				}
			}
			if len(notes) > 0 {
				replace(d, row.Pack(elements...), change.Note{Elements: notes})
			}
		case r[d.slot] == jsonNull:
			replace(d, row.Value{}, change.Note{Text: change.JSONNull})
		}
	}
	return r, exact
}

func (all documents) writer(write format.Writer) format.Writer {
	if all == nil {
		return write
	}
	return func(dst []byte, r row.Row) ([]byte, error) {
		r, _ = all.split(r)
		return write(dst, r)
	}
}

// headers replaces the notes of the input record with those of a row.
func (all documents) headers(inherited []records.Header, r row.Row) []records.Header {
	if all == nil {
		return inherited
	}
	headers := slices.DeleteFunc(slices.Clone(inherited), func(h records.Header) bool { return h.Key == change.HeaderExact })
	_, exact := all.split(r)
	if h, ok := exact.Header(); ok {
		return append(headers, h)
	}
	return headers
}

// NotesJSONNulls reports whether records need Headers to tell JSON's null from NULL.
//
// Unstable: it is for the planner.
func (e *Encoder) NotesJSONNulls() bool { return e.documents != nil }
