package rewrite

// An equation that all branches of an OR share is moved out of it, so that it can become a join key. What the branches ask of one input
// alone is repeated as a filter, which keeps that input's state small:
//
//	(a.k = b.k AND a.x = 1 AND b.y = 1) OR (b.k = a.k AND a.x = 2 AND b.y = 2)
//	→ a.k = b.k AND (a.x = 1 AND b.y = 1 OR a.x = 2 AND b.y = 2) AND (a.x = 1 OR a.x = 2) AND (b.y = 1 OR b.y = 2)

import (
	"maps"
	"math"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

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
	if !isOr(e) || r.volatile(e) || !r.afford(e) {
		return nil, nil
	}
	var common map[[3]string]bool
	syntax.Walk(e, func(part syntax.Expr) bool {
		if isOr(part) {
			return true
		}
		branch, own := r.factoredConjuncts(part), map[[3]string]bool{}
		for _, c := range branch {
			if id, ok := conjunctID(c); ok && (branches == nil || common[id]) {
				own[id] = true
			}
		}
		common, branches = own, append(branches, branch)
		return false
	})
	r.keepEquationsAndGuards(common, branches[0])
	missing := maps.Clone(common)
	for i, branch := range branches {
		branches[i] = slices.DeleteFunc(branch, func(c syntax.Expr) bool {
			id, _ := conjunctID(c)
			if missing[id] {
				shared, missing[id] = append(shared, c), false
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
func (r *rewriter) keepEquationsAndGuards(common map[[3]string]bool, branch []syntax.Expr) {
	guards := false
	for _, c := range slices.Backward(branch) {
		if id, ok := equationID(c); ok {
			guards = guards || common[id] && !r.cannotFail(c)
		} else if id, _ = conjunctID(c); !guards {
			delete(common, id)
		}
	}
}

// conjunctID is equationID for any condition without a subquery.
func conjunctID(e syntax.Expr) (id [3]string, ok bool) {
	if id, ok = equationID(e); ok || has[*rel.Subplan](e) {
		return id, ok
	}
	return [3]string{"", syntax.Text(e, nil)}, true
}

// equationID identifies an equation between columns by its operator and its operands, in either order.
func equationID(e syntax.Expr) (id [3]string, ok bool) {
	inner, negated := withoutNot(e)
	b, ok := inner.(*syntax.Binary)
	equates := ok && (negated && b.Op == distinctFrom || !negated && b.Op == "=")
	if !equates || !has[*rel.Ref](b.X) || !has[*rel.Ref](b.Y) || has[*rel.Subplan](e) {
		return id, false
	}
	x, y := syntax.Text(b.X, nil), syntax.Text(b.Y, nil)
	return [3]string{b.Op, min(x, y), max(x, y)}, true
}

// cannotFail reports whether e only compares columns and constants, so that it needs no condition before it as a guard.
func (r *rewriter) cannotFail(e syntax.Expr) bool {
	e, _ = withoutNot(e)
	if comparisons(e) == nil && !is[*syntax.In](e) && !is[*syntax.IsNull](e) && !is[*rel.Ref](e) {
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
