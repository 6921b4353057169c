package statements

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql"
)

// queryBackoff is the delay before a failed query runs again. It resets after a run that has lasted longer than Max.
var queryBackoff = backoff.Policy{Min: 250 * time.Millisecond, Max: 30 * time.Second}

// hosted is a query as this member has compiled it. Only what is atomic changes.
type hosted struct {
	recipe
	plan     *sql.Plan // nil: it does not compile here
	failures *failures

	held      atomic.Pointer[string] // the right that its owner lacks
	suspected atomic.Pointer[string] // why it waits after deaths of the node; nil or empty: it does not
	trouble   atomic.Pointer[string] // why it does not compile, or what has ended its last run
	running   atomic.Bool            // Run has been called, and has not returned
}

func (h *hosted) runs() bool { return h.running.Load() && h.held.Load() == nil }

// hosting is a query as this member has it now; nil where the reconciler has not come to it yet.
func (e *Engine) hosting(q *query) *hosted {
	if h := e.compiled.Load().hosted[q.App]; h != nil && reflect.DeepEqual(h.recipe, q.recipe) {
		return h
	}
	return nil
}

// Writers lists the plans of the persistent queries that write a topic, also of those that are paused. It does not block.
func (e *Engine) Writers(topic string) []*plan.Graph { return e.compiled.Load().writers[topic] }

// keepRunning runs a query until ctx ends, and again after an error.
func (e *Engine) keepRunning(ctx context.Context, q *query, h *hosted) {
	defer h.trouble.Store(nil)
	for retry := queryBackoff.Min; ; retry = queryBackoff.Next(retry) {
		began := e.ports.Now()
		err := e.runOnce(ctx, q, h)
		if ctx.Err() != nil {
			break
		}
		if e.ports.Now().Sub(began) > queryBackoff.Max {
			retry = queryBackoff.Min
		}
		why := fmt.Sprintf("%v; it is tried again", err)
		h.trouble.Store(&why)
		e.ports.Logger.Warn("query has ended, and is tried again", "query", q.ID, "app", q.App, "in", retry, "err", err)
		if backoff.Sleep(ctx, retry) != nil {
			break
		}
	}
	// Others may have cleared it away while this member still made its topics.
	if c, _ := e.catalog(); e.life.Err() == nil && c.queries[q.App] == nil && c.unreadable() == nil {
		_ = e.clearAway(q.App) // where it still runs, that member does the same
	}
}

func (e *Engine) runOnce(ctx context.Context, q *query, h *hosted) error {
	// Run would make them, with nobody's right to.
	for _, topic := range append(q.topics(), q.Sink.Topic) {
		if _, err := e.ports.Port.Topic(inside, broker.TopicRef{Name: topic}); err != nil {
			return fmt.Errorf("topic %s is not there", topic)
		}
	}
	h.trouble.Store(nil)
	end, err := e.admit(ctx, h)
	if err != nil {
		return err
	}
	defer end()
	h.running.Store(true)
	defer h.running.Store(false)
	if err := e.ports.Run(ctx, h.plan.Topology); err != nil {
		return err
	}
	return errors.New("its tasks have stopped")
}
