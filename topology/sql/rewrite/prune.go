package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Pruning removes the columns that nothing reads, so that scans decode less and operators store less. A node may have
// several readers, so it takes two passes over a list in which each node follows its inputs:
//
//  1. Backwards, findNeeds drops the results of a node that no reader needs, and marks what the rest reads of its inputs.
//  2. Forwards, build puts each node over its new inputs, renumbers its references, and merges projections
//     (projections.go).
//
// For SELECT a, n FROM (SELECT a, count(*) n, max(b) FROM s GROUP BY a) g:
//
//	Project a, n                                     Project a, count AS n
//	  Project a, count AS n, max                 →     Aggregate COUNT(*) by a
//	    Aggregate COUNT(*), MAX(b) by a                  Scan s: a
//	      Scan s: a, b, c, at
//
// Special cases:
//   - The columns of GROUP BY stay, since they decide which rows there are. So do those of a Recursive, which its next
//     round reads.
//   - A node can return more than one reader needs: a Filter passes on the column that it tests, and a shared node
//     serves all its readers. An operator that stores its input gets a Project that drops the surplus
//     (needsExactInput).
//   - The batch evaluator keeps a volatile expression even if it is unused, since it may have an effect.
//   - EXISTS needs no column of its subquery. A subquery in an unused column is never built.
//   - An Over that has lost all its calls is removed.

// pruning is the state of one node while unused columns are removed.
type pruning struct {
	needed  []bool // the output columns that some reader uses
	readers int

	trimmed *rel.Node // the node without its unused results, over its old inputs
	kept    []int     // the output columns that trimmed has
	reads   [][]int   // the columns that trimmed needs of each input

	result *rel.Node
	at     []int // the position in result of each output column, or -1
}

type pruner struct {
	*rewriter
	nodes  map[*rel.Node]*pruning
	order  []*rel.Node        // each after those that it reads
	shared map[*rel.Node]bool // the results that have several readers
}

// prune removes the columns that nothing uses, and merges projections.
func (r *rewriter) prune(root *rel.Node) *rel.Node {
	p := &pruner{rewriter: r, nodes: map[*rel.Node]*pruning{}, shared: map[*rel.Node]bool{}}
	p.list(root)
	p.need(root, sequence(0, width(root)))
	for _, n := range slices.Backward(p.order) {
		p.poll()
		p.findNeeds(n, p.nodes[n])
	}
	for _, n := range p.order {
		p.poll()
		p.build(n, p.nodes[n])
	}
	return p.withOnlyColumns(root, sequence(0, width(root)))
}

// list adds n and all nodes below it to order.
func (p *pruner) list(n *rel.Node) {
	if p.nodes[n] != nil {
		return
	}
	p.nodes[n] = &pruning{needed: make([]bool, width(n))}
	for _, child := range children(n) {
		p.list(child)
	}
	p.order = append(p.order, n)
}

// need records one reader of n, which uses these columns.
func (p *pruner) need(n *rel.Node, columns []int) {
	s := p.nodes[n]
	s.readers++
	for _, column := range columns {
		s.needed[column] = true
	}
}

// trueIndexes returns the indexes of the true flags.
func trueIndexes(flags []bool) []int {
	return slices.DeleteFunc(sequence(0, len(flags)), func(i int) bool { return !flags[i] })
}

// findNeeds trims n, all of whose readers have called need, and calls need for its subqueries and inputs.
func (p *pruner) findNeeds(n *rel.Node, s *pruning) {
	if s.readers == 0 { // it belongs to a subquery in an unused column
		return
	}
	s.trimmed, s.kept = p.trim(n, s.needed)
	for _, sub := range rel.Subplans(s.trimmed) {
		if sub.Kind == syntax.ExistsSubquery {
			p.need(sub.Root, nil)
		} else {
			p.need(sub.Root, sequence(0, width(sub.Root)))
		}
	}
	read := make([]bool, len(rel.InputColumns(n)))
	copy(read, s.needed[:len(passedColumns(n))]) // what n only passes on to its readers
	if !isEmptyOver(s.trimmed) {
		for _, column := range rel.ColumnsRead(s.trimmed) {
			read[column] = true
		}
	}
	for _, input := range n.Inputs {
		columns := trueIndexes(read[:width(input)])
		if is[*rel.Union](n.Op) || is[*rel.Recursive](n.Op) {
			columns = s.kept // each input has the layout of the output
		}
		p.need(input, columns)
		s.reads = append(s.reads, columns)
		read = read[width(input):]
	}
}

