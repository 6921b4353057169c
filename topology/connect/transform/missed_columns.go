package transform

// A transform passes over a field that a record lacks, since a topic or a source may have several kinds of records. So a name that nearly
// fits a column succeeds, and leaves the column as it is. That is a warning:
//
//	email          in an envelope, which has before.email and after.email
//	after.email    in a row that is unwrapped already
//	EMAIL          if the column is email
//	after.email    in a mask, if the chain leaves before.email readable

import (
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// namedField is a field of a value that a transform's settings name.
type namedField struct {
	*Field
	hides bool // the transform masks or removes it
}

// namedFieldsOf takes settings that have passed the transform's New.
func namedFieldsOf(kind string, c connect.Config, assignments []assignment) (all []namedField) {
	add := func(hides bool, names ...string) {
		fields, _ := fieldsOf(c, "", names...)
		for _, f := range fields {
			all = append(all, namedField{f, hides})
		}
	}
	switch kind {
	case maskField.name + "$Value", maskPattern.name + "$Value":
		add(true, c.List("fields")...)
	case replaceField.name + "$Value":
		add(true, slices.Concat(c.List("exclude"), c.List("blacklist"))...)
		add(false, slices.Concat(c.List("include"), c.List("whitelist"))...)
		for _, pair := range c.List("renames") {
			from, _, _ := strings.Cut(pair, ":")
			add(false, strings.TrimSpace(from))
		}
	default:
		for _, a := range assignments {
			if isCopy := a.from != nil; !isCopy { // a copy may be meant to lift a column out of its row
				all = append(all, namedField{a.to, false})
			}
		}
	}
	return all
}

// missedColumn is a column that a link was probably meant to change.
type missedColumn struct {
	by    *link
	named namedField
	in    data.Value // that the link has got
	path  []string
}

// missedColumns takes the value that the step of l has got.
func (l *link) missedColumns(v data.Value) (missed []missedColumn) {
	if len(l.named) == 0 {
		return nil
	}
	_, isEnvelope := change.Of(v)
	rows := [][]string{nil}
	if isEnvelope {
		rows = [][]string{{beforeRow}, {afterRow}}
	}
	for _, f := range l.named {
		column := f.in(v)
		_, exists := treeAt(v, column)
		hasRow := len(column) > 1 && (column[0] == beforeRow || column[0] == afterRow)
		if hasRow {
			column = column[1:]
		}
		if needsBothRows := isEnvelope && hasRow && f.hides; !needsBothRows && (exists || isEnvelope && hasRow) {
			continue
		}
		for _, row := range rows {
			if path := pathInAnyCase(v, slices.Concat(row, column)); path != nil && !l.names(v, path) {
				missed = append(missed, missedColumn{l, f, v, path})
			}
		}
	}
	return missed
}

// pathInAnyCase returns nil if there is no such field, or if it is null.
func pathInAnyCase(v data.Value, path []string) []string {
	tree := v.Tree
	for i, step := range path {
		members, _ := tree.(data.Object)
		at := index(members, step)
		if at < 0 {
			at = slices.IndexFunc(members, func(m data.Member) bool { return strings.EqualFold(m.Name, step) })
		}
		if at < 0 || members[at].Value == nil {
			return nil
		}
		path[i], tree = members[at].Name, members[at].Value
	}
	return path
}

// names reports whether l names the field at path, or one that contains it.
func (l *link) names(v data.Value, path []string) bool {
	return slices.ContainsFunc(l.named, func(f namedField) bool {
		named := f.in(v)
		return len(named) <= len(path) && slices.Equal(named, path[:len(named)])
	})
}

// isHiddenIn takes the result of the chain, whose other links may have hidden the column before or after this one.
func (m missedColumn) isHiddenIn(result data.Value, links []link) bool {
	path := m.path
	if row := unwrappedRow(m.in, result); row != "" && row == path[0] {
		path = path[1:]
	}
	was, _ := treeAt(m.in, m.path)
	is, _ := treeAt(result, path)
	_, isEnvelope := change.Of(m.in)
	masks := func(l link) bool { return l.role == masksValue && l.names(m.in, m.path) } // a pattern need not match
	return !sameTree(was, is) || isEnvelope && slices.ContainsFunc(links, masks)
}

func (m missedColumn) warnUnlessHidden(result data.Value, links []link) {
	if !m.named.hides || !m.isHiddenIn(result, links) {
		m.by.warn(fmt.Sprintf("it names %.100q, and so has missed the field %.100q: name that exactly. A captured column is before.NAME and "+
			"after.NAME until Unwrap has run, and NAME from then on", m.named.name, strings.Join(m.path, ".")))
	}
}
