package mutation

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// FieldCheck returns a test of whether the columns of a source hold all fields of a value that they can read, or nil if its format has
// no others. The test is safe for concurrent use.
func FieldCheck(s source.Source, formats format.Formats) (covers func(value []byte) bool) {
	spec := s.ValueSpec()
	if f, can := formats[s.ValueFormat].(coveringFormat); can {
		test := f.Covers(spec, nil)
		return func(value []byte) bool {
			covered, err := test(value)
			return covered || err != nil // the reader has reported that
		}
	} else if s.ValueFormat != source.JSONFormat {
		return nil
	}
	whole := row.Type{Kind: row.Struct}
	for _, c := range s.Columns { // a value may repeat its key
		whole.Fields = append(whole.Fields, c.Column)
	}
	if spec.Lone() {
		whole = spec.Columns[0].Type
	}
	return func(value []byte) bool {
		p := jsonscan.New(unsafe.String(unsafe.SliceData(value), len(value))) // nothing refers to it after the call
		return holdsNext(&whole, &p)
	}
}

// holdsNext consumes a JSON value, unless it has a member that is not null and that a type has no field for.
func holdsNext(t *row.Type, p *jsonscan.Scanner) bool {
	switch first := p.Peek(); {
	case first == '[' && t.Kind == row.Array:
		for more := p.Open(']'); more; more = p.More(']') {
			if !holdsNext(t.Element, p) {
				return false
			}
		}
	case first == '{' && (t.Kind == row.Struct || t.Kind == row.Map):
		for i, more := 0, p.Open('}'); more; i, more = i+1, p.More('}') {
			if part := partNamed(t, p.Name(), i); part == nil && p.Value(0) != "null" || part != nil && !holdsNext(part, p) {
				return false
			}
		}
	default:
		p.Value(0)
	}
	return true
}

// partNamed returns the type of the ith member of an object, or nil.
func partNamed(t *row.Type, name string, i int) *row.Type {
	if t.Kind == row.Map {
		return t.Element
	}
	if i >= len(t.Fields) || t.Fields[i].Name != name {
		if i = slices.IndexFunc(t.Fields, func(f row.Column) bool { return f.Name == name }); i < 0 {
			i = slices.IndexFunc(t.Fields, func(f row.Column) bool { return strings.EqualFold(f.Name, name) })
		}
	}
	if i < 0 {
		return nil
	}
	return &t.Fields[i].Type
}
