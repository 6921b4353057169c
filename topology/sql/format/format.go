package format

import (
	"context"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Spec is what the keys or the values of a topic hold.
type Spec struct {
	Topic     string
	IsKey     bool
	Columns   []row.Column
	Unwrapped bool // the one column stands alone, not as the field of an object
	Delimiter rune // of DELIMITED; 0: a comma
}

// Reader decodes a key or a value, which is not null, into dst, whose values are NULL before. b stays the caller's. It is safe for
// concurrent use. Its error names the column and the cause, but shows no bytes; see serde.ErrUnavailable for that of a registry.
type Reader func(b []byte, dst row.Row) error

// Writer appends the encoding of a row that has the columns of its Spec. It is safe for concurrent use.
type Writer func(dst []byte, r row.Row) ([]byte, error)

// Format is a way to write rows as bytes. Its methods ask nobody. Their errors say which columns it cannot carry.
type Format interface {
	// Reader reads column i into dst[slots[i]], and passes over it where that is -1.
	Reader(s Spec, slots []int) (Reader, error)
	// Writer writes all columns.
	Writer(s Spec) (Writer, error)
}

// Registered is a Format whose schemas are in a registry. These methods block.
type Registered interface {
	Format
	// Register registers the schema that Writer writes, or with checkOnly only finds out whether that would be refused.
	Register(ctx context.Context, s Spec, checkOnly bool) error
	// Lookup makes a Spec of the newest schema of a topic's keys or values. ok is false where it has none of this format.
	Lookup(ctx context.Context, topic string, isKey bool) (s Spec, ok bool, err error)
}

// Formats is formats by their names, in capitals.
type Formats map[string]Format

// AllSlots is the slots of a Reader that reads n columns into a row of just those.
func AllSlots(n int) []int {
	slots := make([]int, n)
	for i := range slots {
		slots[i] = i
	}
	return slots
}
