package bind

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A join is bound in four steps: its left side; its right side, which may see the left one (LATERAL); ON or USING,
// which see both; and last the operator. USING then merges each pair of columns into one. For l (k, x) FULL JOIN r (k,
// y) USING (k):
//
//	Project l.k, l.x, r.k, r.y, COALESCE(l.k, r.k) AS k
//	  Join full where l.k = r.k
//	    Scan l
//	    Scan r
//
// The bare name k now means the merged column, and * is k, x, y. l.k and r.k still mean the columns of the sides. The
// condition stays whole; package rewrite finds its keys.
//
// Special cases:
//   - A function on the right, as in FROM l, unnest(l.list), is applied to each left row, which needs no join and so no
//     state. rightSide says when that is possible.
//   - Any other right side that reads the left one makes the join lateral. RIGHT and FULL JOIN refuse that: an
//     unmatched right row has no left row to be computed from.
//   - FOR SYSTEM_TIME AS OF proctime() is a lookup of the table's current rows. Any other time makes a temporal join.
//   - In the dialect ksql, a stream looks up a table without being told to (ksqlJoin).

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
	// outer has the names of enclosing queries, and lateral also those of earlier items of this FROM.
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
	if unnested { // the right side's table has the left columns too
		f.table = j.right.table
		f.record = j.left.repeated()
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

// isTrue reports whether a condition is absent or the literal TRUE.
func isTrue(condition syntax.Expr) bool {
	l, ok := condition.(*syntax.Literal)
	isLiteralTrue := ok && l.Type.Kind == row.Boolean && l.Value.True()
	return condition == nil || isLiteralTrue
}

// rightSide binds j.right. It reports true if that is a function which is already applied to the left rows.
func (b *binder) rightSide(j *join, outer, lateral *scope) (unnested bool) {
	switch item := j.Right.(type) {
	case *syntax.TableFunction:
		f := b.tableFunction(item, lateral)
		unconditional := isTrue(j.On) && j.Using == nil && !j.Natural
		correlated := slices.ContainsFunc(variablesIn(f.exprs...), func(v *variable) bool { return j.left.has(v.column) })
		// Without a condition, an Unnest can pad a left row that has no results. With one, only an inner join can test it
		// afterwards, and a function that does not read the left side is better computed once, and joined by keys.
		keepsAllResults := unconditional && !j.padsLeft()
		filtersResults := correlated && j.op.Kind == rel.Inner
		hasWithin := j.Before != nil
		if !hasWithin && (keepsAllResults || filtersResults) {
			j.right = f.after(j.left.table, j.padsRight())
			return true
		}
		j.right = f.after(b.oneRow(item.Pos), false)
	case *syntax.TableRef:
		j.right = b.tableRef(item, outer)
		if item.AsOf != nil {
			b.temporal(j, item.AsOf, lateral)
		}
	default:
		j.right = b.fromItem(item, outer, lateral)
	}
	return false
}

// temporal binds FOR SYSTEM_TIME AS OF.
func (b *binder) temporal(j *join, time syntax.Expr, left *scope) {
	scan, isScan := j.right.node.Op.(*rel.Scan)
	isStoredTable := isScan && scan.Source.Table // only its topic has the versions
	if !isStoredTable || j.padsLeft() {
		b.refuse(featureNotSupported, time.Position(),
			"FOR SYSTEM_TIME AS OF is for a table or a materialized view after JOIN or LEFT JOIN")
	}
	c, isCall := time.(*syntax.Call)
	if isProcessingTime := isCall && c.Name.Matches("proctime") && len(c.Args) == 0; isProcessingTime {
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

// bothRelations returns the relations of both sides, and marks those that the join may pad. It refuses a name that both
// sides have.
func (b *binder) bothRelations(j *join) []*relation {
	b.spend(len(j.left.relations) * len(j.right.relations))
	for _, r := range j.right.relations {
		for _, l := range j.left.relations {
			differInSchema := l.schema != "" && r.schema != "" && l.schema != r.schema
			if !differInSchema && b.sameRelationName(l.name.Text, r.name.Text) {
				b.refuse(duplicateAlias, r.name.Pos, "%s is named twice; give each an alias of its own", syntax.QuoteName(r.name.Text))
			}
			l.nullable = l.nullable || j.padsLeft()
		}
		r.nullable = r.nullable || j.padsRight()
	}
	return slices.Concat(j.left.relations, j.right.relations)
}

// sameRelationName ignores case in the dialect ksql, where aliases keep theirs. Subqueries without an alias have no
// name, and never clash.
func (b *binder) sameRelationName(x, y string) bool {
	if b.postgres() {
		return y != "" && x == y
	}
	return y != "" && strings.EqualFold(x, y)
}

// joinTables sets the operator and the record of f.
func (b *binder) joinTables(j *join, f *from, lateral *scope) {
	var args []syntax.Expr
	isLateral := slices.ContainsFunc(j.right.free, func(use outerUse) bool { return j.left.has(use.column) })
	if isLateral {
		args = j.right.arguments(lateral)
		if j.padsLeft() {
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
	j.op.Condition = n.expr(j.condition)
	j.op.Lateral = mapped(args, n.expr)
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
			found := b.fieldsNamed(n, j.right.fields)
			// Every source has pseudocolumns such as ROWTIME, which must not become a part of the condition.
			if declaredOnBothSides := !f.pseudo && found != nil && !found[0].pseudo; declaredOnBothSides {
				names = append(names, n)
			}
		}
	}
	var equations []syntax.Expr
	for _, n := range names {
		left := b.fieldsNamed(n, j.left.fields)
		right := b.fieldsNamed(n, j.right.fields)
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
		b.unify(datatypeMismatch, "USING", pair) // converts pair for the merged column; the equation keeps the bare columns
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
		replaced[m.left] = true
		replaced[m.right] = true
		for k, part := range f.key {
			if part.unnamed && b.id(part.expr) == b.id(m.value) { // USING has given the key of a FULL JOIN a name
				f.key[k] = keyPart{expr: first[i].at(t.node.Pos, nil)}
			}
		}
	}
	f.table = t
	f.fields = append(first, slices.DeleteFunc(f.fields, func(f field) bool { return replaced[f] })...)
}
