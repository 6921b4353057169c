package host

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// meter holds the counters of an application's tasks on this host. Each task adds to it at the end of a Step.
type meter struct {
	worked  atomic.Int64 // nanoseconds
	nodes   []struct{ in, out atomic.Int64 }
	written atomic.Pointer[map[string]*atomic.Int64] // by topic; replaced when it grows
	most    int                                      // the limit of written
}

// maxChosenTopics limits the output topics that are counted separately, in addition to those that the plan names.
const maxChosenTopics = 256

func newMeter(g *plan.Graph) *meter {
	m := &meter{nodes: make([]struct{ in, out atomic.Int64 }, len(g.Nodes))}
	written := map[string]*atomic.Int64{}
	for _, sub := range g.Subs {
		for _, topic := range sub.SinkTopics() {
			written[topic] = new(atomic.Int64)
		}
	}
	m.written.Store(&written)
	m.most = len(written) + maxChosenTopics
	return m
}

// topic is the counter of an output topic.
func (m *meter) topic(name string) *atomic.Int64 {
	for {
		have := m.written.Load()
		if (*have)[name] == nil && len(*have) >= m.most {
			name = app.OtherTopics
		}
		if n := (*have)[name]; n != nil {
			return n
		}
		grown := maps.Clone(*have)
		grown[name] = new(atomic.Int64)
		m.written.CompareAndSwap(have, &grown)
	}
}

// watcher collects the counts and traces of one task attempt. The attempt's Steps call it.
type watcher struct {
	view    *view
	attempt *attempt
	began   time.Time
	now     time.Time // of the Step

	taken        int64             // input records since began
	backpressure task.Backpressure // after the last Step
}

// Queue implements a task's Stopwatch, which uses the monotonic clock, because the host's clock may be set.
func (w *watcher) Queue() { w.attempt.load.Queued(time.Now()) }

// Start implements the Stopwatch of a task.
func (w *watcher) Start() {
	w.began, w.taken = time.Now(), 0
	w.attempt.load.Started(w.began)
}

// Stop implements the Stopwatch of a task.
func (w *watcher) Stop() {
	now := time.Now()
	w.view.meter.worked.Add(int64(now.Sub(w.began)))
	w.attempt.load.Stopped(now, w.taken, w.backpressure)
}

// Counted implements task.Watcher.
func (w *watcher) Counted(c *task.Counts) {
	m := w.view.meter
	for id, n := range c.Nodes {
		if n.In != 0 {
			m.nodes[id].in.Add(n.In)
		}
		if n.Out != 0 {
			m.nodes[id].out.Add(n.Out)
		}
	}
	if c.Records > 0 {
		m.topic(c.Topic).Add(int64(c.Records))
	}
	w.attempt.memoryBytes.Store(c.MemoryBytes)
	w.taken, w.backpressure = w.taken+int64(c.Taken), c.Backpressure
}

// Tracing implements task.Watcher.
func (w *watcher) Tracing(now time.Time) bool {
	w.now = now
	return w.view.traces.On(now)
}

// Traced implements task.Watcher.
func (w *watcher) Traced(t *task.Trace) { w.view.traces.Put(w.now, t, w.attempt.ctx.Done()) }

// counted returns an application's report with this host's counts.
func (v *view) counted(s *sizes) app.Report {
	r, g, m := v.report(), v.graph, v.meter
	r.Usage = app.Usage{CPUSeconds: time.Duration(m.worked.Load()).Seconds(), MemoryBytes: s.memory[g.App], DiskBytes: s.disk[g.App]}
	for _, t := range v.each {
		if t.attempt != nil {
			r.Usage.MemoryBytes += t.attempt.memoryBytes.Load()
		}
	}
	r.Operators, r.Inputs, r.Outputs = make([]app.Operator, len(g.Nodes)), []app.Traffic{}, []app.Traffic{}
	for i, n := range g.Nodes {
		r.Operators[i] = app.Operator{Node: n.Name, In: m.nodes[i].in.Load(), Out: m.nodes[i].out.Load()}
	}
	for _, box := range g.Mailboxes {
		r.Operators[box.Node.ID].Methods = call.Methods(strings.Join(mailbox.Methods(box.Methods).Named(), ","))
	}
	for _, sub := range g.Subs {
		for _, n := range sub.Sources {
			r.Inputs = append(r.Inputs, app.Traffic{Topic: n.Topic, Records: r.Operators[n.ID].In, Internal: n.Internal})
		}
	}
	for topic, n := range *m.written.Load() {
		internal := slices.ContainsFunc(g.Nodes, func(n *plan.Node) bool { return n.Internal && n.Topic == topic })
		r.Outputs = append(r.Outputs, app.Traffic{Topic: topic, Records: n.Load(), Internal: internal})
	}
	for _, list := range [][]app.Traffic{r.Inputs, r.Outputs} {
		slices.SortFunc(list, func(a, b app.Traffic) int { return cmp.Compare(a.Topic, b.Topic) })
	}
	return r
}
