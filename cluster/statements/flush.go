package statements

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// progressInterval is how often a CREATE that waits reports its progress.
const progressInterval = 2 * time.Second

// maxFlushScopes bounds the scopes whose last flush a node remembers.
const maxFlushScopes = 1024

// flushScope is what a flush waits for, together with all that feeds it.
type flushScope struct {
	sources       []sql.Source
	allConnectors bool   // also for tables that no connector has reported yet
	reloads       string // see Engine.reloads; a flush serves only those with the same
}

func (s flushScope) key() string {
	var topics []string
	for _, source := range s.sources {
		topics = append(topics, source.Topic)
	}
	slices.Sort(topics)
	return fmt.Sprint(s.allConnectors, topics, s.reloads)
}

// topics follows the names of views and other results, which get another topic when they are built again.
func (s flushScope) topics(c *catalog) (all []string) {
	for _, source := range s.sources {
		if now := c.sources[fold(source.Name)]; now != nil && now.Derived && !now.plainView() {
			source = now.Source
		}
		all = append(all, source.Topic)
	}
	return all
}

func (b *binder) flush(st *syntax.Flush) error {
	r := &resolver{binder: b, mode: declareTemporarily}
	for i, name := range st.Names {
		schema, err := r.schemaOf(name.In(st.Schemas[i]))
		if err == nil {
			_, err = r.relation(schema, name, access.Read)
		}
		if err != nil {
			return err
		}
	}
	for _, v := range r.views { // Reads includes the sources of nested views
		for _, name := range v.View.Reads {
			if _, err := r.relationWithKey(exactName(name, st.Pos), access.Read, tableUse{}); err != nil {
				return err
			}
		}
	}
	b.step.result.Notes = nil // about declarations, which FLUSH does not store
	b.say("all earlier writes are visible")
	b.later(Done, func(ctx context.Context, result *Result) error {
		scope := flushScope{sources: r.inputs}
		if len(st.Names) == 0 {
			scope = b.readableScope(ctx)
		}
		if err := b.engine.flush(ctx, b.requester, scope, 0); err != nil {
			return err
		}
		if notes := b.engine.flushCaveats(ctx, b.requester, scope); len(notes) > 0 {
			result.Message, result.Notes = "all earlier writes to the cluster are visible", append(result.Notes, notes...)
		}
		return nil
	})
	return nil
}

// flushCaveats names the external writes that a flush does not cover. They are notices, since nothing is known to be wrong.
func (e *Engine) flushCaveats(ctx context.Context, a requester, scope flushScope) (notes []string) {
	l := e.lineage(nil)
	topics := upstream(scope.topics(l.of), l.currentWriters)
	if len(topics) == 0 {
		return nil
	}
	note := func(p problem, why string) {
		if text := a.subjectOf(l, p) + " may lack earlier writes: " + why; len(notes) < maxProblems && !slices.Contains(notes, text) {
			notes = append(notes, text)
		}
	}
	for _, p := range e.unknownConnectors(l, topics) {
		note(p, "its "+a.writerOf(p))
	}
	others, captured := e.otherStates(ctx, topics...), e.captureStates(ctx, topics...)
	for _, topic := range topics {
		for _, t := range slices.Concat(others[topic], captured[topic]) {
			if p := (problem{topic: topic, connector: t.Connector, what: t.Caveat}); p.what != "" {
				note(p, "its "+a.writerOf(p))
			}
		}
		changes := len(l.captured[topic]) > 0 ||
			slices.ContainsFunc(scope.sources, func(s sql.Source) bool { return s.Topic == topic && isCaptured(s) })
		if changes && len(others[topic])+len(captured[topic]) == 0 {
			note(problem{topic: topic}, "no connector of this cluster captures it, so a flush does not wait for its database")
		}
	}
	return notes
}

// readableScope is the results of queries and the captured tables that the principal may read. It leaves out the undeclared tables of
// connectors that do not run.
func (b *binder) readableScope(ctx context.Context) (scope flushScope) {
	e := b.engine
	l, captured := e.lineage(nil), map[string][]capturestate.Table{}
	maps.Copy(captured, e.otherStates(ctx))
	maps.Copy(captured, e.captureStates(ctx))
	for topic, s := range l.sources {
		if s.materialized() || len(l.writers[topic]) > 0 || len(captured[topic])+len(l.captured[topic]) > 0 || e.deletedConnector(topic) != "" {
			scope.sources = append(scope.sources, s.Source)
		}
	}
	scope.allConnectors = b.seesAllConnectors()
	for topic, tables := range captured {
		state := tables[0].State
		if !scope.allConnectors && l.sources[topic] == nil && state != capturestate.Paused && state != capturestate.Stopped {
			scope.sources = append(scope.sources, sql.Source{Topic: topic})
		}
	}
	scope.sources = slices.DeleteFunc(scope.sources, func(s sql.Source) bool { return !b.may(access.Read, topicNamed(s.Topic)) })
	slices.SortFunc(scope.sources, func(a, b sql.Source) int { return strings.Compare(a.Topic, b.Topic) })
	return scope
}

