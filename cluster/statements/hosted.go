package statements

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
)

// queryBackoff is the delay before a failed query runs again. It resets after a run that has lasted longer than Max.
var queryBackoff = backoff.Policy{Min: 250 * time.Millisecond, Max: 30 * time.Second}

// hosted is a query as compiled on this node. Only its atomic fields change.
type hosted struct {
	recipe
	plan     *program // nil: it does not compile here
	failures *failures

	held            atomic.Pointer[string] // the permission that its owner lacks
	crashLoopReason atomic.Pointer[string] // why it is delayed after a crash loop; nil or empty: it is not
	lastError       atomic.Pointer[string] // why it does not compile, or why its last run ended
	waits           atomic.Pointer[string] // why it does not start yet
	running         atomic.Bool            // Run has been called, and has not returned
	report          atomic.Pointer[recentReport]
	reports         atomic.Uint64             // counts the requests for one
	failingSince    atomic.Pointer[time.Time] // see keepsFailing
	keysCheckedAt   atomic.Pointer[time.Time] // see keysUnchecked
	deadLetters     atomic.Bool               // see checkDeadLetters
}

func (h *hosted) runs() bool { return h.running.Load() && h.held.Load() == nil }

// hosting returns the query as compiled on this node, or nil if the reconciler has not processed it yet.
func (e *Engine) hosting(q *query) *hosted {
	all := e.compiled.Load()
	if h := all.hosted[q.App]; h != nil && (all.catalog.queries[q.App] == q || reflect.DeepEqual(h.recipe, q.recipe)) {
		return h
	}
	return nil
}

// Writers lists the plans of the persistent queries that write a topic, including paused ones. It does not block.
func (e *Engine) Writers(topic string) []*plan.Graph { return e.compiled.Load().writers[topic] }

// keepRunning runs a query until ctx ends, and restarts it after an error.
func (e *Engine) keepRunning(ctx context.Context, q *query, h *hosted) {
	defer h.lastError.Store(nil)
	for retry := queryBackoff.Min; ; retry = queryBackoff.Next(retry) {
		began := e.ports.Now()
		err := e.runUnlessEnded(ctx, q, h)
		if ctx.Err() != nil {
			break
		}
		if e.ports.Now().Sub(began) > queryBackoff.Max {
			retry = queryBackoff.Min
		}
		if dataflow.IsFanOut(err) && e.pauseQuery(q, err.Error()) == nil { // retries would keep workers from other queries
			e.ports.Logger.Warn("query paused: one change causes too many rows", "query", q.ID, "app", q.App, "err", err)
		} else if gone, ok := errors.AsType[goneError](err); ok && e.stopForColumn(ctx, q, gone) {
			e.ports.Logger.Warn("query stopped: a column has gone", "query", q.ID, "app", q.App, "err", err)
		} else {
			why := fmt.Sprintf("%v; it is tried again", err)
			h.lastError.Store(&why)
			e.ports.Logger.Warn("query has ended, and is tried again", "query", q.ID, "app", q.App, "in", retry, "err", err)
		}
		if backoff.Sleep(ctx, retry) != nil {
			break
		}
	}
	// Another node may have deleted the query's state while this node was still creating its topics.
	if c, _ := e.catalog(); e.ctx.Err() == nil && c.queries[q.App] == nil && c.unreadable() == nil {
		_ = e.deleteState(q.App) // if the query still runs elsewhere, that node does the same
	}
}

// stopEnded stops terminated queries without waiting for the reconciler, which first compiles the new ones.
func (e *Engine) stopEnded() (again bool, _ error) {
	c, _ := e.catalog()
	for h, cancel := range e.cancels.Range {
		if app := h.(*hosted).App; c.ended(app) && e.lineage(nil).of.ended(app) { // c may be older than the run
			cancel.(context.CancelFunc)()
		}
	}
	return false, nil
}

func (c *catalog) ended(app string) bool { return c.queries[app] == nil || c.queries[app].Ended }

// runUnlessEnded is runOnce, but for a terminated query it waits for the end of ctx.
func (e *Engine) runUnlessEnded(ctx context.Context, q *query, h *hosted) error {
	run, cancel := context.WithCancel(ctx)
	defer cancel()
	e.cancels.Store(h, cancel)
	defer e.cancels.Delete(h)
	if c, _ := e.catalog(); !c.ended(q.App) {
		if err := e.runOnce(run, q, h); run.Err() == nil {
			return err
		}
	}
	<-ctx.Done()
	return ctx.Err()
}

func (e *Engine) runOnce(ctx context.Context, q *query, h *hosted) error {
	// Run would create missing topics, without any ACL check.
	for _, topic := range append(q.topics(), q.Sink.Topic) {
		if _, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: topic}); err != nil {
			return fmt.Errorf("topic %s is not there", topic)
		}
	}
	if err := e.needOwnOutput(q); err != nil {
		return err
	}
	h.lastError.Store(nil)
	e.runs.Go(func() { // a query must start while the metadata has no leader
		_ = backoff.Retry(ctx, queryBackoff, func() (bool, error) { return e.noteTables(ctx, q.App) != nil, nil })
	})
	if err := e.skipSuperseded(ctx, q, h); err != nil && ctx.Err() == nil {
		e.ports.Logger.Info("query may read records from before a truncation", "query", q.ID, "app", q.App, "err", err)
	}
	end, err := e.admit(ctx, h)
	if err != nil {
		return err
	}
	defer end()
	if err := e.checkStarts(ctx, q.App); err != nil && ctx.Err() == nil {
		e.ports.Logger.Info("query starts without a check for deleted records", "query", q.ID, "app", q.App, "err", err)
	}
	h.running.Store(true)
	h.forgetReport()
	defer h.running.Store(false)
	labeled := host.WithLabel(ctx, q.identity().label())
	if err := e.ports.Run(e.watchDeletes(e.fenceable(labeled, q), h), h.plan.Topology); err != nil {
		return err
	}
	return errors.New("its tasks have stopped")
}
