package transform_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// describer writes all of a record with its types, letter for letter as tests/foreign/java/transforms/Expected.java does. It keeps
// the texts of schemas.
type describer map[*data.Schema]string

var escapes = strings.NewReplacer("\n", `\n`, "\t", `\t`)

func (d describer) record(r *connect.Record) string {
	text := r.Topic + " " + d.side(r.Key) + " " + d.side(r.Value)
	for _, h := range r.Headers {
		if text += " " + h.Key + "="; h.Value == nil {
			text += "null"
		} else {
			text += `"` + string(h.Value) + `"`
		}
	}
	return escapes.Replace(text)
}

func (d describer) side(v data.Value) string {
	if v.Tree == nil {
		return "null"
	}
	return d.schema(v.Schema) + describe(v)
}

func (d describer) schema(s *data.Schema) string {
	if text, known := d[s]; known || s == nil {
		return text
	}
	inner := d.schema(s.Key) + d.schema(s.Element)
	for _, f := range s.Fields {
		inner += f.Name + ":" + d.schema(f.Schema)
	}
	var parameters data.Map
	for name, value := range s.Parameters {
		parameters = append(parameters, data.Entry{Key: name, Value: value})
	}
	d[s] = fmt.Sprintf("<%s %t %s %d %s %s %s %s>", s.Type, s.Optional, s.Name, s.Version, s.Doc, describe(data.Value{Tree: parameters}),
		describe(data.Value{Schema: s, Tree: s.Default}), inner)
	return d[s]
}

func describe(v data.Value) string {
	var parts []string
	switch tree := v.Tree.(type) {
	case []any:
		for _, element := range tree {
			parts = append(parts, describe(v.Element(element)))
		}
		return "[" + strings.Join(parts, ",") + "]"
	case data.Object:
		quote := `"`
		if v.Schema != nil {
			quote = ""
		}
		for i, m := range tree {
			parts = append(parts, quote+m.Name+quote+"="+describe(v.Member(i)))
		}
		if v.Schema != nil {
			return "(" + strings.Join(parts, ",") + ")"
		}
	case data.Map:
		for _, e := range tree {
			parts = append(parts, describeScalar(e.Key)+"="+describe(v.Element(e.Value)))
		}
	default:
		return describeScalar(tree)
	}
	slices.Sort(parts)
	return "{" + strings.Join(parts, ",") + "}"
}

func describeScalar(tree any) string {
	switch tree := tree.(type) {
	case nil:
		return "null"
	case bool:
		return fmt.Sprint(tree)
	case string:
		return `"` + tree + `"`
	case float32:
		return fmt.Sprintf("float32:%x", math.Float32bits(tree))
	case float64:
		if math.IsNaN(tree) {
			return "float64:7ff8000000000000"
		}
		return fmt.Sprintf("float64:%x", math.Float64bits(tree))
	case []byte:
		return fmt.Sprintf("bytes:%x", tree)
	case time.Time:
		return fmt.Sprint("time:", tree.UnixMilli())
	case data.Decimal:
		return "decimal:" + tree.String()
	}
	return fmt.Sprintf("%T:%[1]v", tree)
}
