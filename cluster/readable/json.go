package readable

import (
	"slices"

	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Structs of Kafka Connect that stand for a single value.
const (
	unionName           = "io.confluent.connect.avro.Union"
	variableDecimalName = "io.debezium.data.VariableScaleDecimal"
)

// JSONOf returns a decoded value as a Decoder shows it.
func JSONOf(v data.Value) []byte { return appendJSON(nil, v) }

// Unwrapped returns the value that such a struct stands for, and any other value as it is.
func Unwrapped(v data.Value) data.Value {
	if fields, isStruct := v.Tree.(data.Object); isStruct && v.Schema != nil {
		if single, ok := unwrap(v, fields); ok {
			return Unwrapped(single)
		}
	}
	return v
}

// appendJSON is data.AppendJSON with each such struct replaced by its value.
func appendJSON(dst []byte, v data.Value) []byte {
	if v.Schema == nil {
		return data.AppendJSON(dst, v)
	}
	switch tree := v.Tree.(type) {
	case data.Object:
		if single, ok := unwrap(v, tree); ok {
			return appendJSON(dst, single)
		}
		return appendObject(dst, len(tree), func(i int) (string, data.Value) { return tree[i].Name, v.Member(i) })
	case data.Map:
		if v.Schema.Key.Type == data.TypeString && !v.Schema.Key.Optional {
			return appendObject(dst, len(tree), func(i int) (string, data.Value) {
				name, _ := tree[i].Key.(string)
				return name, v.Element(tree[i].Value)
			})
		}
	case []any:
		dst = append(dst, '[')
		for i, element := range tree {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = appendJSON(dst, v.Element(element))
		}
		return append(dst, ']')
	}
	return data.AppendJSON(dst, v)
}

func appendObject(dst []byte, members int, member func(i int) (string, data.Value)) []byte {
	dst = append(dst, '{')
	for i := range members {
		if i > 0 {
			dst = append(dst, ',')
		}
		name, value := member(i)
		dst = appendJSON(append(data.AppendQuoted(dst, name), ':'), value)
	}
	return append(dst, '}')
}

// unwrap checks the fields too, since any struct may have one of these names.
func unwrap(v data.Value, fields data.Object) (data.Value, bool) {
	isSet := func(m data.Member) bool { return m.Value != nil }
	switch {
	case v.Schema.Name == unionName:
		if i := slices.IndexFunc(fields, isSet); i >= 0 && !slices.ContainsFunc(fields[i+1:], isSet) {
			return v.Member(i), true
		}
	case v.Schema.Name == variableDecimalName && len(fields) == 2:
		scale, hasScale := fields[0].Value.(int32)
		unscaled, hasValue := fields[1].Value.([]byte)
		d, err := typed.Scaled(unscaled, int(scale))
		return data.Value{Tree: d}, hasScale && hasValue && err == nil
	}
	return v, false
}
