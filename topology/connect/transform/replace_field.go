package transform

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var replaceField = sided{
	name: "ReplaceField", doc: "Drops, keeps and renames fields.", new: newReplaceField,
	keys: []connect.Key{
		{Name: "exclude", Type: connect.List, Doc: "fields to drop"},
		{Name: "include", Type: connect.List, Doc: "the only fields to keep"},
		{Name: "renames", Type: connect.List, Doc: "OLD:NEW; a nested field stays in its parent"},
		{Name: "blacklist", Type: connect.List, Doc: "deprecated name of exclude"},
		{Name: "whitelist", Type: connect.List, Doc: "deprecated name of include"},
		defaultsKey, syntaxKey,
	},
}

// rule is the action for a field.
type rule struct {
	field *Field
	mark  func(*shape)
}

func dropped(s *shape) { s.drop = true }
func kept(s *shape)    { s.keep = true }

func newReplaceField(c connect.Config) (edit, []connect.Problem) {
	rules, problems := replaceRules(c)
	return reshaping(rules, defaultsOf(c)), problems
}

func replaceRules(c connect.Config) (rules []rule, problems []connect.Problem) {
	add := func(key string, mark func(*shape), names ...string) {
		fields, more := fieldsOf(c, key, names...)
		for _, f := range fields {
			rules = append(rules, rule{f, mark})
		}
		problems = append(problems, more...)
	}
	add("exclude", dropped, c.List("exclude")...)
	add("blacklist", dropped, c.List("blacklist")...)
	add("include", kept, c.List("include")...)
	add("whitelist", kept, c.List("whitelist")...)
	for _, pair := range c.List("renames") {
		from, to, _ := strings.Cut(pair, ":")
		if from, to = strings.TrimSpace(from), strings.TrimSpace(to); from == "" || to == "" || strings.Contains(to, ":") {
			return nil, connect.Problemf("renames", "takes pairs OLD:NEW, with commas between them")
		}
		add("renames", func(s *shape) { s.name = to }, from)
	}
	return rules, problems
}

// shape holds the rules for a field and its nested fields.
type shape struct {
	drop, keep bool
	keepsBelow bool // a nested field is included
	name       string
	below      map[string]*shape
}

var noRules = &shape{}

// shapeIn resolves the paths of the rules against v.
func shapeIn(v data.Value, rules []rule) *shape {
	top := &shape{}
	for _, r := range rules {
		top.add(r.field.in(v), r.mark)
	}
	return top
}

func (s *shape) add(path []string, mark func(*shape)) {
	if len(path) == 0 {
		mark(s)
		return
	}
	if s.below == nil {
		s.below = map[string]*shape{}
	}
	next := s.below[path[0]]
	if next == nil {
		next = &shape{}
		s.below[path[0]] = next
	}
	next.add(path[1:], mark)
	s.keepsBelow = s.keepsBelow || next.keep || next.keepsBelow
}

// of returns the rules and the new name of a field of s, or nil if the field is dropped. all means that s is kept entirely.
func (s *shape) of(name string, hasFields, all bool) (*shape, string) {
	field := s.below[name]
	if field == nil {
		field = noRules
	}
	wanted := all || field.keep || field.keepsBelow && hasFields
	switch {
	case field.drop || !wanted:
		return nil, ""
	case field.name != "":
		return field, field.name
	}
	return field, name
}

// path returns the new path of a field of tree, or nil if it is dropped or overwritten.
func (s *shape) path(tree any, old []string) []string {
	path, all := make([]string, len(old)), !s.keepsBelow
	for i, name := range old {
		members, _ := tree.(data.Object)
		at := index(members, name)
		if at < 0 {
			return nil
		}
		rules, newName := s.ofMember(members[at], all)
		overwrites := func(later data.Member) bool {
			rules, name := s.ofMember(later, all)
			return rules != nil && name == newName
		}
		if rules == nil || slices.ContainsFunc(members[at+1:], overwrites) {
			return nil
		}
		s, tree, path[i], all = rules, members[at].Value, newName, all || rules.keep
	}
	return path
}

func (s *shape) ofMember(m data.Member, all bool) (*shape, string) {
	_, isObject := m.Value.(data.Object)
	return s.of(m.Name, isObject, all)
}

// shapes returns shapeIn for the rules. Only a value that has a field with dots in its name needs a shape of its own.
func shapes(rules []rule) func(data.Value) *shape {
	usual := shapeIn(data.Value{}, rules)
	return func(v data.Value) *shape {
		if slices.ContainsFunc(rules, func(r rule) bool { return len(r.field.in(v)) < len(r.field.path) }) {
			return shapeIn(v, rules)
		}
		return usual
	}
}

func reshaping(rules []rule, d defaults) edit {
	shapeOf, schemas := shapes(rules), cache[*data.Schema]{}
	return func(v data.Value, _ *connect.Record) (out data.Value, err error) {
		if _, err := object(v); err != nil {
			return v, err
		}
		s := shapeOf(v)
		if v.Schema != nil {
			out.Schema, err = schemas.get(v.Schema, func() (*data.Schema, error) { return s.schema(v.Schema, false, !s.keepsBelow) })
		}
		out.Tree = s.object(v, d, !s.keepsBelow)
		return out, err
	}
}

func (s *shape) schema(in *data.Schema, optional, all bool) (_ *data.Schema, err error) {
	out := *in
	out.Optional, out.Default, out.Fields = optional, nil, nil
	for _, f := range in.Fields {
		isStruct := f.Schema.Type == data.TypeStruct
		rules, name := s.of(f.Name, isStruct, all)
		if rules == nil {
			continue
		}
		if isStruct && rules.below != nil {
			if f.Schema, err = rules.schema(f.Schema, f.Schema.Optional, all || rules.keep); err != nil {
				return nil, err
			}
		}
		out.Fields = append(out.Fields, data.Field{Name: name, Schema: f.Schema})
	}
	return distinct(&out)
}

func (s *shape) object(v data.Value, d defaults, all bool) data.Object {
	in := v.Tree.(data.Object)
	out, renamed := make(data.Object, 0, len(in)), false
	for i, m := range in {
		field := d.fill(v.Member(i))
		_, isObject := field.Tree.(data.Object)
		rules, name := s.of(m.Name, isObject || field.Schema != nil && field.Schema.Type == data.TypeStruct, all)
		if rules == nil {
			continue
		}
		if isObject && rules.below != nil {
			field.Tree = rules.object(field, d, all || rules.keep)
		}
		out, renamed = append(out, data.Member{Name: name, Value: field.Tree}), renamed || name != m.Name
	}
	if renamed && v.Schema == nil {
		return data.Unique(out)
	}
	return out
}
