package transform

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// exprName is the transform of package expression, which imports this one.
const exprName = "Expr"

// mover returns the path that the field at path in v has after a step, or nil if the step drops it.
type mover func(v data.Value, path []string) []string

// moverOf returns nil for a transform that leaves the fields of a value where they are. c has passed the transform's New.
func moverOf(kind string, c connect.Config) mover {
	switch kind {
	case replaceField.name + "$Value":
		rules, _ := replaceRules(c)
		shapeOf := shapes(rules)
		return func(v data.Value, path []string) []string { return shapeOf(v).path(v.Tree, path) }
	case flatten.name + "$Value":
		f := flattening{delimiter: c["delimiter"]}
		return func(_ data.Value, path []string) []string { return []string{f.name(path)} }
	case hoistField.name + "$Value":
		parents, _ := hoistPath(c)
		return func(_ data.Value, path []string) []string { return slices.Concat(parents, path) }
	case extractField.name + "$Value":
		fields, _ := fieldsOf(c, "field", c["field"])
		return func(v data.Value, path []string) []string {
			parents := fields[0].in(v)
			if len(path) <= len(parents) || !slices.Equal(path[:len(parents)], parents) {
				return nil
			}
			return path[len(parents):]
		}
	}
	return nil
}

// assignment says that a step replaces a field of a value.
type assignment struct {
	to     *Field
	from   []string // the field that it copies, or nil
	isCast bool
	varies bool // the expression names the key, the value or the headers
	reads  bool // the new value may depend on the old one
}

var fieldReference = regexp.MustCompile(`^\s*value\??\.(\w+(?:\??\.\w+)*)\s*$`)

var recordReference = regexp.MustCompile(`\b(value|key|headers)\b`)

// assignmentsOf returns the fields that MaskField, Cast or Expr replaces.
func assignmentsOf(kind string, c connect.Config) (all []assignment) {
	switch kind {
	case maskField.name + "$Value":
		fields, _ := listedFields(c, "fields")
		for _, f := range fields {
			all = append(all, assignment{to: f})
		}
	case cast.name + "$Value":
		for _, spec := range c.List("spec") {
			if name, _, isField := strings.Cut(spec, ":"); isField {
				fields, _ := fieldsOf(c, "spec", strings.TrimSpace(name))
				all = append(all, assignment{to: fields[0], reads: true})
			}
		}
	case exprName:
		for _, name := range slices.Sorted(maps.Keys(c.Below("set."))) {
			a, source := assignment{to: NewField(name), isCast: c["cast."+name] != ""}, c["set."+name]
			a.varies = recordReference.MatchString(source)
			if a.from = CopiedField(source); a.from == nil {
				column := a.to.path[len(a.to.path)-1]
				a.reads, _ = regexp.MatchString(`(^|\W)`+regexp.QuoteMeta(column)+`(\W|$)`, source) // a name that is not UTF-8 matches nothing
			}
			all = append(all, a)
		}
	}
	return all
}

// CopiedField returns the path of the field that an expression only names, such as value.photo, or nil.
func CopiedField(expression string) []string {
	if m := fieldReference.FindStringSubmatch(expression); m != nil {
		return strings.Split(strings.ReplaceAll(m[1], "?", ""), ".")
	}
	return nil
}
