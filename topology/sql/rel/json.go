package rel

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// formatVersion is that of the stored form.
	formatVersion = 1
	// functionsVersion is that of the meanings of operators and functions, and of the state of aggregates. A build that changes one
	// raises it, and keeps the old meaning for older plans.
	functionsVersion = 1
)

// document is the stored form of a Plan. Types, sources and nodes are listed once and referred to by their index. A node refers only
// to earlier ones, so a decoded plan has no cycle. A position is "offset:line:column", and a value is its packed form in base64.
type document struct {
	Version   int             `json:"version"`
	Functions int             `json:"functions"`
	Plan      any             `json:"plan"`
	Types     []row.Type      `json:"types,omitempty"`
	Sources   []source.Source `json:"sources,omitempty"`
	Nodes     []any           `json:"nodes"`
}

// MarshalJSON returns the stored form of the plan. Equal plans give equal bytes. It fails for a plan that UnmarshalJSON would reject.
func (p Plan) MarshalJSON() ([]byte, error) {
	e := encoder{nodes: map[*Node]int{}, listed: map[string]int{}, err: p.Validate()}
	e.Version, e.Functions = formatVersion, functionsVersion
	if e.err == nil {
		e.Plan = e.object(reflect.ValueOf(&p).Elem())
	}
	if e.err != nil {
		return nil, fmt.Errorf("encode plan: %w", e.err)
	}
	return json.Marshal(e.document)
}

type encoder struct {
	document
	nodes  map[*Node]int
	listed map[string]int // the indexes of types and sources, by their JSON
	err    error
}

func (e *encoder) value(v reflect.Value) any {
	switch x := v.Interface().(type) {
	case *Node:
		return e.node(x)
	case row.Type:
		return listOnce(e, &e.Types, x)
	case source.Source:
		return listOnce(e, &e.Sources, x)
	case row.Value:
		return row.AppendPacked(nil, x)
	case syntax.Pos:
		return fmt.Sprintf("%d:%d:%d", x.Offset, x.Line, x.Column)
	}
	switch v.Kind() {
	case reflect.Interface:
		target := v.Elem().Elem()
		object := e.object(target)
		object[tagField] = tags[target.Type()]
		return object
	case reflect.Pointer:
		return e.value(v.Elem())
	case reflect.Struct:
		return e.object(v)
	case reflect.Slice:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = e.value(v.Index(i))
		}
		return list
	}
	return v.Interface()
}

func (e *encoder) object(v reflect.Value) map[string]any {
	all, object := fieldsOf(v.Addr().Interface()), map[string]any{}
	if len(all) != v.NumField() {
		e.err = fmt.Errorf("a field of %s has no name in the stored form", v.Type())
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if field := reflect.ValueOf(all[name]).Elem(); !field.IsZero() {
			object[name] = e.value(field)
		} else if slices.Contains(requiredFields, name) {
			e.err = fmt.Errorf("a %s lacks %q", v.Type(), name)
		}
	}
	return object
}

func (e *encoder) node(n *Node) int {
	if _, known := e.nodes[n]; !known {
		object := e.object(reflect.ValueOf(n).Elem())
		e.nodes[n], e.Nodes = len(e.Nodes), append(e.Nodes, object)
	}
	return e.nodes[n]
}

func listOnce[T any](e *encoder, list *[]T, entry T) int {
	text, err := json.Marshal(entry)
	if err != nil {
		e.err = err
	}
	if _, known := e.listed[string(text)]; !known {
		e.listed[string(text)], *list = len(*list), append(*list, entry)
	}
	return e.listed[string(text)]
}
