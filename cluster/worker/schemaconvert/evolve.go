package schemaconvert

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// A subject accepts a new version only if it is compatible with the earlier ones. This file derives such a version from
// the latest one, in two ways.
//
// merged is for values with a schema. It keeps the earlier fields in their places, since Protobuf numbers fields by
// position:
//
//	latest version   id int64, name string
//	value's schema   id int32, mail string
//	merged           id int64, name optional string, mail optional string
//
// infer is for values without a schema. It returns the earlier schema itself, the same pointer, as long as that holds
// the value. The writer recognizes by this that it needs no new version. All inferred fields are optional:
//
//	{"id": 1, "price": null}   id int64; a null reveals no type, so price is left out
//	{"id": 2, "price": 9}      id int64, price int64
//	{"id": 3, "price": 9.5}    id int64, price float64
//	{"id": "x"}                an error of this record; the schema stays
//
// Special cases:
//
//   - A number gets the widest type of its kind at once, so that a larger one needs no new version. One with more
//     digits than a float has becomes a decimal.
//   - A new array whose elements have conflicting types is stored as JSON text, and so is a whole value that reveals no
//     type.
//   - A schema is immutable, since the writer's cache shares it. Whatever changes is copied.

// withOptional returns s, or a shallow copy with Optional changed.
func withOptional(s *data.Schema, optional bool) *data.Schema {
	if s.Optional == optional {
		return s
	}
	other := *s
	other.Optional = optional
	return &other
}

// merged returns a schema that holds the values of s and, if possible, reads data written with earlier. Fields keep their
// positions, and fields that only one of the two has are optional. If types conflict, the type of s wins, and the registry
// decides.
func (l language) merged(earlier, s *data.Schema) *data.Schema {
	if earlier == nil {
		return s
	}
	m := *s
	switch {
	case typed.IsDecimal(earlier) && typed.IsDecimal(s):
		m = *l.widerDecimal(earlier, s)
	case isWider(earlier, s):
		m = *earlier
	case earlier.Type != s.Type:
	case s.Type == data.TypeArray:
		m.Element = l.merged(earlier.Element, s.Element)
	case s.Type == data.TypeMap:
		m.Key = l.merged(earlier.Key, s.Key)
		m.Element = l.merged(earlier.Element, s.Element)
	case s.Type == data.TypeStruct:
		m.Name = cmp.Or(s.Name, earlier.Name)
		m.Fields = nil
		m.Default = nil
		for _, f := range earlier.Fields {
			if i := s.Index(f.Name); i >= 0 {
				m.Fields = append(m.Fields, data.Field{Name: f.Name, Schema: l.merged(f.Schema, s.Fields[i].Schema)})
			} else {
				m.Fields = append(m.Fields, data.Field{Name: f.Name, Schema: withOptional(f.Schema, true)})
			}
		}
		for _, f := range s.Fields {
			if earlier.Index(f.Name) < 0 {
				m.Fields = append(m.Fields, data.Field{Name: f.Name, Schema: withOptional(f.Schema, true)})
			}
		}
	}
	m.Optional = earlier.Optional || s.Optional
	return &m
}

// isWider reports whether earlier is a type of numbers that holds all of s, and more.
func isWider(earlier, s *data.Schema) bool {
	plain := earlier.Name == "" && s.Name == ""                          // a logical type, such as a date, is not just a number
	widerInteger := typed.IsWhole(earlier.Type) && earlier.Type > s.Type // the types of numbers are declared from narrow to wide
	widerFloat := earlier.Type == data.TypeFloat64 && s.Type == data.TypeFloat32
	return plain && (widerInteger || widerFloat)
}

