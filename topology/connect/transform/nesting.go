package transform

import (
	"errors"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var extractField = sided{
	name: "ExtractField", doc: "Replaces the key or the value by one of its fields.", new: newExtractField,
	keys: []connect.Key{{Name: "field", Required: true, Doc: "the field to keep"}, defaultsKey, syntaxKey},
}

func newExtractField(c connect.Config) (edit, []connect.Problem) {
	fields, problems := fieldsOf(c, "field", c["field"])
	d := defaultsOf(c)
	return func(v data.Value, _ *connect.Record) (data.Value, error) { return d.pick(v, fields[0]) }, problems
}

// pick returns null for a field that an object lacks, and an error for a field that a schema lacks.
func (d defaults) pick(v data.Value, f *Field) (data.Value, error) {
	if _, err := object(v); err != nil {
		return v, err
	}
	path := f.in(v)
	for i := range path {
		if _, ok := v.Tree.(data.Object); !ok && v.Tree != nil {
			return v, fmt.Errorf("the path %q leads through %s, which has no fields", f.name, kindOf(v.Tree))
		}
		field, ok := d.at(v, path[i:i+1])
		if !ok && v.Schema != nil {
			return v, f.missing()
		}
		v = field
	}
	return v, nil
}

var hoistField = sided{
	name: "HoistField", doc: "Wraps the key or the value in a struct with one field.", new: newHoistField,
	keys: []connect.Key{{Name: "field", Required: true, Doc: "the name of the field"}, syntaxKey},
}

func hoistPath(c connect.Config) ([]string, []connect.Problem) {
	fields, problems := fieldsOf(c, "field", c["field"])
	switch {
	case problems != nil:
		return nil, problems
	case fields[0].literal != nil:
		return fields[0].literal, nil
	}
	return fields[0].path, nil
}

func newHoistField(c connect.Config) (edit, []connect.Problem) {
	path, problems := hoistPath(c)
	if problems != nil {
		return nil, problems
	}
	schema := derived(func(s *data.Schema) (*data.Schema, error) {
		for _, step := range slices.Backward(path) {
			s = &data.Schema{Type: data.TypeStruct, Fields: []data.Field{{Name: step, Schema: s}}}
		}
		return s, nil
	})
	return func(v data.Value, _ *connect.Record) (_ data.Value, err error) {
		for _, step := range slices.Backward(path) {
			v.Tree = data.Object{{Name: step, Value: v.Tree}}
		}
		v.Schema, err = schema(v.Schema)
		return v, err
	}, nil
}

var flatten = sided{
	name: "Flatten", doc: "Moves the fields of nested structs to the top level, with their paths as names.", new: newFlatten,
	keys: []connect.Key{{Name: "delimiter", Default: ".", Doc: "the delimiter between the parts of a name"}},
}

// maxFlatNames bounds the total bytes of the names in a flattened value. Each name repeats those of its parents.
const maxFlatNames = 16 << 20

var errFlatNames = errors.New("the names of the flat fields would have more than 16 MiB: drop what is not needed with ReplaceField before")

// flattening is one walk through a schema or a tree.
type flattening struct {
	delimiter string
	room      int
	fields    []data.Field
	members   data.Object
}

func newFlatten(c connect.Config) (edit, []connect.Problem) {
	delimiter := c["delimiter"]
	schema := derived(func(s *data.Schema) (*data.Schema, error) {
		f := flattening{delimiter: delimiter, room: maxFlatNames}
		if err := f.schema(data.Value{Schema: s, Tree: s.Default}, "", s.Optional); err != nil {
			return nil, err
		}
		out := *s
		out.Optional, out.Default, out.Fields = false, nil, f.fields
		return distinct(&out)
	})
	return func(v data.Value, _ *connect.Record) (data.Value, error) {
		o, err := object(v)
		if err != nil {
			return v, err
		}
		if v.Schema == nil {
			f := flattening{delimiter: delimiter, room: maxFlatNames, members: make(data.Object, 0, 2*len(o))}
			err := f.object(o, "")
			return data.Value{Tree: data.Unique(f.members)}, err
		}
		s, err := schema(v.Schema)
		if err != nil {
			return v, err
		}
		flat := appendLeaves(make(data.Object, 0, len(s.Fields)), v)
		for i := range flat {
			flat[i].Name = s.Fields[i].Name
		}
		return data.Value{Schema: s, Tree: flat}, nil
	}, nil
}

// below returns the prefix of the names below a field. Kafka omits an empty name at the top level.
func (f *flattening) below(name string) string {
	if name == "" {
		return ""
	}
	return name + f.delimiter
}

// name returns the flat name of a nested field.
func (f *flattening) name(path []string) (name string) {
	for _, step := range path {
		name = f.below(name) + step
	}
	return name
}

func (f *flattening) object(o data.Object, prefix string) error {
	for _, m := range o {
		m.Name = prefix + m.Name
		f.room -= len(m.Name)
		if f.room < 0 {
			return errFlatNames
		}
		if inner, ok := m.Value.(data.Object); !ok {
			f.members = append(f.members, m)
		} else if err := f.object(inner, f.below(m.Name)); err != nil {
			return err
		}
	}
	return nil
}

// schema walks through a struct, whose default is the tree of parent.
func (f *flattening) schema(parent data.Value, prefix string, optional bool) error {
	for _, field := range parent.Schema.Fields {
		leaf, name := *field.Schema, prefix+field.Name
		f.room -= len(name)
		if f.room < 0 {
			return errFlatNames
		}
		leaf.Optional = leaf.Optional || optional
		if leaf.Default == nil {
			inherited, _ := parent.Field(field.Name)
			leaf.Default = inherited.Tree
		}
		switch leaf.Type {
		case data.TypeMap:
			return fmt.Errorf("the field %q is a map, whose keys no schema knows: drop it with ReplaceField before", name)
		case data.TypeStruct:
			if err := f.schema(data.Value{Schema: &leaf, Tree: leaf.Default}, f.below(name), leaf.Optional); err != nil {
				return err
			}
		default:
			f.fields = append(f.fields, data.Field{Name: name, Schema: &leaf})
		}
	}
	return nil
}

// appendLeaves adds the values of a struct, which may be null, without their names.
func appendLeaves(flat data.Object, v data.Value) data.Object {
	for i, field := range v.Schema.Fields {
		member := data.Value{Schema: field.Schema}
		if v.Tree != nil {
			member = defaults(true).fill(v.Member(i))
		}
		if field.Schema.Type == data.TypeStruct {
			flat = appendLeaves(flat, member)
		} else {
			flat = append(flat, data.Member{Value: member.Tree})
		}
	}
	return flat
}

var valueToKey = connect.Transform{
	Name: "ValueToKey", Doc: "Makes the key of fields of the value.", New: newValueToKey,
	Keys: []connect.Key{{Name: "fields", Type: connect.List, Required: true, Doc: "the fields of the key"}, defaultsKey, syntaxKey},
}

func newValueToKey(c connect.Config) (connect.Step, []connect.Problem) {
	fields, problems := listedFields(c, "fields")
	d, schemas := defaultsOf(c), cache[*data.Schema]{}
	return func(r *connect.Record) (_ bool, err error) {
		if r.Value.Tree == nil {
			return true, nil
		}
		members := make(data.Object, len(fields))
		for i, f := range fields {
			picked, err := d.pick(r.Value, f)
			if err != nil {
				return false, err
			}
			path := f.in(r.Value)
			if members[i] = (data.Member{Name: path[len(path)-1], Value: picked.Tree}); index(members[:i], members[i].Name) >= 0 {
				return false, fmt.Errorf("two fields of the key would be called %q: put Flatten before", members[i].Name)
			}
		}
		key := data.Value{Tree: members}
		if r.Value.Schema != nil {
			key.Schema, err = schemas.get(r.Value.Schema, func() (*data.Schema, error) { return keySchema(r.Value, fields), nil })
		}
		r.Key = key
		return true, err
	}, problems
}

// keySchema returns the schema of a key made of fields of v. A field below an optional struct is optional.
func keySchema(v data.Value, fields []*Field) *data.Schema {
	key := &data.Schema{Type: data.TypeStruct}
	for _, f := range fields {
		path := f.in(v)
		key.Fields = append(key.Fields, data.Field{Name: path[len(path)-1], Schema: schemaAt(v.Schema, path)})
	}
	return key
}

// schemaAt returns the schema at an existing path of s. It is optional if a struct on the path is.
func schemaAt(s *data.Schema, path []string) *data.Schema {
	s = s.Fields[s.Index(path[0])].Schema
	if len(path) == 1 {
		return s
	}
	leaf := *schemaAt(s, path[1:])
	leaf.Optional = leaf.Optional || s.Optional
	return &leaf
}
