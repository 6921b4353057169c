package bind

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var joinKinds = map[syntax.JoinKind]rel.JoinKind{
	syntax.InnerJoin: rel.Inner, syntax.CrossJoin: rel.Inner,
	syntax.LeftJoin: rel.Left, syntax.RightJoin: rel.Right, syntax.FullJoin: rel.Full,
}

// join is a join that is being bound.
type join struct {
	*syntax.JoinedTable
	op          *rel.Join
	left, right *from
	condition   syntax.Expr // resolved; may be nil
}

func (j *join) padsLeft() bool { return j.op.Kind == rel.Right || j.op.Kind == rel.Full }

func (j *join) padsRight() bool { return j.op.Kind == rel.Left || j.op.Kind == rel.Full }

func (b *binder) join(item *syntax.JoinedTable, outer, lateral *scope) *from {
	j := &join{JoinedTable: item, op: &rel.Join{Kind: joinKinds[item.Kind]}, left: b.fromItem(item.Left, outer, lateral)}
	if b.failed() {
		return j.left
	}
	lateral = &scope{parent: lateral, from: j.left, clause: clause{name: "FROM"}}
	unnested := b.rightSide(j, outer, lateral)
	if b.failed() {
		return j.left
	}
	f := &from{
		table:     &table{columns: slices.Concat(j.left.columns, j.right.columns)},
		relations: b.bothRelations(j), fields: slices.Concat(j.left.fields, j.right.fields),
	}
	j.condition = b.condition(item.On, &scope{parent: outer, from: f}, clause{name: "ON"})
	merged := b.using(j)
	if unnested {
		f.table, f.record = j.right.table, j.left.repeated()
		if !isTrue(j.condition) {
			f.table = b.filter(f.table, j.condition)
		}
	} else {
		b.joinTables(j, f, lateral)
	}
	b.merge(f, merged)
	if item.Alias.Name.Text != "" {
		return b.named(f, syntax.Name{}, item.Alias)
	}
	return f
}

func isTrue(condition syntax.Expr) bool {
	l, ok := condition.(*syntax.Literal)
	return condition == nil || ok && l.Type.Kind == row.Boolean && l.Value.True()
}

// rightSide binds j.right. It reports true if that is a function which is already applied to the left rows.
func (b *binder) rightSide(j *join, outer, lateral *scope) (unnested bool) {
	switch item := j.Right.(type) {
	case *syntax.TableFunction:
		f := b.tableFunction(item, lateral)
		always := isTrue(j.On) && j.Using == nil && !j.Natural
		correlated := slices.ContainsFunc(variablesIn(f.exprs...), func(v *variable) bool { return j.left.has(v.column) })
		if j.Before == nil && (always && !j.padsLeft() || correlated && j.op.Kind == rel.Inner) {
			j.right = f.after(j.left.table, j.padsRight())
			return true
		}
		j.right = f.after(b.oneRow(item.Pos), false)
	case *syntax.TableRef:
		if j.right = b.tableRef(item, outer); item.AsOf != nil {
			b.temporal(j, item.AsOf, lateral)
		}
	default:
		j.right = b.fromItem(item, outer, lateral)
	}
	return false
}

// temporal binds FOR SYSTEM_TIME AS OF.
func (b *binder) temporal(j *join, time syntax.Expr, left *scope) {
	if scan, ok := j.right.node.Op.(*rel.Scan); !ok || !scan.Source.Table || j.padsLeft() {
		b.refuse(featureNotSupported, time.Position(),
			"FOR SYSTEM_TIME AS OF is for a table or a materialized view after JOIN or LEFT JOIN")
	}
	if c, ok := time.(*syntax.Call); ok && c.Name.Matches("proctime") && len(c.Args) == 0 {
		j.op.Lookup = true
		return
	}
	j.op.AsOf = new(b.timeColumn(j.left, b.expression(time, left, clause{name: "AS OF"}), "AS OF"))
}

// timeColumn makes a time a column of f, and returns its index.
func (b *binder) timeColumn(f *from, time syntax.Expr, what string) int {
	if t := b.typeOf(time); t.Kind != row.Timestamp && t.Kind != row.BigInt {
		b.refuse(datatypeMismatch, time.Position(), "%s takes a TIMESTAMP or a BIGINT of milliseconds, and this is %s", what, t)
	}
	t, columns := b.extend(f.table, time)
	f.table = t
	return t.place(columns[0])
}

