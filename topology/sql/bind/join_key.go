package bind

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// equation is a condition of a join that equates an expression over its left side with one over its right.
type equation struct{ left, right syntax.Expr }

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
	r.plain, r.first = false, cmp.Or(r.first, j.right.first)
	looksUp := j.op.Lookup || j.op.AsOf != nil || j.right.first == nil && !j.padsLeft()
	switch {
	case r.changes && j.right.changes:
		r.key, r.window = b.joinedTableKey(j)
		return r
	case r.changes || j.right.changes && !looksUp:
		return record{changes: true, first: r.first, origin: r.origin}
	case !looksUp && r.time != nil && j.right.time != nil:
		r.time = call(j.Pos, "GREATEST", r.time, j.right.time)
	}
	if equations := j.equations(j.condition); equations != nil && b.continuous {
		r.key = []keyPart{b.equatedKey(j, equations[0])}
	}
	return r
}

// equatedKey returns the key part that an equation gives to the joined rows.
func (b *binder) equatedKey(j *join, e equation) keyPart {
	part := keyPart{expr: j.either(e.left, e.right), unnamed: j.op.Kind == rel.Full}
	left, right := b.typeOf(e.left), b.typeOf(e.right)
	common, _ := b.exprScope().Common(left, right)
	if !j.padsLeft() && left.Equal(common) {
		part.equal = []int{b.id(e.left)}
		for _, earlier := range j.left.key {
			if slices.Contains(earlier.equal, b.id(e.left)) {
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
	switch {
	// With a further condition, a FULL JOIN can have an unmatched row of each side under one key.
	case sameKey && (j.op.Kind != rel.Full || len(rel.Conjuncts(j.condition)) == len(left)):
		return mapped(left, func(i int) keyPart { return b.equatedKey(j, equations[i]) }), nil
	case right != nil && !j.padsLeft():
		return j.left.key, j.left.window
	case left != nil && !j.padsRight():
		return j.right.key, j.right.window
	case j.op.Kind == rel.Inner && j.left.key != nil && j.right.key != nil && j.right.window == nil:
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
