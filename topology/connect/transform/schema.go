package transform

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// keptSchemas bounds a cache. It exceeds the number of tables that one task reads in turn.
const keptSchemas = 1024

// cache holds derived schemas by the address of their input. Its keys keep the inputs alive, so an address is never reused.
type cache[K comparable] map[K]made

type made struct {
	schema *data.Schema
	err    error
}

func (c cache[K]) get(key K, build func() (*data.Schema, error)) (*data.Schema, error) {
	m, ok := c[key]
	if !ok {
		if len(c) >= keptSchemas {
			clear(c)
		}
		m.schema, m.err = build()
		c[key] = m
	}
	return m.schema, m.err
}

// derived wraps build with a cache. A nil schema stays nil.
func derived(build func(*data.Schema) (*data.Schema, error)) func(*data.Schema) (*data.Schema, error) {
	known := cache[*data.Schema]{}
	return func(s *data.Schema) (*data.Schema, error) {
		if s == nil {
			return nil, nil
		}
		return known.get(s, func() (*data.Schema, error) { return build(s) })
	}
}

// required returns s as most of Kafka's transforms output a struct: not optional, and without a default.
func required(s *data.Schema) (*data.Schema, error) {
	out := *s
	out.Optional, out.Default = false, nil
	return &out, nil
}

// optional returns s for a value that may be null.
func optional(s *data.Schema) (*data.Schema, error) {
	out := *s
	out.Optional = true
	return &out, nil
}

// distinct rejects a struct that has a name twice.
func distinct(s *data.Schema) (*data.Schema, error) {
	seen := make(map[string]bool, len(s.Fields))
	for _, f := range s.Fields {
		if seen[f.Name] {
			return nil, fmt.Errorf("two fields would be called %q: rename one with ReplaceField before", f.Name)
		}
		seen[f.Name] = true
	}
	return s, nil
}

// isLogical reports whether a schema name is that of a logical type.
func isLogical(name string) bool {
	return isKafkaLogical(name) || strings.HasPrefix(name, "io.debezium.time.") || strings.HasPrefix(name, "io.debezium.data.")
}

// isKafkaLogical reports whether a schema name is one of Kafka's logical types, whose values have their own Go type in a tree.
func isKafkaLogical(name string) bool {
	return name == data.NameDecimal || name == data.NameDate || name == data.NameTime || name == data.NameTimestamp
}

var defaultsKey = connect.Key{
	Name: "replace.null.with.default", Type: connect.Bool, Default: "true", Doc: "replace a null field by its default, if it has one",
}

// defaults says whether null fields get the defaults of their schemas.
type defaults bool

func defaultsOf(c connect.Config) defaults { return defaults(c.Bool(defaultsKey.Name)) }

func (d defaults) fill(v data.Value) data.Value {
	if d && v.Tree == nil && v.Schema != nil {
		v.Tree = v.Schema.Default
	}
	return v
}

// own gives v a copy of its Object that may be modified, with capacity for a few more members.
func (d defaults) own(v data.Value) (data.Value, error) {
	o, err := object(v)
	if err != nil {
		return v, err
	}
	o = append(make(data.Object, 0, len(o)+2), o...)
	for i := range o {
		if o[i].Value == nil {
			o[i].Value = d.fill(v.Member(i)).Tree
		}
	}
	return data.Value{Schema: v.Schema, Tree: o}, nil
}

func object(v data.Value) (data.Object, error) {
	o, ok := v.Tree.(data.Object)
	if !ok {
		return nil, fmt.Errorf("it works on the fields of a struct or an object, and got %s: check the converter, or put HoistField before",
			kindOf(v.Tree))
	}
	return o, nil
}

func index(o data.Object, name string) int {
	return slices.IndexFunc(o, func(m data.Member) bool { return m.Name == name })
}

// kindOf describes a tree's type for errors, which must not reveal the value.
func kindOf(tree any) string {
	switch tree.(type) {
	case nil:
		return "null"
	case bool:
		return "a boolean"
	case string:
		return "a string"
	case []byte:
		return "bytes"
	case []any:
		return "an array"
	case data.Object:
		return "a struct or an object"
	case data.Map:
		return "a map"
	case data.Decimal:
		return "a decimal"
	case time.Time:
		return "a date or a time"
	}
	return fmt.Sprintf("a number (%T)", tree)
}
