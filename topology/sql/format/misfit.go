package format

import (
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// MaxNestedBytes bounds the in-memory size of one ARRAY, MAP or STRUCT. A few bytes of a record can expand to many NULLs.
const MaxNestedBytes = 64 << 20

// ErrTooLarge is the cause of the error for a value that exceeds MaxNestedBytes.
var ErrTooLarge = errors.New("it would take more than 64 MiB of memory")

// misfit is the error of a value that does not match its type.
type misfit struct {
	path  string
	kind  string
	cause error
}

// Misfit wraps cause with its location. step is a column name or a step into a column, such as "->zip" or "[2]", and t is the
// type there. If cause is already from Misfit, step is prepended to its path.
func Misfit(step string, t row.Type, cause error) error {
	if inner, ok := cause.(*misfit); ok {
		return &misfit{step + inner.path, inner.kind, inner.cause}
	}
	if t.Nested() {
		return &misfit{step, string(t.Kind), cause}
	}
	return &misfit{step, t.String(), cause}
}

func (m *misfit) Error() string { return fmt.Sprintf("column %s (%s): %v", m.path, m.kind, m.cause) }

func (m *misfit) Unwrap() error { return m.cause }

// Lone reports whether the single column of s is the whole value. Unwrapped has no effect with several columns.
func (s Spec) Lone() bool { return s.Unwrapped && len(s.Columns) == 1 }

// Canonical returns v as a key holds it: the two zeros of a DOUBLE are one key.
func (s Spec) Canonical(column int, v row.Value) row.Value {
	if v.Num == 1<<63 && s.IsKey && s.Columns[column].Type.Kind == row.Double {
		v.Num = 0
	}
	return v
}
