package operator

import (
	"errors"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Operator is one operator in one task.
type Operator interface {
	Apply(t *Task, c Change)
}

// Starter is an Operator that has rows before its first input. Start is called whenever the task starts.
type Starter interface {
	Start(t *Task)
}

// Flusher is an Operator that holds something in memory. Flush must be called before each commit.
type Flusher interface {
	Flush(t *Task)
}

// Func is an Operator without fields.
type Func func(t *Task, c Change)

// Apply implements Operator.
func (f Func) Apply(t *Task, c Change) { f(t, c) }

// Store is an ordered map whose values have a time. It copies its arguments; what it returns is valid until the next call.
type Store interface {
	Get(key []byte) (value []byte, timeMs int64, ok bool, err error)
	Put(key, value []byte, timeMs int64) error
	Delete(key []byte) error
	// Keys visits the keys in [lo, hi) until visit returns false.
	Keys(lo, hi []byte, visit func(key []byte) bool) error
}

// The reasons for which operators skip rows.
const (
	WhyNullKey = "null key"
	WhyUnknown = "retraction of an expired row"
)

// MaxChangeBytes bounds the rows that an operator loads or emits for one change, all of which stay in memory until it is done.
const MaxChangeBytes = 128 << 20

// valueBytes is the size of a row.Value without its text.
const valueBytes = 32

var errTooManyRows = errors.New("one change affects more than 128 MiB of rows; use a more selective PARTITION BY, or a smaller frame")

// Task is what an operator works with. After the first error its methods do nothing, and the store looks empty.
type Task struct {
	Store           Store
	Forward         func(Change)
	Skip            func(why string) // counts a row
	Late, Unmatched func()           // count a row
	Timers          Timers           // of a Timed
	Partition       int32
	// Interrupted is polled at each read of the store, which every long loop of an operator does.
	Interrupted checkpoint.Check
	// Held is shared by the operators of a task: the bytes of the rows that they have built and are emitting.
	Held *int
	// Tasks are those of the query, which take turns while Held is large. It may be nil.
	Tasks *checkpoint.Tasks
	// EmitsUnchanged keeps updates that change nothing, since ksqlDB emits a result for each input.
	EmitsUnchanged bool
	// ReusesRows means that nothing in the query keeps a row that it is given.
	ReusesRows bool
	// Expires makes stored values carry NowMs instead of TimeMs.
	Expires bool

	// Key and TimeMs belong to the input record, and go into the records that are emitted.
	Key     string
	NullKey bool
	TimeMs  int64
	NowMs   int64

	// These are for the operators that get the records of a table.
	Version   *source.Version                    // of the record; nil: the order of arrival counts
	KeyHash   uint32                             // source.HashKey of the record's original key, if it has a Version
	Truncates bool                               // the record is a truncation
	Continue  func(step func(*Task) (more bool)) // see topology.ProcessorContext
	Barrier   func() (passed func() bool)        // likewise

	// Err means that the change was applied only in part.
	Err error
	// Rejected is the reason for which a row was left out. Its retraction is left out too, so the state stays consistent.
	Rejected error

	packed []byte
}

// Emit sends a change on, unless it has no effect.
func (t *Task) Emit(c Change) {
	unchanged := c.Old != nil && c.New != nil && !t.EmitsUnchanged && slices.Equal(c.Old, c.New)
	if t.Err == nil && c.Row() != nil && !unchanged {
		t.Forward(c)
	}
}

// Fail records the first error that is not nil.
func (t *Task) Fail(err error) {
	if t.Err == nil {
		t.Err = err
	}
}

// Get returns a stored value, which is valid until the next use of the store.
func (t *Task) Get(key []byte) (value []byte, timeMs int64, ok bool) {
	if t.Interrupted.Poll(); t.Err == nil {
		value, timeMs, ok, t.Err = t.Store.Get(key)
	}
	return value, timeMs, ok
}

// Put stores a value.
func (t *Task) Put(key, value []byte) {
	ms := t.TimeMs
	if t.Expires {
		ms = t.NowMs
	}
	if t.Err == nil {
		t.Err = t.Store.Put(key, value, ms)
	}
}

// Delete removes a key.
func (t *Task) Delete(key []byte) {
	if t.Err == nil {
		t.Err = t.Store.Delete(key)
	}
}

// GetRow returns a stored row with width values, or nil.
func (t *Task) GetRow(key []byte, width int) (r row.Row, timeMs int64) {
	value, timeMs, ok := t.Get(key)
	if !ok {
		return nil, 0
	}
	return t.unpackInto(make(row.Row, width), value), timeMs
}

// PutRow stores a row.
func (t *Task) PutRow(key []byte, r row.Row) {
	t.packed = row.AppendPacked(t.packed[:0], r...)
	t.Put(key, t.packed)
}

// unpack always returns width values.
func (t *Task) unpack(packed string, width int) row.Row {
	r, err := row.Unpack(make(row.Row, 0, width), packed)
	if err != nil || len(r) != width {
		t.Fail(row.ErrDamaged)
		return make(row.Row, width)
	}
	return r
}

// unpackInto fills all of dst.
func (t *Task) unpackInto(dst row.Row, packed []byte) row.Row {
	if r, err := Unpack(dst[:0], packed); err != nil || len(r) != len(dst) {
		t.Fail(row.ErrDamaged)
		clear(dst)
	}
	return dst
}

// rowList collects rows up to MaxChangeBytes.
type rowList struct {
	rows  []row.Row
	bytes int
}

// add reports whether the task can go on.
func (l *rowList) add(t *Task, r row.Row) bool {
	l.rows = append(l.rows, r)
	if l.bytes += textBytes(r) + valueBytes*(len(r)+1); l.bytes > MaxChangeBytes {
		t.Fail(errTooManyRows)
	}
	return t.Err == nil
}

func textBytes(r row.Row) (n int) {
	for i := range r {
		n += len(r[i].Text)
	}
	return n
}
