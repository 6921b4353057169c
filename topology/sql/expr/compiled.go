package expr

import (
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Compiled is an expression that is ready to run. Eval is safe for concurrent use, and does not change the row.
type Compiled struct {
	Type     row.Type
	Eval     func(row.Row) row.Value
	Constant bool // Eval does not look at the row, which may be nil

	origin *origin // set by Bind
}

// origin is what a Compiled was made of.
type origin struct {
	e       syntax.Expr
	scope   Scope
	rowless bool // it names no column, though it may not be Constant: it fails, asks the clock, or calls a function of the program
}

// Column is the value in one slot of a row.
func Column(slot int, t row.Type) Compiled {
	return Compiled{Type: t, Eval: func(r row.Row) row.Value { return r[slot] }}
}

// Scope is what the names in an expression mean.
type Scope struct {
	// Resolve is asked about every node, from the outside in, before it is bound. Where it answers ok, or an error, the node is done
	// with. It has to answer for every *syntax.ColumnRef. nil: there are no columns.
	Resolve func(e syntax.Expr) (c Compiled, ok bool, err error)

	// Failed is told of an expression that fails for a row, and so is NULL. why is a constant without the row's data. It is called by
	// many goroutines. nil: nobody counts.
	Failed func(at syntax.Pos, why string)

	// Functions are those of the program, beside the built-in ones.
	Functions []Function
	// Builds is told of each expression that counts against the budget of a Metered row. It may be nil.
	Builds func()
	// Origin is asked by an aggregate that depends on the order of rows. nil: they come in the order of their partition.
	Origin func() Origin
}

// Aggregate is a call of an aggregate that is ready to run. Its state is Width values, all NULL at first, which are stored: their
// meaning never changes. Its functions are safe for concurrent use on different states.
type Aggregate struct {
	Type   row.Type
	Width  int
	Add    func(state, in row.Row)
	Remove func(state, in row.Row) // nil: it cannot take a row back
	Result func(state row.Row) row.Value
}
