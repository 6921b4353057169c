package transient

import "github.com/millstream-io/millstream/topology/sql/row"

// Header is the metadata that a query sends before its first row.
type Header struct {
	QueryID  string
	Columns  []row.Column
	Push     bool
	Notes    []string
	Retracts bool // a push query may delete rows
}

// Rows receives the result of a query, from one goroutine at a time. An error from a method ends the query.
type Rows interface {
	// Begin is called once, when the query has resolved its start offsets. A push query sees all records written afterwards.
	Begin(h Header) error
	// Row receives a row, which it must not retain. For a tombstone of a table, deleted is true and only the key columns are set.
	Row(r row.Row, deleted bool) error
	// Flush signals that no further row is ready.
	Flush() error
}

// KeyedRows is Rows that wants to know which earlier row a result replaces or deletes. The selected columns need not tell that.
type KeyedRows interface {
	Rows
	// Key precedes each Row of a query with Header.Retracts. The bytes identify the row within this query, and may be empty.
	Key(key string)
}

// Ending describes how a query has ended, unless it was interrupted.
type Ending struct {
	Message string   // for example, that the limit was reached, or that EMIT CHANGES would continue
	Notes   []string // records that could not be read, expressions that failed
	Closed  bool     // TERMINATE or CloseQuery has ended it, so rows may be missing
}
