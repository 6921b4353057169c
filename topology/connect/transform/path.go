package transform

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var syntaxKey = connect.Key{
	Name: "field.syntax.version", Default: "v1", Choices: []string{"v1", "v2"},
	Doc: "v1: a name with dots is a field of that name, or else a path; v2: it is always a path",
}

// Field is a top-level or nested field that a setting names. It is used by one goroutine at a time.
type Field struct {
	name    string
	path    []string
	literal []string // the name as a path of one step, if that has priority
	schemas cache[[2]*data.Schema]
}

// NewField returns the field with a name. A name with dots means the field of exactly that name, or a path in values that have no
// such field.
func NewField(name string) *Field {
	f := &Field{name: name, path: []string{name}, schemas: cache[[2]*data.Schema]{}}
	if path, err := parsePath(name); err == nil && len(path) > 1 {
		f.literal, f.path = f.path, path
	}
	return f
}

// fieldsOf parses field names from the setting key.
func fieldsOf(c connect.Config, key string, names ...string) ([]*Field, []connect.Problem) {
	fields := make([]*Field, len(names))
	for i, name := range names {
		if fields[i] = NewField(name); c[syntaxKey.Name] != "v2" {
			continue
		}
		path, err := parsePath(name)
		if err != nil {
			return nil, connect.Problemf(key, "%v", err)
		}
		fields[i].literal, fields[i].path = nil, path
	}
	return fields, nil
}

// listedFields reads a list of names that must not be empty.
func listedFields(c connect.Config, key string) ([]*Field, []connect.Problem) {
	if len(c.List(key)) == 0 {
		return nil, connect.Problemf(key, "needs the name of a field")
	}
	return fieldsOf(c, key, c.List(key)...)
}

// parsePath follows KIP-821: a step in backticks may have dots, and ends at a backtick before a dot unless a backslash precedes it.
func parsePath(s string) (path []string, err error) {
	for more := true; more; {
		var step string
		if rest, quoted := strings.CutPrefix(s, "`"); !quoted {
			step, s, more = strings.Cut(s, ".")
		} else if step, s, more, err = quotedStep(rest); err != nil {
			return nil, err
		}
		if path = append(path, step); len(path) > data.MaxDepth {
			return nil, fmt.Errorf("has a path of more than %d steps", data.MaxDepth)
		}
	}
	return path, nil
}

func quotedStep(s string) (step, rest string, more bool, err error) {
	var name strings.Builder
	for {
		part, rest, more := strings.Cut(s, "`.")
		closed := more
		if !more {
			part, closed = strings.CutSuffix(s, "`")
		}
		part, escaped := strings.CutSuffix(part, `\`)
		name.WriteString(part)
		switch {
		case closed && !escaped:
			return name.String(), rest, more, nil
		case !more:
			return "", "", false, errors.New("has a backtick that is not closed: write as in a.`b.c`.d")
		}
		name.WriteString("`.")
		s = rest
	}
}

// in returns the path that f refers to in v.
func (f *Field) in(v data.Value) []string {
	if o, _ := v.Tree.(data.Object); f.literal != nil && index(o, f.name) >= 0 {
		return f.literal
	}
	return f.path
}

// Get returns the field. With a schema, a field below a null struct exists and is null.
func (f *Field) Get(v data.Value) (field data.Value, ok bool) { return defaults(false).at(v, f.in(v)) }

func (d defaults) at(v data.Value, path []string) (field data.Value, ok bool) {
	for _, step := range path {
		o, _ := v.Tree.(data.Object)
		if i := index(o, step); i >= 0 {
			v = d.fill(v.Member(i))
		} else if v.Tree == nil && v.Schema != nil && v.Schema.Index(step) >= 0 {
			v = data.Value{Schema: v.Schema.Fields[v.Schema.Index(step)].Schema}
		} else {
			return data.Value{}, false
		}
	}
	return v, true
}

// missing is the error for a field that a schema lacks.
func (f *Field) missing() error {
	return fmt.Errorf("the schema has no field %q: check its spelling, or give the transform a predicate", f.name)
}

// Set returns v with the field replaced or added. to must have a schema if v has one. If the path's parent struct or object does
// not exist, the path is used as a plain name. If the parent is null, nothing is set.
func (f *Field) Set(v, to data.Value) (data.Value, error) {
	v, err := defaults(false).own(v)
	if err != nil {
		return v, err
	}
	return f.put(v, f.place(v), to)
}

// place returns the path at which f is added to v, or nil if there is none.
func (f *Field) place(v data.Value) []string {
	path := f.in(v)
	parent, ok := defaults(false).at(v, path[:len(path)-1])
	if _, isObject := parent.Tree.(data.Object); isObject {
		return path
	}
	if ok && parent.Tree == nil && (parent.Schema == nil || parent.Schema.Type == data.TypeStruct) {
		return path
	}
	return f.literal
}

// put is Set for a v whose Object the caller owns.
func (f *Field) put(v data.Value, path []string, to data.Value) (_ data.Value, err error) {
	if path == nil {
		return v, fmt.Errorf("there is no struct or object to put %q into", f.name)
	}
	if s := v.Schema; s != nil {
		v.Schema, err = f.schemas.get([2]*data.Schema{s, to.Schema}, func() (*data.Schema, error) { return withField(s, path, to.Schema), nil })
	}
	v.Tree = withMember(v.Tree.(data.Object), path, to.Tree)
	return v, err
}

// withMember modifies o, and copies nested objects.
func withMember(o data.Object, path []string, tree any) data.Object {
	i := index(o, path[0])
	switch {
	case len(path) == 1 && i < 0:
		return append(o, data.Member{Name: path[0], Value: tree})
	case len(path) == 1:
		o[i].Value = tree
	case i >= 0:
		if inner, ok := o[i].Value.(data.Object); ok {
			o[i].Value = withMember(slices.Clone(inner), path[1:], tree)
		}
	}
	return o
}

// withField returns s itself if nothing changes. A struct that changes loses its default, which would no longer fit.
func withField(s *data.Schema, path []string, leaf *data.Schema) *data.Schema {
	i := s.Index(path[0])
	if len(path) > 1 {
		if i < 0 || s.Fields[i].Schema.Type != data.TypeStruct {
			return s
		}
		leaf = withField(s.Fields[i].Schema, path[1:], leaf)
	}
	if i >= 0 && s.Fields[i].Schema == leaf {
		return s
	}
	out := *s
	out.Fields, out.Default = slices.Clone(s.Fields), nil
	if i < 0 {
		out.Fields = append(out.Fields, data.Field{Name: path[0], Schema: leaf})
	} else {
		out.Fields[i].Schema = leaf
	}
	return &out
}

// rewriting returns the edit that replaces each of fields by the result of to. i is the index in fields.
func rewriting(fields []*Field, d defaults, to func(i int, field data.Value) (data.Value, error)) edit {
	return func(v data.Value, _ *connect.Record) (data.Value, error) {
		v, err := d.own(v)
		if err != nil {
			return v, err
		}
		for i, f := range fields {
			path := f.in(v)
			field, ok := d.at(v, path)
			if !ok && (v.Schema != nil || len(path) > 1) { // without a schema Kafka adds a missing field, as null
				continue
			}
			if field, err = to(i, field); err != nil {
				return v, fmt.Errorf("field %q: %w", f.name, err)
			}
			if v, err = f.put(v, path, field); err != nil {
				return v, err
			}
		}
		return v, nil
	}
}
