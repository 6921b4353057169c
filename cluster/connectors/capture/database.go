package capture

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Database holds one task attempt's connections to a database. Durable, Figures and Warnings may be called at any time, and do
// not block.
type Database interface {
	// Connect verifies that the log continues at from, which is nil for a new connector. It changes nothing. ctx lasts until
	// Close.
	Connect(ctx context.Context, from *Point) error
	// Start makes the database retain its log from now on, and returns the point at which a new connector starts.
	Start(ctx context.Context) (Point, error)
	// Tables returns the tables that the settings select and, except in a preview, makes the log include them. Each comes with an
	// ID that changes when the log has missed part of the table's history. Tables is also called from within Follow.
	Tables(ctx context.Context) (map[Name]string, error)
	// Inspect reads the catalog facts of the given tables that exist.
	Inspect(ctx context.Context, tables []Name) (*Catalog, error)
	// Compare returns what a change of facts has done to a table's rows without appearing in the log.
	Compare(ctx context.Context, n Name, was, is Facts) (Gap, error)
	// Parents returns, for each table, the tables that its foreign keys refer to.
	Parents(ctx context.Context) (map[Name][]Name, error)
	// View opens a consistent snapshot of the given tables.
	View(ctx context.Context, tables []Name) (View, error)
	// Follow passes all transactions at or after a point to the Log. It runs until there is an error, and returns it.
	Follow(ctx context.Context, from Point, to *Log) error
	// End returns a log position that Follow will pass, after all commits so far. Unless exact is set, it may leave out commits that
	// are not durable yet.
	End(ctx context.Context, exact bool) (uint64, error)
	// Durable reports that nothing before this log position will be requested again.
	Durable(at uint64)
	Figures() map[string]int64
	// Warnings returns what the last call of Tables found, such as tables that are excluded. A warning about one table begins
	// with its quoted name.
	Warnings() []string
	// Close is called after the context of Connect has ended, and waits for background work.
	Close()
}

// View is a consistent snapshot of a database.
type View interface {
	// Point is the view's log position. The view has the transactions before it, and none at or after it.
	Point() Point
	Table(ctx context.Context, name Name) (*Table, error)
	// Scan reads the rows after a key, or all rows for nil, in the order of Table.Order. each must not retain the row.
	Scan(ctx context.Context, t *Table, after Row, each func(Row) error) error
	// Within reports whether a key sorts at or before last in the order of Scan. Neither key has to be in the table.
	Within(ctx context.Context, t *Table, key, last Row) (bool, error)
	// Origin returns the values of Table.Origin for rows of this view.
	Origin(t *Table) []any
	Close()
}

// Point is a position in the database's log.
type Point struct {
	At   uint64 // grows from one transaction to the next
	Note string // anything else that is needed to resume there
}

// Name names a table within a schema or a database.
type Name struct{ Space, Table string }

// String returns the form that settings match.
func (n Name) String() string { return n.Space + "." + n.Table }

// Row holds values as text, which is the same from a view as from the log. nil is null.
type Row [][]byte

// Unsent marks, by its address, a value that the log has omitted.
var Unsent = []byte{0}

// IsUnsent reports whether a value is Unsent.
func IsUnsent(value []byte) bool { return len(value) == 1 && &value[0] == &Unsent[0] }

// Column describes a column of a table.
type Column struct {
	Name   string
	Schema *data.Schema // optional
	// Parse returns a tree, a Special or an Array that shares no memory with text. Its error reveals no value, except a time that
	// is out of range.
	Parse func(text []byte) (any, error)

	// Properties that the settings need in order to change the column's representation.
	Numeric bool    // its text is a decimal, whatever its schema
	Digits  int     // fractional digits of a second
	Length  int     // of text, in characters; 0: any
	Element *Column // of an array

	Type change.ColumnType // for Describe; a View sets it

	split  Splitter
	isHex  bool // bytes that binary.handling.mode has made hex text
	masked bool
	null   any // the replacement for null under a mask
}

// Splitter reads the text of an array, with parse for its elements.
type Splitter func(text []byte, parse func([]byte) (any, error)) (any, error)

// ArrayOf is a column without a name.
func ArrayOf(element Column, split Splitter) Column {
	c := Typed(data.TypeArray, "", func(text []byte) (any, error) { return split(text, element.Parse) })
	c.Schema.Element, c.Element, c.split = element.Schema, &element, split
	return c
}

// Event is a change of a row, or a truncation.
type Event struct {
	Op            string
	Before, After Row
	Time          time.Time
	Origin        []any // the values of Table.Origin
	Bad           error // why its rows cannot be used
}
