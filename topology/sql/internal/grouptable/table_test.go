package grouptable

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"unsafe"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: each key has its own number and values, at any width. Method: seeded keys, also empty and long ones, against a map.
func TestTableAgainstMap(t *testing.T) {
	for _, width := range []int{1, 6, 127, 300} {
		random, table := rand.New(rand.NewPCG(1, 2)), Table{Width: width}
		numbers, counts := map[string]int{}, map[string]uint64{}
		for range 20_000 {
			key := strings.Repeat(strconv.Itoa(random.IntN(1500)), []int{0, 1, 200}[random.IntN(3)])
			group, ok := table.Find(NewKey([]byte(key)))
			if !ok {
				group, numbers[key] = table.Insert(NewKey([]byte(key))), len(numbers)
			}
			last := &table.Values(group)[width-1]
			if group != numbers[key] || table.Key(group) != key || last.Num != counts[key] || table.Len() != len(numbers) {
				t.Fatalf("width %d: %.20q is group %d with %d rows", width, key, group, last.Num)
			}
			last.Num++
			counts[key]++
		}
	}
}

// Goal: a queue applies each row once, in order and with its key. Method: the table grows past the size from which rows wait, the caller
// reuses its memory, and some rows are too large to wait.
func TestQueueKeepsOrder(t *testing.T) {
	const rows = 3*leastQueuedGroups + 5
	var (
		table         Table
		queue         Queue
		applied, late int64
		key           []byte
	)
	apply := func(key Key, r row.Row) {
		if r[0].Int() != applied || key.hash != NewKey(key.bytes).hash || string(key.bytes) != strconv.FormatInt(applied, 10) {
			t.Fatalf("row %d with key %s, want %d", r[0].Int(), key.bytes, applied)
		}
		table.Insert(key)
		applied++
	}
	r := make(row.Row, 1)
	for n := range int64(rows) {
		if key, r[0] = strconv.AppendInt(key[:0], n, 10), row.FromInt(n); n%100 == 0 {
			r[0].Text = strings.Repeat("x", maxQueuedRowBytes)
		}
		queue.Add(&table, NewKey(key), r, apply)
		late = max(late, n+1-applied)
	}
	if queue.Drain(&table, apply); applied != rows || late != queuedRows-1 {
		t.Errorf("%d rows, of which at most %d have waited", applied, late)
	}
}

// Goal: a row that waits keeps no large record in memory. Method: its text is a part of one, and must have moved.
func TestQueueCopiesTexts(t *testing.T) {
	var table Table
	for n := range leastQueuedGroups {
		table.Insert(NewKey([]byte(strconv.Itoa(n))))
	}
	var queue Queue
	large, got := strings.Repeat("x", 1<<20), ""
	apply := func(_ Key, r row.Row) { got = r[0].Text }
	queue.Add(&table, NewKey(nil), row.Row{row.FromText(large[:3])}, apply)
	if queue.Drain(&table, apply); got != large[:3] || unsafe.StringData(got) == unsafe.StringData(large) {
		t.Errorf("%q is wrong, or no copy", got)
	}
}
