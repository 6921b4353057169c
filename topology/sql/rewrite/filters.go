package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Filter pushdown walks the plan from its root with a list of conditions. A Filter adds its own to the list, and
// disappears. Any other operator passes on the conditions that have the same effect on its input, and the rest become a
// Filter above it:
//
//	Filter a > 1 AND count > 2           Filter count > 2
//	  Aggregate COUNT(*) by a        →     Aggregate COUNT(*) by a
//	    Scan u                               Filter a > 1
//	                                           Scan u
//
// What passes an operator:
//   - Project: a condition in which the computed columns can be replaced by their expressions (projections.go).
//   - Sort, Union: any without a subquery. Each input of a Union gets a copy.
//   - Unnest, Window: one that reads only the input's columns. None passes a session window, since dropping a row can
//     split a session.
//   - Aggregate, Rank, Over: one that reads only the columns of the groups or partitions, and so drops those whole (but
//     see spelling.go). None passes an Aggregate without GROUP BY, which would still return its row.
//   - Join: see join_filters.go.
//   - Limit, Recursive: none. Other rows would fill the limit, and later rounds need the dropped rows.
//
// Special cases:
//   - A volatile condition passes nothing, since it would be evaluated for other rows, or another number of times.
//   - In a dataflow, a condition with a subquery stays where it is, and becomes a join there. One that reads the clock
//     passes only projections and joins. It retracts rows as they expire, and most operators need more state for an
//     input that retracts.
//   - In a continuous query in the dialect ksql, HAVING stays above its Aggregate, so that the stored groups do not
//     depend on it.
//   - Conditions stop above a node with several readers, since the others need all its rows. A Scan is copied instead.
//   - Once maxCopied is used up, conditions stay where they have arrived.

// pusher is one pass of filter pushdown.
type pusher struct {
	*rewriter
	readers map[*rel.Node]int
	shared  map[*rel.Node]*rel.Node // the result for each node with several readers
}

func (r *rewriter) pushFilters(root *rel.Node) *rel.Node {
	p := pusher{rewriter: r, readers: readers(root), shared: map[*rel.Node]*rel.Node{}}
	return p.pushOwnFilters(root)
}

// pushOwnFilters moves the filters within n, and adds none from above.
func (p *pusher) pushOwnFilters(n *rel.Node) *rel.Node { return p.push(n, nil) }

// push returns the rows of n that satisfy the conditions.
func (p *pusher) push(n *rel.Node, conditions []syntax.Expr) *rel.Node {
	if is[*rel.Scan](n.Op) {
		return filter(new(*n), conditions...) // each reader gets its own, with its own columns
	}
	if p.readers[n] > 1 {
		if p.shared[n] == nil {
			p.shared[n] = p.pushInto(n, nil)
		}
		return filter(p.shared[n], conditions...)
	}
	for _, e := range conditions {
		if !p.chargeCopy(e) {
			return filter(p.pushInto(n, nil), conditions...)
		}
	}
	return p.pushInto(n, conditions)
}

// pushInto is push for conditions that may enter n.
func (p *pusher) pushInto(n *rel.Node, conditions []syntax.Expr) *rel.Node {
	n = mapSubplans(n, p.pushOwnFilters)
	switch op := n.Op.(type) {
	case *rel.Filter:
		// The lower Filter's conditions come first, since they may guard the others, as b <> 0 does for a / b > 1.
		return p.push(n.Inputs[0], slices.Concat(rel.Conjuncts(op.Condition), conditions))
	case *rel.Join:
		return p.pushIntoJoin(n, *op, conditions)
	case *rel.Over:
		n, conditions = p.topN(n, op, conditions) // all conditions on a rank have arrived here
	}
	var below, kept []syntax.Expr
	for _, e := range conditions {
		if moved := p.conditionBelow(n, e); moved != nil {
			below = append(below, moved)
		} else {
			kept = append(kept, e)
		}
	}
	inputs := mapped(n.Inputs, func(input *rel.Node) *rel.Node { return p.push(input, below) })
	return filter(withInputs(n, inputs...), kept...)
}

// conditionBelow returns the condition on n's inputs that has the effect of e on its output, or nil.
func (p *pusher) conditionBelow(n *rel.Node, e syntax.Expr) syntax.Expr {
	if project, ok := n.Op.(*rel.Project); ok && p.movable(e) {
		return p.inline(e, project)
	}
	dropsWholePartitions := func(partitionBy []int) bool {
		return readsAmong(e, partitionBy) && !p.seesSpelling(e)
	}
	passes := false
	switch op := n.Op.(type) {
	case *rel.Sort, *rel.Union:
		passes = !has[*rel.Subplan](e) // it would be repeated, or become a join
		for range n.Inputs[1:] {
			passes = passes && p.chargeCopy(e)
		}
	case *rel.Unnest:
		passes = readsOnly(e, 0, width(n.Inputs[0]))
	case *rel.Window:
		passes = !op.Session && readsOnly(e, 0, width(n.Inputs[0]))
	case *rel.Rank:
		passes = dropsWholePartitions(op.PartitionBy)
	case *rel.Over:
		passes = dropsWholePartitions(op.PartitionBy)
	case *rel.Aggregate:
		readsOnlyGroups := len(op.GroupBy) > 0 && readsOnly(e, 0, len(op.GroupBy))
		passes = !p.ksql && readsOnlyGroups && !p.seesSpelling(e)
		if passes {
			e = rel.MapRefs(e, func(column int) int { return op.GroupBy[column] })
		}
	}
	if !passes || !p.stable(e) {
		return nil
	}
	return e
}

// movable is stable, but allows the clock: rows that expire before a join leave its state.
func (p *pusher) movable(e syntax.Expr) bool {
	becomesJoin := p.dataflow && has[*rel.Subplan](e)
	return !p.volatile(e) && !becomesJoin
}
