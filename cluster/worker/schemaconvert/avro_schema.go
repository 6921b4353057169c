package schemaconvert

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/avro"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// unionName is the name of the struct that represents a union of several types, as in Confluent's converter.
const unionName = "io.confluent.connect.avro.Union"

// avroPrimitives maps null to string, since it needs some type.
var avroPrimitives = map[string]data.Type{
	"null": data.TypeString, "boolean": data.TypeBoolean, "int": data.TypeInt32, "long": data.TypeInt64, "float": data.TypeFloat32,
	"double": data.TypeFloat64, "bytes": data.TypeBytes, "string": data.TypeString,
}

var avroLogicalNames = map[string]string{
	"int date": data.NameDate, "int time-millis": data.NameTime, "long timestamp-millis": data.NameTimestamp,
	"long time-micros": data.NameMicroTime, "long local-timestamp-millis": data.NameMilliTimestamp,
	"long local-timestamp-micros": data.NameMicroTimestamp, "string uuid": data.NameUUID,
}

// avroInstants has the units per second of the timestamps that are converted to text, which alone holds their precision.
var avroInstants = map[string]int64{"timestamp-micros": 1e6, "timestamp-nanos": 1e9, "local-timestamp-nanos": 1e9}

// avroNode is a type of Avro. Nodes may be recursive.
type avroNode struct {
	base  string // a primitive, record, enum, fixed, array, map or union
	name  string // in full
	tree  data.Object
	parts []*avroNode // fields, branches, or the element

	// These are set by describe.
	schema    *data.Schema
	symbols   []any
	size      int
	perSecond int64 // of a long that is read as text
	places    []int // of a union of several types: the field of each branch
}

// avroNames has the named types of a schema and of its references.
type avroNames map[string]*avroNode

func parseAvro(s schema.Schema, find finder, c cuts) (layout, error) {
	texts, err := schema.Texts(avro.Language{}, s, find)
	if err != nil {
		return layout{}, err
	}
	var top *avroNode
	named := avroNames{}
	for _, source := range texts {
		tree, err := data.ParseJSON([]byte(source.Text))
		if err != nil {
			return layout{}, err
		}
		top = named.node(tree, "")
	}
	finite := isFinite(top.describe())
	l := layout{decode: newAvroDecoder(top, finite, c)}
	if finite {
		l.root = top.schema
	}
	return l, nil
}

func (named avroNames) node(tree any, namespace string) *avroNode {
	switch tree := tree.(type) {
	case string:
		if avroPrimitives[tree] != 0 {
			return &avroNode{base: tree}
		}
		if n := named[tree]; n != nil && named[qualified(tree, namespace)] == nil {
			return n
		}
		return named.declare(qualified(tree, namespace))
	case []any:
		n := &avroNode{base: "union"}
		for _, branch := range tree {
			n.parts = append(n.parts, named.node(branch, namespace))
		}
		return n
	}
	o, _ := tree.(data.Object)
	switch base := typed.Get[string](o, "type"); {
	case o == nil:
		return &avroNode{}
	case base == "array":
		return &avroNode{base: base, tree: o, parts: []*avroNode{named.node(typed.Get[any](o, "items"), namespace)}}
	case base == "map":
		return &avroNode{base: base, tree: o, parts: []*avroNode{named.node(typed.Get[any](o, "values"), namespace)}}
	case base == "record" || base == "error" || base == "enum" || base == "fixed":
		return named.define(strings.Replace(base, "error", "record", 1), o, namespace)
	case avroPrimitives[base] != 0:
		return &avroNode{base: base, tree: o}
	}
	return named.node(typed.Get[any](o, "type"), namespace)
}

func qualified(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return name
	}
	return namespace + "." + name
}

// declare also handles a name that is used before it is defined.
func (named avroNames) declare(name string) *avroNode {
	if named[name] == nil {
		named[name] = &avroNode{name: name}
	}
	return named[name]
}

func (named avroNames) define(base string, o data.Object, namespace string) *avroNode {
	if own, ok := typed.Get[any](o, "namespace").(string); ok {
		namespace = own
	}
	n := named.declare(qualified(typed.Get[string](o, "name"), namespace))
	var parts []*avroNode
	for _, f := range typed.Get[[]any](o, "fields") {
		f, _ := f.(data.Object)
		parts = append(parts, named.node(typed.Get[any](f, "type"), n.name[:max(0, strings.LastIndexByte(n.name, '.'))]))
	}
	n.base, n.tree, n.parts = base, o, parts
	return n
}

