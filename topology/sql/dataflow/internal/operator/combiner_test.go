package operator

import (
	"maps"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: each row of a successful record is emitted once, and memory is bounded. Method: seeded records, of which half are rolled back
// with their output, also while the groups are emitted; keys repeat at first, and later do not.
func TestCombinerAfterRollbacks(t *testing.T) {
	random, task, padding := rand.New(rand.NewPCG(1, 2)), &Task{}, strings.Repeat("x", 1500)
	got, want, sent := map[int64]int64{}, map[int64]int64{}, [][2]int64{}
	o := &Combiner{
		Key: NewKey([]row.Column{{Type: row.Of(row.BigInt)}, {Type: row.Of(row.Varchar)}}, []int{0, 1}), Accumulator: &Accumulator{}, Width: 2,
		Send: func(_ *Task, r row.Row) {
			count, _, _ := row.Next(r[2].Text)
			sent = append(sent, [2]int64{r[0].Int(), max(count.Int(), 1)})
		},
	}
	keep := func() {
		for _, s := range sent {
			got[s[0]] += s[1]
		}
	}
	undoneDrains := 0
	for key := range int64(70_000) {
		rows, ok := 2-key/50_000, random.IntN(2) == 0
		for range rows {
			o.Apply(task, Change{New: row.Row{row.FromInt(key), row.FromText(padding)}})
		}
		if ok {
			want[key] += rows
			keep()
		} else if o.drained {
			undoneDrains++
		}
		sent = nil
		if o.Settle(ok); o.groups.Len()*len(padding) > maxCombinedBytes {
			t.Fatalf("it holds %d groups", o.groups.Len())
		}
	}
	o.Flush(task)
	if keep(); !maps.Equal(got, want) || task.Err != nil || undoneDrains == 0 || o.bypass == 0 {
		t.Errorf("%d groups, want %d; error %v, %d drains undone, bypass %d", len(got), len(want), task.Err, undoneDrains, o.bypass)
	}
}