// sharedFlush lets the flushes of one scope take turns. One that succeeds serves all that were requested before it began.
type sharedFlush struct {
	turn   chan struct{}
	begun  atomic.Uint64
	failed atomic.Uint64
	last   atomic.Pointer[finishedFlush]
}

type finishedFlush struct {
	number uint64
	began  time.Time
}

func (l *lineage) sharedFlush(key string) *sharedFlush {
	s, ok := l.flushes.Load(key)
	if !ok {
		if l.flushScopes.Add(1)%maxFlushScopes == 0 {
			l.flushes.Clear()
		}
		s, _ = l.flushes.LoadOrStore(key, &sharedFlush{turn: make(chan struct{}, 1)})
	}
	return s.(*sharedFlush)
}

// do returns when a call of run has succeeded that began at most maxAge before it. It uses the monotonic clock.
func (s *sharedFlush) do(ctx context.Context, maxAge time.Duration, run func() error) error {
	earlier, failed, oldest := s.begun.Load(), s.failed.Load(), time.Now().Add(-maxAge)
	served := func() bool {
		last := s.last.Load()
		return last != nil && (last.number > earlier || last.began.After(oldest))
	}
	if served() {
		return nil
	}
	select {
	case s.turn <- struct{}{}:
		if s.failed.Load() == failed {
			defer func() { <-s.turn }()
		} else { // each caller needs an error of its own, and in turns they would add up their waits for it
			<-s.turn
		}
	case <-ctx.Done():
		return ctx.Err()
	}
	if served() {
		return nil
	}
	this := &finishedFlush{s.begun.Add(1), time.Now()}
	err := run()
	if err == nil {
		s.last.Store(this)
	} else if ctx.Err() == nil {
		s.failed.Add(1)
	}
	return err
}

// flush waits until a scope has all writes that were acknowledged more than maxAge ago. a only decides what the error may name.
func (e *Engine) flush(ctx context.Context, a requester, scope flushScope, maxAge time.Duration) error {
	return e.lineage(nil).sharedFlush(scope.key()).do(ctx, maxAge, func() error {
		return (&flushRun{requester: a, engine: e, scope: scope}).run(ctx)
	})
}

// awaitResult ends a statement that has started queries. With create.wait it flushes them, and otherwise waits a while for views. The
// notes name the problems of their sources.
func (e *Engine) awaitResult(ctx, patient context.Context, a requester, s *step, name string) (notes []string, _ error) {
	notes = e.awaitStart(patient, name)
	q := e.lineage(nil).of.queries[name]
	switch {
	case q == nil || q.Ended:
		return notes, nil
	case !s.wait:
		notes = append(notes, e.awaitFilled(patient, name)...)
	default:
		if err := e.flushWithProgress(ctx, a, q, s.progress); err != nil {
			return nil, fmt.Errorf("query %s is stored, and has no complete result yet: %w", q.ID, err)
		}
		notes = e.flushCaveats(ctx, a, flushScope{sources: []sql.Source{q.Sink}})
	}
	l := e.lineage(nil)
	for _, text := range a.explainProblems(l, "", e.problems(ctx, l, q.topics()...)) {
		notes = append(notes, fmt.Sprintf("%s is not current yet: %s", q.made().called(), text))
	}
	return notes, nil
}

// flushWithProgress calls progress, which may be nil, on the caller's goroutine.
func (e *Engine) flushWithProgress(ctx context.Context, a requester, q *query, progress func(string)) (err error) {
	var flushing sync.WaitGroup
	running, done := context.WithCancel(ctx)
	flushing.Go(func() {
		defer done()
		defer e.contain(&err)
		err = e.flush(ctx, a, flushScope{sources: []sql.Source{q.Sink}}, 0)
	})
	for progress != nil && backoff.Sleep(running, progressInterval) == nil {
		d, _ := e.ports.Port.DescribeApp(running, engineCaller, q.App, false) // a query that is starting has read nothing
		var read int64
		for _, t := range d.Tasks {
			for _, in := range t.Inputs {
				if slices.Contains(q.topics(), in.Topic) {
					read += max(0, int64(in.Committed))
				}
			}
		}
		l := e.lineage(nil)
		text := fmt.Sprintf("%s has read about %d records, and lags by %d", q.made().called(), read, d.LagRecords)
		if waits := a.explainProblems(l, "", e.problems(running, l, q.topics()...)); running.Err() == nil {
			progress(strings.Join(slices.Insert(waits, 0, text), "; "))
		}
	}
	flushing.Wait()
	return err
}
