package connect

import (
	"slices"
	"strings"
)

// Foreign is a setting of another product's connector. An entry with only a Name is not needed here, and is accepted with a note.
type Foreign struct {
	Name string // a trailing dot covers all settings with that prefix

	// As is the plugin's own setting with the same meaning. Values translates the values that are spelled differently; its keys
	// are in lower case.
	As     string
	Values map[string]string

	// Instead describes what to use in place of an unsupported setting that would affect records. Such a setting is rejected
	// unless its value is in Only, which lists the values that have no effect.
	Instead string
	Only    []string
}

// Unneeded returns entries for settings that are accepted with a note.
func Unneeded(names ...string) []Foreign {
	all := make([]Foreign, len(names))
	for i, name := range names {
		all[i].Name = name
	}
	return all
}

// FindForeign returns the entry with the longest matching name, or nil if none matches.
func FindForeign(all []Foreign, key string) (found *Foreign) {
	for i, f := range all {
		matches := f.Name == key || strings.HasSuffix(f.Name, ".") && strings.HasPrefix(key, f.Name)
		if matches && (found == nil || len(f.Name) > len(found.Name)) {
			found = &all[i]
		}
	}
	return found
}

// Refuses reports whether the setting is rejected with this value.
func (f *Foreign) Refuses(value string) bool {
	value = strings.TrimSpace(value)
	return f.Instead != "" && value != "" && !slices.ContainsFunc(f.Only, func(v string) bool { return strings.EqualFold(v, value) })
}
