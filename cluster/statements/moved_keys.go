package statements

// What the engine does for the readers of a table whose keys may be in several partitions; see sqlsource.Placement.

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// endsInterval is the least time between two requests of a node to record the ends of a topic.
const endsInterval = 10 * time.Second

// recordEnds blocks until the metadata has the present ends of a topic, so that a reader who is warned next can apply the remedy at once.
// Within endsInterval of the last request, it returns at once, and the request follows at the end of that time.
func (e *Engine) recordEnds(topic string) {
	entry, recent := e.wantedEnds.LoadOrStore(topic, new(atomic.Bool))
	wanted := entry.(*atomic.Bool)
	if recent || e.life.Err() != nil {
		wanted.Store(true)
		return
	}
	e.requestEnds(topic)
	e.runs.Go(func() {
		defer e.wantedEnds.Delete(topic)
		for {
			select {
			case <-e.life.Done():
				return
			case <-time.After(endsInterval):
			}
			if !wanted.Swap(false) {
				return
			}
			e.requestEnds(topic)
		}
	})
}

// requestEnds only logs an error, since the next warning leads to another request.
func (e *Engine) requestEnds(topic string) {
	if e.ports.KnowDatabaseTypes() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(e.life, failureWait)
	defer cancel()
	deadline, _ := ctx.Deadline()
	results, err := broker.Await(ctx, func(done func([]broker.TopicResult)) {
		e.ports.Port.CreatePartitions(engineCaller, []broker.MorePartitions{{Topic: topic, OnlyEnds: true}}, false, deadline, done)
	})
	if err == nil {
		err = results[0].Err
	}
	if err != nil && e.life.Err() == nil {
		e.ports.Logger.Warn("ends of partitions not recorded", "topic", topic, "err", err)
	}
}

// shareMisfits joins what a query's tasks on this node have seen of a topic with what those on other nodes and in earlier runs have. Like
// onFailure, it lets the task wait for the first attempt.
func (e *Engine) shareMisfits(app, topic string, seen sqlsource.Misfits) {
	needsChange := func(q *query) bool {
		if q == nil || q.Ended {
			return false
		}
		all := q.Misfits[topic] | seen
		return all != q.Misfits[topic] || all.All() && q.Failed == ""
	}
	save := func() (again bool, _ error) {
		ctx, cancel := context.WithTimeout(e.life, failureWait)
		defer cancel()
		err := e.change(ctx, func(draft *catalog) error {
			if needsChange(draft.queries[app]) {
				draft.addMisfits(app, topic, seen)
			}
			return nil
		})
		return err != nil, err
	}
	if !needsChange(e.read.Load().queries[app]) {
		return
	}
	if again, _ := save(); again && e.life.Err() == nil {
		e.runs.Go(func() { _ = backoff.Retry(e.life, queryBackoff, save) }) // it only fails when the node closes
	}
}

func (c *catalog) addMisfits(app, topic string, seen sqlsource.Misfits) {
	q := *c.queries[app]
	all := map[string]sqlsource.Misfits{}
	maps.Copy(all, q.Misfits)
	if all[topic] |= seen; all[topic].All() && q.Failed == "" {
		q.Failed = sqlsource.ArrivalWarning(topic)
	}
	q.Misfits, c.queries[app] = all, &q
}

// readsGrownTable reports whether a table of the statement is known to have gained partitions.
func (r *resolver) readsGrownTable() bool {
	return slices.ContainsFunc(r.inputs, func(s sql.Source) bool { return s.Table && len(r.engine.placementOf(s.Topic).GrownFrom) > 0 })
}

// orderMovedKeys makes a new query order the records of a grown table, unless it does so anyway, or a replaced query would lose its state.
func (r *resolver) orderMovedKeys(q *dataflow.Query, n *candidate) error {
	if r.ports.KnowDatabaseTypes() != nil || !r.readsGrownTable() || r.hasStateOfPredecessor(q, n) {
		return nil
	}
	q.OrdersMovedKeys = true
	ordered, err := compileDataflow(q, n.env, dataflowOptions(n.options()))
	if err != nil {
		return err
	}
	n.program, q.OrdersMovedKeys = ordered, ordered.State != n.program.State
	return nil
}

func (r *resolver) hasStateOfPredecessor(q *dataflow.Query, n *candidate) bool {
	former := r.predecessors(syntax.Name{Text: q.Sink.Name}, r.into, relationalPlanner)
	return slices.ContainsFunc(former, func(old *query) bool { return old.State == n.program.State })
}
