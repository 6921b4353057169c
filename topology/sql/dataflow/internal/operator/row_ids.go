package operator

import (
	"crypto/sha256"
	"encoding/hex"
	"strconv"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// rowHashBytes is how much of a row's SHA-256 goes into its id.
const rowHashBytes = 20

// RowIDs appends a unique VARCHAR to rows that have no key. It starts with the task's partition, since a row is retracted in the task
// that has added it. Then follows a sequence number; or, if rows change, the row's hash and its number among its duplicates.
type RowIDs struct {
	AppendOnly bool
	// Defer stores the sequence number only in Flush. A record that is rolled back then leaves a gap.
	Defer bool

	sequence int64 // 0: the store has it
	timeMs   int64

	key, id []byte
	out     RowBuffer
}

// Apply implements Operator.
func (o *RowIDs) Apply(t *Task, c Change) {
	if c.Old != nil {
		t.Emit(Change{Old: o.identify(t, c.Old, -1)})
	}
	if c.New != nil {
		t.Emit(Change{New: o.identify(t, c.New, 1)})
	}
	o.out.Release()
}

// Flush implements Flusher.
func (o *RowIDs) Flush(t *Task) {
	if o.sequence == 0 {
		return
	}
	t.TimeMs = o.timeMs
	t.PutRow(o.key, row.Row{row.FromInt(o.sequence)})
	if t.Err == nil || !o.Defer {
		o.sequence = 0
	}
}

func (o *RowIDs) identify(t *Task, r row.Row, delta int64) row.Row {
	o.id, o.key = append(strconv.AppendInt(o.id[:0], int64(t.Partition), 10), '-'), append(o.key[:0], 0)
	var number int64
	if o.AppendOnly {
		if number = o.nextInSequence(t); !o.Defer {
			o.Flush(t)
		}
	} else {
		o.key = row.AppendPacked(o.key, r...)
		sum := sha256.Sum256(o.key[1:])
		o.key = sealKey(append(o.key[:1], sum[:rowHashBytes]...), 0)
		o.id = append(hex.AppendEncode(o.id, o.key[1:]), '-')
		number = o.countDuplicate(t, delta)
	}
	if number == 0 {
		return nil
	}
	o.id = strconv.AppendInt(o.id, number, 10)
	out := o.out.Row(t, len(r)+1)
	out[copy(out, r)] = row.FromText(string(o.id))
	return out
}

func (o *RowIDs) storedCount(t *Task) int64 {
	stored, _, _ := t.Get(o.key)
	count, _, _ := row.Next(string(stored))
	return count.Int()
}

func (o *RowIDs) nextInSequence(t *Task) int64 {
	if o.sequence == 0 {
		o.sequence = o.storedCount(t)
	}
	if t.Err == nil {
		o.sequence, o.timeMs = o.sequence+1, t.TimeMs
	}
	return o.sequence
}

// countDuplicate returns the number of the row that is added or removed, or 0 if there is none to remove.
func (o *RowIDs) countDuplicate(t *Task, delta int64) int64 {
	count := o.storedCount(t)
	switch after := count + delta; {
	case after < 0:
		t.Skip(WhyUnknown)
	case after == 0:
		t.Delete(o.key)
	default:
		t.PutRow(o.key, row.Row{row.FromInt(after)})
	}
	return count + max(delta, 0)
}
