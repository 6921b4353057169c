package schemaformat

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/avro"
	"github.com/millstream-io/millstream/state/schema/jsontext"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// avroLayout is a schema of Avro.
type avroLayout struct {
	top   *node
	named map[string]*node
}

func (l *avroLayout) root() *node   { return l.top }
func (l *avroLayout) derived() bool { return l.named[ownName+".Row"] != nil }

func parseAvro(s schema.Schema, find finder) (layout, error) {
	texts, err := schema.Texts(avro.Language{}, s, find)
	if err != nil {
		return nil, err
	}
	l := &avroLayout{named: map[string]*node{}}
	for _, source := range texts {
		_, tree, err := jsontext.Read(source.Text)
		if err != nil {
			return nil, err
		}
		l.top = l.node(tree, "")
	}
	return l, nil
}

func (l *avroLayout) node(tree any, namespace string) *node {
	switch tree := tree.(type) {
	case string:
		return l.byName(tree, namespace)
	case []any:
		n := &node{base: "union"}
		for _, branch := range tree {
			n.branches = append(n.branches, l.node(branch, namespace))
		}
		return n
	case map[string]any:
		return l.object(tree, namespace)
	}
	return &node{}
}

func (l *avroLayout) byName(name, namespace string) *node {
	if n := avroPrimitive(name); n != nil {
		return n
	}
	if n := l.named[namespace+"."+name]; n != nil && !strings.Contains(name, ".") {
		return n
	}
	if n := l.named[name]; n != nil {
		return n
	}
	return l.declare(qualified(name, namespace)) // it is used before it is defined
}

func qualified(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

func (l *avroLayout) declare(name string) *node {
	if l.named[name] == nil {
		l.named[name] = &node{}
	}
	return l.named[name]
}

func (l *avroLayout) object(tree map[string]any, namespace string) *node {
	switch base, _ := tree["type"].(string); base {
	case "array":
		return &node{t: row.Of(row.Array), base: base, element: l.node(tree["items"], namespace)}
	case "map":
		return &node{t: row.Of(row.Map), base: base, element: l.node(tree["values"], namespace)}
	case "record", "error", "enum", "fixed":
		return l.define(base, tree, namespace)
	default:
		if n := avroPrimitive(base); n != nil {
			return withLogicalType(n, tree)
		}
	}
	return l.node(tree["type"], namespace)
}

func (l *avroLayout) define(base string, tree map[string]any, namespace string) *node {
	if own, ok := tree["namespace"].(string); ok {
		namespace = own
	}
	name, _ := tree["name"].(string)
	name = qualified(name, namespace)
	n := l.declare(name)
	switch base {
	case "enum":
		symbols, _ := tree["symbols"].([]any)
		*n = *avroEnum(symbols)
		return n
	case "fixed":
		*n = *withLogicalType(avroFixed(whole(tree["size"])), tree)
		return n
	}
	*n = node{t: row.Of(row.Struct), base: "record"}
	fields, _ := tree["fields"].([]any)
	for _, f := range fields {
		f, _ := f.(map[string]any)
		m := member{node: l.node(f["type"], name[:max(0, strings.LastIndex(name, "."))])}
		m.name, _ = f["name"].(string)
		m.fallback, m.hasDefault = f["default"]
		m.required = !m.hasDefault && !m.isNull() && !slices.ContainsFunc(m.branches, (*node).isNull)
		n.fields = append(n.fields, m)
	}
	return n
}

// whole reads a size, a precision or a scale, which some write as text.
func whole(tree any) int {
	n, _ := json.Number(fmt.Sprint(tree)).Int64() // what is missing is 0
	return int(n)
}

func deriveAvro(s format.Spec, _ row.Type) (string, error) {
	t := typeOf(s)
	return avroType(t, "Row"), checkNames(t)
}

// avroType names a record after its path, which stays the same when columns are added.
func avroType(t row.Type, name string) string {
	switch t.Kind {
	case row.Boolean, row.Int, row.Double, row.Bytes:
		return `"` + strings.ToLower(string(t.Kind)) + `"`
	case row.BigInt:
		return `"long"`
	case row.Decimal:
		return fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, t.Precision, t.Scale)
	case row.Date:
		return `{"type":"int","logicalType":"date"}`
	case row.Time:
		return `{"type":"int","logicalType":"time-millis"}`
	case row.Timestamp:
		return `{"type":"long","logicalType":"timestamp-millis"}`
	case row.Array:
		return `{"type":"array","items":["null",` + avroType(*t.Element, name) + `]}`
	case row.Map:
		return `{"type":"map","values":["null",` + avroType(*t.Element, name) + `]}`
	case row.Struct:
		fields := make([]string, len(t.Fields))
		for i, f := range t.Fields {
			inner := name + "_" + strings.ReplaceAll(f.Name, "_", "_0") // a_b is not b in a; no name begins with a digit
			fields[i] = `{"name":"` + f.Name + `","type":["null",` + avroType(f.Type, inner) + `],"default":null}`
		}
		return `{"type":"record","name":"` + name + `","namespace":"` + ownName + `","fields":[` + strings.Join(fields, ",") + `]}`
	}
	return `"string"`
}
