package rel

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Plan is a bound query.
type Plan struct {
	Root    *Node
	Dialect syntax.Dialect
	// Visible is how many columns of Root the user selected. The others identify rows, or are only written to a record's key.
	Visible    int
	Parameters []row.Type // of $1, $2 and so on
	Emit       syntax.Emit
	Times      expr.Precision
}

// Node is an operator with its inputs.
type Node struct {
	Op      Op
	Inputs  []*Node
	Columns []row.Column // of its output
	Pos     syntax.Pos
}

// Op is a pointer to one of this package's operator types. Its expressions refer to the columns of all inputs, side by side.
type Op interface{ operator() }

// Scan reads all rows of a stream, or the current rows of a table.
type Scan struct {
	Source source.Source
	Fields []int // for each output column, its index in Source.Fields
}

// Values is a list of rows: Rows, followed by those that Exprs compute. SELECT without FROM reads one row without columns.
type Values struct {
	Rows  []row.Row
	Exprs [][]syntax.Expr
}

// Project computes one expression for each output column.
type Project struct{ Exprs []syntax.Expr }

// Filter keeps the rows for which Condition is true.
type Filter struct{ Condition syntax.Expr }

// Unnest repeats each row for the results of set-returning functions, which advance together; shorter ones are padded with NULL.
// Output: the input, the columns of each call, and with Ordinality a BIGINT that counts from 1.
type Unnest struct {
	Calls      []*syntax.Call
	Ordinality bool
	Outer      bool // a row without results is kept once
}

// Union is UNION ALL of inputs with equal column types. The other set operations are built from it and Aggregate.
type Union struct{}

// Recursive is WITH RECURSIVE. It returns the rows of its first input, and then evaluates the second until that has no new rows.
type Recursive struct {
	ID       int
	Distinct bool
}

// WorkingTable reads the rows from the previous round of the enclosing Recursive with this ID.
type WorkingTable struct{ ID int }

// Window repeats each row for the time windows that it belongs to, and drops it if its time is NULL. Output: the input, then the
// window's start and end, with the type of the time column.
type Window struct {
	Time                        int // a TIMESTAMP, or a BIGINT of milliseconds
	SizeMs, AdvanceMs, OffsetMs int64
	// Session makes SizeMs the largest gap between rows with equal PartitionBy. A session ends that long after its last row, or in
	// ksqlDB's WINDOW clause at its last row.
	Session, EndsAtLastRow bool
	PartitionBy            []int
	GraceMs, RetentionMs   *int64 // nil: not written
}

// Aggregate groups rows, with NULL equal to NULL. Output: the GroupBy columns, then a column for each call.
type Aggregate struct {
	GroupBy []int
	Calls   []*syntax.Call
	// KSQL skips and counts rows with a NULL in GroupBy, and returns no row for an empty input without GroupBy.
	KSQL bool
}

// JoinKind says which rows a join returns.
type JoinKind string

// The kinds of joins. Semi and Anti return only the left columns, the others those of both inputs.
const (
	Inner JoinKind = "inner"
	Left  JoinKind = "left"
	Right JoinKind = "right"
	Full  JoinKind = "full"
	Semi  JoinKind = "semi"
	Anti  JoinKind = "anti"
)

// Join combines the pairs of rows that satisfy Keys, Bounds and Condition.
type Join struct {
	Kind      JoinKind
	Keys      []JoinKey
	Bounds    *TimeBounds // may be nil
	Condition syntax.Expr // may be nil

	// Lookup joins each left row once, with the right input as it is then. Later changes of that input retract nothing.
	Lookup bool
	// AsOf is the left column with the time of FOR SYSTEM_TIME AS OF, or nil. The right input is a Scan of a table.
	AsOf *int
	// Lateral is evaluated for each left row, and gives the values of the right input's Outer expressions. nil: those keep their meaning.
	Lateral []syntax.Expr
}

// JoinKey is an equation between columns of equal types. Each index counts within its own input.
type JoinKey struct {
	Left, Right int
	NullEqual   bool // IS NOT DISTINCT FROM
}

// TimeBounds requires LowMs <= right time - left time <= HighMs. Each index counts within its own input.
type TimeBounds struct {
	Left, Right   int
	LowMs, HighMs int64
	GraceMs       *int64 // nil: not written
}

// SortKey is one column of an order.
type SortKey struct {
	Column                 int
	Descending, NullsFirst bool
}

// Rank keeps the rows of each partition whose rank is above Offset and at most Offset + Limit. Output: the input, and with Numbered
// the rank as a BIGINT.
type Rank struct {
	Function      string // ROW_NUMBER, RANK or DENSE_RANK
	PartitionBy   []int
	OrderBy       []SortKey
	Offset, Limit int64
	Numbered      bool
}

// Over computes window functions. Output: the input, then a column for each call. Of a call's Over only Frame is set.
type Over struct {
	PartitionBy []int
	OrderBy     []SortKey
	Calls       []*syntax.Call
}

// Sort orders rows. Project, Filter, Unnest and Limit keep that order.
type Sort struct{ OrderBy []SortKey }

// Limit skips Offset rows and returns at most Count. Both are BIGINTs that read no column; nil or NULL means none.
type Limit struct{ Count, Offset syntax.Expr }

func (*Scan) operator()         {}
func (*Values) operator()       {}
func (*Project) operator()      {}
func (*Filter) operator()       {}
func (*Unnest) operator()       {}
func (*Union) operator()        {}
func (*Recursive) operator()    {}
func (*WorkingTable) operator() {}
func (*Window) operator()       {}
func (*Aggregate) operator()    {}
func (*Join) operator()         {}
func (*Rank) operator()         {}
func (*Over) operator()         {}
func (*Sort) operator()         {}
func (*Limit) operator()        {}