// widerDecimal has as many digits before the point, and after it, as either of the two.
func (l language) widerDecimal(earlier, s *data.Schema) *data.Schema {
	was, wasErr := typed.Scale(earlier)
	is, err := typed.Scale(s)
	if wasErr != nil || err != nil { // encoding a value reports the error
		return s
	}
	wider := *s
	scale := max(was, is)
	wider.Parameters = maps.Clone(s.Parameters)
	wider.Parameters[data.ParameterScale] = strconv.Itoa(scale)
	had, hadOne := precisionOf(earlier, was)
	has, hasOne := precisionOf(s, is)
	precision := max(had-was, has-is) + scale
	wider.Parameters[data.ParameterPrecision] = strconv.Itoa(precision)
	if (!hadOne || !hasOne) && (l.kind != schema.Avro || precision == defaultPrecisionAt(scale)) { // only Avro needs one
		delete(wider.Parameters, data.ParameterPrecision)
	}
	return &wider
}

const (
	// maxInferredFields keeps objects whose names are data, such as IDs, from creating endless versions.
	maxInferredFields = 1000
	// maxInferredValues bounds a record with all the fields that it lacks.
	maxInferredValues = 8 << 20
)

var (
	errManyFields = fmt.Errorf("with the records before it an object has more than %d names: if those are data, take json", maxInferredFields)

	anyJSON = &data.Schema{Type: data.TypeString, Name: data.NameJSON, Version: 1}
	// floatDigits is the smallest number with more digits than programs print for a float.
	floatDigits = big.NewInt(1e17)
)

// infer returns earlier if that holds a tree without a schema, and otherwise a widened schema. earlier may be nil.
func infer(earlier *data.Schema, tree any) (*data.Schema, error) {
	s, err := widened(earlier, tree, new(typed.Budget(maxInferredValues)))
	if s = cmp.Or(s, anyJSON); err == nil && s != earlier {
		_, err = widened(s, tree, new(typed.Budget(maxInferredValues))) // the last element may have brought many fields
	}
	return s, err
}

// widened returns nil while no type is known, as for a null or an empty array.
func widened(s *data.Schema, tree any, budget *typed.Budget) (*data.Schema, error) {
	switch {
	case tree == nil && s != nil:
		return withOptional(s, true), nil
	case tree == nil, s != nil && s.Name == data.NameJSON:
		return s, nil
	}
	switch tree := tree.(type) {
	case data.Object:
		if s == nil || s.Type == data.TypeStruct {
			return widenedStruct(s, tree, budget)
		}
	case []any:
		if s == nil || s.Type == data.TypeArray {
			return widenedList(s, data.TypeArray, nil, tree, budget)
		}
	case data.Map:
		if s == nil || s.Type == data.TypeMap {
			keys := make([]any, len(tree))
			values := make([]any, len(tree))
			for i, e := range tree {
				keys[i] = e.Key
				values[i] = e.Value
			}
			return widenedList(s, data.TypeMap, keys, values, budget)
		}
	default:
		if s != nil && holds(s, tree) {
			return s, nil
		}
		own := scalarSchema(tree)
		if s == nil {
			return own, nil
		}
		isNumber := own.Type == data.TypeInt64 && own.Name == "" || own.Type == data.TypeFloat64
		earlierIsNarrower := s.Name == "" && s.Type < own.Type
		if isNumber && earlierIsNarrower {
			return withOptional(own, s.Optional), nil
		}
	}
	return nil, fmt.Errorf("%w since an earlier record; give it one type with a transform, or take json", typed.Misfit(s, tree))
}

func widenedStruct(earlier *data.Schema, o data.Object, budget *typed.Budget) (*data.Schema, error) {
	s := earlier
	if s == nil {
		s = &data.Schema{Type: data.TypeStruct}
	}
	copyOnWrite := func() {
		if s == earlier {
			s = new(*earlier)
			s.Fields = slices.Clone(earlier.Fields)
			s.Default = nil
		}
	}
	for i, m := range o {
		if i >= len(s.Fields) || s.Fields[i].Name != m.Name { // members in the order of the schema need no search
			i = s.Index(m.Name)
		}
		var was *data.Schema
		if i >= 0 {
			was = s.Fields[i].Schema
		}
		switch is, err := widened(was, m.Value, budget); {
		case err != nil:
			return nil, typed.In(m.Name, err)
		case is == was: // it fits, or is new and reveals no type
		case i >= 0:
			copyOnWrite()
			s.Fields[i].Schema = is
		case len(s.Fields) >= maxInferredFields:
			return nil, errManyFields
		default:
			copyOnWrite()
			s.Fields = append(s.Fields, data.Field{Name: m.Name, Schema: withOptional(is, true)})
		}
	}
	for i, f := range s.Fields {
		if !f.Schema.Optional && typed.Member(s, o, i) == nil {
			copyOnWrite()
			s.Fields[i].Schema = withOptional(f.Schema, true)
		}
	}
	return s, budget.Struct(s)
}

