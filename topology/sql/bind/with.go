package bind

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// An entry of WITH is not computed once. Its query is bound anew for each reference, in the scope of its definition, so
// each reference has its own columns and can get its own filters. A reference to an entry that is still being bound is
// recursion:
//
//	WITH RECURSIVE w (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM w WHERE n < 3) SELECT n FROM w
//
//	Recursive
//	  Project 1                the left operand is bound first, and gives the columns their types
//	    Values
//	  Project n + 1            then the right one, in which w means the rows of the previous round
//	    Filter n < 3
//	      Working table
//
// Special cases:
//   - Without RECURSIVE, an entry sees only the entries before it. With it, the entry sees all, itself included.
//   - An entry that calls a function such as random() may have only one reference, since each would get other values.
//   - An entry that nothing refers to is bound too, for its errors and the types of its parameters.
//   - An entry may refer to itself only once, only in the right operand of its UNION, and not from a subquery in an
//     expression. These are PostgreSQL's limits: a round sees only the rows of the previous one, and not all rows so
//     far.
//   - Later rounds must not widen a column's type, since the right operand was bound for the narrower one.

// commonTable is an entry of WITH. It is bound anew for each reference.
type commonTable struct {
	syntax.CommonTable
	scope   *scope
	records bool // as in mode

	uses    int
	open    bool          // its query is being bound
	working *workingTable // set while its recursive term is being bound
}

// workingTable is what the name of a recursive query stands for within it.
type workingTable struct {
	id         int // of its rel.Recursive
	subqueries int // mode.subqueries at the definition; a reference with another count is within a subquery
	columns    []row.Column
	used       bool
}

// with returns the scope that has the entries of WITH.
func (b *binder) with(entries []syntax.CommonTable, outer *scope) *scope {
	if len(entries) == 0 {
		return outer
	}
	s := &scope{parent: outer}
	seen := map[string]bool{}
	b.spend(len(entries))
	for _, entry := range entries {
		c := &commonTable{CommonTable: entry, scope: s, records: b.records}
		c.Name.Text = b.spelling(c.Name)
		if seen[c.Name.Text] {
			b.refuse(duplicateAlias, c.Name.Pos, "WITH defines %s twice", syntax.QuoteName(c.Name.Text))
		}
		if !c.Recursive {
			c.scope = &scope{parent: outer, with: s.with}
		}
		s.with = append(s.with, c)
		seen[c.Name.Text] = true
	}
	return s
}

// checkUnused binds the entries that nothing refers to, for their errors and their parameters. It goes backwards, since
// a later entry may be the only reference to an earlier one.
func (b *binder) checkUnused(entries []*commonTable) {
	for _, c := range slices.Backward(entries) {
		if c.uses == 0 && !b.failed() {
			b.inline(c, c.Name.Pos)
		}
	}
}

// commonTableNamed returns nil if there is none.
func (b *binder) commonTableNamed(n syntax.Name, s *scope) *commonTable {
	for ; s != nil; s = s.parent {
		if found := matching(b, n, s.with, func(c *commonTable) string { return c.Name.Text }); found != nil {
			return found[0]
		}
	}
	return nil
}

// inline binds a reference to an entry of WITH.
func (b *binder) inline(c *commonTable, pos syntax.Pos) (r *result) {
	if c.open {
		r = b.selfReference(c, pos)
	} else {
		outer := b.mode
		volatile := b.volatile
		b.records = c.records
		c.open = true
		r = b.typed(b.query(c.Query, c.scope, c))
		b.mode = outer
		c.open = false
		c.uses++
		if hasVolatileCall := b.volatile > volatile; hasVolatileCall && c.uses > 1 {
			b.refuse(featureNotSupported, pos, "%s has random values, which would differ between its references; refer to it once",
				syntax.QuoteName(c.Name.Text))
		}
	}
	return b.renamed(r, c.Name, mapped(c.Columns, b.spelling))
}

// renamed gives the first columns of a result other names.
func (b *binder) renamed(r *result, of syntax.Name, names []string) *result {
	b.checkColumnNames(of, len(names), len(r.names))
	r.names = slices.Clone(r.names)
	copy(r.names, names)
	return r
}

func (b *binder) checkColumnNames(of syntax.Name, names, columns int) {
	if names > columns {
		b.refuse(invalidColumnReference, of.Pos, "there are %d names for the %d columns of %s", names, columns, syntax.QuoteName(of.Text))
	}
}

// selfReference binds a reference to c within its own query.
func (b *binder) selfReference(c *commonTable, pos syntax.Pos) *result {
	w := c.working
	inRecursiveTerm := w != nil && w.subqueries == b.subqueries
	if !inRecursiveTerm || w.used {
		b.refuse(invalidRecursion, pos, "%s may refer to itself only once, in the FROM after its last UNION", syntax.QuoteName(c.Name.Text))
		return b.placeholder()
	}
	w.used = true
	return &result{
		table:  b.build(pos).finish(&rel.WorkingTable{ID: w.id}, b.newColumns(w.columns)),
		record: record{changes: true},
		names:  mapped(w.columns, func(c row.Column) string { return c.Name }),
	}
}

// recursive binds the UNION that defines c, which is an ordinary one if it does not refer to c.
func (b *binder) recursive(op *syntax.SetOperation, s *scope, c *commonTable) *result {
	if !c.Recursive {
		return b.setOperation(op, s)
	}
	first := b.body(op.Left, s, nil)
	b.serial++
	w := &workingTable{id: b.serial, subqueries: b.subqueries}
	for i, name := range first.names {
		t := first.columns[i].typ
		if t.Kind == row.Unknown {
			t = typeText
		} else if t.Kind == row.Decimal && b.postgres() { // the type of a literal such as 1.0 is too narrow for later rounds
			t = row.Of(row.Numeric)
		}
		w.columns = append(w.columns, row.Column{Name: name, Type: t})
	}
	c.working = w
	next := b.body(op.Right, s, nil)
	c.working = nil
	if !w.used || !b.sameWidth(op, first, next) {
		return b.combine(op, []*result{first, next})
	}
	columns := b.newColumns(w.columns)
	var initial, later []syntax.Expr
	for i, to := range columns {
		pair := []syntax.Expr{to.at(op.Pos), b.value(next, i)}
		if t := b.unify(datatypeMismatch, "UNION", pair); !t.Equal(to.typ) {
			b.refuse(datatypeMismatch, b.value(first, i).Position(),
				"this column is %s, but %s in later rounds; write CAST(… AS %[2]s)", to.typ, t)
		}
		initial = append(initial, b.cast(b.value(first, i), to.typ))
		later = append(later, b.cast(pair[1], to.typ))
	}
	n := b.build(op.Pos, b.project(first.table, columns, initial), b.project(next.table, columns, later))
	return &result{table: n.finish(&rel.Recursive{ID: w.id, Distinct: !op.All}, columns), record: record{changes: true}, names: first.names}
}
