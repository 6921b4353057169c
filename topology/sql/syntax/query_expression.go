package syntax

// Parameter is $1, $2 and so on.
type Parameter struct {
	Pos
	Number int
}

// SubqueryKind says how the rows of a subquery become a value.
type SubqueryKind string

// The kinds of subqueries.
const (
	ScalarSubquery SubqueryKind = "scalar" // its only value, or NULL without a row
	ExistsSubquery SubqueryKind = "exists"
	ArraySubquery  SubqueryKind = "array" // its values; rows of several columns are STRUCTs
)

// Subquery is a query within an expression. Walk and Rewrite do not enter it.
type Subquery struct {
	Pos
	Kind  SubqueryKind
	Query *Query
}

// Quantified is x op ANY (array) or x op ALL (array). x IN (SELECT …) is = ANY of an ArraySubquery.
type Quantified struct {
	Pos
	Op       string
	All      bool
	X, Array Expr
}

// Lambda is (a, b) => body, an argument of a function such as TRANSFORM.
type Lambda struct {
	Pos
	Parameters []Name
	Body       Expr
}

// Variable is the use of a parameter of an enclosing Lambda.
type Variable struct {
	Pos
	Name Name
}

// Over is the window of a window function.
type Over struct {
	PartitionBy []Expr
	OrderBy     []Order
	Frame       Frame
}

// Frame selects the rows that a window function sees. The parser fills in the default: RANGE from the first row to the current.
type Frame struct {
	Unit       string // ROWS, RANGE or GROUPS
	Start, End Bound
}

var defaultFrame = Frame{Unit: "RANGE", Start: Bound{Side: -1}}

// Bound is one end of a Frame.
type Bound struct {
	Side   int  // -1: PRECEDING; 0: CURRENT ROW; 1: FOLLOWING
	Offset Expr // nil: UNBOUNDED
}

// Extension is an expression type of another package, such as a planner's resolved column. Walk, Rewrite and Text support it.
type Extension interface {
	Expr
	// Operands returns its child expressions.
	Operands() []Expr
	// WithOperands returns a copy with other children.
	WithOperands(operands []Expr) Expr
	// Format returns its canonical text, given those of its children.
	Format(operands []string) string
}

// valueFunctions are the functions that SQL writes without parentheses.
var valueFunctions = setOf("CURRENT_TIMESTAMP CURRENT_DATE CURRENT_TIME LOCALTIMESTAMP LOCALTIME CURRENT_USER CURRENT_ROLE SESSION_USER " +
	"USER CURRENT_SCHEMA CURRENT_CATALOG")

// ValueFunction returns the call that a word such as CURRENT_DATE or USER means if no column has that name, or else nil.
func ValueFunction(c *ColumnRef) *Call {
	if c.Of.Text != "" || c.Name.Quoted || !valueFunctions[capitals(c.Name.Text)] {
		return nil
	}
	return &Call{Pos: c.Pos, Name: c.Name}
}
