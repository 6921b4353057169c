package operator

import (
	"errors"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/grouptable"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const (
	// maxCombinedBytes bounds the groups of a Combiner, unless its task allows less. The next record emits them.
	maxCombinedBytes = 8 << 20
	// These bound what one record adds. A large row also stays with its record, which a user can skip if a topic refuses the row.
	maxStagedValues   = 3 << 10
	maxStagedRowBytes = 2 << 10
	// If at least sampleRows had few groups in common, bypassFactor times as many are not combined.
	sampleRows, bypassFactor = 4096, 16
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
	groups grouptable.Table // for each: the latest time, the number of rows, the state, the values of the key
	queue  grouptable.Queue // of settled rows, as they were staged
	rows   int
	bypass int // rows still to pass on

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
	if len(o.staged) >= maxStagedValues || textBytes(r) > maxStagedRowBytes || o.Panes != nil && !o.Panes.admit(t, r) {
		return false
	}
	if o.staged = append(o.staged, row.FromInt(t.TimeMs)); o.Panes.addedBounds() > 0 {
		o.staged = append(o.staged, row.FromInt(o.Panes.fromMs), row.Value{})
	}
	o.staged = append(o.staged, r...)
	return true
}

// Settle implements Buffer.
func (o *Combiner) Settle(ok bool) {
	if ok && o.drained {
		o.reset()
	}
	for rest, width := o.staged, o.stagedWidth(); ok && len(rest) > 0; rest = rest[width:] {
		o.group = o.Key.Append(o.group[:0], rest[1:])
		o.queue.Add(&o.groups, grouptable.NewKey(o.group), rest[:width:width], o.add)
	}
	clear(o.staged)
	o.staged, o.drained = o.staged[:0], false
}

// Flush implements Flusher.
func (o *Combiner) Flush(t *Task) {
	if o.drained || len(o.staged) > 0 {
		t.Fail(errUnsettled)
		return
	}
	o.drain(t)
	o.Settle(t.Err == nil)
}

// keyAt is where the values of the key start in a group.
func (o *Combiner) keyAt() int { return 2 + o.Accumulator.Width }

func (o *Combiner) add(group grouptable.Key, staged row.Row) {
	timeMs, r := staged[0].Int(), staged[1:]
	number, ok := o.groups.Find(group)
	if !ok {
		number = o.insert(group, r[o.Panes.addedBounds():len(o.Key.Columns)], timeMs)
	}
	g := o.groups.Values(number)
	g[0], g[1] = row.FromInt(max(g[0].Int(), timeMs)), row.FromInt(g[1].Int()+1)
	if o.rows++; o.Metered {
		r = expr.Metered(r)
	}
	state := g[2:o.keyAt()]
	o.texts.Before(state)
	o.Accumulator.Add(nil, nil, state, r, 1)
	o.bytes += o.texts.After(state)
}

// insert adds a group without rows.
func (o *Combiner) insert(group grouptable.Key, key row.Row, timeMs int64) (number int) {
	o.groups.Width = o.keyAt() + len(key)
	number = o.groups.Insert(group)
	g := o.groups.Values(number)
	g[0] = row.FromInt(timeMs)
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
		t.TimeMs = g[0].Int()
		o.send(t, g[o.keyAt():], row.Pack(g[1:o.keyAt()]...))
	}
	if t.TimeMs = timeMs; o.rows >= sampleRows && 4*o.groups.Len() > 3*o.rows {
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
	o.rows, o.bytes = 0, 0
}
