package syntax

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Pos is a position in the parsed text. Line and Column count from 1; Column counts characters.
type Pos struct{ Offset, Line, Column int }

// Name is an identifier as it was written, without quotes. The zero Name means no name.
type Name struct {
	Text   string
	Quoted bool
	Pos    Pos

	// Schema is written before the name of a relation, or is nil. Its own Schema is the database. A TableRef has it as a field instead.
	//
	// Unstable: it is for the engine.
	Schema *Name `json:",omitempty"`
}

// In returns the name of a relation with a schema, which may be zero.
//
// Unstable: it is for the engine.
func (n Name) In(schema Name) Name {
	if n.Schema = nil; schema.Text != "" {
		n.Schema = &schema
	}
	return n
}

// Matches reports whether n refers to name: exactly if n was quoted, and otherwise case-insensitively.
func (n Name) Matches(name string) bool {
	return n.Text == name || !n.Quoted && strings.EqualFold(n.Text, name)
}

// Statement is one statement: a pointer to one of this package's statement types.
type Statement interface {
	// Span returns its position and text.
	Span() Written
}

// Written is the position of a statement and its text, from its first word to its last, without the semicolon.
type Written struct {
	Pos  Pos
	Text string
}

// Span implements Statement.
func (w Written) Span() Written { return w }

// Create is CREATE STREAM or CREATE TABLE.
type Create struct {
	Written
	Table, OrReplace, IfNotExists bool
	Name                          Name
	Columns                       []ColumnDefinition
	With                          []Property
	As                            *Select    // nil: a declaration, or it has Query
	Query                         *Query     // in place of As, from ParseDialect
	Watermark                     *Watermark // may be nil

	// Constraints are those of the columns and of the table, in their order.
	//
	// Unstable: it is for the engine.
	Constraints []Constraint
	// KeyOrder is the list of PRIMARY KEY (b, a) if Columns has them in another order or it repeats one, and otherwise nil.
	//
	// Unstable: it is for the engine.
	KeyOrder []Name
}

// ColumnDefinition is a column of a declaration. Key stands for KEY and PRIMARY KEY.
type ColumnDefinition struct {
	Name Name
	Type row.Type
	Key  bool
}

// Property is a setting of WITH. Value is the text of a string, a number, a bare word, "true" or "false".
type Property struct {
	Name     Name
	Value    string
	ValuePos Pos
}

// Insert is INSERT INTO, with Rows or with a Select.
type Insert struct {
	Written
	Into    Name
	Columns []Name
	Rows    [][]Expr
	Select  *Select
	Query   *Query // in place of Select, from ParseDialect

	// Alias is the name of Into in OnConflict and Returning, or zero.
	//
	// Unstable: it is for the engine.
	Alias Name
	// OnConflict may be nil.
	//
	// Unstable: it is for the engine.
	OnConflict *OnConflict
	// Returning may be nil.
	//
	// Unstable: it is for the engine.
	Returning []Item
}

// Emit is the form of the EMIT clause.
type Emit uint8

// The forms of EMIT.
const (
	EmitNone Emit = iota
	EmitChanges
	EmitFinal
)

// Select is a query: a statement, or a part of one.
type Select struct {
	Written
	Items       []Item
	From        Relation
	Joins       []Join
	Window      *Window
	Where       Expr // nil: none; likewise PartitionBy and Having
	PartitionBy Expr
	GroupBy     []Expr
	Having      Expr
	Emit        Emit
	EmitPos     Pos
	Limit       int64 // -1: none
	LimitPos    Pos
}

// Item is one entry of SELECT: an expression, or a star if the expression is nil.
type Item struct {
	Pos   Pos
	Expr  Expr
	Alias Name
	Of    Name // the t of t.*

	Expand bool // s->* or (s).*: each field of Expr is a column
}

// Relation is a stream or a table that a query reads.
type Relation struct{ Name, Alias Name }

// JoinKind selects which unmatched rows a join keeps.
type JoinKind uint8

// The kinds of joins.
const (
	InnerJoin JoinKind = iota
	LeftJoin
	FullJoin
	RightJoin
	CrossJoin
)

// Join is one JOIN of a query.
type Join struct {
	Pos           Pos
	Kind          JoinKind
	Right         Relation
	Within, Grace *time.Duration // nil: not written
	On            Expr
}

// Window is the WINDOW clause. Advance is 0 for tumbling windows.
type Window struct {
	Pos              Pos
	Size, Advance    time.Duration
	Grace, Retention *time.Duration // nil: not written
	Session          bool           // Size is the gap
}

// Drop is DROP STREAM or DROP TABLE.
type Drop struct {
	Written
	Table, IfExists, DeleteTopic bool
	Name                         Name
	Cascade                      bool
}

// Control is TERMINATE, PAUSE or RESUME. Verb holds that keyword.
type Control struct {
	Written
	Verb  string
	All   bool
	Query Name
}

// Set is SET, or UNSET.
type Set struct {
	Written
	Unset      bool
	Key, Value string
	Local      bool // SET LOCAL: until the transaction ends
}

// Show is SHOW or LIST. What is STREAMS, TABLES, TOPICS, QUERIES, FUNCTIONS or PROPERTIES.
// ParseDialect adds VIEWS and MATERIALIZED VIEWS.
type Show struct {
	Written
	What     string
	Extended bool
}

// Describe is DESCRIBE, of a stream or a table, or of a function.
type Describe struct {
	Written
	Name               Name
	Extended, Function bool
}

// Explain is EXPLAIN, of a persistent query by its name, or of a statement: a *Select, or a *Create or an *Insert with one.
type Explain struct {
	Written
	Query     Name
	Statement Statement
}

// Print is PRINT.
type Print struct {
	Written
	Topic         Name
	FromBeginning bool
	Limit         int64 // -1: none
}
