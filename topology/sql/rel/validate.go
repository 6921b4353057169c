package rel

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Validate checks the structure that backends rely on: the numbers of inputs and columns, the range of each index, and the settings
// of operators. The types of expressions are checked when they are compiled.
func (p *Plan) Validate() (err error) {
	if p.Root == nil || p.Visible < 0 || p.Visible > len(p.Root.Columns) {
		return errors.New("the plan lacks its visible columns")
	}
	if p.Dialect != "" && p.Dialect != syntax.KSQL && p.Dialect != syntax.Postgres {
		return fmt.Errorf("there is no dialect %q", p.Dialect)
	}
	Walk(p.Root, func(n *Node) bool {
		if fault := p.faultOf(n); fault != "" && err == nil {
			err = fmt.Errorf("the %T at %d:%d has %s", n.Op, n.Pos.Line, n.Pos.Column, fault)
		}
		return err == nil
	})
	if err == nil && outerArgs(p.Root, map[*Node]int{}) > 0 {
		return errors.New("the plan refers to a value that no enclosing query has")
	}
	return err
}

func (p *Plan) faultOf(n *Node) string {
	inputs := 1
	switch n.Op.(type) {
	case *Scan, *Values, *WorkingTable:
		inputs = 0
	case *Join, *Recursive:
		inputs = 2
	case *Union:
		inputs = max(1, len(n.Inputs))
	}
	switch width := len(InputColumns(n)); {
	case len(n.Inputs) != inputs:
		return "the wrong number of inputs"
	case !within(width, ColumnsRead(n)...):
		return "a reference to a column that its input lacks"
	case !validOperator(n, width):
		return "settings that are invalid, or do not fit its columns"
	}
	valid := true
	for _, e := range Expressions(n) {
		syntax.Walk(e, func(e syntax.Expr) bool {
			valid = valid && p.validExpression(e)
			return valid
		})
	}
	return when(!valid, "a malformed expression")
}

func within(count int, indexes ...int) bool {
	return !slices.ContainsFunc(indexes, func(i int) bool { return i < 0 || i >= count })
}

func validOperator(n *Node, in int) bool {
	out := len(n.Columns)
	switch op := n.Op.(type) {
	case *Scan:
		return out == len(op.Fields) && within(len(op.Source.Fields()), op.Fields...)
	case *Values:
		return !slices.ContainsFunc(op.Rows, func(r row.Row) bool { return len(r) != out }) &&
			!slices.ContainsFunc(op.Exprs, func(r []syntax.Expr) bool { return len(r) != out })
	case *Project:
		return out == len(op.Exprs)
	case *Unnest:
		return len(op.Calls) > 0 && out >= in+len(op.Calls)
	case *Union, *Recursive, *WorkingTable:
		return !slices.ContainsFunc(n.Inputs, func(input *Node) bool { return len(input.Columns) != out })
	case *Window:
		return out == in+2 && op.SizeMs > 0 && op.AdvanceMs >= 0
	case *Aggregate:
		return out == len(op.GroupBy)+len(op.Calls)
	case *Join:
		return validJoin(op, n.Inputs[0].Columns, n.Inputs[1].Columns, out)
	case *Rank:
		if op.Numbered {
			in++
		}
		return out == in && min(op.Offset, op.Limit, op.Offset+op.Limit) >= 0 && IsRanking(op.Function)
	case *Over:
		return out == in+len(op.Calls) && !slices.ContainsFunc(op.Calls, func(c *syntax.Call) bool { return c.Over == nil })
	}
	return out == in
}

// IsRanking reports whether a function's name in upper case is one that Rank can have.
func IsRanking(function string) bool {
	return function == "ROW_NUMBER" || function == "RANK" || function == "DENSE_RANK"
}

func validJoin(j *Join, left, right []row.Column, out int) bool {
	for _, k := range j.Keys {
		if !within(len(left), k.Left) || !within(len(right), k.Right) || !left[k.Left].Type.Equal(right[k.Right].Type) {
			return false
		}
	}
	if b := j.Bounds; b != nil && (!within(len(left), b.Left) || !within(len(right), b.Right)) || j.AsOf != nil && *j.AsOf >= len(left) {
		return false
	}
	switch j.Kind {
	case Semi, Anti:
		return out == len(left)
	case Inner, Left, Right, Full:
		return out == len(left)+len(right)
	}
	return false
}

func (p *Plan) validExpression(e syntax.Expr) bool {
	switch e := e.(type) {
	case *Outer:
		return e.Arg >= 0 && e.Arg < unbound
	case *Subplan:
		return e.Kind == syntax.ExistsSubquery || len(e.Root.Columns) > 0 && (e.Kind == syntax.ScalarSubquery || e.Kind == syntax.ArraySubquery)
	case *syntax.Parameter:
		return within(len(p.Parameters), e.Number-1)
	case *syntax.Literal:
		return !e.Value.Set || e.Value.Text != "" || e.Type.Kind != row.Decimal && e.Type.Kind != row.Numeric
	case *syntax.Construct:
		return e.Kind == row.Array || e.Kind == row.Map && len(e.Parts)%2 == 0 || e.Kind == row.Struct && len(e.Names) == len(e.Parts)
	}
	return true
}

// unbound is what outerArgs returns if a subquery or a lateral join lacks an argument.
const unbound = math.MaxInt32

// outerArgs returns how many values n needs from its enclosing query.
func outerArgs(n *Node, known map[*Node]int) int {
	count, ok := known[n]
	if ok {
		return count
	}
	bound := func(inner *Node, args []syntax.Expr) {
		if outerArgs(inner, known) > len(args) {
			count = unbound
		}
	}
	for _, e := range Expressions(n) {
		syntax.Walk(e, func(e syntax.Expr) bool {
			switch e := e.(type) {
			case *Outer:
				count = max(count, e.Arg+1)
			case *Subplan:
				bound(e.Root, e.Args)
			}
			return true
		})
	}
	for i, input := range n.Inputs {
		if j, ok := n.Op.(*Join); ok && i == 1 && j.Lateral != nil {
			bound(input, j.Lateral)
		} else {
			count = max(count, outerArgs(input, known))
		}
	}
	known[n] = count
	return count
}
