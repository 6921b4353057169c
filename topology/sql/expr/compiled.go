package expr

import (
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Compiled is an expression that is ready to run. Eval is safe for concurrent use, and does not change the row.
type Compiled struct {
	Type     row.Type
	Eval     func(row.Row) row.Value
	Constant bool // Eval ignores the row, which may be nil

	origin   *origin        // set by Bind
	quoted   bool           // it is a quoted literal
	inferred func(row.Type) // set by Untyped
}

// origin is the source of a Compiled.
type origin struct {
	e       syntax.Expr
	scope   Scope
	rowless bool // it refers to no column, but may not be Constant: it may fail, read the clock, or call a user-defined function
}

// Column returns the expression that reads one slot of a row.
func Column(slot int, t row.Type) Compiled {
	return Compiled{Type: t, Eval: func(r row.Row) row.Value { return r[slot] }}
}

// Scope resolves the names in an expression.
type Scope struct {
	// Resolve is called for every node, top-down, before the node is bound. If it returns ok or an error, the node is not bound
	// further. It must resolve every *syntax.ColumnRef. nil means that there are no columns.
	Resolve func(e syntax.Expr) (c Compiled, ok bool, err error)

	// Failed is called when an expression fails for a row, and so is NULL. why is a constant without row data. It is called
	// concurrently. It may be nil.
	Failed func(at syntax.Pos, why string)
	// QuotesTexts lets the reason of a failed cast quote its text after all, for a statement whose error only a reader of the rows gets.
	//
	// Unstable: it is for the engine.
	QuotesTexts bool

	// Inexact is called with a warning when a comparison or a function may differ from that of a type's database. certain is false
	// during binding if that depends on the values; it is then called again for each such value. With nil, a value that its type's
	// declaration does not know is reported to Failed.
	Inexact func(warning string, certain bool)
	// Misread is for a continuous query, which has no Inexact. It gets the warnings of pgtext.Misreading for the texts that are cast, without
	// a position, like other doubts about a record. It may be nil.
	Misread func(at syntax.Pos, warning string)
	// MisreadConstant gets those warnings for the constants that are read during binding, possibly several times. It may be nil.
	//
	// Unstable: it is for the engine.
	MisreadConstant func(warning string)

	// Literal is called when a string constant is read as a value of a type by PostgreSQL's rules, possibly several times. It may be nil.
	//
	// Unstable: it is for the engine.
	Literal func(at syntax.Pos, text string, t row.Type, v row.Value)

	// Functions are the user-defined functions.
	Functions []Function
	// Builds is called for each expression that counts against the budget of a Metered row. It may be nil.
	Builds func()
	// Origin is used by aggregates that depend on the order of rows. nil means that rows arrive in partition order.
	Origin func() Origin

	// Dialect selects the meaning of operators, casts and functions where the dialects differ. The zero Dialect is KSQL with
	// only the functions of release 0.2.0, so that a node of that release accepts the same.
	Dialect syntax.Dialect
	// Now returns the value of now() in milliseconds. It is called for each evaluation. nil means the clock.
	Now func() int64
	// Zone is the session's time zone, which only PostgreSQL's functions and casts use. nil means UTC.
	Zone *time.Location
	// Times is the precision of computed times.
	Times Precision

	// Interrupted is polled during binding and long evaluations. Its error unwinds the stack, so both must run within Interruptible or
	// an entry point that says so, such as batch.Run. It is called concurrently. It may be nil.
	Interrupted checkpoint.Check
	// Tasks are those of a continuous query, which take turns with large rows. It may be nil.
	Tasks *checkpoint.Tasks
	// Memory is shared by the expressions of a query. With nil, each expression has its own.
	Memory *PlanMemory
	// Workspace is nil unless one goroutine binds and evaluates the expressions.
	Workspace *Workspace
}

// Aggregate is a compiled call of an aggregate. Its state is Width values, initially NULL. The state is stored, so its meaning
// never changes. Its functions are safe for concurrent use on different states.
type Aggregate struct {
	Type   row.Type
	Width  int
	Add    func(state, in row.Row)
	Remove func(state, in row.Row) // nil if it cannot retract a row
	Result func(state row.Row) row.Value
	Merge  func(state, later row.Row) // adds the rows of another state, which it does not change

	// Add and Remove are Inputs, which evaluates Filter and Args, followed by AddArgs or RemoveArgs.
	Args                []Compiled
	Filter              Compiled
	AddArgs, RemoveArgs func(state, args row.Row)

	Distinct bool       // the caller must pass equal arguments only once
	OrderBy  []SortTerm // the caller must pass the rows in this order
	// Best, if set, is an order whose first row alone gives the result. So a sorted store can stand in for Remove.
	Best []SortTerm
	// Holistic means that the state holds all arguments. Beyond MaxCollectedBytes it fails; a Collector has no such limit.
	Holistic bool

	accumulator *accumulator
}
