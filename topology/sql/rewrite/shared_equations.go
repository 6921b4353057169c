package rewrite

import (
	"maps"
	"math"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// An equation that all branches of an OR share is moved out of it, so that it can become a join key. What the branches ask of one input
// alone is repeated as a condition, which filter pushdown moves into that input to keep its state small:
//
//	Join inner where s.a = u.a AND s.b = 1 AND u.b = 1           Join inner where s.a = u.a
//	              OR u.a = s.a AND s.b = 2 AND u.b = 2                        AND (s.b = 1 AND u.b = 1 OR s.b = 2 AND u.b = 2)
//	  Scan s                                                 →     Filter s.b = 1 OR s.b = 2
//	  Scan u                                                         Scan s
//	                                                               Filter u.b = 1 OR u.b = 2
//	                                                                 Scan u
//
// Conditions are compared by their text, and the operands of an equation in either order.
//
// Special cases:
//   - An OR without a shared equation stays as it is, and so does a volatile one, whose parts must not be repeated or
//     reordered.
//   - An equation that may fail takes along the shared conditions before it. They may be its guards, as in d <> 0 AND x
//     / d = k.
//   - Only conditions that cannot fail are repeated for an input, because there they are evaluated without their guards.
//   - An input gets no condition if some branch asks nothing of it, since that branch may accept any of its rows.

// conditionID is equal for conditions that are written alike. op is empty except for an equation, whose operands x and
// y are sorted.
type conditionID struct{ op, x, y string }

// withSharedEquations rewrites the conditions on a join whose right input begins at the column middle.
func (r *rewriter) withSharedEquations(conditions []syntax.Expr, middle int) (all []syntax.Expr) {
	for _, e := range conditions {
		shared, branches := r.factor(e)
		if shared == nil {
			all = append(all, e)
			continue
		}
		all = slices.Concat(all, shared, disjunction(branches))
		for _, side := range [][2]int{{0, middle}, {middle, math.MaxInt}} {
			within := func(e syntax.Expr) bool { return readsOnly(e, side[0], side[1]) }
			if _, others := split(slices.Concat(branches...), within); others == nil {
				continue // the OR itself moves to that side
			}
			all = append(all, disjunction(mapped(branches, func(branch []syntax.Expr) []syntax.Expr {
				own, _ := split(branch, func(e syntax.Expr) bool { return within(e) && r.cannotFail(e) })
				return own
			}))...)
		}
	}
	return all
}

// factor returns the equations that all branches of an OR have, with their guards, and the other conjuncts of each branch.
func (r *rewriter) factor(e syntax.Expr) (shared []syntax.Expr, branches [][]syntax.Expr) {
	if !isOr(e) || r.volatile(e) || !r.chargeCopy(e) {
		return nil, nil
	}
	var common map[conditionID]bool // what all branches so far have
	syntax.Walk(e, func(part syntax.Expr) bool {
		if isOr(part) {
			return true
		}
		isFirst := branches == nil
		branch := r.factoredConjuncts(part)
		own := map[conditionID]bool{}
		for _, c := range branch {
			id, ok := conjunctID(c)
			if inAllBranches := ok && (isFirst || common[id]); inAllBranches {
				own[id] = true
			}
		}
		common = own
		branches = append(branches, branch)
		return false
	})
	r.keepEquationsAndGuards(common, branches[0])
	missing := maps.Clone(common) // from shared, which gets each once, in the order of the first branch
	for i, branch := range branches {
		branches[i] = slices.DeleteFunc(branch, func(c syntax.Expr) bool {
			id, _ := conjunctID(c)
			if missing[id] {
				shared = append(shared, c)
				missing[id] = false
			}
			return common[id]
		})
	}
	return shared, branches
}

// factoredConjuncts splits a branch at its ANDs, and factors the ORs within it.
func (r *rewriter) factoredConjuncts(branch syntax.Expr) (all []syntax.Expr) {
	for _, e := range rel.Conjuncts(branch) {
		if shared, branches := r.factor(e); shared != nil {
			all = append(append(all, shared...), disjunction(branches)...)
		} else {
			all = append(all, e)
		}
	}
	return all
}

// keepEquationsAndGuards removes the other conjuncts from common. A guard precedes an equation that may fail, as in d <> 0 AND x / d = k.
func (r *rewriter) keepEquationsAndGuards(common map[conditionID]bool, branch []syntax.Expr) {
	laterMayFail := false
	for _, c := range slices.Backward(branch) {
		if id, isEquation := equationID(c); isEquation {
			if !laterMayFail && common[id] {
				laterMayFail = !r.cannotFail(c)
			}
		} else if !laterMayFail {
			id, _ := conjunctID(c)
			delete(common, id)
		}
	}
}

// conjunctID is equationID for any condition without a subquery.
func conjunctID(e syntax.Expr) (id conditionID, ok bool) {
	if id, ok = equationID(e); ok || has[*rel.Subplan](e) {
		return id, ok
	}
	return conditionID{x: syntax.Text(e, nil)}, true
}

// equationID identifies an equation between columns by its operator and its operands, in either order.
func equationID(e syntax.Expr) (id conditionID, ok bool) {
	b, _, ok := asEquality(e)
	equatesColumns := ok && has[*rel.Ref](b.X) && has[*rel.Ref](b.Y)
	if !equatesColumns || has[*rel.Subplan](e) {
		return id, false
	}
	x := syntax.Text(b.X, nil)
	y := syntax.Text(b.Y, nil)
	return conditionID{op: b.Op, x: min(x, y), y: max(x, y)}, true
}

// cannotFail reports whether e only compares columns and constants, so that it needs no condition before it as a guard.
func (r *rewriter) cannotFail(e syntax.Expr) bool {
	e, _ = withoutNot(e)
	onlyTests := comparisons(e) != nil || is[*syntax.In](e) || is[*syntax.IsNull](e) || is[*rel.Ref](e)
	if !onlyTests {
		return false
	}
	computes := func(part syntax.Expr) bool { return part != e && !is[*rel.Ref](part) && has[syntax.Extension](part) }
	return r.stable(e) && !some(e, computes)
}

func isOr(e syntax.Expr) bool {
	b, ok := e.(*syntax.Binary)
	return ok && b.Op == "OR"
}

// disjunction returns the OR of the branches as a list of one condition, or of none if an empty branch makes it true.
func disjunction(branches [][]syntax.Expr) []syntax.Expr {
	if slices.ContainsFunc(branches, func(branch []syntax.Expr) bool { return len(branch) == 0 }) {
		return nil
	}
	if len(branches) == 1 {
		return []syntax.Expr{rel.And(branches[0]...)}
	}
	half := (len(branches) + 1) / 2 // for a tree of logarithmic depth
	return []syntax.Expr{binary(disjunction(branches[:half])[0], "OR", disjunction(branches[half:])[0])}
}
