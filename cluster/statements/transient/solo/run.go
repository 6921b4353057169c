package solo

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/mem"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
	"github.com/millstream-io/millstream/topology/watermark"
)

// Config configures a run. All fields except Upstream and Memory are required.
type Config struct {
	// Graph has neither sinks, global tables nor calls. All its stores are kept in memory, and changelogs are not written.
	Graph    *plan.Graph
	Port     Port
	Who      broker.Who
	Topics   map[string]broker.Topic // that Graph reads
	Observer task.Observer
	Owner    Owner
	Upstream Upstream
	Memory   *querymemory.Lease // for decompressed batches

	// Fetched sees the responses after a partition's first, with the time since the run was last at its end, or began. It may be nil.
	Fetched func(topic string, p record.Partition, from record.Offset, got broker.FetchedPartition, lag time.Duration)
}

// Port is the part of broker.Port that a run uses.
type Port interface {
	Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func())
	ListOffsets(who broker.Who, q []broker.OffsetQuery, deadline time.Time, done func([]broker.OffsetAnswer))
}

// Owner receives the events of a run. It is called on the goroutine of Run, and its errors end the run.
type Owner interface {
	// Located is called when the start offsets are known, before the first record.
	Located() error
	// Look is called between records, at least every LookInterval, with the bytes that stores and lanes hold. It has to be quick.
	Look(heldBytes int64) error
	// Idle is called before the run waits.
	Idle() error
}

// LookInterval is the longest that a run waits without calling Owner.Look.
const LookInterval = 200 * time.Millisecond

// run is one call of Run.
type run struct {
	Config
	ctx     context.Context // of that call
	tasks   []*worker
	feeds   []*feed
	lanes   map[string][]lane
	inputs  map[string][]*input // of feeds and lanes, by topic and partition
	bounded *task.Run           // nil: the run is unbounded
	tracker *watermark.Tracker
	inbox   inbox

	storeBytes int64
	laneBytes  int64
	fetches    int
	records    int  // how often a task has called interrupted
	cut        bool // the last Step was interrupted
	progressed bool // a task has taken records since the last survey
}

// Run runs a topology until it fails or ctx ends, and returns the error or the context's cause. A bounded topology ends with nil.
// A panic in the topology's functions propagates after everything has been released.
func Run(ctx context.Context, c Config) error {
	r := &run{Config: c, ctx: ctx, lanes: map[string][]lane{}, inputs: map[string][]*input{}, inbox: inbox{ready: make(chan struct{}, 1)}}
	r.tracker = watermark.NewTracker(c.Graph, watermark.IdleOf(c.Graph))
	defer r.close()
	if err := r.createTasks(); err != nil {
		return err
	}
	if err := r.locate(); err != nil {
		return err
	}
	if err := r.Owner.Located(); err != nil {
		return err
	}
	if err := r.open(); err != nil {
		return err
	}
	timer := time.NewTimer(LookInterval)
	defer timer.Stop()
	for {
		if done, err := r.turn(); done || err != nil {
			return err
		}
		if err := r.wait(timer); err != nil {
			return err
		}
	}
}

// createTasks creates the tasks, and connects them to feeds and lanes.
func (r *run) createTasks() error {
	g := r.Graph
	if len(g.SinkTopics())+len(g.Globals) > 0 {
		return fault.New(fault.InvalidRequest, "topology %s has a sink or a global table: it needs an application", g.App)
	}
	own, err := plan.Partitions(g, func(topic string) int { return len(r.Topics[topic].Partitions) })
	if err != nil {
		return err
	}
	for _, rp := range g.Repartitions {
		r.lanes[rp.Topic] = make([]lane, own[rp.Topic])
	}
	for _, sub := range g.Subs {
		r.addTasks(sub)
	}
	return nil
}

func (r *run) addTasks(sub *plan.Sub) {
	first := len(r.tasks)
	at := func(p int) *worker {
		if first+p == len(r.tasks) {
			id := task.ID{App: r.Graph.App, Sub: sub.ID, Partition: record.Partition(p)}
			r.tasks = append(r.tasks, &worker{Observer: r.Observer, run: r, id: id, writes: len(sub.SinkTopics()) > 0})
		}
		return r.tasks[first+p]
	}
	for _, n := range sub.Sources {
		for p := range r.lanes[n.Topic] {
			l := &r.lanes[n.Topic][p]
			l.input = newInput(n.Topic)
			at(p).lanes, r.inputs[n.Topic] = append(at(p).lanes, l), append(r.inputs[n.Topic], &l.input)
		}
		for p := range r.Topics[n.Topic].Partitions {
			f := &feed{input: newInput(n.Topic), of: at(p)}
			f.of.feeds, r.feeds, r.inputs[n.Topic] = append(f.of.feeds, f), append(r.feeds, f), append(r.inputs[n.Topic], &f.input)
		}
	}
}