// trim removes the results of n that are not needed, and returns which output columns remain.
func (p *pruner) trim(n *rel.Node, needed []bool) (_ *rel.Node, kept []int) {
	c := *n
	keep := slices.Clone(needed)
	fixed := width(n) // the leading columns that n cannot drop itself; those that it passes on go if its input drops them
	switch op := n.Op.(type) {
	case *rel.Scan:
		fixed = 0
		c.Op = edited(op, func(op *rel.Scan) { op.Fields = picked(op.Fields, trueIndexes(keep)) })
	case *rel.Project:
		for i, e := range op.Exprs {
			if !keep[i] && !p.dataflow {
				keep[i] = p.volatile(e) // it may have an effect
			}
		}
		fixed = 0
		c.Op = &rel.Project{Exprs: picked(op.Exprs, trueIndexes(keep))}
	case *rel.Union:
		fixed = 0
	case *rel.Aggregate:
		fixed = len(op.GroupBy)
		c.Op = edited(op, func(op *rel.Aggregate) { op.Calls = picked(op.Calls, trueIndexes(keep[fixed:])) })
	case *rel.Over:
		fixed -= len(op.Calls)
		c.Op = edited(op, func(op *rel.Over) { op.Calls = picked(op.Calls, trueIndexes(keep[fixed:])) })
	case *rel.Rank:
		fixed = width(n.Inputs[0])
		c.Op = edited(op, func(op *rel.Rank) { op.Numbered = op.Numbered && keep[fixed] })
	}
	for i := range fixed {
		keep[i] = true
	}
	kept = trueIndexes(keep)
	c.Columns = picked(n.Columns, kept)
	return &c, kept
}

// isEmptyOver reports whether n is an Over that has lost all its calls.
func isEmptyOver(n *rel.Node) bool {
	op, ok := n.Op.(*rel.Over)
	return ok && len(op.Calls) == 0
}

// build sets the result of n, whose inputs and subqueries have theirs.
func (p *pruner) build(n *rel.Node, s *pruning) {
	if s.readers == 0 {
		return
	}
	var inputs []*rel.Node
	var at []int // the new position of each column of the old inputs, side by side, or -1
	first := 0
	for i, old := range n.Inputs {
		input := p.nodes[old].result
		moved := p.nodes[old].at
		if p.needsExactInput(n) {
			input = p.withOnlyColumns(old, s.reads[i])
			moved = positions(width(old), s.reads[i], sequence(0, len(s.reads[i])))
		}
		for _, column := range moved {
			if column >= 0 {
				column += first
			}
			at = append(at, column)
		}
		inputs = append(inputs, input)
		first += width(input)
	}
	if isEmptyOver(s.trimmed) {
		s.result = inputs[0]
	} else {
		whole := mapSubplans(s.trimmed, func(root *rel.Node) *rel.Node { return p.withOnlyColumns(root, trueIndexes(p.nodes[root].needed)) })
		s.result, at = rewired(whole, inputs, at)
		s.result = p.simplified(s.result)
	}
	s.at = positions(width(n), s.kept, at)
	if s.readers > 1 {
		p.shared[s.result] = true
	}
}

// needsExactInput reports whether n stores or repartitions its input rows, or needs them all in one layout.
func (p *pruner) needsExactInput(n *rel.Node) bool {
	switch n.Op.(type) {
	case *rel.Project, *rel.Filter, *rel.Limit, *rel.Unnest:
		return false
	case *rel.Aggregate:
		// The evaluator keeps only the groups. A dataflow repartitions the rows, but makes one operator of a Window and its
		// Aggregate.
		return p.dataflow && !is[*rel.Window](n.Inputs[0].Op)
	}
	return true
}

// positions returns a list of count entries in which from[i] maps to to[i], and all others to -1.
func positions(count int, from, to []int) []int {
	at := slices.Repeat([]int{-1}, count)
	for i, column := range from {
		at[column] = to[i]
	}
	return at
}

// withOnlyColumns returns the result for n with these of its columns and no others.
func (p *pruner) withOnlyColumns(n *rel.Node, columns []int) *rel.Node {
	s := p.nodes[n]
	if narrow := selected(s.result, picked(s.at, columns)); narrow != s.result {
		return p.simplified(narrow)
	}
	return s.result
}

// simplified merges a Project with one below it, and drops it if it changes nothing. A shared one is not merged, since
// its other readers would still compute it.
func (p *pruner) simplified(n *rel.Node) *rel.Node {
	upper, ok := n.Op.(*rel.Project)
	if !ok {
		return n
	}
	if lower, ok := n.Inputs[0].Op.(*rel.Project); ok && !p.shared[n.Inputs[0]] {
		n = p.merged(n, upper, lower)
	}
	if isIdentity(n) {
		return n.Inputs[0]
	}
	return n
}
