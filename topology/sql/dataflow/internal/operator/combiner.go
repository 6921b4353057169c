package operator

import (
	"errors"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/grouptable"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// A Combiner is the first half of a two-phase aggregation. It adds rows to groups in memory, and sends each group as one
// record before a commit. The Aggregate after the repartition topic merges those. A row takes three steps:
//
//	Apply stages it → Settle adds it to its group, if its record has succeeded → drain sends the groups
//
// Example: count(*) and sum(v) by region, with the rows (eu, 5), (us, 1) and (eu, 7) in one commit. The topic gets two
// records: eu with 2 rows and the state of the sum 12, and us with 1 row and that of the sum 1.
//
// Special cases:
//   - A row is passed on as it is if it is large, if its record has staged too many values, or if Panes does not admit
//     it, as when one of its windows has closed. The Aggregate takes both kinds of records.
//   - If memory is full, the next record sends the groups as a part of its own output. They are forgotten only when that
//     record succeeds, since its rollback would take them back.
//   - If more than three quarters of at least sampleRows rows have made a group of their own, combining costs more than
//     it saves. Rows are then passed on for a while, and the test is repeated.
//   - Flush fails while a record is not settled, because it cannot know whether that record's rows count.

const (
	// maxCombinedBytes bounds the groups of a Combiner, unless its task allows less. The next record emits them.
	maxCombinedBytes = 8 << 20
	// These bound what one record adds. A large row also stays with its record, which a user can skip if a topic refuses the row.
	maxStagedValues   = 3 << 10
	maxStagedRowBytes = 2 << 10
	// If at least sampleRows had few groups in common, bypassFactor times as many are not combined.
	sampleRows   = 4096
	bypassFactor = 16
)

// The values of a group in a Combiner. Those of its key follow the state of the calls.
const (
	groupTimeAt = iota // of its latest row
	groupRowsAt
	groupStateAt
)

var errUnsettled = errors.New("a record was interrupted while its rows were aggregated")

// Combiner aggregates inserts in memory before a repartition. Its output has one more column than its input. That is NULL for a row that
// it passes on. Otherwise it packs the number of rows of a group and the state of the calls, and only the key's columns are set.
//
// A rollback does not restore memory. So the groups change only in Settle, when a record has succeeded.
type Combiner struct {
	Key         Key          // the first columns
	Accumulator *Accumulator // whose calls merge exactly, and keep no values
	Width       int          // of the input
	Metered     bool
	Panes       *Panes // nil unless it is for a Windowed
	// Send emits a row, and does not retain it.
	Send func(t *Task, r row.Row)

	budget
	groups grouptable.Table
	queue  grouptable.Queue // of settled rows, as they were staged
	rows   int              // in the groups
	bypass int              // rows still to pass on

	staged  row.Row // for each row of the current record: its time, the bounds that Panes adds, its values
	drained bool    // the current record has emitted the groups

	group []byte
	out   row.Row
	texts grouptable.Texts
}

// Apply implements Operator.
func (o *Combiner) Apply(t *Task, c Change) {
	if o.exceeds(maxCombinedBytes) && !o.drained {
		o.drain(t)
	}
	if o.bypass == 0 && o.stage(t, c.New) {
		return
	}
	o.bypass = max(o.bypass-1, 0)
	o.send(t, c.New, row.Value{})
}

func (o *Combiner) stagedWidth() int { return 1 + o.Panes.addedBounds() + o.Width }

// stage reports whether a row can be combined.
func (o *Combiner) stage(t *Task, r row.Row) bool {
	if fits := len(o.staged) < maxStagedValues && textBytes(r) <= maxStagedRowBytes; !fits {
		return false
	}
	if o.Panes != nil && !o.Panes.admit(t, r) {
		return false
	}
	o.staged = append(o.staged, row.FromInt(t.TimeMs))
	if o.Panes.addedBounds() > 0 { // the pane's start is a part of the key, which keeps the rows of two panes apart
		o.staged = append(o.staged, row.FromInt(o.Panes.fromMs), row.Value{})
	}
	o.staged = append(o.staged, r...)
	return true
}

// Settle implements Buffer.
func (o *Combiner) Settle(succeeded bool) {
	if succeeded {
		if o.drained { // the staged rows have come after that
			o.reset()
		}
		width := o.stagedWidth()
		for rest := o.staged; len(rest) > 0; rest = rest[width:] {
			o.group = o.Key.Append(o.group[:0], rest[1:])
			o.queue.Add(&o.groups, grouptable.NewKey(o.group), rest[:width:width], o.add)
		}
	}
	clear(o.staged)
	o.staged = o.staged[:0]
	o.drained = false
}

// Flush implements Flusher.
func (o *Combiner) Flush(t *Task) {
	if unsettled := o.drained || len(o.staged) > 0; unsettled {
		t.Fail(errUnsettled)
		return
	}
	o.drain(t)
	o.Settle(t.Err == nil)
}

// keyAt is where the values of the key start in a group.
func (o *Combiner) keyAt() int { return groupStateAt + o.Accumulator.Width }

func (o *Combiner) add(group grouptable.Key, staged row.Row) {
	timeMs := staged[0].Int()
	r := staged[1:]
	number, ok := o.groups.Find(group)
	if !ok {
		number = o.insert(group, r[o.Panes.addedBounds():len(o.Key.Columns)], timeMs)
	}
	g := o.groups.Values(number)
	g[groupTimeAt] = row.FromInt(max(g[groupTimeAt].Int(), timeMs))
	g[groupRowsAt] = row.FromInt(g[groupRowsAt].Int() + 1)
	o.rows++
	if o.Metered {
		r = expr.Metered(r)
	}
	state := g[groupStateAt:o.keyAt()]
	o.texts.Before(state)
	o.Accumulator.Add(nil, nil, state, r, 1) // no call keeps values, so it needs no task
	o.bytes += o.texts.After(state)
}

// insert adds a group without rows.
func (o *Combiner) insert(group grouptable.Key, key row.Row, timeMs int64) (number int) {
	o.groups.Width = o.keyAt() + len(key)
	number = o.groups.Insert(group)
	g := o.groups.Values(number)
	g[groupTimeAt] = row.FromInt(timeMs)
	o.bytes += o.groups.GroupBytes(group) + grouptable.Copy(g[o.keyAt():], key)
	return number
}

// drain emits each group with the time of its latest row, which is the time that Aggregate would have arrived at.
func (o *Combiner) drain(t *Task) {
	timeMs := t.TimeMs
	o.drained = true
	o.queue.Drain(&o.groups, o.add)
	for i := range o.groups.Len() {
		g := o.groups.Values(i)
		t.TimeMs = g[groupTimeAt].Int()
		o.send(t, g[o.keyAt():], row.Pack(g[groupRowsAt:o.keyAt()]...))
	}
	t.TimeMs = timeMs
	if keysRarelyRepeat := o.rows >= sampleRows && 4*o.groups.Len() > 3*o.rows; keysRarelyRepeat {
		o.bypass = bypassFactor * o.rows
	}
}

func (o *Combiner) send(t *Task, values row.Row, partial row.Value) {
	if o.out == nil {
		o.out = make(row.Row, o.Width+1)
	}
	copy(o.out, values)
	o.out[o.Width] = partial
	o.Send(t, o.out)
	clear(o.out)
}

func (o *Combiner) reset() {
	o.groups.Reset()
	o.rows = 0
	o.bytes = 0
}
