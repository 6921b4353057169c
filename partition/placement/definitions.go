package placement

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/proto/definition"
)

// Definition returns the definition of that kind and name. Its Body belongs to the table and must not be changed.
func (t *Table) Definition(kind, name string) (definition.Definition, bool) {
	if t == nil {
		return definition.Definition{}, false
	}
	all := t.Definitions[kind]
	i, ok := slices.BinarySearchFunc(all, name, func(d definition.Definition, name string) int { return strings.Compare(d.Name, name) })
	if !ok {
		return definition.Definition{}, false
	}
	return all[i], true
}
