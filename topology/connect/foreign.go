package connect

import (
	"slices"
	"strings"
)

// Foreign is a setting of another product's connector. With only a Name it is not needed here, and is accepted with a note.
type Foreign struct {
	Name string // with a dot at its end, all settings that begin so

	// As is the plugin's own setting of the same meaning. Values translates those that are written differently; keys in small letters.
	As     string
	Values map[string]string

	// Instead says what to write in the place of a setting that would shape records and is not supported. Such a setting is
	// refused, but for the values in Only, with which it changes nothing.
	Instead string
	Only    []string
}

// Unneeded lists settings that are accepted with a note.
func Unneeded(names ...string) []Foreign {
	all := make([]Foreign, len(names))
	for i, name := range names {
		all[i].Name = name
	}
	return all
}

// FindForeign returns the entry with the longest name that matches; nil where none does.
func FindForeign(all []Foreign, key string) (found *Foreign) {
	for i, f := range all {
		matches := f.Name == key || strings.HasSuffix(f.Name, ".") && strings.HasPrefix(key, f.Name)
		if matches && (found == nil || len(f.Name) > len(found.Name)) {
			found = &all[i]
		}
	}
	return found
}

// Refuses reports whether a value is refused.
func (f *Foreign) Refuses(value string) bool {
	value = strings.TrimSpace(value)
	return f.Instead != "" && value != "" && !slices.ContainsFunc(f.Only, func(v string) bool { return strings.EqualFold(v, value) })
}
