package operator

import (
	"github.com/millstream-io/millstream/topology/sql/internal/grouptable"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// LocalTop drops inserts before the repartition of a Rank, if the task has sent enough better rows of their group since its last commit.
// It may forget those at any time, and does after a rollback.
type LocalTop struct {
	Key   Key
	Order Order
	Rows  int  // that the Rank keeps of each group; at least 1
	Dense bool // ties count once

	budget
	best          grouptable.Table // for each group, the sort keys of its best rows in order
	seen, dropped int
	bypass        int // rows still to pass on
	group         []byte
	scratch       entry
}

// Apply implements Operator.
func (o *LocalTop) Apply(t *Task, c Change) {
	if o.exceeds(maxCombinedBytes) {
		o.Flush(t)
	}
	if o.bypass > 0 {
		o.bypass--
	} else if o.seen++; textBytes(c.New) <= maxStagedRowBytes && !o.enter(c.New) {
		o.dropped++
		return
	}
	t.Emit(c)
}

// enter reports whether a row can be in the top, and remembers it then.
func (o *LocalTop) enter(r row.Row) bool {
	o.group, o.scratch = o.Key.Append(o.group[:0], r), o.Order.entry(o.scratch.key, r, nil)
	group := grouptable.NewKey(o.group)
	number, ok := o.best.Find(group)
	if !ok {
		o.best.Width = o.Rows
		number, o.bytes = o.best.Insert(group), o.bytes+o.best.GroupBytes(group)
	}
	best, key, at := o.best.Values(number), o.scratch.key, o.Rows
	for at > 0 && (!best[at-1].Set || string(key) <= best[at-1].Text) {
		at--
	}
	if at == o.Rows {
		return false
	}
	if !o.Dense || best[at].Text != string(key) {
		o.bytes += len(key) - len(best[o.Rows-1].Text)
		copy(best[at+1:], best[at:])
		best[at] = row.FromText(string(key))
	}
	return true
}

// Settle implements Buffer.
func (o *LocalTop) Settle(succeeded bool) {
	if !succeeded {
		o.Flush(nil)
	}
}

// Flush implements Flusher.
func (o *LocalTop) Flush(*Task) {
	if o.seen >= sampleRows && 8*o.dropped < o.seen {
		o.bypass = bypassFactor * o.seen
	}
	o.best.Reset()
	o.bytes, o.seen, o.dropped = 0, 0, 0
}
