package statements

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// failingPatience is how long a flush waits for a query that fails and is restarted, as after a failover.
const failingPatience = 3 * time.Second

// flushRun is one flush: first the connectors, then the queries from the sources down, then the transactions in the topics that are read.
type flushRun struct {
	requester
	engine *Engine
	scope  flushScope

	lineage  *lineage
	topics   []string // of the scope, and all that feed them
	queries  []*query // that write those
	progress map[string]*queryFlush
}

type queryFlush struct {
	graph   *plan.Graph // it changes when a source gains partitions
	tracker *flushTracker
	filling catchUpTracker
	done    bool
}

func (f *flushRun) run(ctx context.Context) error {
	e := f.engine
	if err := e.catchUp(ctx); err != nil {
		return err
	}
	f.plan()
	if err := f.awaitConnectors(ctx); err != nil {
		return err
	}
	if err := e.followTables(ctx); err != nil {
		return err
	}
	if err := e.compareExternal(ctx, f.topics); err != nil {
		return err
	}
	_ = e.rebuildOutdated(ctx, true) // followChanges does the same, and reports errors
	for replanned := true; replanned; replanned = f.plan() {
		if err := f.awaitQueries(ctx); err != nil {
			return err
		}
		if err := e.awaitStable(ctx, f.scope.topics(f.lineage.of)); err != nil {
			return err
		}
		for _, q := range f.queries {
			e.renewSerdes(ctx, q)
			if _, err := e.checkKeys(ctx, q); err != nil {
				return err
			}
		}
		if err := e.catchUp(ctx); err != nil { // for the failed expressions that other nodes have stored
			return err
		}
		_ = e.rebuildSuperseded(ctx, f.queries) // as above
	}
	for _, q := range f.queries {
		if h := e.hosting(q); h != nil {
			h.forgetReport()
		}
	}
	return nil
}

// plan reads the catalog. If other queries feed the scope than before, it starts over and returns true.
func (f *flushRun) plan() bool {
	l, before := f.engine.lineage(nil), f.queries
	if l == f.lineage {
		return false
	}
	f.lineage, f.topics, f.queries = l, upstream(f.scope.topics(l.of), l.comingWriters), nil
	for _, topic := range slices.Backward(f.topics) {
		f.queries = append(f.queries, l.comingWriters(topic)...)
	}
	if slices.EqualFunc(before, f.queries, func(a, b *query) bool {
		return a.App == b.App && a.Statement == b.Statement && (a.Takeover == nil) == (b.Takeover == nil) // a sweep writes too
	}) {
		return false
	}
	f.progress = map[string]*queryFlush{}
	for _, q := range f.queries {
		f.progress[q.App] = &queryFlush{}
	}
	return true
}

func (f *flushRun) stoppedBy(p problem) error {
	return withState(notCurrent, fault.New(fault.PolicyViolation, "%s cannot catch up: its %s", f.subjectOf(f.lineage, p), f.writerOf(p)).
		WithHint("repair or resume that, or name only what does not depend on it"))
}

func (f *flushRun) awaitConnectors(ctx context.Context) (err error) {
	switch capture := f.ports.Capture; {
	case capture == nil:
		if err := f.needNoConnector(); err != nil {
			return err
		}
	case f.scope.allConnectors:
		err = capture.Flush(ctx, nil)
	case len(f.topics) > 0:
		err = capture.Flush(ctx, f.topics)
	}
	if ctx.Err() != nil {
		return ctx.Err()
	}
	for _, p := range f.engine.connectorProblems(ctx, f.topics) {
		if p.stopped {
			return f.stoppedBy(p)
		}
	}
	if err != nil && !f.seesAllConnectors() {
		err = fault.New(codeOf(err, fault.PolicyViolation), "a connector cannot deliver its database's changes").
			WithHint("its status tells its owner why")
	}
	return withState(notCurrent, err)
}

// needNoConnector is for a node without Connect, which cannot wait for the connectors of other nodes.
func (f *flushRun) needNoConnector() error {
	topics := slices.Clip(f.topics)
	if f.scope.allConnectors {
		for _, t := range f.ports.Port.Topics(engineCaller) {
			topics = append(topics, t.Name)
		}
	}
	for _, p := range f.engine.unknownConnectors(f.lineage, topics) {
		if p.stopped {
			return withState(notCurrent, fault.New(fault.PolicyViolation, "this node runs without Connect, and cannot wait for a database").
				WithHint("ask a node that runs connectors"))
		}
	}
	return nil
}

