package rel

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// UnmarshalJSON reads and validates the stored form. An unknown version or field is an error, since ignoring it could change results.
func (p *Plan) UnmarshalJSON(text []byte) error {
	var d decoder
	reader := json.NewDecoder(bytes.NewReader(text))
	reader.UseNumber()
	reader.DisallowUnknownFields()
	d.err = reader.Decode(&d.document)
	if d.Version > formatVersion || d.Functions > functionsVersion {
		return fmt.Errorf("the plan has format %d and functions %d, and this build knows %d and %d; upgrade this node",
			d.Version, d.Functions, formatVersion, functionsVersion)
	}
	d.check(d.Version > 0 && d.Functions > 0, "it has no version")
	for _, t := range d.Types {
		d.check(validType(t), "a type is malformed")
	}
	for _, s := range d.Sources {
		d.check(validType(row.Type{Kind: row.Struct, Fields: s.Fields()}), "a type of %q is malformed", s.Name)
	}
	for _, object := range d.Nodes {
		n := &Node{}
		d.value(reflect.ValueOf(n).Elem(), object)
		d.nodes = append(d.nodes, n)
	}
	var plan Plan
	if d.value(reflect.ValueOf(&plan).Elem(), d.Plan); d.err == nil {
		d.err = plan.Validate()
	}
	if d.err != nil {
		return fmt.Errorf("decode plan: %w", d.err)
	}
	*p = plan
	return nil
}

// decoder keeps its first error.
type decoder struct {
	document
	nodes []*Node // those decoded so far
	err   error
}

func (d *decoder) check(ok bool, format string, args ...any) bool {
	if !ok && d.err == nil {
		d.err = fmt.Errorf(format, args...)
	}
	return d.err == nil
}

func (d *decoder) value(to reflect.Value, from any) {
	switch to := to.Addr().Interface().(type) {
	case **Node:
		*to = entryOf(d, d.nodes, from)
	case *row.Type:
		*to = entryOf(d, d.Types, from)
	case *source.Source:
		*to = entryOf(d, d.Sources, from)
	case *row.Value:
		packed, err := base64.StdEncoding.DecodeString(as[string](d, from))
		v, rest, ok := row.Next(string(packed))
		d.check(err == nil && ok && rest == "", "a value is malformed")
		*to = v
	case *syntax.Pos:
		_, err := fmt.Sscanf(as[string](d, from), "%d:%d:%d", &to.Offset, &to.Line, &to.Column)
		d.check(err == nil && to.Offset >= 0, "a position is malformed")
	case *syntax.Emit:
		n := d.number(from)
		d.check(n >= 0 && n <= int64(syntax.EmitFinal), "there is no EMIT %d", n)
		*to = syntax.Emit(n)
	default:
		d.byKind(reflect.ValueOf(to).Elem(), from)
	}
}

func (d *decoder) byKind(to reflect.Value, from any) {
	switch to.Kind() {
	case reflect.Interface:
		object := as[map[string]any](d, from)
		tag := as[string](d, object[tagField])
		delete(object, tagField)
		if t := reflect.TypeOf(tagged[tag]); d.check(t != nil && reflect.PointerTo(t).Implements(to.Type()), "%q is no %s", tag, to.Type()) {
			to.Set(reflect.New(t))
			d.object(to.Elem().Elem(), object)
		}
	case reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		d.value(to.Elem(), from)
	case reflect.Struct:
		d.object(to, as[map[string]any](d, from))
	case reflect.Slice:
		list := as[[]any](d, from)
		to.Set(reflect.MakeSlice(to.Type(), len(list), len(list)))
		for i, entry := range list {
			d.value(to.Index(i), entry)
		}
	case reflect.String:
		to.SetString(as[string](d, from))
	case reflect.Bool:
		to.SetBool(as[bool](d, from))
	default:
		to.SetInt(d.number(from))
	}
}

func (d *decoder) object(to reflect.Value, from map[string]any) {
	all := fieldsOf(to.Addr().Interface())
	for _, name := range slices.Sorted(maps.Keys(from)) {
		if d.check(all[name] != nil, "a %s has no field %q", to.Type(), name) {
			d.value(reflect.ValueOf(all[name]).Elem(), from[name])
		}
	}
	for _, name := range requiredFields {
		if field := all[name]; field != nil {
			d.check(!reflect.ValueOf(field).Elem().IsZero(), "a %s lacks %q", to.Type(), name)
		}
	}
}

func (d *decoder) number(from any) int64 {
	n, err := as[json.Number](d, from).Int64()
	d.check(err == nil, "a number is not whole")
	return n
}

func as[T any](d *decoder, from any) T {
	v, ok := from.(T)
	d.check(ok, "found a %T in place of a %T", from, v)
	return v
}

func entryOf[T any](d *decoder, list []T, from any) (entry T) {
	if i := d.number(from); d.check(i >= 0 && i < int64(len(list)), "there is no %T with the index %d", entry, i) {
		return list[i]
	}
	return entry
}

func validType(t row.Type) bool {
	if t.Kind != row.Struct && len(t.Fields) > 0 || (t.Element != nil) != (t.Kind == row.Array || t.Kind == row.Map) {
		return false
	}
	switch t.Kind {
	case row.Array, row.Map:
		return validType(*t.Element)
	case row.Struct:
		return !slices.ContainsFunc(t.Fields, func(f row.Column) bool { return !validType(f.Type) })
	case row.Decimal:
		return 0 <= t.Scale && t.Scale <= t.Precision && t.Precision <= row.MaxPrecision
	case row.Unknown, row.Boolean, row.Int, row.BigInt, row.Double, row.Varchar, row.Bytes, row.Date, row.Time, row.Timestamp,
		row.Numeric, row.Interval, row.JSON:
		return true
	}
	return false
}