// describe builds the schema of a node once. A record's schema is stored before the types of its fields are described, since they
// may refer back to it.
func (n *avroNode) describe() *data.Schema {
	if n.schema != nil {
		return n.schema
	}
	s := &data.Schema{Type: cmp.Or(avroPrimitives[n.base], data.TypeString), Optional: n.base == "null"}
	switch n.base {
	case "union":
		n.schema = n.describeUnion()
		return n.schema
	case "record":
		return n.describeRecord()
	case "array", "map":
		s.Type, s.Element = data.TypeArray, n.parts[0].describe()
		if n.base == "map" {
			s.Type, s.Key = data.TypeMap, &data.Schema{Type: data.TypeString}
		} else if n.parts[0].isEntry() && isFinite(s.Element) {
			s.Type, s.Key, s.Element = data.TypeMap, s.Element.Fields[0].Schema, s.Element.Fields[1].Schema
		}
	case "enum":
		n.symbols = typed.Get[[]any](n.tree, "symbols")
	case "fixed":
		s.Type, n.size = data.TypeBytes, n.whole("size")
	}
	n.schema = s
	n.describeLogical(s)
	readMarks(s, n.tree)
	s.Default = fromAvroDefault(s, typed.Get[any](n.tree, markDefault))
	return s
}

func (n *avroNode) isEntry() bool {
	return n.base == "record" && len(n.parts) == 2 &&
		(n.name == "io.confluent.connect.avro.MapEntry" || typed.Get[string](n.tree, "connect.internal.type") == "MapEntry")
}

// whole reads a size, a precision or a scale, which some write as text.
func (n *avroNode) whole(name string) int {
	number, _ := strconv.Atoi(string(data.AppendText(nil, data.Value{Tree: typed.Get[any](n.tree, name)}))) // what is missing is 0
	return number
}

func (n *avroNode) describeLogical(s *data.Schema) {
	logical, mark := typed.Get[string](n.tree, "logicalType"), typed.Get[string](n.tree, markType)
	s.Name = avroLogicalNames[n.base+" "+logical]
	switch {
	case n.base == "int" && mark == "int8":
		s.Type = data.TypeInt8
	case n.base == "int" && mark == "int16":
		s.Type = data.TypeInt16
	case typed.Get[string](n.tree, markName) != "" && logical != "decimal":
	case n.base == "long" && avroInstants[logical] > 0:
		s.Type, s.Name, n.perSecond = data.TypeString, data.NameZonedTimestamp, avroInstants[logical]
	case n.base == "fixed" && logical == "uuid" && n.size == 16:
		s.Type, s.Name = data.TypeString, data.NameUUID
	case s.Type == data.TypeBytes && logical == "decimal":
		s.Name, s.Parameters = data.NameDecimal, map[string]string{
			data.ParameterScale: strconv.Itoa(n.whole("scale")), data.ParameterPrecision: strconv.Itoa(n.whole("precision")),
		}
	}
}

func (n *avroNode) describeRecord() *data.Schema {
	s := &data.Schema{Type: data.TypeStruct, Doc: typed.Get[string](n.tree, "doc")}
	if !strings.HasPrefix(n.name, ownName+".") {
		s.Name = n.name
	}
	readMarks(s, n.tree)
	fields, taken := typed.Get[[]any](n.tree, "fields"), names{}
	for _, f := range fields {
		f, _ := f.(data.Object)
		name, ok := typed.Get[any](f, markField).(string)
		if !ok {
			name = typed.Get[string](f, "name")
		}
		s.Fields = append(s.Fields, data.Field{Name: taken.take(name)})
	}
	n.schema = s
	for i, part := range n.parts {
		f, _ := fields[i].(data.Object)
		field := part.describe()
		if fallback := fromAvroDefault(field, typed.Get[any](f, "default")); fallback != nil && field.Default == nil {
			field = new(*field)
			field.Default = fallback
		}
		s.Fields[i].Schema = field
	}
	return s
}

func (n *avroNode) describeUnion() *data.Schema {
	s, taken := &data.Schema{Type: data.TypeStruct, Name: unionName}, names{}
	places := make([]int, len(n.parts))
	for i, branch := range n.parts {
		if places[i] = len(s.Fields); branch.base == "null" {
			s.Optional = true
			continue
		}
		name := cmp.Or(branch.name[strings.LastIndexByte(branch.name, '.')+1:], branch.base)
		s.Fields = append(s.Fields, data.Field{Name: taken.take(name), Schema: withOptional(branch.describe(), true)})
	}
	switch len(s.Fields) {
	case 0:
		return &data.Schema{Type: data.TypeString, Optional: true}
	case 1:
		return withOptional(s.Fields[0].Schema, s.Optional)
	}
	n.places = places
	return s
}

// fromAvroDefault is the inverse of avroDefault. It returns nil for a default that is not a scalar, or does not fit.
func fromAvroDefault(s *data.Schema, tree any) any {
	text, isText := tree.(string)
	if s.Type != data.TypeBytes || !isText {
		return fromJSONDefault(s, tree)
	}
	var b []byte
	for _, letter := range text {
		b = append(b, byte(letter))
	}
	if tree, err := typed.FromBytes(s, b); err == nil {
		return tree
	}
	return nil
}