func (f *flushRun) awaitQueries(ctx context.Context) error {
	for began := time.Now(); ; {
		f.plan()
		if i := slices.IndexFunc(f.topics, f.lineage.terminated); i >= 0 {
			return f.stoppedBy(terminatedView(f.topics[i]))
		}
		finished, advanced := true, false
		for _, q := range f.queries {
			moved, err := f.advance(ctx, q)
			if err != nil {
				return err
			}
			finished, advanced = finished && f.progress[q.App].done && !q.catchingUp(), advanced || moved
		}
		if finished {
			return nil
		}
		if advanced {
			began = time.Now()
		} else if err := backoff.Sleep(ctx, flushPause(time.Since(began))); err != nil {
			return err
		}
	}
}

// flushPause adds about a tenth to a wait, where a doubling backoff would add half for each topic of a chain.
func flushPause(waited time.Duration) time.Duration {
	return min(max(waited/10, 2*time.Millisecond), 250*time.Millisecond)
}

// advance looks at a query once.
func (f *flushRun) advance(ctx context.Context, q *query) (advanced bool, _ error) {
	e, at, h := f.engine, f.progress[q.App], f.engine.hosting(q)
	if p := e.rebuildProblem(f.lineage, q); p.stopped {
		return false, f.stoppedBy(p)
	} else if p.what != "" {
		at.done = false
		return false, nil
	}
	if at.done && !q.catchingUp() {
		return false, nil
	}
	var d app.Description
	if h != nil && h.runs() && (at.tracker != nil || f.inputsDone(q)) {
		d, _ = e.ports.Port.DescribeApp(ctx, engineCaller, q.App, false) // after an error it has no tasks
	}
	if p := e.queryProblem(q, h, reportOf(d)); p.stopped || p.what == hasFailed && h.keepsFailing(time.Now()) {
		return false, f.stoppedBy(p)
	}
	if len(d.Tasks) == 0 || e.hosting(q) != h || h.outgrown() || !settled(d, h.plan.Topology.Graph()) {
		return false, nil
	}
	if at.done {
		_ = e.advanceCatchUp(q, &at.filling) // the maintenance loop does the same, and reports errors
		return false, nil
	}
	if g := h.plan.Topology.Graph(); g != at.graph {
		at.graph, at.tracker = g, newFlushTracker(g)
	}
	if at.done, advanced = at.tracker.step(d); at.done {
		h.failingSince.Store(nil)
	}
	return advanced, nil
}

func (f *flushRun) inputsDone(q *query) bool {
	for _, topic := range q.topics() {
		if slices.ContainsFunc(f.lineage.comingWriters(topic), func(w *query) bool { return !f.progress[w.App].done }) {
			return false
		}
	}
	return true
}

// keepsFailing records a failure, and reports whether flushes have met failures for failingPatience without one passing the query.
func (h *hosted) keepsFailing(now time.Time) bool {
	since := h.failingSince.Load()
	if since == nil {
		h.failingSince.Store(&now)
	}
	return since != nil && now.Sub(*since) >= failingPatience
}

// awaitStable waits until the last stable offsets of topics reach their present high watermarks. Commit markers follow the commit of a
// query's offsets, and an open transaction hides the records after it.
func (e *Engine) awaitStable(ctx context.Context, topics []string) error {
	var ask []client.OffsetQuery
	for _, name := range topics {
		t, _ := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: name}) // an empty captured table has no topic
		for p := range record.Partition(len(t.Partitions)) {
			ask = append(ask, client.OffsetQuery{Topic: name, Partition: p, TimestampMs: client.TimestampLatest})
		}
	}
	goals := map[input]record.Offset{}
	poll(ctx, func() bool {
		answers, err := e.ports.Client.Offsets(ctx, ask...)
		if err != nil {
			return len(ask) == 0
		}
		var open []client.OffsetQuery
		for i, a := range answers {
			q, at := ask[i], input{ask[i].Topic, ask[i].Partition}
			switch {
			case a.Err == nil && !q.ReadCommitted:
				goals[at], q.ReadCommitted = a.Offset, true
			case a.Err == nil && a.Offset >= goals[at], fault.CodeOf(a.Err) == fault.UnknownTopicOrPartition:
				continue
			}
			open = append(open, q)
		}
		ask = open
		return len(ask) == 0
	})
	return ctx.Err()
}
