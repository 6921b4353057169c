package capture

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// Database is one life of the connections to a database. Durable, Figures and Warnings may be called at any time, and do not block.
type Database interface {
	// Connect makes sure that the log goes on at from, which is nil for a new connector. It changes nothing. ctx lasts until Close.
	Connect(ctx context.Context, from *Point) error
	// Start has the log kept from now on, and tells where a new connector begins.
	Start(ctx context.Context) (Point, error)
	// Tables has the log tell of the tables that the settings name, unless this is a preview, and returns them. With each comes what
	// changes when the log has left out some of its life. It is also called from within Follow.
	Tables(ctx context.Context) (map[Name]string, error)
	// Inspect reads the facts of those of these tables that exist.
	Inspect(ctx context.Context, tables []Name) (*Catalog, error)
	// Compare tells what a change of facts has done to a table's rows without the log.
	Compare(ctx context.Context, n Name, was, is Facts) (Gap, error)
	// Parents has, for each table, those that its foreign keys refer to.
	Parents(ctx context.Context) (map[Name][]Name, error)
	// View freezes these tables.
	View(ctx context.Context, tables []Name) (View, error)
	// Follow tells the log of all transactions at or behind a point, until there is an error, which it returns.
	Follow(ctx context.Context, from Point, to *Log) error
	// Durable says that nothing before this place will be asked for again.
	Durable(at uint64)
	Figures() map[string]int64
	// Warnings are what the last call of Tables has found: tables that are left out, for example.
	Warnings() []string
	// Close is called when the context of Connect has ended, and waits for what was started.
	Close()
}

// View is a database at one moment.
type View interface {
	// Point parts the transactions that the view has from those, at or behind it, that it has not.
	Point() Point
	Table(ctx context.Context, name Name) (*Table, error)
	// Scan reads the rows behind a key in the order of Table.Order; nil: all. each does not keep the row.
	Scan(ctx context.Context, t *Table, after Row, each func(Row) error) error
	// Within reports whether Scan comes to a key no later than to last. Neither has to be in the table.
	Within(ctx context.Context, t *Table, key, last Row) (bool, error)
	// Origin is the values of Table.Origin for rows of this view.
	Origin(t *Table) []any
	Close()
}

// Point is a place in the log.
type Point struct {
	At   uint64 // grows from one transaction to the next
	Note string // what else is needed to go on there
}

// Name names a table within a schema or a database.
type Name struct{ Space, Table string }

// String is what settings match.
func (n Name) String() string { return n.Space + "." + n.Table }

// Row has values as text, the same from a view as from the log; nil is null.
type Row [][]byte

// Unsent is, by its address, a value that the log has left out.
var Unsent = []byte{0}

// IsUnsent reports whether a value is Unsent.
func IsUnsent(value []byte) bool { return len(value) == 1 && &value[0] == &Unsent[0] }

// Column is a part of a table.
type Column struct {
	Name   string
	Schema *data.Schema // optional
	// Parse makes a tree, a Special or an Array, which does not share text. Its error shows no value but a time that is out of range.
	Parse func(text []byte) (any, error)

	// What settings need to know to give it another form.
	Numeric bool    // its text is a decimal, whatever its schema
	Digits  int     // of a second's fraction
	Length  int     // of text, in characters; 0: any
	Element *Column // of an array

	split  Splitter
	masked bool
	null   any // what stands for null under a mask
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
	Bad           error // why its rows are of no use
}
