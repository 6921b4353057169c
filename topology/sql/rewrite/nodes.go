package rewrite

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// These functions build nodes, and never change a given one. Since columns are positions, a node that gets other inputs
// must have its references renumbered, and its own output moves too. So such functions also return at: the new position
// of each column that the caller knows. A rule usually adds columns below a node, calls widened, and restores the old
// layout with selected(node, at):
//
//	Join inner where #0 = #2        Project #0, #1, #3                selected
//	  Scan s: a, b                    Join inner where #0 = #3        widened; at is 0, 1, 3
//	  Scan u: a                 →       Project a, b, b + 1           computed
//	                                      Scan s: a, b
//	                                    Scan u: a
//
// withInputs, filter, selected and computed return the given node if they have nothing to add. Callers compare pointers
// to learn whether anything has changed, and pruning merges the projections that pile up.

// above returns a node with one input.
func above(input *rel.Node, op rel.Op, columns []row.Column) *rel.Node {
	return &rel.Node{Op: op, Inputs: []*rel.Node{input}, Columns: columns, Pos: input.Pos}
}

// withInputs returns n over inputs with the same columns as its own.
func withInputs(n *rel.Node, inputs ...*rel.Node) *rel.Node {
	if slices.Equal(inputs, n.Inputs) {
		return n
	}
	return edited(n, func(n *rel.Node) { n.Inputs = inputs })
}

func filter(n *rel.Node, conditions ...syntax.Expr) *rel.Node {
	if len(conditions) == 0 {
		return n
	}
	f := above(n, &rel.Filter{Condition: rel.And(conditions...)}, n.Columns)
	f.Pos = conditions[0].Position()
	return f
}

func join(kind rel.JoinKind, left, right *rel.Node, conditions ...syntax.Expr) *rel.Node {
	op := &rel.Join{Kind: kind, Condition: rel.And(conditions...)}
	n := &rel.Node{Op: op, Inputs: []*rel.Node{left, right}, Pos: right.Pos}
	n.Columns = passedColumns(n)
	return n
}

// passedColumns returns the input columns with which n's output begins. The rest of the output is what n computes.
func passedColumns(n *rel.Node) []row.Column {
	switch op := n.Op.(type) {
	case *rel.Project, *rel.Aggregate, *rel.Union, *rel.Recursive:
		return nil
	case *rel.Join:
		if op.Kind == rel.Semi || op.Kind == rel.Anti {
			return n.Inputs[0].Columns
		}
	}
	return rel.InputColumns(n)
}

// rewired returns n over other inputs. moved has the new position of each input column, or -1. at has those of n's output columns.
func rewired(n *rel.Node, inputs []*rel.Node, moved []int) (_ *rel.Node, at []int) {
	c := rel.MapColumns(n, inputs, func(column int) int { return moved[column] })
	before := len(passedColumns(n))
	passed := passedColumns(c)
	c.Columns = slices.Concat(passed, n.Columns[before:])
	return c, slices.Concat(moved[:before], sequence(len(passed), len(c.Columns)))
}

// widened is rewired for inputs that have gained columns at their ends.
func widened(n *rel.Node, inputs ...*rel.Node) (_ *rel.Node, at []int) {
	var moved []int
	first := 0
	for i, input := range inputs {
		moved = append(moved, sequence(first, first+width(n.Inputs[i]))...)
		first += width(input)
	}
	return rewired(n, inputs, moved)
}

// selected returns these columns of n.
func selected(n *rel.Node, columns []int) *rel.Node {
	if slices.Equal(columns, sequence(0, width(n))) {
		return n
	}
	return above(n, &rel.Project{Exprs: refs(n, columns)}, picked(n.Columns, columns))
}

// distinct returns the distinct values of these columns of n.
func distinct(n *rel.Node, columns []int) *rel.Node {
	return above(n, &rel.Aggregate{GroupBy: columns}, picked(n.Columns, columns))
}

// computed returns n with a column for each expression, and the positions of those. It adds the missing ones at the end.
func (r *rewriter) computed(n *rel.Node, list ...syntax.Expr) (_ *rel.Node, at []int) {
	exprs := refs(n, sequence(0, width(n)))
	columns := slices.Clone(n.Columns)
	for _, e := range list {
		ref, isRef := e.(*rel.Ref)
		if exists := isRef && ref.Type.Equal(columns[ref.Column].Type); exists {
			at = append(at, ref.Column)
			continue
		}
		at = append(at, len(exprs))
		exprs = append(exprs, e)
		columns = append(columns, row.Column{Type: r.typeOf(e)})
	}
	if len(exprs) == width(n) {
		return n, at
	}
	return above(n, &rel.Project{Exprs: exprs}, columns), at
}

func width(n *rel.Node) int { return len(n.Columns) }

func ref(n *rel.Node, column int) syntax.Expr {
	return &rel.Ref{Pos: n.Pos, Column: column, Type: n.Columns[column].Type, Name: n.Columns[column].Name}
}

func refs(n *rel.Node, columns []int) []syntax.Expr {
	return mapped(columns, func(column int) syntax.Expr { return ref(n, column) })
}

// sequence returns the numbers in [from, to).
func sequence(from, to int) []int {
	all := make([]int, to-from)
	for i := range all {
		all[i] = from + i
	}
	return all
}

func picked[T any](all []T, indexes []int) []T {
	return mapped(indexes, func(i int) T { return all[i] })
}

func mapped[T, U any](all []T, convert func(T) U) (result []U) {
	result = slices.Grow(result, len(all))
	for _, entry := range all {
		result = append(result, convert(entry))
	}
	return result
}

// edited returns a shallow copy that edit has changed.
func edited[T any](original *T, edit func(*T)) *T {
	c := *original
	edit(&c)
	return &c
}

func is[T any](v any) bool {
	_, ok := v.(T)
	return ok
}
