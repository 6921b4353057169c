package bind

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The result of a join may be written to a topic, so the binder derives what its records are (record.go), and their key:
//
//	left      right                                    result
//	table     table                                    a table, with the key of joinedTableKey
//	stream    stream                                   a stream, keyed by the first equation of ON, at the later of the two times
//	stream    a table that is looked up, or VALUES     a stream, keyed by the first equation of ON, at the left time
//	any other pair                                     a table without a key
//
// A table's key must be unique and without NULL. Take orders (key id) JOIN customers (key id) ON orders.customer =
// customers.id. The equations cover the key of customers, so each order has at most one partner, and the key is
// orders.id. With RIGHT JOIN there is none, since orders.id is NULL for a customer without orders.
//
// Special cases:
//   - A stream whose ON has no equation keeps the key of its left side.
//   - If the equations pair the two keys, either side gives the key. For a FULL JOIN it is the COALESCE of both, which
//     has no name.
//   - If they cover neither key, an inner join is keyed by both keys together.
//   - The key of a windowed table includes the start of its window. A record has one window, so that of the right side
//     cannot be added.
//   - A statement that is not continuous writes no records, and gets no keys.

// equation is a condition of a join that equates an expression over its left side with one over its right.
type equation struct{ left, right syntax.Expr }

// equations lists those among the operands of a condition's ANDs, in the order written.
func (j *join) equations(condition syntax.Expr) []equation {
	reads := func(e syntax.Expr, side *from) bool {
		used := variablesIn(e)
		return used != nil && !slices.ContainsFunc(used, func(v *variable) bool { return !side.has(v.column) })
	}
	switch e, _ := condition.(*syntax.Binary); {
	case e == nil:
	case e.Op == "AND":
		return append(j.equations(e.X), j.equations(e.Y)...)
	case e.Op == "=" && reads(e.X, j.left) && reads(e.Y, j.right):
		return []equation{{e.X, e.Y}}
	case e.Op == "=" && reads(e.Y, j.left) && reads(e.X, j.right):
		return []equation{{e.Y, e.X}}
	}
	return nil
}

// joinedRecord returns the record of a join. A stream is keyed by the first equation.
func (b *binder) joinedRecord(j *join) record {
	r := j.left.record
	r.plain = false
	r.first = cmp.Or(r.first, j.right.first)
	rightHasNoSource := j.right.first == nil // such as VALUES
	looksUp := j.op.Lookup || j.op.AsOf != nil || rightHasNoSource && !j.padsLeft()
	retracts := r.changes || j.right.changes && !looksUp
	bothHaveTimes := r.time != nil && j.right.time != nil
	switch {
	case r.changes && j.right.changes:
		r.key, r.window = b.joinedTableKey(j)
		return r
	case retracts:
		return record{changes: true, first: r.first, origin: r.origin}
	case !looksUp && bothHaveTimes:
		r.time = call(j.Pos, "GREATEST", r.time, j.right.time)
	}
	if equations := j.equations(j.condition); equations != nil && b.continuous {
		r.key = []keyPart{b.equatedKey(j, equations[0])}
	}
	return r
}

// equatedKey returns the key part that an equation gives to the joined rows. With ON l.a = r.b, a SELECT of either
// column selects the key, unless that column may be padded or has a narrower type.
func (b *binder) equatedKey(j *join, e equation) keyPart {
	part := keyPart{expr: j.either(e.left, e.right), unnamed: j.op.Kind == rel.Full}
	left := b.typeOf(e.left)
	right := b.typeOf(e.right)
	common, _ := b.exprScope().Common(left, right)
	if !j.padsLeft() && left.Equal(common) {
		part.equal = []int{b.id(e.left)}
		for _, earlier := range j.left.key {
			if slices.Contains(earlier.equal, b.id(e.left)) { // a chain of joins on one key
				part.equal = append(part.equal, earlier.equal...)
			}
		}
	}
	if !j.padsRight() && right.Equal(common) {
		part.equal = append(part.equal, b.id(e.right))
	}
	return part
}

// joinedTableKey returns a key without NULLs that is unique among the joined rows of two tables, or nil.
func (b *binder) joinedTableKey(j *join) ([]keyPart, *window) {
	if !b.continuous {
		return nil, nil
	}
	equations := j.equations(j.condition)
	left := b.equationsOfKey(j.left.record, mapped(equations, func(e equation) syntax.Expr { return e.left }))
	right := b.equationsOfKey(j.right.record, mapped(equations, func(e equation) syntax.Expr { return e.right }))
	windowed := j.left.window != nil || j.right.window != nil
	sameKey := left != nil && !windowed && slices.Equal(slices.Sorted(slices.Values(left)), slices.Sorted(slices.Values(right)))
	// With a further condition, a FULL JOIN can have an unmatched row of each side under one key.
	mayRepeatKey := j.op.Kind == rel.Full && len(rel.Conjuncts(j.condition)) != len(left)
	keysCombine := j.left.key != nil && j.right.key != nil && j.right.window == nil
	switch {
	case sameKey && !mayRepeatKey:
		return mapped(left, func(i int) keyPart { return b.equatedKey(j, equations[i]) }), nil
	case right != nil && !j.padsLeft(): // each left row has at most one partner
		return j.left.key, j.left.window
	case left != nil && !j.padsRight():
		return j.right.key, j.right.window
	case j.op.Kind == rel.Inner && keysCombine:
		return slices.Concat(j.left.key, j.right.key), j.left.window
	}
	return nil, nil
}

// equationsOfKey returns, for each part of a table's key and its window, its index in equated. It is nil if a part is missing.
func (b *binder) equationsOfKey(r record, equated []syntax.Expr) []int {
	parts := r.key
	if r.window != nil && parts != nil {
		parts = append(slices.Clip(parts), keyPart{expr: r.window.start})
	}
	found := mapped(parts, func(p keyPart) int {
		return slices.IndexFunc(equated, func(e syntax.Expr) bool { return b.id(e) == b.id(p.expr) || slices.Contains(p.equal, b.id(e)) })
	})
	if slices.Contains(found, -1) {
		return nil
	}
	return found
}
