package schemaconvert

import (
	"bytes"
	"cmp"
	"net/url"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/jsonschema"
	"github.com/millstream-io/millstream/topology/connect/convert/typed"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var jsonPayload = typed.Payload{Numeric: true, Strict: true}

func deriveJSON(s *data.Schema) (string, error) { return textOf(jsonType(s)), nil }

func newJSONEncoder(s *data.Schema, _ string) (encoder, error) {
	return func(dst []byte, tree any) ([]byte, error) { return writeJSON(dst, s, tree) }, nil
}

func writeJSON(dst []byte, s *data.Schema, tree any) ([]byte, error) {
	b, err := jsonPayload.Append(dst, s, tree)
	if err == nil && bytes.Contains(b[len(dst):], []byte("\ufffd")) { // it may have replaced invalid bytes
		err = checkUTF8(tree)
	}
	return b, err
}

func checkUTF8(tree any) (err error) {
	switch tree := tree.(type) {
	case string:
		if !utf8.ValidString(tree) {
			return errNotUTF8
		}
	case []any:
		for _, element := range tree {
			err = cmp.Or(err, checkUTF8(element))
		}
	case data.Map:
		for _, e := range tree {
			err = cmp.Or(err, checkUTF8(e.Key), checkUTF8(e.Value))
		}
	case data.Object:
		for _, m := range tree {
			if err := checkUTF8(m.Value); err != nil {
				return typed.In(m.Name, err)
			}
		}
	}
	return err
}

// jsonType builds closed objects, since only then is a new property compatible.
func jsonType(s *data.Schema) data.Object {
	name, o := "string", data.Object{}
	switch {
	case typed.IsWhole(s.Type):
		name, o = "integer", object(markType, s.Type.String())
	case s.Type == data.TypeFloat32 || s.Type == data.TypeFloat64 || typed.IsDecimal(s):
		name, o = "number", object(markType, s.Type.String())
	case s.Type == data.TypeBoolean:
		name = "boolean"
	case s.Type == data.TypeBytes:
		o = object(markType, "bytes")
	case s.Type == data.TypeArray:
		name, o = "array", object("items", jsonType(s.Element))
	case s.Type == data.TypeMap && jsonPayload.ByName(s):
		name, o = "object", object(markType, "map", "additionalProperties", jsonType(s.Element))
		if !hasNames(s) {
			o = with(o, "connect.keys", jsonType(s.Key))
		}
	case s.Type == data.TypeMap:
		name, o = "array", object(markType, "map", "items", jsonType(entrySchema(s)))
	case s.Type == data.TypeStruct:
		properties, required := data.Object{}, []any{}
		for i, f := range s.Fields {
			if properties = with(properties, f.Name, with(jsonType(f.Schema), markIndex, int64(i))); !f.Schema.Optional {
				required = append(required, f.Name)
			}
		}
		name, o = "object", object("properties", properties, "required", required, "additionalProperties", false)
	}
	head := object("type", name)
	if s.Optional {
		head = object("type", []any{name, "null"})
	}
	if s.Name != "" {
		head = with(head, "title", s.Name) // other tools recognize dates and decimals by it
	}
	if fallback := jsonDefault(s); fallback != nil {
		head = with(head, "default", fallback)
	}
	return withMarks(append(head, o...), s)
}

// jsonDefault returns the default of a scalar, or nil if there is none that JSON can express.
func jsonDefault(s *data.Schema) any {
	if s.Default == nil || s.Type >= data.TypeArray {
		return nil
	}
	text, err := jsonPayload.Append(nil, s, s.Default)
	if err != nil {
		return nil
	}
	tree, _ := data.ParseJSON(text) // nil, if it is too long a number
	return tree
}

func fromJSONDefault(s *data.Schema, tree any) any {
	if tree == nil || s.Type >= data.TypeArray {
		return nil
	}
	if tree, err := jsonPayload.Read(s, tree, new(typed.BudgetOf(0))); err == nil {
		return tree
	}
	return nil
}

func parseJSON(s schema.Schema, find finder, c cuts) (layout, error) {
	texts, err := schema.Texts(jsonschema.Language{}, s, find)
	if err != nil {
		return layout{}, err
	}
	j := jsonTexts{parts: maxReadParts}
	for _, source := range texts {
		tree, _ := data.ParseJSON([]byte(source.Text)) // if it is too deep, the values have no schema
		j.all = with(j.all, source.Name, tree)
	}
	own := j.all[len(j.all)-1].Value
	root := j.describe(own, own, 0)
	return layout{root, func(payload []byte) (data.Value, error) {
		tree, err := data.ParseJSON(payload)
		if err != nil || root == nil {
			return c.decodedValue(nil, true, tree, err)
		}
		if tree, err = jsonPayload.Read(root, tree, new(typed.BudgetOf(len(payload)))); err == nil {
			return data.Value{Schema: root, Tree: tree}, nil
		}
		// An open object may have more properties than its schema names, and none of them may be lost.
		tree, err = data.ParseJSON(payload)
		return data.Value{Tree: tree}, err
	}}, nil
}

// jsonTexts are a schema and its references, by their names.
type jsonTexts struct {
	all   data.Object
	parts int // that may still be described
}

// describe returns nil for a schema that does not have exactly one type, contains such a schema, or is recursive. document is the
// text that contains tree.
func (j *jsonTexts) describe(document, tree any, depth int) *data.Schema {
	o, _ := tree.(data.Object)
	j.parts--
	if j.parts < 0 || depth > maxReadDepth || o == nil {
		return nil
	}
	if ref := typed.Get[string](o, "$ref"); ref != "" {
		document, tree = j.follow(document, ref)
		return j.describe(document, tree, depth+1)
	}
	names := typed.Get[[]any](o, "type")
	if name := typed.Get[string](o, "type"); name != "" {
		names = []any{name}
	}
	if names == nil {
		names = slices.Concat(typed.Get[[]any](o, "oneOf"), typed.Get[[]any](o, "anyOf"), typed.Get[[]any](o, "allOf"))
	}
	others := slices.DeleteFunc(slices.Clone(names), func(t any) bool {
		o, _ := t.(data.Object)
		name, _ := t.(string)
		return cmp.Or(name, typed.Get[string](o, "type")) == "null"
	})
	if len(others) != 1 {
		return nil
	}
	var s *data.Schema
	if name, ok := others[0].(string); ok {
		s = j.describeType(document, o, name, depth)
	} else {
		s = j.describe(document, others[0], depth+1)
	}
	if s != nil && len(names) > 1 {
		s.Optional = true
	}
	return s
}

// follow resolves a $ref that consists of a reference's name and a JSON pointer. It returns nil for other forms.
func (j *jsonTexts) follow(document any, ref string) (_, tree any) {
	address, pointer, _ := strings.Cut(ref, "#")
	if address != "" {
		document = nil
		for _, m := range j.all {
			if strings.TrimLeft(strings.TrimSuffix(m.Name, "#"), "./") == strings.TrimLeft(address, "./") {
				document = m.Value
			}
		}
	}
	pointer, err := url.PathUnescape(pointer)
	steps := strings.Split(pointer, "/")
	if err != nil || steps[0] != "" {
		return nil, nil
	}
	tree = document
	for _, step := range steps[1:] {
		o, _ := tree.(data.Object)
		tree = typed.Get[any](o, strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~"))
	}
	return document, tree
}

var jsonScalars = map[string]data.Type{
	"boolean": data.TypeBoolean, "string": data.TypeString, "integer": data.TypeInt64, "number": data.TypeFloat64,
	"integer int8": data.TypeInt8, "integer int16": data.TypeInt16, "integer int32": data.TypeInt32,
	"number float32": data.TypeFloat32, "number bytes": data.TypeBytes, "string bytes": data.TypeBytes,
}

func (j *jsonTexts) describeType(document any, o data.Object, name string, depth int) *data.Schema {
	mark := typed.Get[string](o, markType)
	s := &data.Schema{Type: cmp.Or(jsonScalars[name+" "+mark], jsonScalars[name])}
	switch closed := typed.Get[any](o, "additionalProperties") == any(false); {
	case name == "array":
		s.Type, s.Element = data.TypeArray, j.describe(document, typed.Get[any](o, "items"), depth+1)
		if mark == "map" && s.Element != nil && len(s.Element.Fields) == 2 {
			s.Type, s.Key, s.Element = data.TypeMap, s.Element.Fields[0].Schema, s.Element.Fields[1].Schema
		}
	case name == "object" && (closed || len(typed.Get[data.Object](o, "properties")) > 0):
		s.Type = data.TypeStruct
		if !j.describeFields(s, document, o, depth) {
			return nil
		}
	case name == "object":
		s.Type, s.Element = data.TypeMap, j.describe(document, typed.Get[any](o, "additionalProperties"), depth+1)
		s.Key = cmp.Or(j.describe(document, typed.Get[any](o, "connect.keys"), depth+1), &data.Schema{Type: data.TypeString})
	}
	if s.Element == nil && (s.Type == data.TypeArray || s.Type == data.TypeMap) || s.Type == 0 {
		return nil
	}
	s.Name, s.Doc = typed.Get[string](o, "title"), typed.Get[string](o, "description")
	if name == "string" && typed.Get[string](o, "format") == "date-time" {
		s.Name = data.NameZonedTimestamp
	}
	readMarks(s, o)
	s.Default = fromJSONDefault(s, typed.Get[any](o, "default"))
	return s
}

func (j *jsonTexts) describeFields(s *data.Schema, document any, o data.Object, depth int) bool {
	properties, required := slices.Clone(typed.Get[data.Object](o, "properties")), map[string]bool{}
	for _, name := range typed.Get[[]any](o, "required") {
		name, _ := name.(string)
		required[name] = true
	}
	index := func(m data.Member) int64 {
		o, _ := m.Value.(data.Object)
		return typed.Get[int64](o, markIndex)
	}
	slices.SortStableFunc(properties, func(a, b data.Member) int { return cmp.Compare(index(a), index(b)) })
	for _, m := range properties {
		field := j.describe(document, m.Value, depth+1)
		if field == nil {
			return false
		}
		field.Optional = field.Optional || !required[m.Name]
		s.Fields = append(s.Fields, data.Field{Name: m.Name, Schema: field})
	}
	return true
}
