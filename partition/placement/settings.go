package placement

import "github.com/millstream-io/millstream/partition/config"

// GroupConfig returns the settings of a group, with defaults for what is not set. It is never nil, does not allocate, and works for
// groups that do not exist. The value is immutable, so an unchanged pointer means unchanged settings.
func (t *Table) GroupConfig(name string) *config.Group {
	if t == nil {
		return config.DefaultGroup()
	}
	if g, ok := t.Groups[name]; ok {
		return g
	}
	return t.Config.Group(nil)
}
