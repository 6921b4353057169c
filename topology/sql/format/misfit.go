package format

import (
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// MaxNestedBytes bounds one ARRAY, MAP or STRUCT as a row holds it. A few bytes of a record can stand for many NULLs.
const MaxNestedBytes = 64 << 20

// ErrTooLarge is the cause where a value passes MaxNestedBytes.
var ErrTooLarge = errors.New("it would take more than 64 MiB of memory")

// misfit is a value that is not of its type.
type misfit struct {
	path  string
	kind  string
	cause error
}

// Misfit says where a cause lies. step is the name of a column, or what leads into it, as "->zip" or "[2]"; t is the type there. Given
// its own error again, it puts the step before the others.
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

// Lone reports whether the one column of s stands alone. Unwrapped means nothing for several.
func (s Spec) Lone() bool { return s.Unwrapped && len(s.Columns) == 1 }

// Canonical is v as a key holds it: the two zeros of a DOUBLE are one key.
func (s Spec) Canonical(column int, v row.Value) row.Value {
	if v.Num == 1<<63 && s.IsKey && s.Columns[column].Type.Kind == row.Double {
		v.Num = 0
	}
	return v
}
