package syntax

import "time"

// Dialect selects between the meanings on which ksqlDB and PostgreSQL differ.
type Dialect string

// The dialects. The zero Dialect means KSQL.
const (
	KSQL     Dialect = "ksql"
	Postgres Dialect = "postgres"
)

// Query is a query in the full grammar: a statement, a subquery, or an operand of a SetOperation. ParseDialect returns it where
// Parse returns a *Select.
type Query struct {
	Written
	With          []CommonTable
	Body          QueryBody
	OrderBy       []Order
	Limit, Offset Expr // nil: none
	Emit          Emit
	EmitPos       Pos
}

// Position implements QueryBody.
func (q *Query) Position() Pos { return q.Pos }

// CommonTable is one entry of WITH.
type CommonTable struct {
	Name      Name
	Columns   []Name
	Query     *Query
	Recursive bool // the list is WITH RECURSIVE
}

// QueryBody is a *SelectBody, a *ValuesBody, a *SetOperation, or a *Query in parentheses.
type QueryBody interface{ Position() Pos }

// SelectBody is SELECT with its clauses up to HAVING. Named windows are already replaced by their definitions.
type SelectBody struct {
	Pos
	Distinct    bool
	DistinctOn  []Expr
	Items       []Item
	From        FromItem // nil: none. A comma is a CrossJoin.
	Window      *Window  // ksqlDB's clause
	Where       Expr
	PartitionBy []Expr
	GroupBy     []Expr
	Having      Expr
}

// ValuesBody is VALUES (…), (…).
type ValuesBody struct {
	Pos
	Rows [][]Expr
}

// SetOperation is UNION, INTERSECT or EXCEPT. Op holds that keyword.
type SetOperation struct {
	Pos
	Op          string
	All         bool
	Left, Right QueryBody
}

// Order is one entry of ORDER BY. Without NULLS FIRST or LAST, NullsFirst equals Descending.
type Order struct {
	Expr                   Expr
	Descending, NullsFirst bool
	// NullsAsUsual means that NULLS FIRST or LAST is written, although NullsFirst equals Descending.
	//
	// Unstable: it is for the binder.
	NullsAsUsual bool
}

// FromItem is a *TableRef, a *DerivedTable, a *TableFunction, a *WindowTable or a *JoinedTable.
type FromItem interface{ Position() Pos }

// Alias renames a FromItem, and optionally its first columns.
type Alias struct {
	Name    Name
	Columns []Name
}

// TableRef names a stream, a table, a view or an entry of WITH.
type TableRef struct {
	Pos
	Schema, Name Name
	AsOf         Expr // FOR SYSTEM_TIME AS OF; may be nil
	Alias        Alias
}

// DerivedTable is a subquery in FROM.
type DerivedTable struct {
	Pos
	Query   *Query
	Lateral bool
	Alias   Alias
}

// TableFunction is a function in FROM, such as unnest. It may refer to the items before it.
type TableFunction struct {
	Pos
	Call       *Call
	Ordinality bool
	Alias      Alias
}

// WindowTable is TUMBLE, HOP or SESSION as a table function, in RisingWave's or Flink's spelling. Kind holds that keyword.
type WindowTable struct {
	Pos
	Kind                  string
	Input                 FromItem
	Time                  Name
	Size, Advance, Offset time.Duration // Size is the gap of sessions
	PartitionBy           []Expr        // of sessions
	Alias                 Alias
}

// JoinedTable is a join of two items.
type JoinedTable struct {
	Pos
	Kind        JoinKind
	Left, Right FromItem
	On          Expr // may be nil
	Using       []Name
	Natural     bool
	// Before and After are ksqlDB's WITHIN, whose short form sets both. nil: not written.
	Before, After, Grace *time.Duration
	Alias                Alias // of a join in parentheses
}