func (b *binder) bothRelations(j *join) []*relation {
	b.spend(len(j.left.relations) * len(j.right.relations))
	for _, r := range j.right.relations {
		for _, l := range j.left.relations {
			apart := l.schema != "" && r.schema != "" && l.schema != r.schema
			if !apart && r.name.Text != "" && (l.name.Text == r.name.Text || !b.postgres() && strings.EqualFold(l.name.Text, r.name.Text)) {
				b.refuse(duplicateAlias, r.name.Pos, "%s is named twice; give each an alias of its own", syntax.QuoteName(r.name.Text))
			}
			l.nullable = l.nullable || j.padsLeft()
		}
		r.nullable = r.nullable || j.padsRight()
	}
	return slices.Concat(j.left.relations, j.right.relations)
}

// joinTables sets the operator and the record of f.
func (b *binder) joinTables(j *join, f *from, lateral *scope) {
	var args []syntax.Expr
	if slices.ContainsFunc(j.right.free, func(use outerUse) bool { return j.left.has(use.column) }) {
		if args = j.right.arguments(lateral); j.padsLeft() {
			b.refuse(invalidColumnReference, j.Pos,
				"the right side of a RIGHT or FULL JOIN cannot refer to the left; write JOIN or LEFT JOIN")
		}
	} else if b.records {
		b.ksqlJoin(j)
	}
	if j.Before != nil {
		b.within(j)
	}
	f.record = b.joinedRecord(j)
	n := b.build(j.Pos, j.left.table, j.right.table)
	j.op.Condition, j.op.Lateral = n.expr(j.condition), mapped(args, n.expr)
	f.table = n.finish(j.op, j.left.columns, j.right.columns)
}

// mergedColumn is a column of USING.
type mergedColumn struct {
	left, right field
	value       syntax.Expr
}

// using sets the condition of USING or NATURAL.
func (b *binder) using(j *join) (merged []mergedColumn) {
	names := j.Using
	if j.Natural {
		for _, f := range j.left.fields {
			n := syntax.Name{Text: f.name, Pos: j.Pos}
			if found := b.fieldsNamed(n, j.right.fields); !f.pseudo && found != nil && !found[0].pseudo {
				names = append(names, n)
			}
		}
	}
	var equations []syntax.Expr
	for _, n := range names {
		left, right := b.fieldsNamed(n, j.left.fields), b.fieldsNamed(n, j.right.fields)
		switch {
		case left == nil || right == nil:
			b.refuse(undefinedColumn, n.Pos, "USING needs a column %s on both sides; write ON", syntax.QuoteName(n.Text))
		case len(left) > 1 || len(right) > 1:
			b.refuse(ambiguousColumn, n.Pos, "one side of the join has several columns %s; write ON", syntax.QuoteName(n.Text))
		case slices.ContainsFunc(merged, func(m mergedColumn) bool { return m.left == left[0] }):
			b.refuse(duplicateColumn, n.Pos, "USING names %s twice", syntax.QuoteName(n.Text))
		}
		if b.failed() {
			return nil
		}
		pair := []syntax.Expr{left[0].at(n.Pos, nil), right[0].at(n.Pos, nil)}
		equations = append(equations, binary(pair[0], "=", pair[1]))
		b.unify(datatypeMismatch, "USING", pair)
		merged = append(merged, mergedColumn{left[0], right[0], j.either(pair[0], pair[1])})
	}
	if merged != nil {
		j.condition = rel.And(equations...)
	}
	return merged
}

// either returns the value that two equated expressions have in every joined row, padded ones included.
func (j *join) either(left, right syntax.Expr) syntax.Expr {
	switch j.op.Kind {
	case rel.Full:
		return call(j.Pos, "COALESCE", left, right)
	case rel.Right:
		return right
	}
	return left
}

// merge puts the columns of USING first, in place of those of both sides.
func (b *binder) merge(f *from, merged []mergedColumn) {
	t, columns := b.extend(f.table, mapped(merged, func(m mergedColumn) syntax.Expr { return m.value })...)
	var first []field
	replaced := map[field]bool{}
	for i, m := range merged {
		first = append(first, field{name: m.left.name, column: columns[i]})
		replaced[m.left], replaced[m.right] = true, true
		for k, part := range f.key {
			if part.unnamed && b.id(part.expr) == b.id(m.value) {
				f.key[k] = keyPart{expr: first[i].at(t.node.Pos, nil)}
			}
		}
	}
	f.table, f.fields = t, append(first, slices.DeleteFunc(f.fields, func(f field) bool { return replaced[f] })...)
}
