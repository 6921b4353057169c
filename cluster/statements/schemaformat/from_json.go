package schemaformat

import (
	"slices"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// JSONWriter returns a function that appends the payload of a JSON value for a registered schema, and the schema's type if it has
// one. It serves the emits of workers. The value is read as the format JSON reads a row, so the function ignores unknown
// fields, and rounds. It is safe for concurrent use.
func (f withRegistry) JSONWriter(
	s schema.Schema, find finder, isKey bool,
) (_ func(dst, text []byte) ([]byte, error), t row.Type, err error) {
	l, err := f.parse(s, find)
	if err != nil {
		return nil, t, err
	}
	t, err = l.root().natural()
	var viaRow func(dst, text []byte) ([]byte, error)
	if err == nil {
		viaRow, err = rowWriter(l, withMicros(t), isKey)
	}
	foreign, isJSON := l.(*jsonLayout)
	if !isJSON || l.derived() {
		return viaRow, t, err
	}
	// Another producer's JSON Schema may allow what no row holds, such as further properties.
	return func(dst, text []byte) ([]byte, error) {
		invalid := foreign.validate(text)
		switch {
		case invalid == nil:
			return append(dst, text...), nil
		case err != nil:
			return dst, invalid
		}
		return viaRow(dst, text)
	}, t, nil
}

func rowWriter(l layout, t row.Type, isKey bool) (func(dst, text []byte) ([]byte, error), error) {
	s := format.Spec{IsKey: isKey, Columns: t.Fields}
	if t.Kind != row.Struct {
		s.Columns, s.Unwrapped = []row.Column{{Name: "value", Type: t}}, true
	}
	write, err := l.writer(s)
	if err != nil {
		return nil, err
	}
	read, err := format.BuiltIn()["JSON"].Reader(s, format.AllSlots(len(s.Columns)))
	return func(dst, text []byte) ([]byte, error) {
		r := make(row.Row, len(s.Columns))
		if err := read(text, r); err != nil {
			return dst, err
		}
		return write(dst, r)
	}, err
}

// withMicros lets times keep their microseconds, for the schemas that hold them.
func withMicros(t row.Type) row.Type {
	t.Micros = t.Kind == row.Time || t.Kind == row.Timestamp
	if t.Element != nil {
		t.Element = new(withMicros(*t.Element))
	}
	t.Fields = slices.Clone(t.Fields)
	for i := range t.Fields {
		t.Fields[i].Type = withMicros(t.Fields[i].Type)
	}
	return t
}
