package dataflow

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/dataflow/internal/operator"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

type processorContext = topology.ProcessorContext[source.Key, row.Row]

// stateless adds an operator that all tasks share.
func (l *lowering) stateless(f flow, op operator.Operator) stream {
	return l.process(f, processor{}, func() operator.Operator { return op })
}

// rekeyed is stateless for an operator that sets Task.Key.
func (l *lowering) rekeyed(f flow, op operator.Func) stream {
	return l.process(f, processor{rekeys: true}, func() operator.Operator { return op })
}

// stateful adds an operator with a store. create is called for each task.
func (l *lowering) stateful(f flow, name string, s store, create func() operator.Operator, opts ...topology.Option) stream {
	return l.process(f, f.processorWith(s), create, append(opts, topology.Named(name), s.using())...)
}

func (f flow) processorWith(s store) processor {
	p := processor{store: &s}
	if f.by != nil && !f.foreign {
		p.partitions = int32(f.partitions)
	}
	return p
}

// batched is stateful for an operator.Grouped. The result differs from f in its stream, and in being deferred.
func (l *lowering) batched(f flow, s store, key operator.Key, create func() operator.Grouped) flow {
	f.stream = l.stateful(f, s.handle.Name(), s, func() operator.Operator {
		return &operator.Batched{Grouped: create(), Key: key, Defer: l.defers}
	})
	f.appendOnly, f.deferred = false, l.defers
	return f
}

func (l *lowering) process(f flow, template processor, create func() operator.Operator, opts ...topology.Option) stream {
	template.width, template.task.EmitsUnchanged, template.task.Interrupted = len(f.columns), l.ksql, l.tasks.Check
	template.attempts, template.task.Tasks = &l.shared, l.tasks
	template.defers = l.defers
	return topology.Process(f.stream, func() topology.Processor[source.Key, row.Row, source.Key, row.Row] {
		p := template
		p.op, p.task.ReusesRows = create(), l.reusesRows
		return &p
	}, append(opts, topology.Transparent())...)
}

// processor runs an operator in a task.
type processor struct {
	op         operator.Operator
	width      int    // of its input
	store      *store // may be nil
	rekeys     bool
	upserts    bool  // it forwards new rows and null values instead of changes
	ticks      bool  // its operator reads Task.NowMs
	partitions int32 // that the plan relies on; 0: any number
	table      tableRecords

	defers       bool // see lowering
	dropsHeaders bool // its results do not belong to the current record

	ctx     *processorContext
	task    operator.Task
	out     record
	encoded operator.RowBuffer

	fanOut   fanOut
	attempts *sync.Map // lowering.shared
}

// taskShared is what the processors of a task attempt have in common.
type taskShared struct {
	held int // operator.Task.Held
}

// Init implements topology.Processor.
func (p *processor) Init(ctx *processorContext) (err error) {
	p.ctx, p.task.Forward, p.task.Skip, p.task.Partition = ctx, p.forward, ctx.CountSkipped, int32(ctx.Partition())
	shared, _ := p.attempts.LoadOrStore(p.attempt(), new(taskShared))
	p.task.Held = &shared.(*taskShared).held
	if p.store != nil {
		if p.task.Store, err = p.store.open(ctx); err != nil {
			return err
		}
		if p.task.Expires = p.store.ttlMs > 0; p.task.Expires {
			s := &operator.Sweeper{TTLMs: p.store.ttlMs}
			p.repeat(time.Second, span(s.TTLMs/2), func(t *operator.Task) bool { return s.Step(t, p.op) })
		}
	}
	if f, ok := p.op.(operator.Flusher); ok && p.defers {
		ctx.BeforeCommit(func() error { return p.withoutRecord(f.Flush) })
	}
	if b, ok := p.op.(operator.Buffer); ok {
		ctx.AddBuffer(b.Fit, b.Held, b.Settle)
	} else if w, ok := p.op.(*operator.Windowed); ok && w.Batched != nil {
		ctx.AddBuffer(w.Batched.Fit, w.Batched.Held, w.Batched.Settle)
	}
	p.initTable()
	if err := p.initTime(); err != nil {
		return err
	}
	if s, ok := p.op.(operator.Starter); ok {
		return p.withoutRecord(s.Start)
	}
	return nil
}

