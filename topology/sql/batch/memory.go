package batch

import (
	"fmt"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Sizes in memory. Those of slices and maps include their spare capacity.
const (
	valueBytes = 32
	rowBytes   = 48
	entryBytes = 80
)

// MemoryError is the error of a query that needs more memory than its limit.
type MemoryError struct {
	LimitBytes int64
	Operator   string // the one that reached the limit, such as "ORDER BY"
}

// Error implements error.
func (e *MemoryError) Error() string {
	return fmt.Sprintf("%s needs more than the query's %d bytes of memory; select fewer rows or columns, or create a materialized view",
		e.Operator, e.LimitBytes)
}

// memory is the total of a query's accounts.
type memory struct {
	limit, used int64

	hold     func(bytes int64, operator string) error // see Env.Hold
	reserved int64                                    // what hold has granted
}

// A query reserves ahead of its use, so that few rows cost a call of Env.Hold.
const leastAheadBytes, mostAheadBytes = 4 << 10, 256 << 10

// reserve makes the reservation cover bytes, and lowers one that is far above.
func (m *memory) reserve(bytes int64, operator string) error {
	ahead := min(max(bytes/8, leastAheadBytes), mostAheadBytes)
	if m.hold == nil || bytes <= m.reserved && m.reserved <= bytes+2*ahead {
		return nil
	}
	err := m.hold(bytes+ahead, operator)
	if err == nil {
		m.reserved = bytes + ahead
	}
	return err
}

// canSpare reports whether an optional cache may grow by bytes, and leave much of the limit to the operators.
func (m *memory) canSpare(bytes int64) bool {
	return (m.limit == 0 || m.used+bytes < m.limit/2) && m.reserve(m.used+bytes, "a cache") == nil
}

// Account counts the memory of one operator against the limit of its query. It is not safe for concurrent use.
type Account struct {
	total    *memory
	operator string
	held     int64
}

// Grow counts more bytes, or fewer if bytes is negative. Errors: *MemoryError, that of Env.Hold.
func (a *Account) Grow(bytes int64) error {
	a.held += bytes
	if a.total.used += bytes; a.total.limit > 0 && a.total.used > a.total.limit {
		return &MemoryError{LimitBytes: a.total.limit, Operator: a.operator}
	}
	return a.total.reserve(a.total.used, a.operator)
}

func (a *Account) shrink(bytes int64) {
	a.held -= bytes
	a.total.used -= bytes
	if a.total.used < a.total.reserved {
		_ = a.total.reserve(a.total.used, a.operator) // holding less does not fail
	}
}

func (a *Account) release() { a.shrink(a.held) }

// Keep returns a copy of r, and counts its Size. Texts are copied too, since each may be part of a whole record. Errors: see Grow.
func (a *Account) Keep(r row.Row) (row.Row, error) {
	if err := a.Grow(Size(r)); err != nil {
		return nil, err
	}
	kept := make(row.Row, len(r))
	for i, v := range r {
		v.Text = strings.Clone(v.Text)
		kept[i] = v
	}
	return kept, nil
}

// Size returns the bytes that a kept row takes.
func Size(r row.Row) int64 {
	size := rowBytes + valueBytes*len(r)
	for i := range r {
		size += len(r[i].Text)
	}
	return int64(size)
}
