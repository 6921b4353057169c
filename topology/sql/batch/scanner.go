package batch

import (
	"context"
	"math"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Scanner reads streams and tables.
type Scanner interface {
	// Scan passes the rows of a stream up to its present end, or the current rows of a table, to emit, one call at a time. It may
	// reuse the row between calls. It stops at an error of emit, and returns it. emit may call Scan.
	Scan(ctx context.Context, r Request, emit func(row.Row) error) error
}

// Request describes a scan. Keys and Ranges are hints: a Scanner may also return rows that they exclude.
type Request struct {
	Source source.Source
	Fields []int // for each value of a row, its index in Source.Fields

	// Keys are the distinct keys that the query selects, each with the values of Source.KeyColumns, none NULL. nil means all.
	// Each stands for all keys with the same expr.Canonical values, which two of them may share.
	Keys []row.Row
	// Ranges bound fields of the types BIGINT and TIMESTAMP. No field has two.
	Ranges []Range

	// History asks for every record of a table, in the order of each key's offsets. A row then has two more values: its ROWTIME,
	// and a BOOLEAN that is true for a deletion. A deletion has only the key columns.
	History bool

	// Memory counts what the Scanner holds. Whatever is left in it is released when the scan ends.
	Memory *Account
}

// Range selects the rows with Low <= field <= High.
type Range struct {
	Field     int // an index in Source.Fields
	Low, High int64
}

// Range returns the inclusive bounds of a field. An open end is math.MinInt64 or math.MaxInt64.
func (r Request) Range(field int) (low, high int64) {
	for _, bounds := range r.Ranges {
		if bounds.Field == field {
			return bounds.Low, bounds.High
		}
	}
	return math.MinInt64, math.MaxInt64
}

func (r *Request) width() int {
	if r.History {
		return len(r.Fields) + 2
	}
	return len(r.Fields)
}
