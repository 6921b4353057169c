package transform

// A transform passes over a field that a record lacks, or takes it for null, since a topic or a source may have several kinds of records.
// So a misspelled name never fails: a mask of "emial" leaves every address readable. No single record shows that. The chain therefore
// remembers for each name whether a record has had it:
//
//	records so far                   the name "email"
//	none, or only tombstones         is undecided
//	{"id":1}                         is unknown, which is a warning
//	{"id":1}, {"id":2,"email":null}  is known for good, and costs nothing more

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// optionalKey lists the names that need no record. It is not below transforms.ALIAS, since sources and sinks take any change of those
// settings for a change of the rows.
const optionalKey = "optional.fields"

// The states of a wantedField.
const (
	fieldUndecided int32 = iota
	fieldUnknown
	fieldKnown
)

// wantedField is a field that a transform's settings expect in its input.
type wantedField struct {
	*Field
	inKey bool
	state atomic.Int32
}

// wantedFieldsOf takes settings that have passed the transform's New.
func wantedFieldsOf(kind string, c connect.Config) (all []*wantedField) {
	if kind == exprName {
		return fieldsInExpressions(c)
	}
	name, side, _ := strings.Cut(kind, "$")
	fields, _ := fieldsOf(c, "", namesInSettings(name, c)...)
	for _, f := range fields {
		all = append(all, &wantedField{Field: f, inKey: side == "Key"})
	}
	return all
}

func namesInSettings(kind string, c connect.Config) []string {
	switch kind {
	case maskField.name, maskPattern.name, headerFrom.name, valueToKey.Name:
		return c.List("fields")
	case extractField.name, timestampConverter.name:
		if c["field"] != "" {
			return []string{c["field"]}
		}
	case cast.name:
		return firstOfPairs(c.List("spec"))
	case replaceField.name:
		return slices.Concat(c.List("exclude"), c.List("blacklist"), c.List("include"), c.List("whitelist"), firstOfPairs(c.List("renames")))
	}
	return nil
}

// firstOfPairs returns NAME for each entry NAME:OTHER.
func firstOfPairs(entries []string) (names []string) {
	for _, entry := range entries {
		if name, _, isPair := strings.Cut(entry, ":"); isPair {
			names = append(names, strings.TrimSpace(name))
		}
	}
	return names
}

var (
	// pathOrText matches a quoted text, or a path such as value.a?.b or key['a'], and the parenthesis after it if it ends in a method.
	pathOrText = regexp.MustCompile(`'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*"|` + "`[^`]*`|" +
		`(?:^|[^.\pL\w'"` + "`" + `])(value|key)((?:\??\.[\pL\w]+|(?:\?\.)?\[\s*(?:'[^'\\]*'|"[^"\\]*")\s*\])+)(\()?`)
	// allowsForNil matches an expression that is written for fields that may be missing, or that has variables of its own.
	allowsForNil = regexp.MustCompile(`\?\?|\bnil\b|\blet\s+(value|key)\b`)
)

// fieldsInExpressions takes the settings of Expr, which reads a missing field as nil.
func fieldsInExpressions(c connect.Config) (all []*wantedField) {
	for _, key := range slices.Sorted(maps.Keys(c)) {
		if !isExpression(key) || allowsForNil.MatchString(c[key]) {
			continue
		}
		for _, match := range pathOrText.FindAllStringSubmatch(c[key], -1) {
			var path []string
			for _, step := range fieldOrText.FindAllStringSubmatch(match[2], -1) {
				path = append(path, step[1]+step[2])
			}
			if endsInMethod := match[3] != ""; endsInMethod {
				path = path[:len(path)-1]
			}
			if len(path) > 0 {
				all = append(all, &wantedField{Field: &Field{name: strings.Join(path, "."), path: path}, inKey: match[1] == "key"})
			}
		}
	}
	return all
}

// noteFields takes a record before the step of l.
func (l *link) noteFields(r *connect.Record) {
	for _, f := range l.wanted {
		was, v := f.state.Load(), r.Value
		if was == fieldKnown {
			continue
		}
		if f.inKey {
			v = r.Key
		}
		if is := f.stateIn(v); is > was {
			f.state.Store(is)
		}
	}
}

// stateIn takes a column in one row of an envelope for one of both rows, since the old row is often missing, or has only its key.
func (f *wantedField) stateIn(v data.Value) int32 {
	path := f.in(v)
	if c, isEnvelope := change.Of(v); isEnvelope && (path[0] == beforeRow || path[0] == afterRow) {
		old := stateOfPath(c.Before, path[1:])
		if old == fieldUnknown {
			old = fieldUndecided
		}
		return max(old, stateOfPath(c.After, path[1:]))
	}
	return stateOfPath(v, path)
}

// stateOfPath cannot tell what a null would have contained, unless it has a schema.
func stateOfPath(v data.Value, path []string) int32 {
	for i := range path {
		if v.Tree == nil && v.Schema == nil {
			return fieldUndecided
		}
		if _, isMap := v.Tree.(data.Map); isMap { // its keys are data
			return fieldKnown
		}
		var exists bool
		if v, exists = defaults(false).at(v, path[i:i+1]); !exists {
			return fieldUnknown
		}
	}
	return fieldKnown
}

// UnknownFields returns a warning for each transform that names fields which none of its records has had so far. Unlike those of
// TakeWarnings, it is returned for as long as it holds. Any goroutine may call it.
func (c *Chain) UnknownFields() (warnings []string) {
	const mostNames = 10
	if c == nil {
		return nil
	}
	for i := range c.links {
		var names []string
		for _, f := range c.links[i].wanted {
			if f.state.Load() != fieldUnknown || len(names) == mostNames {
				continue
			}
			name := fmt.Sprintf("%.100q", f.name)
			if f.inKey {
				name += " in its key"
			}
			if !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		if len(names) > 0 {
			warnings = append(warnings, fmt.Sprintf("transform %s: no record since the task started has had a field %s, so the transform has "+
				"passed it over or taken it for null. If the name is wrong, correct it, and copy the records again. If only some records have "+
				"the field, add its name to the connector's setting %s", c.links[i].alias, strings.Join(names, " or "), optionalKey))
		}
	}
	return warnings
}
