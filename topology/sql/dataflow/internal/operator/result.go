package operator

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// LiveRows stores the rows of each result key, oldest first, and shows the newest. A key has several rows while the retraction of an
// old one is still on its way. As an Operator it only records input that never has that, which saves the read.
type LiveRows struct {
	Key   Key
	Width int

	group, packed []byte
}

// Apply implements Operator.
func (l *LiveRows) Apply(t *Task, c Change) {
	l.Key.Split(t, c, func(t *Task, c Change) {
		if l.group = l.Key.Append(l.group[:0], c.Row()); c.New == nil {
			t.Delete(l.group)
		} else {
			l.packed = row.AppendPacked(l.packed[:0], c.New...)
			t.PutRow(l.group, row.Row{row.FromText(string(l.packed))})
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
