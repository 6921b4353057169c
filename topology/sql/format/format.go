package format

import (
	"context"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Spec describes the keys or the values of a topic.
type Spec struct {
	Topic     string
	IsKey     bool
	Columns   []row.Column
	Unwrapped bool // the single column is the whole value, not a field of an object
	Delimiter rune // of DELIMITED; 0: a comma
	// UnitsPerMs has the columns whose times are finer than milliseconds if they are numbers in JSON. It is only for reading.
	//
	// Unstable: it is for the format DEBEZIUM.
	UnitsPerMs map[string]int64
}

// Reader decodes a key or a value that is not null into dst, whose values must be NULL. It does not retain b, and is safe for
// concurrent use. Its error names the column and the cause, but reveals no bytes. For a registry's errors see
// serde.ErrUnavailable.
type Reader func(b []byte, dst row.Row) error

// Writer appends the encoding of a row that has the columns of its Spec. It is safe for concurrent use.
type Writer func(dst []byte, r row.Row) ([]byte, error)

// Format is an encoding of rows as bytes. Its methods make no remote calls. Their errors name the columns that the format cannot
// carry.
type Format interface {
	// Reader reads column i into dst[slots[i]], or skips it if the slot is -1.
	Reader(s Spec, slots []int) (Reader, error)
	// Writer writes all columns.
	Writer(s Spec) (Writer, error)
}

// Registered is a Format whose schemas are in a registry. These methods block.
type Registered interface {
	Format
	// Register registers the schema that Writer writes. With checkOnly it only checks whether the registry would accept it.
	Register(ctx context.Context, s Spec, checkOnly bool) error
	// Lookup builds a Spec from the latest schema of a topic's keys or values. ok is false if there is no schema of this format.
	Lookup(ctx context.Context, topic string, isKey bool) (s Spec, ok bool, err error)
}

// Formats maps upper-case names to formats.
type Formats map[string]Format

// AllSlots returns the slots of a Reader that reads n columns into a row of only those columns.
func AllSlots(n int) []int {
	slots := make([]int, n)
	for i := range slots {
		slots[i] = i
	}
	return slots
}
