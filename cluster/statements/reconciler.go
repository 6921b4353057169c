package statements

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql"
)

// The pauses before a query that has ended with an error is run again. One that has lasted for longestRetry begins with the first.
const (
	firstRetry   = 250 * time.Millisecond
	longestRetry = 30 * time.Second
)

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

// run is the goroutine that keeps a query running.
type run struct {
	of   *hosted
	end  context.CancelFunc
	over atomic.Bool
}

// hosting is a query as this member has it now; nil where the reconciler has not come to it yet.
func (e *Engine) hosting(q *query) *hosted {
	if h := (*e.hosted.Load())[q.App]; h != nil && reflect.DeepEqual(h.recipe, q.recipe) {
		return h
	}
	return nil
}

// reconcile runs what the catalog says, until Stop.
func (e *Engine) reconcile() {
	runs := map[string]*run{}
	var seen *catalog
	for {
		c, changed := e.catalog()
		if c != seen {
			e.compileAll(c)
			seen = c
		}
		e.steer(c, runs)
		select {
		case <-changed:
		case <-e.stirred:
		case <-e.life.Done():
			return
		}
	}
}

func (e *Engine) compileAll(c *catalog) {
	if err := c.unreadable(); err != nil {
		e.ports.Logger.Warn("definitions of sql are left out", "err", err)
	}
	all := map[string]*hosted{}
	for _, q := range c.live(anyQuery) {
		if all[q.App] = e.hosting(q); all[q.App] != nil {
			continue
		}
		h := &hosted{recipe: q.recipe, failures: &failures{}}
		var err error
		if h.plan, err = q.compile(sql.Env{Formats: e.formats, Functions: e.config.Functions, Failed: h.failures.count}); err != nil {
			why := fmt.Sprintf("this member cannot compile it: %v", err)
			h.plan = nil
			h.trouble.Store(&why)
			e.ports.Logger.Error("query does not compile", "query", q.ID, "app", q.App, "err", err)
		}
		all[q.App] = h
	}
	writers := map[string][]*plan.Graph{}
	for _, q := range c.live(func(q *query) bool { return all[q.App].plan != nil }) {
		writers[q.Sink.Topic] = append(writers[q.Sink.Topic], all[q.App].plan.Topology.Graph())
	}
	e.writers.Store(&writers)
	e.hosted.Store(&all)
}

// Writers lists the plans of the persistent queries that write a topic, also of those that are paused. It does not block.
func (e *Engine) Writers(topic string) []*plan.Graph { return (*e.writers.Load())[topic] }

// steer ends the runs that are not wanted, and begins those that are. A query begins when its former run is over.
func (e *Engine) steer(c *catalog, runs map[string]*run) {
	maps.DeleteFunc(runs, func(_ string, r *run) bool { return r.over.Load() })
	wanted := map[string]*hosted{}
	for app, h := range *e.hosted.Load() {
		if q := c.queries[app]; h.plan != nil && e.permitted(q, h) && q.Paused == "" {
			wanted[app] = h
		}
	}
	for app, r := range runs {
		if wanted[app] != r.of {
			r.end()
		}
	}
	for app, h := range wanted {
		if runs[app] != nil || e.life.Err() != nil {
			continue
		}
		ctx, end := context.WithCancel(e.life)
		r := &run{of: h, end: end}
		runs[app] = r
		e.runs.Go(func() {
			defer end()
			e.keepRunning(ctx, c.queries[app], h)
			r.over.Store(true)
			select {
			case e.stirred <- struct{}{}:
			default:
			}
		})
	}
}

// permitted reports whether the owner of a query has all rights that it needs, and notes which one is missing.
func (e *Engine) permitted(q *query, h *hosted) bool {
	for _, r := range rightsToRun(q, h.plan.Topology.Graph()) {
		if err := e.ports.Allows(q.owner, r.op, topicNamed(r.topic)); err != nil {
			why := "until its owner has the right again: " + err.Error()
			if h.held.Swap(&why) == nil {
				e.ports.Logger.Warn("query paused: its owner lacks a right", "query", q.ID, "app", q.App, "user", q.owner.Name, "err", err)
			}
			return false
		}
	}
	if h.held.Swap(nil) != nil {
		e.ports.Logger.Info("query has its rights again", "query", q.ID, "app", q.App, "user", q.owner.Name)
	}
	return true
}

// keepRunning runs a query until ctx ends, and again after an error.
func (e *Engine) keepRunning(ctx context.Context, q *query, h *hosted) {
	defer h.trouble.Store(nil)
	for retry := firstRetry; ; retry = min(2*retry, longestRetry) {
		began := e.ports.Now()
		err := e.runOnce(ctx, q, h)
		if ctx.Err() != nil {
			break
		}
		if e.ports.Now().Sub(began) > longestRetry {
			retry = firstRetry
		}
		why := fmt.Sprintf("%v; it is tried again", err)
		h.trouble.Store(&why)
		e.ports.Logger.Warn("query has ended, and is tried again", "query", q.ID, "app", q.App, "in", retry, "err", err)
		if !pause(ctx, retry) {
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
