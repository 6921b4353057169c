package sql

import (
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/connect"
)

// ErrNoTable is in the chain of a Conn's error about a table that does not exist.
var ErrNoTable = errors.New("there is no such table")

// ErrConstraint is in the chain of a Conn's error about a row that a foreign key or a unique index refuses, and may take after other
// rows are written. Constraint makes one.
var ErrConstraint = errors.New("a constraint between rows is broken")

type constraint struct{ error }

func (c constraint) Unwrap() []error { return []error{c.error, ErrConstraint} }

// Constraint is connect.Unfit for an ErrConstraint.
func Constraint(err error) error { return connect.Unfit(constraint{err}) }

// OwnTable is the comment of the tables that the sink makes. Only in those does it widen columns.
const OwnTable = "made by Millstream"

// Dialect is one kind of database: its driver, and where its SQL differs.
type Dialect struct {
	Schemes []string // of its URLs; the first is its name
	Port    string   // where a URL has none. "": a database is a file
	// Open connects, with UTC as the zone of the session. Unless it is for writing, nothing can be changed through the Conn.
	Open func(ctx context.Context, t connect.Task, a Address, writing bool) (Conn, error)

	Quote     string // stands around a name
	Numbered  bool   // parameters are $1, $2; else ?
	Fold      bool   // the case of a column's name does not count
	NameBytes int    // the longest name
	NaN       bool   // numbers may be NaN and infinite

	Tables       string // selects schema and name of the tables that a connector may mean
	Key          string // selects the columns of a primary key in their order, given the schema ("": the usual one) and the name
	Generated    string // likewise, the columns that the table computes
	Now          string // the present in UTC, as a timestamp
	Instant      string // makes of the column {} what compares as its points in time do
	Begin        string // begins a transaction that writes
	Values       string // stands between the columns and the rows of an INSERT
	Excluded     string // in an upsert, the new value of the column {}
	Conflict     string // begins the end of an upsert whose key is {}
	Keep         string // if it is set, ends an upsert of nothing but the key {}, where that may not be assigned to
	TableOptions string // ends a CREATE TABLE

	// What follows may be empty.

	// Declared selects, likewise for each column: its name, its type as SQL, its length, the digits of its seconds, and "json" or
	// "array" where the driver does not tell that.
	Declared string
	// Traits selects, likewise, words about a table: "own" for OwnTable; "linked" where it has or is named by a foreign key; "cascades"
	// where a deletion changes another table; "no upsert" where the statement for that would fail, or find a row by another index.
	Traits    string
	Mark      string // gives the table {} the comment OwnTable, unless TableOptions has
	Widen     string // in ALTER TABLE, stands before the new type of the column {}
	RowID     string // the columns that tell equal rows apart; "": DELETE takes LIMIT
	ZeroDates bool   // 0000-00-00 is a date
	// Same has what stands around a parameter so that it is compared with a quoted column exactly, and null equals null.
	Same func(column, typeName string, kind Column) (before, after string)
}

// Conn is one connection. Arguments are nil, bool, int64, float64, string and []byte. Errors that are about the data of a row are made
// by connect.Unfit, and do not show that data.
type Conn interface {
	// Exec returns how many rows the statement has matched.
	Exec(ctx context.Context, statement string, args ...any) (int64, error)
	// Query has the connection to itself until its Rows are closed.
	Query(ctx context.Context, statement string, args ...any) (Rows, error)
	// Type is what a new column is declared as. keys is the number of columns in the primary key if it is one of them, else 0.
	Type(c Column, keys int) string
	Close() error
}

// Rows is an answer that is read row by row.
type Rows interface {
	Columns() []Column
	// Next returns nil behind the last row. Cells are nil, int64, float32, float64, time.Time, string and []byte, and the caller's.
	Next() ([]any, error)
	Close()
}

// Column is a column of a table or of an answer.
type Column struct {
	Name             string
	Kind             Kind
	Array            bool // of values of that Kind
	Precision, Scale int  // of a Decimal; Precision 0: any number of digits
}

// Kind is the type of a column, as far as databases agree.
type Kind uint8

// The kinds of columns. What has none of its own is Text.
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

// tableName names a table. An empty schema is the usual one of the connection.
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

// folded is the same for names that mean the same column.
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

// between is what stands before part i of a list.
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
