package sql

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

// ErrNoTable is wrapped by a Conn's error for a table that does not exist.
var ErrNoTable = errors.New("there is no such table")

// ErrConstraint is wrapped by a Conn's error for a row that a foreign key or a unique index rejects, and might accept after other
// rows are written. Constraint creates such an error.
var ErrConstraint = errors.New("a constraint between rows is broken")

type constraint struct{ error }

func (c constraint) Unwrap() []error { return []error{c.error, ErrConstraint} }

// Constraint marks an error as ErrConstraint and as connect.Unfit.
func Constraint(err error) error { return connect.Unfit(constraint{err}) }

// OwnTable is the comment on the tables that the sink creates. The sink widens columns only in those tables.
const OwnTable = "made by Millstream"

// Dialect describes one kind of database: its driver, and the differences in its SQL.
type Dialect struct {
	Schemes []string // of its URLs; the first is its name
	Port    string   // the default; "" means that a database is a file
	// Open connects, with UTC as the session's time zone. Unless it is opened for writing, the Conn is read-only.
	Open func(ctx context.Context, t connect.Task, a Address, writing bool) (Conn, error)

	Quote     string // the quote for identifiers
	Numbered  bool   // parameters are $1, $2; else ?
	Fold      bool   // column names are case-insensitive
	NameBytes int    // the longest name
	NaN       bool   // numbers may be NaN and infinite

	Tables       string // selects schema and name of the tables that a connector may use
	Key          string // selects the columns of a primary key in order, given the schema ("" for the default) and the name
	Generated    string // likewise, the generated columns
	Now          string // the current time in UTC, as a timestamp
	Instant      string // an expression for the column {} that sorts chronologically
	Begin        string // begins a write transaction
	Values       string // goes between the columns and the rows of an INSERT
	Excluded     string // in an upsert, the new value of the column {}
	Conflict     string // starts the conflict clause of an upsert whose key is {}
	Keep         string // if set, the conflict clause of an upsert of only the key {}, for databases that cannot assign to the key
	TableOptions string // ends a CREATE TABLE

	// The remaining fields may be empty.

	// Declared has the parameters of Key, and selects for each column: its name, its SQL type, its length, its fractional digits
	// of a second, and "json" or "array" if the driver does not report that, or "element" if its values may be sent in an array
	// of PostgreSQL.
	Declared string
	// Traits has the parameters of Key, and selects words that describe a table: "own" if it has the comment OwnTable; "linked"
	// if it has a foreign key or is the target of one; "cascades" if a delete changes another table; "no upsert" if an upsert
	// would fail, or match a row by another index.
	Traits    string
	Mark      string // gives the table {} the comment OwnTable, unless TableOptions does
	Widen     string // in ALTER TABLE, precedes the new type of the column {}
	RowID     string // the columns that distinguish identical rows; "" if DELETE takes LIMIT
	ZeroDates bool   // 0000-00-00 is a valid date
	// DropKey has the parameters of Key, and selects the clauses of an ALTER TABLE that drops the primary key and lets its columns be
	// null.
	DropKey string
	// Same returns the SQL before and after a parameter that compares it exactly with a quoted column, with null equal to null.
	Same func(column, typeName string, kind Column) (before, after string)
}

// Conn is one connection. Arguments are nil, bool, int64, float64, string and []byte. Errors about a row's data are marked by
// connect.Unfit, and do not reveal the data.
type Conn interface {
	// Exec returns how many rows the statement has matched.
	Exec(ctx context.Context, statement string, args ...any) (int64, error)
	// Query occupies the connection until its Rows are closed.
	Query(ctx context.Context, statement string, args ...any) (Rows, error)
	// Type returns the SQL type for a new column. keys is the number of primary key columns if the column is one of them, and
	// otherwise 0.
	Type(c Column, keys int) string
	Close() error
}

// Rows is a result set that is read row by row.
type Rows interface {
	Columns() []Column
	// Next returns nil after the last row. Cells are nil, int64, float32, float64, time.Time, string and []byte. The caller owns
	// them.
	Next() ([]any, error)
	Close()
}

// Column is a column of a table or of a result set.
type Column struct {
	Name             string
	Kind             Kind
	Array            bool // of values of that Kind
	Precision, Scale int  // of a Decimal; Precision 0: any number of digits
}

// Kind is the type of a column, in terms that all databases share.
type Kind uint8

// The kinds of columns. A type without a kind of its own is Text.
const (
	Text Kind = iota
	Bool
	Int16
	Int32
	Int64
	Float32
	Float64
	Decimal
	Bytes
	Date
	Time
	Timestamp // without a zone
	Zoned
	JSON
	UUID
	Any // each value has a type of its own; of a new column: any number
)

func (k Kind) whole() bool { return k == Int16 || k == Int32 || k == Int64 }

func (k Kind) number() bool { return k >= Int16 && k <= Decimal }

func (k Kind) temporal() bool { return k >= Date && k <= Zoned }

// tableName identifies a table. An empty schema is the connection's default schema.
type tableName struct{ schema, name string }

func parseTableName(s string) tableName {
	if schema, name, ok := strings.Cut(s, "."); ok {
		return tableName{schema, name}
	}
	return tableName{name: s}
}

func (n tableName) String() string {
	if n.schema == "" {
		return n.name
	}
	return n.schema + "." + n.name
}

func (d *Dialect) quote(name string) string {
	return d.Quote + strings.ReplaceAll(name, d.Quote, d.Quote+d.Quote) + d.Quote
}

func (d *Dialect) quoteAll(names []string) string {
	quoted := make([]string, len(names))
	for i, name := range names {
		quoted[i] = d.quote(name)
	}
	return strings.Join(quoted, ", ")
}

func (d *Dialect) table(n tableName) string {
	if n.schema == "" {
		return d.quote(n.name)
	}
	return d.quote(n.schema) + "." + d.quote(n.name)
}

// folded normalizes a name, so that names of the same column are equal.
func (d *Dialect) folded(name string) string {
	if d.Fold {
		return strings.ToLower(name)
	}
	return name
}

func fill(template, with string) string { return strings.ReplaceAll(template, "{}", with) }

// statement is SQL with its parameters.
type statement struct {
	numbered bool
	text     []byte
	args     []any
}

func (d *Dialect) statement(parts ...string) *statement {
	return (&statement{numbered: d.Numbered}).add(parts...)
}

func (s *statement) add(parts ...string) *statement {
	for _, part := range parts {
		s.text = append(s.text, part...)
	}
	return s
}

func (s *statement) arg(v any) *statement {
	s.args = append(s.args, v)
	if !s.numbered {
		return s.add("?")
	}
	s.text = strconv.AppendInt(append(s.text, '$'), int64(len(s.args)), 10)
	return s
}

// list adds parameters with commas between them, in brackets.
func (s *statement) list(values []any) *statement {
	s.add("(")
	for i, v := range values {
		s.add(between(i, ", ")).arg(v)
	}
	return s.add(")")
}

// between returns the separator before item i of a list.
func between(i int, separator string) string {
	if i == 0 {
		return ""
	}
	return separator
}

func cellBytes(v any) int {
	switch v := v.(type) {
	case string:
		return 8 + len(v)
	case []byte:
		return 8 + len(v)
	}
	return 8
}
