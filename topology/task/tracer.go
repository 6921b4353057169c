package task

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// TracesPerSecond is how many records of a task are traced while tracing is on: the first ones of each second, and as many again
// of those that are alone in their batches, so that heavy traffic does not crowd out manually produced records.
const TracesPerSecond = 1000

// maxFollowed bounds the traces of a task that are not done, of each of the two sorts.
const maxFollowed = 4 * TracesPerSecond

// tracer traces single records. The operators are unaware of it: a trace is derived from their counters during one record.
type tracer struct {
	busy    bool  // records may have traces in this Step
	on      bool  // new traces are started
	present *lead // of what is being processed; nil: it has no trace

	followed  []*activeTrace // that are not done, oldest first
	byRecord  map[tracedRecord]*activeTrace
	allowance [2]allowance // of all records, and of those that are alone
	second    time.Time    // when the allowances began
	committed bool         // in this Step
	counts    []plan.Count // scratch
}

type tracedRecord struct {
	input  *inputPartition
	offset record.Offset
}

type allowance struct{ begun, open int }

// askTracing prepares the tracer for a Step.
func (c *Core) askTracing() {
	if c.tally.inst == nil {
		return
	}
	t := &c.tracer
	t.on = c.cfg.watcher.Tracing(c.now)
	t.busy = t.on || len(t.followed) > 0
	if t.on && c.now.Sub(t.second) >= time.Second {
		t.second, t.allowance[0].begun, t.allowance[1].begun = c.now, 0, 0
	}
}

// follow begins the trace of the next record of an input, if that is to have one.
func (c *Core) follow(in *inputPartition) {
	t := &c.tracer
	var f *activeTrace
	if n := len(t.followed); n > 0 && !in.again.IsZero() {
		f = t.byRecord[tracedRecord{in, in.head.Offset}] // it is being retried
	}
	if f == nil {
		if f = t.admit(in); f == nil {
			return
		}
		f.Partition = c.cfg.ID.Partition
	}
	f.Visits, f.Stores = f.Visits[:0], nil
	f.own.visit(in.source).In = 1
	c.enter(f)
}

// admit returns a new trace, or nil where there are enough.
func (t *tracer) admit(in *inputPartition) *activeTrace {
	alone := in.batch.BaseOffset() == in.batch.LastOffset()
	a := t.allowanceOf(alone)
	if !t.on || a.begun >= TracesPerSecond || a.open >= maxFollowed {
		return nil
	}
	a.begun, a.open = a.begun+1, a.open+1
	f := &activeTrace{Trace: Trace{Topic: in.source.Topic, Offset: in.head.Offset, Alone: alone}, input: in}
	f.own, f.released = lead{of: f}, lead{of: f, released: true}
	if t.byRecord == nil {
		t.byRecord = map[tracedRecord]*activeTrace{}
	}
	t.followed, t.byRecord[tracedRecord{in, f.Offset}] = append(t.followed, f), f
	return f
}

func (t *tracer) allowanceOf(alone bool) *allowance {
	if alone {
		return &t.allowance[1]
	}
	return &t.allowance[0]
}

// followResult continues the trace of a record whose call has ended, if it has one.
func (c *Core) followResult() {
	if f := c.tracer.byRecord[tracedRecord{c.current, c.raw.Offset}]; f != nil {
		c.enter(f)
	}
}

// enter attributes everything that the operators do from now on to f.
func (c *Core) enter(f *activeTrace) {
	t := &c.tracer
	if t.counts == nil {
		t.counts = make([]plan.Count, len(c.tally.Nodes))
	}
	c.tally.inst.TakeCounts(c.tally.Nodes)
	for _, s := range c.stores.all {
		s.written = false
	}
	t.present, f.changed = &f.own, true
	c.tally.inst.BeforeTimers(func() {
		c.gather(true)
		t.present = &f.released
	})
}

// leave ends what enter began. After an error err, the operators' changes to rows were rolled back.
func (c *Core) leave(err error) {
	c.gather(err == nil)
	c.tracer.present = nil
	c.tally.inst.BeforeTimers(nil)
}

// gather adds the counters to the current trace.
func (c *Core) gather(kept bool) {
	l, counts := c.tracer.present, c.tracer.counts
	c.tally.inst.TakeCounts(counts)
	for _, n := range c.sub.Nodes {
		if by := counts[n.ID]; by != (plan.Count{}) {
			v, all := l.visit(n), &c.tally.Nodes[n.ID]
			v.In, v.Out, all.In, all.Out = v.In+by.In, v.Out+by.Out, all.In+by.In, all.Out+by.Out
		}
	}
	clear(counts)
	for _, s := range c.stores.all {
		if s.written && kept && !l.released && s.plan.Node.Kind != kindAsync { // an Async only deletes the record from its backlog
			l.stored(s.plan)
		}
	}
}

// acknowledged records the offsets of a batch's records in their traces.
func (t *tracer) acknowledged(p *outPartition, o *origins, base record.Offset) {
	from := 0
	for _, r := range o.runs {
		for i := from; r.trace != nil && i < r.to; i++ {
			out := Output{Node: r.node, Topic: p.topic, Partition: p.number, Offset: NoBase, Dead: r.dead}
			if base != NoBase {
				out.Offset = base + record.Offset(i)
			}
			r.trace.written(out)
		}
		from = r.to
	}
}

// reportTraces reports the changed traces to the watcher, and forgets those that are done.
func (c *Core) reportTraces() {
	t := &c.tracer
	committed := t.committed
	t.committed = false
	if !t.busy {
		return
	}
	t.followed = slices.DeleteFunc(t.followed, func(f *activeTrace) bool {
		f.Done = committed && f.Offset < f.input.finished
		if f.Done || f.changed {
			f.changed = false
			c.cfg.watcher.Traced(f.told(c.tally.inst))
		}
		if f.Done {
			t.allowanceOf(f.Alone).open--
			delete(t.byRecord, tracedRecord{f.input, f.Offset})
		}
		return f.Done
	})
	if len(t.followed) == 0 && !t.on {
		*t = tracer{}
	}
}
