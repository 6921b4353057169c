package operator

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// lastRows is a Grouped whose output is the last row of each group.
type lastRows map[string][]row.Row

func (l lastRows) Update(_ *Task, group []byte, c Change)  { l[string(group)] = []row.Row{c.New} }
func (l lastRows) Results(_ *Task, group []byte) []row.Row { return l[string(group)] }

// Goal: a buffer holds what its task allows, loses no row for that, and is empty after a commit. Method: distinct keys; the control
// allows enough for all.
func TestBuffersFitTheirTask(t *testing.T) {
	const rows, small = 2000, 16 << 10
	key := NewKey([]row.Column{{Type: row.Of(row.BigInt)}}, []int{0})
	for _, allowed := range []int{small, 1 << 30} {
		for _, o := range []interface {
			Operator
			Flusher
			Buffer
		}{
			&Batched{Grouped: lastRows{}, Key: key, Defer: true},
			&Combiner{Key: key, Accumulator: &Accumulator{}, Width: 1, Send: func(t *Task, r row.Row) { t.Emit(Change{New: r}) }},
			&LocalTop{Key: key, Rows: 1},
		} {
			sent, peak := 0, 0
			task := &Task{Forward: func(Change) { sent++ }}
			o.Fit(allowed)
			for n := range int64(rows) {
				o.Apply(task, Change{New: row.Row{row.FromInt(n)}})
				o.Settle(true)
				peak = max(peak, o.Held())
			}
			if o.Flush(task); sent != rows || o.Held() != 0 || (peak < small+1024) != (allowed == small) {
				t.Errorf("%T with %d bytes allowed: %d rows, a peak of %d bytes, and %d left", o, allowed, sent, peak, o.Held())
			}
		}
	}
}

// Goal: a record that is rolled back leaves no retraction behind. Method: without room, its first change is emitted at once, and makes
// the group so large that its second change is deferred.
func TestBatchedAfterRollback(t *testing.T) {
	var sent []Change
	task, groups := &Task{Forward: func(c Change) { sent = append(sent, c) }}, lastRows{}
	b := &Batched{Grouped: groups, Defer: true, budget: budget{bytes: maxPendingBytes + 1}}
	for _, size := range []int{largeGroupBytes, 1} {
		b.Apply(task, Change{New: row.Row{row.FromText(strings.Repeat("x", size))}})
	}
	if len(sent) != 1 {
		t.Fatalf("%d changes were emitted at once", len(sent))
	}
	clear(groups)
	sent = nil
	b.Settle(false)
	if b.Flush(task); len(sent) != 0 {
		t.Error("a row is retracted that was never added")
	}
}

// Goal: large groups stay within what the task allows too. Method: each of many large groups changes once.
func TestLargeGroupsFitTheirTask(t *testing.T) {
	const groups, allowed = 100, 10 * largeGroupBytes
	sent := 0
	task := &Task{Forward: func(Change) { sent++ }}
	b := &Batched{Grouped: lastRows{}, Key: NewKey([]row.Column{{Type: row.Of(row.BigInt)}}, []int{0}), Defer: true}
	b.Fit(allowed)
	for _, letter := range []string{"a", "b"} {
		for n := range int64(groups) {
			b.Apply(task, Change{New: row.Row{row.FromInt(n), row.FromText(strings.Repeat(letter, largeGroupBytes))}})
			b.Settle(true)
		}
		if b.Held() > allowed+2*largeGroupBytes {
			t.Errorf("it holds %d bytes", b.Held())
		}
		b.Flush(task)
	}
	if sent != 2*groups {
		t.Errorf("%d changes", sent)
	}
}
