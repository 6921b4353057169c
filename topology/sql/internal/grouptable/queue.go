package grouptable

// In a large table, finding a group waits for main memory three times: for its slot, its values and its key. A CPU overlaps such
// waits only within a tight loop. So rows wait in a queue, and the memory of all their groups is touched before the first is looked up.

import (
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

const (
	queuedRows        = 32
	maxQueuedRowBytes = 1 << 10
	leastQueuedGroups = 2048 // fewer stay in the CPU's cache

	touchedValues      = 16 // of each group
	valuesPerCacheLine = 2
)

// Queue holds a few rows of equal width on their way into a Table. It must not be copied after its first use.
type Queue struct {
	ColdValues int // how many of each group's last values a further row does not need

	count  int
	ends   [queuedRows]int // of the keys
	hashes [queuedRows]uint32
	keys   []byte
	values row.Row
	texts  strings.Builder // copies, since a short text may be a part of a large record

	touched uint64 // only written, so that the compiler keeps the loads of touch
}

// Add has apply called with a key and its row, now or by a later call, and in order. Both are valid only during apply.
func (q *Queue) Add(t *Table, key Key, r row.Row, apply func(key Key, r row.Row)) {
	if t.count < leastQueuedGroups || isLarge(key.bytes, r) {
		q.Drain(t, apply)
		apply(key, r)
		return
	}
	for _, v := range r {
		v.Text = q.keep(v.Text)
		q.values = append(q.values, v)
	}
	q.keys = append(q.keys, key.bytes...)
	q.ends[q.count], q.hashes[q.count] = len(q.keys), key.hash
	if q.count++; q.count == queuedRows {
		q.Drain(t, apply)
	}
}

func (q *Queue) keep(text string) string {
	if text == "" {
		return ""
	}
	if q.texts.Cap()-q.texts.Len() < len(text) {
		q.texts.Reset()
		q.texts.Grow(maxQueuedRowBytes)
	}
	q.texts.WriteString(text)
	return q.texts.String()[q.texts.Len()-len(text):]
}

func isLarge(key []byte, r row.Row) bool {
	bytes := len(key)
	for i := range r {
		bytes += valueBytes + len(r[i].Text)
	}
	return bytes > maxQueuedRowBytes
}

// Drain applies the rows that wait.
func (q *Queue) Drain(t *Table, apply func(key Key, r row.Row)) {
	if q.count == 0 {
		return
	}
	q.touch(t)
	width, from := len(q.values)/q.count, 0
	for i, end := range q.ends[:q.count] {
		apply(Key{q.keys[from:end], q.hashes[i]}, q.values[i*width:][:width:width])
		from = end
	}
	clear(q.values)
	q.count, q.keys, q.values = 0, q.keys[:0], q.values[:0]
}

func (q *Queue) touch(t *Table) {
	var room [queuedRows]uint32
	at, mask := room[:q.count], uint32(len(t.slots)-1)
	for i := range at {
		at[i] = max(t.slots[q.hashes[i]&mask].group, 1) - 1
	}
	var sum uint64
	for _, group := range at {
		e := t.entry(int(group))
		for i := 0; i < min(len(e)-q.ColdValues, touchedValues); i += valuesPerCacheLine {
			sum += e[i].Num
		}
	}
	for _, group := range at {
		if key := t.Key(int(group)); key != "" {
			sum += uint64(key[0])
		}
	}
	q.touched = sum
}
