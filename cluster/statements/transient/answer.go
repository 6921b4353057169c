package transient

import "github.com/millstream-io/millstream/topology/sql/row"

// Header is what a query tells before its first row.
type Header struct {
	QueryID string
	Columns []row.Column
	Push    bool
	Notes   []string
}

// Rows takes the answer to a query, from one goroutine at a time. An error of a method ends the query.
type Rows interface {
	// Begin is called once, when the query has found its place in its topics: what is written later is seen by a push query.
	Begin(h Header) error
	// Row takes a row, which it must not keep. A row of a table that is gone is deleted, and has its key columns only.
	Row(r row.Row, deleted bool) error
	// Flush says that no further row is at hand.
	Flush() error
}

// Ending is how a query has ended that was not cut off.
type Ending struct {
	Message string   // such as that the limit was reached, or that EMIT CHANGES would go on
	Notes   []string // records that could not be read, expressions that failed
}