// widenedList is for arrays and maps. A new one whose elements have several types is kept as its JSON.
func widenedList(earlier *data.Schema, t data.Type, keys, elements []any, budget *typed.Budget) (*data.Schema, error) {
	s := data.Schema{Type: t}
	if earlier != nil {
		s = *earlier
	}
	key, keyErr := widenedByAll(s.Key, keys, budget)
	element, err := widenedByAll(s.Element, elements, budget)
	switch err = cmp.Or(keyErr, err); {
	case err != nil && earlier == nil:
		return anyJSON, nil
	case err != nil:
		return nil, err
	case key == s.Key && element == s.Element:
		return earlier, nil
	case element == nil, key == nil && t == data.TypeMap: // it reveals no type yet
		return earlier, nil
	}
	wider := s
	wider.Key = key
	wider.Element = element
	wider.Default = nil
	return &wider, nil
}

func widenedByAll(s *data.Schema, trees []any, budget *typed.Budget) (_ *data.Schema, err error) {
	null := false
	for _, tree := range trees {
		if s, err = widened(s, tree, budget); err != nil {
			return nil, err
		}
		null = null || tree == nil
	}
	if null && s != nil {
		s = withOptional(s, true)
	}
	return s, nil
}

// holds reports whether a scalar is written with s and loses nothing.
func holds(s *data.Schema, tree any) bool {
	var err error
	f, _ := tree.(float64)
	switch n, isWhole := tree.(int64); {
	case f == 0 && math.Signbit(f): // an integer or a decimal would lose the sign of -0.0
		return s.Type == data.TypeFloat64 || s.Type == data.TypeFloat32
	case typed.IsWhole(s.Type):
		_, err = typed.Whole(s, tree)
	case typed.IsDecimal(s):
		_, err = typed.Decimal(s, tree)
	case s.Type == data.TypeFloat64 && isWhole: // beyond 2^53, a float64 lacks some integers
		return -1<<53 <= n && n <= 1<<53
	case s.Type == data.TypeFloat64:
		return scalarType(tree) <= data.TypeFloat64 && scalarType(tree) != data.TypeInt64
	default:
		_, isDecimal := tree.(data.Decimal)
		return scalarType(tree) == s.Type && !isDecimal
	}
	return err == nil
}

func scalarType(tree any) data.Type {
	switch tree := tree.(type) {
	case int8, int16, int32:
		return data.TypeInt32
	case int64, time.Time:
		return data.TypeInt64
	case float32:
		return data.TypeFloat32
	case float64:
		return data.TypeFloat64
	case bool:
		return data.TypeBoolean
	case string:
		return data.TypeString
	case data.Decimal:
		if tree.Unscaled.CmpAbs(floatDigits) < 0 {
			return data.TypeFloat64
		}
	}
	return data.TypeBytes
}

// scalarSchema returns the widest type of the tree's kind, so that later records fit too.
func scalarSchema(tree any) *data.Schema {
	t := scalarType(tree)
	if d, ok := tree.(data.Decimal); ok && t == data.TypeBytes {
		return data.DecimalSchema(d.Scale, false)
	}
	if _, ok := tree.(time.Time); ok {
		return &data.Schema{Type: t, Name: data.NameTimestamp, Version: 1}
	}
	switch t {
	case data.TypeInt32:
		t = data.TypeInt64
	case data.TypeFloat32:
		t = data.TypeFloat64
	}
	return &data.Schema{Type: t}
}
