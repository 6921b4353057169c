package operator

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// LiveRows stores the rows of each result key, oldest first, and shows the newest. A key has several rows while the retraction of an
// old one is still on its way. As an Operator it only records input that never has that, which saves the read.
type LiveRows struct {
	Key   Key
	Width int

	group []byte
}

// Apply implements Operator.
func (l *LiveRows) Apply(t *Task, c Change) {
	l.Key.Split(t, c, func(t *Task, c Change) {
		if l.group = l.Key.Append(l.group[:0], c.Row()); c.New == nil {
			t.Delete(l.group)
		} else {
			t.PutRow(l.group, row.Row{row.Pack(c.New...)})
		}
		t.Emit(c)
	})
}

// Update implements Grouped.
func (l *LiveRows) Update(t *Task, group []byte, c Change) {
	stored, _, _ := t.Get(group)
	live, err := row.Unpack(nil, string(stored))
	t.Fail(err)
	if c.Old != nil {
		if at := slices.Index(live, row.Pack(c.Old...)); at >= 0 {
			live = slices.Delete(live, at, at+1)
		} else {
			t.Skip(WhyUnknown)
		}
	}
	if c.New != nil {
		live = append(live, row.Pack(c.New...))
	}
	if len(live) == 0 {
		t.Delete(group)
	} else {
		t.PutRow(group, live)
	}
}

// Results implements Grouped.
func (l *LiveRows) Results(t *Task, group []byte) []row.Row {
	stored, _, ok := t.Get(group)
	if !ok {
		return nil
	}
	r, err := NewestRow(stored, l.Width)
	t.Fail(err)
	return []row.Row{r}
}

// NewestRow decodes a value that LiveRows has stored. Error: row.ErrDamaged.
func NewestRow(stored []byte, width int) (row.Row, error) {
	var room [2]row.Value
	live, err := row.Unpack(room[:0], string(stored))
	if err != nil || len(live) == 0 {
		return nil, row.ErrDamaged
	}
	var t Task
	r := t.unpack(live[len(live)-1].Text, width)
	return r, t.Err
}

// RowIDs appends a unique VARCHAR to rows that have no key. It starts with the task's partition, since a row is retracted in the task
// that has added it. Then follows a sequence number; or, if rows change, the row's hash and its number among its duplicates.
type RowIDs struct {
	AppendOnly bool

	key, id []byte
}

// Apply implements Operator.
func (o *RowIDs) Apply(t *Task, c Change) {
	if c.Old != nil {
		t.Emit(Change{Old: o.identify(t, c.Old, -1)})
	}
	if c.New != nil {
		t.Emit(Change{New: o.identify(t, c.New, 1)})
	}
}

// rowHashBytes is how much of a row's SHA-256 goes into its id.
const rowHashBytes = 20

func (o *RowIDs) identify(t *Task, r row.Row, delta int64) row.Row {
	o.id = append(strconv.AppendInt(o.id[:0], int64(t.Partition), 10), '-')
	if o.key = append(o.key[:0], 0); !o.AppendOnly {
		o.key = row.AppendPacked(o.key, r...)
		sum := sha256.Sum256(o.key[1:])
		o.key = sealKey(append(o.key[:1], sum[:rowHashBytes]...), 0)
		o.id = append(hex.AppendEncode(o.id, o.key[1:]), '-')
	}
	stored, _, _ := t.Get(o.key)
	count, _, _ := row.Next(string(stored))
	switch after := count.Int() + delta; {
	case after < 0:
		t.Skip(WhyUnknown)
		return nil
	case after == 0:
		t.Delete(o.key)
	default:
		t.PutRow(o.key, row.Row{row.FromInt(after)})
	}
	o.id = strconv.AppendInt(o.id, count.Int()+max(delta, 0), 10)
	return concat(r, row.Row{row.FromText(string(o.id))})
}

// Upserts gives changes the key of their record in a view's topic.
type Upserts struct {
	Key      []int
	WriteKey func(dst []byte, values row.Row) ([]byte, error)

	values row.Row
	key    []byte
}

// Apply implements Operator. Equal keys that are spelled differently are different records.
func (u *Upserts) Apply(t *Task, c Change) {
	if c.Old != nil && (c.New == nil || slices.ContainsFunc(u.Key, func(i int) bool { return c.Old[i] != c.New[i] })) {
		u.emit(t, Change{Old: c.Old})
	}
	if c.New != nil {
		u.emit(t, Change{New: c.New})
	}
}

func (u *Upserts) emit(t *Task, c Change) {
	u.values = u.values[:0]
	for _, column := range u.Key {
		u.values = append(u.values, c.Row()[column])
	}
	key, err := u.WriteKey(u.key[:0], u.values)
	t.Fail(err)
	u.key, t.Key = key, string(key)
	t.Emit(c)
}
