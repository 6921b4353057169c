package statements

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// outdated returns how an input of a query has changed since the query was planned, as in "table orders has another key", or "".
func (c *catalog) outdated(q *query) string {
	uses := q.columnUses()
	for _, was := range q.Inputs {
		now := c.sources[fold(was.Name)]
		if now == nil || !q.reads(was.Name) || !now.materialized() && !isCaptured(was) && now.Table == was.Table { // see addKey
			continue
		}
		if !q.Materialized {
			was = withAddedLabels(was, now.Source)
		}
		if why := difference(was, now.Source, func(column string) bool { return uses(was.Name, column) }); why != "" {
			return now.called() + " " + why
		}
	}
	return c.replacedPlainView(q)
}

func (c *catalog) replacedPlainView(q *query) string {
	for _, name := range slices.Sorted(maps.Keys(q.Views)) {
		if v := c.sources[fold(name)]; v != nil && v.plainView() && v.View.Digest != q.Views[name] {
			return v.called() + " was replaced"
		}
	}
	return ""
}

// outdated is that of the catalog, computed once for each query.
func (l *lineage) outdated(q *query) string {
	why, ok := l.changes.Load(q)
	if !ok {
		why, _ = l.changes.LoadOrStore(q, l.of.outdated(q))
	}
	return why.(string)
}

// difference returns why a reader of some columns of a source cannot go on with its new definition, or "".
func difference(was, now sql.Source, used func(column string) bool) string {
	switch {
	case was.Topic != now.Topic:
		return "has another topic"
	case keyNames(was) != keyNames(now):
		return "has another key"
	}
	for _, c := range was.Columns {
		switch next, ok := columnNamed(now, c.Name); {
		case ok && sameType(c.Type, next.Type) && sameUnit(was, now, c.Name), !c.Key && !used(c.Name):
		case ok:
			return "has another type for column " + syntax.QuoteName(c.Name)
		default:
			return "has lost column " + syntax.QuoteName(c.Name)
		}
	}
	return ""
}

// sameType ignores the precision of times, which a stored query keeps.
func sameType(a, b row.Type) bool {
	coarse := func(t row.Type) row.Type {
		t.Micros, t.RoundTo = false, 0
		return t
	}
	return a.Identical(b) || expr.MapScalars(a, coarse).Identical(expr.MapScalars(b, coarse))
}

// withAddedLabels gives the enums of a source the labels that they have gained. A plan without them stays right: it reads such a value,
// and reports a failed expression if it needs its order.
func withAddedLabels(was, now sql.Source) sql.Source {
	was.Columns = slices.Clone(was.Columns)
	for i, c := range was.Columns {
		next, _ := columnNamed(now, c.Name)
		if c.Type.Rules == nil || next.Type.Rules == nil {
			continue
		}
		fewer := next.Type
		fewer.Rules = new(*fewer.Rules)
		fewer.Rules.Labels = slices.DeleteFunc(slices.Clone(fewer.Rules.Labels), func(label string) bool {
			return !slices.Contains(c.Type.Rules.Labels, label)
		})
		if fewer.Identical(c.Type) {
			was.Columns[i].Type = next.Type
		}
	}
	return was
}

// columnUses returns a test of whether the query reads a column. It decodes the plan at its first call; without one, all are read.
func (q *query) columnUses() func(source, column string) bool {
	used := sync.OnceValue(func() map[[2]string]bool {
		stored, err := q.inflated()
		if err != nil {
			return nil
		}
		all := map[[2]string]bool{}
		rel.Walk(stored.Plan.Root, func(n *rel.Node) bool {
			if scan, ok := n.Op.(*rel.Scan); ok {
				fields := scan.Source.Fields()
				for i, f := range fields {
					if slices.Contains(scan.Fields, i) || strings.EqualFold(f.Name, scan.Source.Timestamp) {
						all[[2]string{scan.Source.Name, f.Name}] = true
					}
				}
			}
			return true
		})
		return all
	})
	return func(source, column string) bool { return used() == nil || used()[[2]string{source, column}] }
}

// repeats reports whether a candidate defines the same materialized view as a stored query. Plans are not compared, so a script that is
// run again keeps the view although a later release would plan it differently.
func (n *candidate) repeats(old *query) bool {
	if !n.Materialized || !old.Materialized || !maps.Equal(n.Views, old.Views) {
		return false
	}
	is, err := n.made().statement()
	was, errOld := old.made().statement()
	usedBefore, usedNow := old.columnUses(), n.columnUses()
	sameInput := func(a, b sql.Source) bool {
		if difference(a, b, func(column string) bool { return usedBefore(a.Name, column) }) != "" ||
			slices.ContainsFunc(b.Columns, func(c sql.Column) bool { return !hasColumn(a, c.Name) && usedNow(b.Name, c.Name) }) {
			return false
		}
		if a.Hashed = b.Hashed; a.ValueFormat != "DELIMITED" {
			a.Columns = b.Columns
		}
		return reflect.DeepEqual(a, b)
	}
	sameProperty := func(a, b syntax.Property) bool {
		return strings.EqualFold(a.Name.Text, b.Name.Text) && a.Value == b.Value
	}
	return cmp.Or(err, errOld) == nil && is.Query.Text == was.Query.Text && slices.EqualFunc(is.With, was.With, sameProperty) &&
		slices.EqualFunc(visibleColumns(n.Sink), visibleColumns(old.Sink), func(a, b sql.Column) bool { return a.Name == b.Name }) &&
		slices.EqualFunc(old.Inputs, n.Inputs, sameInput)
}

// keep makes a candidate the stored query that it repeats.
func (n *candidate) keep(old *query) {
	kept := *old
	kept.Statement, kept.Settings, kept.owner, kept.Caveat = n.Statement, n.Settings, n.owner, ""
	n.query = kept
}
