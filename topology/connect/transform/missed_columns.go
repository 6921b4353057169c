package transform

// A transform passes over a field that a record lacks, since a topic or a source may have several kinds of records. So a name that nearly
// fits a column succeeds, and leaves the column as it is. That is a warning:
//
//	email          in an envelope, which has before.email and after.email
//	after.email    in a row that is unwrapped already
//	EMAIL          in a mask or a list of fields, if the column is email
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
	use fieldUse
}

// fieldUse is what a transform does with a field that it names.
type fieldUse uint8

const (
	changesField fieldUse = iota
	hidesField            // it masks or removes it
	keepsField            // and removes all others
)

// namedFieldsOf takes settings that have passed the transform's New.
func namedFieldsOf(kind string, c connect.Config, assignments []assignment) (all []namedField) {
	add := func(use fieldUse, names ...string) {
		fields, _ := fieldsOf(c, "", names...)
		for _, f := range fields {
			all = append(all, namedField{f, use})
		}
	}
	switch kind {
	case maskField.name + "$Value", maskPattern.name + "$Value":
		add(hidesField, c.List("fields")...)
	case replaceField.name + "$Value":
		add(hidesField, slices.Concat(c.List("exclude"), c.List("blacklist"))...)
		add(keepsField, slices.Concat(c.List("include"), c.List("whitelist"))...)
		add(changesField, firstOfPairs(c.List("renames"))...)
	default:
		for _, a := range assignments {
			if isCopy := a.from != nil; !isCopy { // a copy may be meant to lift a column out of its row
				all = append(all, namedField{a.to, changesField})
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
	path  []string   // there
	now   []string   // in the record's value after the steps so far; nil once it is gone
	tree  any        // its value unless a step deals with it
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
		if needsBothRows := isEnvelope && hasRow && f.use == hidesField; !needsBothRows && (exists || isEnvelope && hasRow) {
			continue
		}
		for _, row := range rows {
			if path := filledPath(v, slices.Concat(row, column), f.use != changesField); path != nil && !l.names(v, path, f.use) {
				tree, _ := treeAt(v, path)
				missed = append(missed, missedColumn{l, f, v, path, path, tree})
			}
		}
	}
	return missed
}

// filledPath returns a path as v spells it, or nil if there is no such field or it is null.
func filledPath(v data.Value, path []string, inAnyCase bool) []string {
	tree := v.Tree
	for i, step := range path {
		members, _ := tree.(data.Object)
		at := index(members, step)
		if at < 0 && inAnyCase {
			at = slices.IndexFunc(members, func(m data.Member) bool { return strings.EqualFold(m.Name, step) })
		}
		if at < 0 || members[at].Value == nil {
			return nil
		}
		path[i], tree = members[at].Name, members[at].Value
	}
	return path
}

// names reports whether l names the field at path, or one that contains it, for a use.
func (l *link) names(v data.Value, path []string, use fieldUse) bool {
	return slices.ContainsFunc(l.named, func(f namedField) bool {
		named := f.in(v)
		return f.use == use && len(named) <= len(path) && slices.Equal(named, path[:len(named)])
	})
}

// follow takes the column through the step of l, which has made is of was.
func (m *missedColumn) follow(was, is data.Value, l *link) {
	searchesAllFields := l.role == masksValue && l.masked != nil && len(l.named) == 0
	switch {
	case m.now == nil:
	case searchesAllFields: // what it masks by chance does not make up for the miss
		if before, _ := treeAt(was, m.now); sameTree(before, m.tree) {
			m.tree, _ = treeAt(is, m.now)
		}
	case l.moves != nil:
		m.now = l.moves(was, m.now)
	case len(m.now) > 1 && unwrappedRow(was, is) == m.now[0]:
		m.now = m.now[1:]
	}
}

// hasPassed takes the result of the chain, whose other links may have dealt with the column before or after this one.
func (m *missedColumn) hasPassed(result data.Value, links []link) bool {
	was := m.tree
	is, _ := treeAt(result, m.now)
	_, isEnvelope := change.Of(m.in)
	masks := func(l link) bool { return l.role == masksValue && l.names(m.in, m.path, hidesField) } // a pattern need not match
	isMasked := isEnvelope && m.named.use == hidesField && slices.ContainsFunc(links, masks)
	wantsCast := slices.ContainsFunc(m.by.assignments, func(a assignment) bool { return a.reads && !m.by.isExpr })
	isOnlyCast := !wantsCast && textOf(was) != "" && textOf(was) == textOf(is)
	return m.now != nil && (sameTree(was, is) || isOnlyCast) && !isMasked
}

// end warns if the chain has dropped a column that it should keep, or has left another one unchanged.
func (m *missedColumn) end(result data.Value, links []link) {
	if m.named.use == keepsField || m.hasPassed(result, links) {
		m.by.warn(fmt.Sprintf("it names %.100q, and so has missed the field %.100q: name the column exactly, with its case. Before "+
			"Unwrap, a captured column is before.NAME and after.NAME, and a sink also needs op and source",
			m.named.name, strings.Join(m.path, ".")))
	}
}
