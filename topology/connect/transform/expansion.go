package transform

import (
	"math"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const (
	nullsKey   = "table.json.payload.null.behavior"
	emptiesKey = "table.json.payload.empty.array.behavior"

	// maxOutlineBytes bounds the total size of the schemas that an expansion caches, and so the size of each.
	maxOutlineBytes = 4 << 20
	// maxPadding bounds the nulls that are added to the objects of an array for members that only other elements have.
	maxPadding = 1 << 20
)

var jsonText = &data.Schema{Type: data.TypeString, Optional: true, Name: data.NameJSON, Version: 1}

// expansion turns JSON text into a tree, with a schema if the text had one.
type expansion struct {
	nulls, empties bool                    // members that are null, or empty arrays, are kept
	schemas        map[string]*data.Schema // by outline: payloads of one shape share a schema, which the converters' caches need
	bytes          int
}

func newExpansion(c connect.Config) *expansion {
	return &expansion{nulls: c[nullsKey] != "ignore", empties: c[emptiesKey] != "ignore", schemas: map[string]*data.Schema{}}
}

// expand leaves anything but a JSON object or array unchanged. JSON that no schema can describe stays text, and is marked as
// JSON.
func (e *expansion) expand(v data.Value) data.Value {
	text, isText := v.Tree.(string)
	if !isText {
		if v.Schema == nil { // the converter json has written a JSON column as the JSON itself
			v.Tree = e.prune(v.Tree)
		}
		return v
	}
	if start := strings.TrimSpace(text); !strings.HasPrefix(start, "{") && !strings.HasPrefix(start, "[") {
		return v
	}
	tree, err := data.ParseJSON([]byte(text))
	if err != nil {
		return v
	}
	if tree = e.prune(tree); v.Schema == nil {
		return data.Value{Tree: tree}
	}
	var o outline
	if room := maxPadding; o.add(tree) {
		if tree = o.fit(tree, &room); room >= 0 {
			if s := e.schemaOf(&o); s != nil {
				return data.Value{Schema: s, Tree: tree}
			}
		}
	}
	return data.Value{Schema: jsonText, Tree: text}
}

// prune copies a tree without the members that the settings drop.
func (e *expansion) prune(tree any) any {
	switch tree := tree.(type) {
	case []any:
		kept := make([]any, len(tree))
		for i, element := range tree {
			kept[i] = e.prune(element)
		}
		return kept
	case data.Object:
		kept := make(data.Object, 0, len(tree))
		for _, m := range tree {
			array, isArray := m.Value.([]any)
			if (e.nulls || m.Value != nil) && (e.empties || !isArray || len(array) > 0) {
				kept = append(kept, data.Member{Name: m.Name, Value: e.prune(m.Value)})
			}
		}
		return kept
	}
	return tree
}

// schemaOf is nil if the schema would be too large.
func (e *expansion) schemaOf(o *outline) *data.Schema {
	key := o.appendKey(nil)
	if s, known := e.schemas[string(key)]; known {
		return s
	}
	size := len(key) + o.nameBytes(len("payload"))
	if size > maxOutlineBytes {
		return nil
	}
	e.bytes += size
	if e.bytes > maxOutlineBytes || len(e.schemas) >= keptSchemas {
		clear(e.schemas)
		e.bytes = size
	}
	s := o.schema("payload")
	e.schemas[string(key)] = s
	return s
}

// outline is the common type of all values at one path of a tree.
type outline struct {
	kind    data.Type // 0: no value but null; TypeBytes: a decimal
	null    bool
	inexact bool // one of the numbers is an integer that no float64 holds
	scale   int
	element *outline
	names   []string // of the members, in order of first appearance
	members map[string]*outline
}

// add widens o to describe a tree too. It returns false if no type can.
func (o *outline) add(tree any) bool {
	switch tree := tree.(type) {
	case bool:
		return o.widen(data.TypeBoolean)
	case string:
		return o.widen(data.TypeString)
	case float64:
		return o.widen(data.TypeFloat64)
	case int64:
		if tree >= math.MinInt32 && tree <= math.MaxInt32 {
			return o.widen(data.TypeInt32)
		}
		o.inexact = o.inexact || tree > 1<<53 || tree < -1<<53
		return o.widen(data.TypeInt64)
	case data.Decimal:
		if o.kind == 0 {
			o.scale = tree.Scale
		}
		return o.scale == tree.Scale && o.widen(data.TypeBytes)
	case []any:
		if o.element == nil {
			o.element = &outline{}
		}
		for _, element := range tree {
			if !o.element.add(element) {
				return false
			}
		}
		return o.widen(data.TypeArray)
	case data.Object:
		return o.widen(data.TypeStruct) && o.addMembers(tree)
	}
	o.null = true
	return true
}

func (o *outline) addMembers(members data.Object) bool {
	if o.members == nil {
		o.members = make(map[string]*outline, len(members))
	}
	for _, m := range members {
		if o.members[m.Name] == nil {
			o.names, o.members[m.Name] = append(o.names, m.Name), &outline{}
		}
		if !o.members[m.Name].add(m.Value) {
			return false
		}
	}
	return true
}

func (o *outline) widen(kind data.Type) bool {
	isNumber := func(t data.Type) bool { return t == data.TypeInt32 || t == data.TypeInt64 || t == data.TypeFloat64 }
	if o.kind != 0 && o.kind != kind && (!isNumber(o.kind) || !isNumber(kind)) {
		return false
	}
	o.kind = max(o.kind, kind)
	return o.kind != data.TypeFloat64 || !o.inexact
}

// fit gives an added tree the types and the members of o. It modifies arrays in place, and stops once room is negative.
func (o *outline) fit(tree any, room *int) any {
	switch tree := tree.(type) {
	case int64:
		switch o.kind {
		case data.TypeInt32:
			return int32(tree)
		case data.TypeFloat64:
			return float64(tree)
		}
	case []any:
		for i := range tree {
			tree[i] = o.element.fit(tree[i], room)
		}
	case data.Object:
		*room -= len(o.names) - len(tree)
		if *room < 0 {
			return nil
		}
		values := make(map[string]any, len(tree))
		for _, m := range tree {
			values[m.Name] = m.Value
		}
		all := make(data.Object, len(o.names))
		for i, name := range o.names {
			all[i] = data.Member{Name: name, Value: o.members[name].fit(values[name], room)}
		}
		return all
	}
	return tree
}

// appendKey writes a text that is the same only for outlines with the same schema.
func (o *outline) appendKey(dst []byte) []byte {
	if dst = append(dst, byte(o.kind)); o.kind == 0 && o.null {
		dst = append(dst, 'n')
	}
	switch o.kind {
	case data.TypeBytes:
		dst = strconv.AppendInt(dst, int64(o.scale), 10)
	case data.TypeArray:
		dst = o.element.appendKey(dst)
	}
	for _, name := range o.names {
		dst = o.members[name].appendKey(strconv.AppendQuote(dst, name))
	}
	return append(dst, ';')
}

// nameBytes is the size of the names in o's schema, each of which repeats those above it.
func (o *outline) nameBytes(above int) (size int) {
	if o.kind == data.TypeArray {
		return above + o.element.nameBytes(above)
	}
	for _, name := range o.names {
		size += o.members[name].nameBytes(above + 1 + len(name))
	}
	if o.kind == data.TypeStruct {
		size += above
	}
	return size
}

// schema names structs by their paths, as Debezium does.
func (o *outline) schema(path string) *data.Schema {
	s := &data.Schema{Type: o.kind, Optional: true}
	switch o.kind {
	case 0:
		s.Type = data.TypeString
		if o.null {
			s.Type = data.TypeBytes
		}
	case data.TypeBytes:
		return data.DecimalSchema(o.scale, true)
	case data.TypeArray:
		s.Element = o.element.schema(path)
	case data.TypeStruct:
		s.Name = path
		for _, name := range o.names {
			member, below := o.members[name], ""
			if member.kind == data.TypeStruct || member.kind == data.TypeArray {
				below = path + "." + name
			}
			// The name is a substring of the payload; the copy lets the payload be freed.
			s.Fields = append(s.Fields, data.Field{Name: strings.Clone(name), Schema: member.schema(below)})
		}
	}
	return s
}
