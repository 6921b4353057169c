package transform

// A captured change has its columns in the rows before and after. A transform that hides a column by its bare name, or in only one of
// the rows, succeeds and leaves it readable.

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// hiddenFieldsOf returns the fields of a value that a transform masks or removes by name. c has passed the transform's New.
func hiddenFieldsOf(kind string, c connect.Config) []*Field {
	var names []string
	switch kind {
	case maskField.name + "$Value", maskPattern.name + "$Value":
		names = c.List("fields")
	case replaceField.name + "$Value":
		names = slices.Concat(c.List("exclude"), c.List("blacklist"))
	}
	fields, _ := fieldsOf(c, "", names...)
	return fields
}

// missedColumn is a column of an envelope that a link was probably meant to hide.
type missedColumn struct {
	by   *link
	name string   // in the link's settings
	path []string // in the envelope
	in   data.Value
}

// missedColumns takes the value that the step of l has got.
func (l *link) missedColumns(v data.Value) (missed []missedColumn) {
	if len(l.hidden) == 0 {
		return nil
	}
	if _, isEnvelope := change.Of(v); !isEnvelope {
		return nil
	}
	for _, f := range l.hidden {
		column := f.in(v)
		if column[0] == beforeRow || column[0] == afterRow {
			column = column[1:]
		} else if _, isOfEnvelope := treeAt(v, column); isOfEnvelope {
			continue
		}
		for _, row := range [...]string{beforeRow, afterRow} {
			path := slices.Concat([]string{row}, column)
			if tree, _ := treeAt(v, path); len(column) > 0 && tree != nil && !l.hides(v, path) {
				missed = append(missed, missedColumn{l, f.name, path, v})
			}
		}
	}
	return missed
}

// warnUnlessHidden takes the result of the chain, whose other links may have hidden the column before or after this one.
func (m missedColumn) warnUnlessHidden(result data.Value, links []link) {
	path := m.path
	if unwrappedRow(m.in, result) == path[0] {
		path = path[1:]
	}
	was, _ := treeAt(m.in, m.path)
	is, _ := treeAt(result, path)
	if sameTree(was, is) && !slices.ContainsFunc(links, func(l link) bool { return l.hides(m.in, m.path) }) {
		m.by.warn(fmt.Sprintf("it names %.100q, but a captured change has that column in the rows before and after, and it has passed "+
			"unchanged: name it in both, as in before.NAME,after.NAME, or run Unwrap first", m.name))
	}
}

// hides reports whether l names the field at path, or one that contains it.
func (l *link) hides(v data.Value, path []string) bool {
	return slices.ContainsFunc(l.hidden, func(f *Field) bool {
		named := f.in(v)
		return len(named) <= len(path) && slices.Equal(named, path[:len(named)])
	})
}
