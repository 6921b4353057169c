package transform

// A transform passes over a field that a record lacks, or takes it for null, since a topic or a source may have several kinds of records.
// So a misspelled name never fails: a mask of "emial" leaves every address readable. No single record shows that. The chain therefore
// remembers for each name whether a record has had it:
//
//	records so far                   the name "email"
//	none, or only tombstones         is undecided
//	{"id":1}                         is unknown, which is a warning
//	{"id":1}, {"id":2,"email":null}  is known
//
// All rows of a captured table have the same columns. If one lacks a name that an earlier one had, the column was renamed or dropped.

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// The states of a wantedField.
const (
	fieldUndecided int32 = iota
	fieldUnknown
	fieldKnown
)

// wantedField is a field that a transform's settings expect in its input.
type wantedField struct {
	*Field
	inKey, isOptional bool
	state             atomic.Int32
}

// fieldInTopic is the key of link.had.
type fieldInTopic struct {
	field *wantedField
	topic string
}

// maxFieldsInTopics bounds link.had.
const maxFieldsInTopics = 10_000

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

// noteFields takes a record before the step of l, and as it entered the chain.
func (l *link) noteFields(r, entered *connect.Record) {
	for _, f := range l.wanted {
		v := r.Value
		if f.inKey {
			v = r.Key
		}
		in := fieldInTopic{f, entered.Topic}
		switch f.stateIn(v) {
		case fieldKnown:
			if l.had[in] == nil && len(l.had) < maxFieldsInTopics && isCapturedChange(entered) {
				l.had[in] = columnNames(entered)
			}
			if f.state.Load() != fieldKnown {
				f.state.Store(fieldKnown)
			}
		case fieldUnknown:
			if isProbe(entered) {
				return
			}
			f.state.CompareAndSwap(fieldUndecided, fieldUnknown) // another chain may share f
			if hasLostColumn(entered, l.had[in]) && !f.mayVary(entered) {
				l.warn(fmt.Sprintf("the rows of topic %.249s have lost a column, and no longer have the field %.100q, so the transform passes it "+
					"over or takes it for null. If it was renamed, correct the name before any snapshot. Otherwise add the name to the "+
					"connector's setting %s; if it is there already, restart the connector's tasks", in.topic, f.name, OptionalKey))
			}
		}
	}
}

// isProbe reports whether a record is a change without columns, with which a source learns where its transforms route a table.
func isProbe(r *connect.Record) bool {
	c, _ := change.Of(r.Value)
	columns, hasRow := c.After.Tree.(data.Object)
	return hasRow && len(columns) == 0 && c.Op == change.OpRead
}

// mayVary reports whether a user has said that the rows of a sink's topic differ, as after a router or an outbox in the source. In a
// source, whose records have no stamp yet, a topic is always one table.
func (f *wantedField) mayVary(r *connect.Record) bool {
	_, isStamped := origin.Captured(r.Headers)
	return f.isOptional && isStamped
}

// capturedColumns returns nil unless a record has a whole row of a captured table. A deleted row may have only its key, and the fields of
// MongoDB's documents vary.
func capturedColumns(r *connect.Record) data.Object {
	row, isDeleted := change.Row(r.Value)
	mark, _ := row.Field("__deleted")
	c, _ := change.Of(r.Value)
	connector, _ := c.Source.Field("connector")
	if !isCapturedChange(r) || isDeleted || mark.Tree == "true" || connector.Tree == "mongodb" {
		return nil
	}
	columns, _ := row.Tree.(data.Object)
	return columns
}

func columnNames(r *connect.Record) (names []string) {
	for _, column := range capturedColumns(r) {
		names = append(names, strings.Clone(column.Name))
	}
	return names
}

// hasLostColumn tells a changed table from a field that comes and goes, as one in a JSON column does.
func hasLostColumn(r *connect.Record, earlier []string) bool {
	if len(earlier) == 0 {
		return false
	}
	columns := capturedColumns(r)
	return columns != nil && slices.ContainsFunc(earlier, func(name string) bool { return index(columns, name) < 0 })
}

// stateIn takes a column in one row of an envelope for one of both rows, since the old row is often missing, or has only its key.
func (f *wantedField) stateIn(v data.Value) int32 {
	path := f.in(v)
	if path[0] != beforeRow && path[0] != afterRow {
		return stateOfPath(v, path)
	}
	if c, isEnvelope := change.Of(v); isEnvelope {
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
				"passed it over or taken it for null. If the name is wrong, correct it, and copy the records again; a path does not enter an "+
				"array. If only some records have the field, add its name to the connector's setting %s",
				c.links[i].alias, strings.Join(names, " or "), OptionalKey))
		}
	}
	return warnings
}