// workers yields all tasks.
func (r *run) workers(yield func(*worker) bool) { slices.Values(r.tasks)(yield) }

func (r *run) open() (err error) {
	if r.Graph.Bounded {
		r.bounded = task.BeginRun(r.Graph, r.standings(), func(string, record.Partition, time.Time) record.Offset { return -1 })
	}
	states := mem.NewStates()
	for w := range r.workers {
		w.core, err = task.New(task.Common{Run: r.bounded}.Into(task.Config{
			ID: w.id, Graph: r.Graph, States: states, Context: r.ctx, Observer: w, Interrupted: r.interrupted, MaxDirtyBytes: dirtyBytes,
			MaxAheadBytes: aheadBytes,
		}))
		if err != nil {
			return fmt.Errorf("begin the run: %w", err)
		}
		if err := w.drive(task.Open{}); err != nil {
			return err
		}
	}
	return nil
}

// turn does all work that is possible without waiting.
func (r *run) turn() (done bool, err error) {
	if err := r.look(); err != nil {
		return false, err
	}
	if err := r.takeResponses(); err != nil {
		return false, err
	}
	now := time.Now()
	for w := range r.workers {
		if !w.wake.IsZero() && !w.wake.After(now) {
			if err := w.drive(task.Tick{}); err != nil {
				return false, err
			}
		}
	}
	if err := r.flow(); err != nil {
		return false, err
	}
	if r.bounded != nil && !slices.ContainsFunc(r.feeds, func(f *feed) bool { return f.asked }) {
		if done, err := r.finish(); done || err != nil {
			return done, err
		}
	}
	r.fetch(now)
	return false, nil
}

func (r *run) look() error {
	if r.ctx.Err() != nil {
		return context.Cause(r.ctx)
	}
	return r.Owner.Look(r.storeBytes + r.laneBytes)
}

// flow moves records through the lanes, and serves surveys, until no task can make progress.
func (r *run) flow() error {
	for {
		moved := false
		for w := range r.workers {
			for _, l := range w.lanes {
				if l.asked && len(l.batches) > 0 {
					if err := w.drive(r.read(l)); err != nil {
						return err
					}
					moved = true
				}
			}
		}
		if moved {
			continue
		}
		if answered, err := r.survey(time.Now()); !answered || err != nil {
			return err
		}
	}
}

// finish flushes the pending results of the tasks, one sub-topology after the other, once all input is processed.
func (r *run) finish() (done bool, err error) {
	for range len(r.Graph.Subs) + 1 {
		for w := range r.workers {
			if err := w.drive(task.Flush{}); err != nil {
				return false, err
			}
		}
		p, err := r.bounded.Survey(r.standings())
		if p.Done || err != nil || len(p.Finish) == 0 {
			return p.Done, err
		}
		for w := range r.workers {
			if slices.Contains(p.Finish, w.id.Sub) {
				if err := w.drive(task.Finish{}); err != nil {
					return false, err
				}
			}
		}
		if err := r.flow(); err != nil {
			return false, err
		}
	}
	return false, nil
}

func (r *run) standings() (all []task.Standing) {
	for w := range r.workers {
		for in := range w.inputs {
			all = append(all, task.Standing{Position: in.Position, Partition: w.id.Partition})
		}
	}
	return all
}

// wait returns when there may be something to do.
func (r *run) wait(timer *time.Timer) error {
	select {
	case <-r.inbox.ready:
		return nil
	default:
	}
	if err := r.Owner.Idle(); err != nil {
		return err
	}
	pause := LookInterval
	for w := range r.workers {
		if !w.wake.IsZero() {
			pause = min(pause, time.Until(w.wake))
		}
		if w.survey != nil {
			pause = min(pause, time.Until(w.surveyBy))
		}
	}
	timer.Reset(pause)
	select {
	case <-r.inbox.ready:
	case <-timer.C:
	case <-r.ctx.Done():
	}
	return nil
}

func (r *run) close() {
	r.inbox.close()
	for _, f := range r.feeds {
		if f.cancel != nil {
			f.cancel()
		}
	}
	for w := range r.workers {
		if w.core != nil {
			_ = w.core.Close() // the stores are in memory, and are discarded
		}
	}
}
