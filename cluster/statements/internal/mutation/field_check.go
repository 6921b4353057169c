package mutation

import (
	"slices"
	"strings"
	"unsafe"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// FieldCheck returns a test of whether the columns of a source hold all fields and decimal places of a value that they can read, or nil
// if its format has no others. The test is safe for concurrent use.
func FieldCheck(s source.Source, formats format.Formats) (covers func(value []byte) bool) {
	spec, whole := s.ValueSpec(), row.Type{Kind: row.Struct}
	for _, c := range s.Columns { // a value may repeat its key
		whole.Fields = append(whole.Fields, c.Column)
	}
	skipped := 0
	switch f, hasSchemas := formats[s.ValueFormat].(fieldNamingFormat); {
	case s.ValueFormat == "JSON_SR": // its schema may allow fields that it does not name
		skipped = schemaIDBytes
	case hasSchemas:
		return f.HasColumns(spec, whole)
	case s.ValueFormat != source.JSONFormat:
		return nil
	}
	if spec.Lone() {
		whole = spec.Columns[0].Type
	}
	return func(value []byte) bool {
		value = value[min(skipped, len(value)):]
		p := jsonscan.New(unsafe.String(unsafe.SliceData(value), len(value))) // nothing refers to it after the call
		return holdsNext(&whole, &p)
	}
}

// RoundingCheck returns a test of whether a source rounds a decimal of a record where FieldCheck does not look, which is in the key and
// in delimited text, or nil if it has none there. The test reads those columns as text. It is safe for concurrent use.
func RoundingCheck(s source.Source, formats format.Formats) (rounds func(key, value []byte) bool) {
	scales := map[int]int{} // by column
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		if c.Type.Kind == row.Decimal && (c.Key || s.ValueFormat == "DELIMITED") {
			scales[i], s.Columns[i].Type = c.Type.Scale, row.Of(row.Varchar)
		}
	}
	if len(scales) == 0 {
		return nil
	}
	r, err := source.NewRecordReader(s, formats)
	if err != nil {
		return nil
	}
	return func(key, value []byte) bool {
		values, err := r.Read(key, value)
		for i, scale := range scales {
			if err == nil && !hasPlacesFor(strings.TrimSpace(values[i].Text), scale) {
				return true
			}
		}
		return false
	}
}

// schemaIDBytes is the length of the zero and the ID before the payload of a registered schema.
const schemaIDBytes = 5

// fieldNamingFormat has schemas that name all fields of a value.
type fieldNamingFormat interface {
	HasColumns(s format.Spec, whole row.Type) func(value []byte) bool
}

// holdsNext consumes a JSON value, unless it has a member that is not null and that a type has no field for, or a number
// that it would round.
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
	case t.Kind == row.Decimal || t.Kind == row.Int || t.Kind == row.BigInt:
		return hasPlacesFor(strings.Trim(p.Value(0), `"`), t.Scale)
	default:
		p.Value(0)
	}
	return true
}

// hasPlacesFor reports whether a scale holds a number without rounding. Any other text passes, since its reader judges it.
func hasPlacesFor(number string, scale int) bool {
	_, fraction, _ := strings.Cut(number, ".")
	if len(fraction) <= scale && !strings.ContainsAny(number, "eE") {
		return true
	}
	d, isNumber := data.ParseDecimal(number)
	if !isNumber || d.Scale <= scale {
		return true
	}
	_, isExact := d.Rescaled(scale)
	return isExact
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
