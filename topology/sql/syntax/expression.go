package syntax

import "github.com/millstream-io/millstream/topology/sql/row"

// Expr is an expression: a pointer to one of this package's expression types. Parentheses are not represented.
type Expr interface {
	// Position is where an error in the expression is marked: at its operator, or else at its start.
	Position() Pos
}

// Position implements Expr for the types that embed a Pos.
func (p Pos) Position() Pos { return p }

// Literal is a constant. A integer is INT or, if it needs that, BIGINT or DECIMAL; one with a point is DECIMAL, one with an
// exponent DOUBLE. NULL has the kind row.Unknown. INTERVAL '5 minutes' is a BIGINT of milliseconds.
type Literal struct {
	Pos
	Type  row.Type
	Value row.Value
}

// ColumnRef is c or t.c.
type ColumnRef struct {
	Pos
	Of, Name Name
	// Schema is that of Of, if it is written.
	//
	// Unstable: it is for the engine.
	Schema Name
}

// Unary is "-" or "NOT" before an operand. The negated forms of IS, IN, BETWEEN and LIKE are a NOT around the plain ones.
type Unary struct {
	Pos
	Op string
	X  Expr
}

// Binary is + - * / % || = <> < <= > >= AND OR, or IS DISTINCT FROM. != is read as <>.
type Binary struct {
	Pos
	Op   string
	X, Y Expr
}

// IsNull is x IS NULL.
type IsNull struct {
	Pos
	X Expr
}

// In is x IN (list).
type In struct {
	Pos
	X    Expr
	List []Expr
}

// Between is x BETWEEN low AND high.
type Between struct {
	Pos
	X, Low, High Expr
}

// Like is x LIKE pattern, or ILIKE with AnyCase.
type Like struct {
	Pos
	X, Pattern Expr
	Escape     string // one character; "": none
	AnyCase    bool
}

// Case is CASE, with or without an Operand that each When is compared with.
type Case struct {
	Pos
	Operand Expr // may be nil, like Else
	Whens   []When
	Else    Expr
}

// When is one branch of a Case.
type When struct{ If, Then Expr }

// Cast is CAST(x AS t), x::t, or a typed literal such as TIMESTAMP 'text'.
type Cast struct {
	Pos
	X    Expr
	Type row.Type
}

// Call is a call of a function or an aggregate. count(*) and count() have no Args.
type Call struct {
	Pos
	Name     Name
	Args     []Expr
	Distinct bool
	Filter   Expr // FILTER (WHERE …); may be nil

	OrderBy     []Order // of an aggregate's input
	WithinGroup bool    // OrderBy was written as WITHIN GROUP
	Over        *Over   // nil: it is no window function

	Dialect Dialect // set by a planner where the call and its arguments have another dialect than the query
}

// Index is x[i].
type Index struct {
	Pos
	X, At Expr
}

// Field is x->name.
type Field struct {
	Pos
	X    Expr
	Name Name
}

// Construct is ARRAY[a, b], MAP('k' := v) or STRUCT(f := v). The Parts of a map are keys and values in turn.
type Construct struct {
	Pos
	Kind  row.Kind
	Names []Name // of a struct, one for each part
	Parts []Expr
}
