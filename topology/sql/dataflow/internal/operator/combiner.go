package operator

import (
	"errors"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
)

const (
	// maxCombinedBytes bounds the groups of a Combiner. The next record emits them.
	maxCombinedBytes = 8 << 20
	// groupBytes is what a group takes beside its key and its values.
	groupBytes = 96
	// These bound what one record adds. A large row also stays with its record, which a user can skip if a topic refuses the row.
	maxStagedRows     = 1024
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
	// Send emits a row, and does not retain it.
	Send func(t *Task, r row.Row)

	index       map[string]row.Row
	groups      []row.Row // for each: the values of the key, the latest time, the number of rows, the state
	rows, bytes int
	bypass      int // rows still to pass on

	staged  []stagedRow // of the current record
	drained bool        // the current record has emitted the groups

	group       []byte
	out, before row.Row
}

type stagedRow struct {
	row    row.Row
	timeMs int64
}

// Apply implements Operator.
func (o *Combiner) Apply(t *Task, c Change) {
	if o.bytes > maxCombinedBytes && !o.drained {
		o.drain(t)
	}
	if o.bypass == 0 && len(o.staged) < maxStagedRows && textBytes(c.New) <= maxStagedRowBytes {
		o.staged = append(o.staged, stagedRow{c.New, t.TimeMs})
		return
	}
	o.bypass = max(o.bypass-1, 0)
	o.send(t, c.New, row.Value{})
}

// Settle must be called after each input record of the task. ok is false if the record is rolled back.
func (o *Combiner) Settle(ok bool) {
	if ok && o.drained {
		o.reset()
	}
	for i := 0; ok && i < len(o.staged); i++ {
		o.add(o.staged[i].row, o.staged[i].timeMs)
	}
	clear(o.staged)
	o.staged, o.drained = o.staged[:0], false
}

// Flush emits the groups. It must be called before each commit.
func (o *Combiner) Flush(t *Task) {
	if o.drained || len(o.staged) > 0 {
		t.Fail(errUnsettled)
		return
	}
	o.drain(t)
	o.Settle(t.Err == nil)
}

func (o *Combiner) add(r row.Row, timeMs int64) {
	keys := len(o.Key.Columns)
	o.group = o.Key.Append(o.group[:0], r)
	g, ok := o.index[string(o.group)]
	if !ok {
		g = o.insert(r[:keys], timeMs)
	}
	g = g[keys:]
	g[0], g[1] = row.FromInt(max(g[0].Int(), timeMs)), row.FromInt(g[1].Int()+1)
	if o.rows++; o.Metered {
		r = expr.Metered(r)
	}
	state := g[2:]
	o.before = append(o.before[:0], state...)
	o.Accumulator.Add(nil, nil, state, r, 1)
	for i := range state { // a text may be a part of a large record
		if text, old := state[i].Text, o.before[i].Text; text != old {
			state[i].Text, o.bytes = strings.Clone(text), o.bytes+len(text)-len(old)
		} else if text != "" {
			state[i].Text = old
		}
	}
}

// insert adds o.group without rows.
func (o *Combiner) insert(key row.Row, timeMs int64) row.Row {
	if o.index == nil {
		o.index = map[string]row.Row{}
	}
	g := make(row.Row, len(key)+2+o.Accumulator.Width)
	o.index[string(o.group)], o.groups = g, append(o.groups, g)
	for i, v := range key {
		v.Text = strings.Clone(v.Text)
		g[i] = v
	}
	g[len(key)] = row.FromInt(timeMs)
	o.bytes += groupBytes + len(o.group) + textBytes(key) + valueBytes*len(g)
	return g
}

// drain emits each group with the time of its latest row, which is the time that Aggregate would have arrived at.
func (o *Combiner) drain(t *Task) {
	keys, timeMs := len(o.Key.Columns), t.TimeMs
	o.drained = true
	for _, g := range o.groups {
		t.TimeMs = g[keys].Int()
		o.send(t, g[:keys], row.Pack(g[keys+1:]...))
	}
	if t.TimeMs = timeMs; o.rows >= sampleRows && 4*len(o.index) > 3*o.rows {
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
	if len(o.groups) < cap(o.groups)/16 { // a backlog is over
		o.index, o.groups = nil, nil
	}
	clear(o.index)
	clear(o.groups)
	o.groups, o.rows, o.bytes = o.groups[:0], 0, 0
}