// initTime connects an operator to the watermark or to the clock.
func (p *processor) initTime() (err error) {
	p.task.Late, p.task.Unmatched = p.ctx.CountLate, p.ctx.CountUnmatched
	switch op := p.op.(type) {
	case operator.Timed:
		p.task.Timers, err = p.ctx.Timers(func(ms int64, name string) error {
			return p.withoutRecord(func(t *operator.Task) { op.Fire(t, ms, name) })
		})
	case *operator.Combiner:
		if op.Panes != nil {
			op.Panes.NewestMs = func() int64 { return p.ctx.StreamTime().UnixMilli() }
		}
	case *operator.ClockFilter:
		p.ticks = true
		p.repeat(time.Millisecond, time.Second, op.Tick)
	}
	return err
}

// sweepPause lets records and commits run between the steps of a sweep.
const sweepPause = 5 * time.Millisecond

// repeat calls step after wait, and then every so often, or soon if it has more to do.
func (p *processor) repeat(wait, every time.Duration, step func(*operator.Task) (more bool)) {
	var cancel func()
	cancel = p.ctx.Schedule(wait, topology.WallClockTime, func(time.Time) error {
		cancel()
		return p.withoutRecord(func(t *operator.Task) {
			if step(t) {
				p.repeat(sweepPause, every, step)
			} else {
				p.repeat(every, every, step)
			}
		})
	})
}

// withoutRecord starts at the time 0, which advances no watermark.
func (p *processor) withoutRecord(run func(*operator.Task)) error {
	p.begin(&record{NullKey: true, Meta: topology.Meta{Time: time.UnixMilli(0), Offset: -1}})
	run(&p.task)
	return p.task.Err
}

func (p *processor) begin(r *record) {
	t := &p.task
	t.Interrupted.Poll()
	p.out, t.Key, t.NullKey, t.TimeMs, t.Err, t.Rejected = *r, r.Key.Text, !r.Key.Set, r.Time.UnixMilli(), nil, nil
	if t.Expires || p.ticks {
		t.NowMs = p.ctx.Now().UnixMilli()
	}
}

// Process implements topology.Processor.
func (p *processor) Process(_ *processorContext, r record) error {
	if p.partitions > 0 && p.task.Partition >= p.partitions {
		return stopped{fmt.Errorf("topic %s has gained partitions, and the query's state is laid out for %d; create the query again",
			r.Topic, p.partitions)}
	}
	if p.table.in != nil {
		if err := p.readVersion(&r); err != nil {
			return err
		}
	}
	if p.dropsHeaders {
		r.Headers = nil
	}
	p.begin(&r)
	p.op.Apply(&p.task, operator.Decode(r.Value, p.width))
	if p.task.Rejected != nil {
		return cmp.Or[error](p.task.Err, rejected{p.task.Rejected})
	}
	return p.task.Err
}

func (p *processor) forward(c operator.Change) {
	if p.rekeys {
		p.out.Key, p.out.NullKey = source.Key{Text: p.task.Key, Set: true}, false
	}
	if p.out.Value = c.New; !p.upserts {
		p.out.Value = p.encoded.Encode(&p.task, c)
	}
	p.out.Time, p.out.NullValue = time.UnixMilli(p.task.TimeMs), p.out.Value == nil
	p.ctx.Forward(p.out)
	p.out.Value = nil // it may be large
	p.encoded.Release()
	p.task.Fail(p.ctx.Failed())
	if p.fanOut.rows++; p.fanOut.rows%fanOutInterval == 0 {
		p.task.Fail(p.checkFanOut())
	}
}

// Close implements topology.Processor.
func (p *processor) Close() error {
	p.attempts.Delete(p.attempt())
	return nil
}

// taskAttempt identifies the processors that run together. Each attempt of a task has its own context.
type taskAttempt struct {
	task string
	done <-chan struct{}
}

func (p *processor) attempt() taskAttempt { return taskAttempt{p.ctx.Task(), p.ctx.Done()} }
