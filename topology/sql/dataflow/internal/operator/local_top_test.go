package operator

import (
	"slices"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Goal: only rows that were sent make others lose, and ties never do. Method: the least of some rows, of which 1 is rolled back.
func TestLocalTopAfterRollback(t *testing.T) {
	var sent []int64
	task := &Task{Forward: func(c Change) { sent = append(sent, c.New[0].Int()) }}
	o := &LocalTop{Order: NewOrder([]row.Column{{Type: row.Of(row.BigInt)}}, []rel.SortKey{{}}), Rows: 1}
	for _, n := range []int64{5, 6, 5, 1, 3, 4} {
		o.Apply(task, Change{New: row.Row{row.FromInt(n)}})
		o.Settle(n != 1)
	}
	if !slices.Equal(sent, []int64{5, 5, 1, 3}) {
		t.Errorf("it has sent %v", sent)
	}
}
