package transform

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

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

// fieldCopy says that a step sets one field of a value to another.
type fieldCopy struct {
	from []string
	to   *Field
}

var fieldReference = regexp.MustCompile(`^\s*value\??\.(\w+(?:\??\.\w+)*)\s*$`)

// copiesOf returns the settings of Expr that only name a field, such as set.picture=value.photo.
func copiesOf(kind string, c connect.Config) (copies []fieldCopy) {
	if kind != "Expr" {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(c.Below("set."))) {
		if m := fieldReference.FindStringSubmatch(c["set."+name]); m != nil {
			copies = append(copies, fieldCopy{strings.Split(strings.ReplaceAll(m[1], "?", ""), "."), NewField(name)})
		}
	}
	return copies
}
