package statements

// What the engine does for the readers of a table whose keys may be in several partitions; see sqlsource.Placement.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// endsBackoff is the time between two requests of a node to record the ends of a topic. It grows while the doubts continue.
var endsBackoff = backoff.Policy{Min: 10 * time.Second, Max: time.Minute}

// recordEnds blocks until the metadata has the present ends of a topic, so that a reader who is warned next can apply the remedy at once.
// Within endsBackoff of the last request, it returns at once, and the request follows at the end of that time.
func (e *Engine) recordEnds(topic string) {
	if _, recent := e.wantedEnds.Swap(topic, true); recent || e.life.Err() != nil {
		return
	}
	request := func() {
		e.wantedEnds.Store(topic, false)
		e.requestEnds(topic)
	}
	request()
	e.runs.Go(func() {
		for wait := endsBackoff.Min; ; wait = endsBackoff.Next(wait) {
			select {
			case <-e.life.Done():
				return
			case <-time.After(wait):
			}
			if e.wantedEnds.CompareAndDelete(topic, false) {
				return
			}
			request()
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

// shareMisfits joins what a query's tasks on this node have seen of a topic with what those on other nodes and in earlier runs have. Only
// if that calls for a warning does it let the task wait for the first attempt, like onFailure.
func (e *Engine) shareMisfits(app, topic string, seen sqlsource.Misfits) {
	needsChange := func(q *query) bool {
		return q != nil && !q.Ended && !q.Misfits[topic].Accepted() && q.Misfits[topic]|seen != q.Misfits[topic]
	}
	save := func() (again bool, _ error) {
		ctx, cancel := context.WithTimeout(e.life, failureWait)
		defer cancel()
		err := e.change(ctx, func(draft *catalog) error {
			if q := draft.queries[app]; needsChange(q) {
				draft.update(q, func(q *query) {
					q.setMisfits(topic, q.Misfits[topic]|seen)
					q.warnOfPartitioners()
				})
			}
			return nil
		})
		return err != nil, err
	}
	q := e.read.Load().queries[app]
	unsaved := needsChange(q)
	if unsaved && (q.Misfits[topic] | seen).All() {
		unsaved, _ = save()
	}
	if unsaved && e.life.Err() == nil {
		e.runs.Go(func() { _ = backoff.Retry(e.life, queryBackoff, save) }) // it only fails when the node closes
	}
}

func (e *Engine) acceptsPartitioner(app, topic string) bool {
	q := e.read.Load().queries[app]
	return q != nil && q.Misfits[topic].Accepted()
}

// setMisfits leaves the map as it is, since other catalogs share it.
func (q *query) setMisfits(topic string, m sqlsource.Misfits) {
	all := map[string]sqlsource.Misfits{}
	maps.Copy(all, q.Misfits)
	all[topic], q.Misfits = m, all
}

// warnOfPartitioners sets Failed, unless the query has another warning.
func (q *query) warnOfPartitioners() {
	for _, topic := range q.topics() {
		if q.Failed == "" && q.Misfits[topic].All() {
			q.Failed = clip(sqlsource.PartitionerWarning(topic))
		}
	}
}

// dismissFailure clears Failed for a RESUME. That accepts a partitioner only if the user was warned of it, and shows the next such warning.
func (e *Engine) dismissFailure(q *query) {
	for _, topic := range q.topics() {
		if q.Failed == clip(sqlsource.PartitionerWarning(topic)) && e.ports.KnowDatabaseTypes() == nil {
			q.setMisfits(topic, sqlsource.AcceptedPartitioner)
		}
	}
	q.Failed = ""
	q.warnOfPartitioners()
}

// watchPartitioners runs until Stop. A query whose partitioner was accepted cannot notice that it has changed, so the engine reads the
// topic beside it.
func (e *Engine) watchPartitioners() {
	var watches map[string]*scan.KeyWatch // by topic
	e.watch(func() (again bool, failed error) {
		before := watches
		watches = map[string]*scan.KeyWatch{}
		for _, q := range e.read.Load().live(func(q *query) bool { return len(q.Misfits) > 0 }) {
			for topic, misfits := range q.Misfits {
				if misfits.Accepted() {
					watches[topic] = cmp.Or(watches[topic], before[topic], &scan.KeyWatch{})
					failed = errors.Join(failed, e.checkPartitioner(q, topic, watches[topic]))
				}
			}
		}
		return len(watches) > 0, failed
	})
}

// checkPartitioner sets Failed if a key has moved, unless the query has another warning.
func (e *Engine) checkPartitioner(q *query, topic string, w *scan.KeyWatch) error {
	t, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: topic})
	if err != nil {
		return err
	}
	if moved, err := w.Moved(e.life, e.ports.Port, engineCaller, t); !moved || q.Failed != "" {
		return err
	}
	return e.change(e.life, func(draft *catalog) error {
		if !draft.ended(q.App) && draft.queries[q.App].Failed == "" {
			draft.setFailed(q.App, clip(sqlsource.ArrivalWarning(topic)))
		}
		return nil
	})
}

// mayScatterKeys reports whether a source is a table in which sqlsource.Misfits cannot prove that each key has one partition.
func (r *resolver) mayScatterKeys(s sql.Source) bool {
	switch {
	case !s.Table:
		return false
	case len(r.engine.placementOf(s.Topic).GrownFrom) > 0:
		return true
	case s.Hashed || s.Partitions < 2 || isCaptured(s): // orderLookups is for a captured table
		return false
	case s.KeyFormat != sqlsource.KafkaFormat: // equal keys can differ in their bytes, by white space or by the id of a schema
		return true
	}
	t, err := r.ports.Port.Topic(engineCaller, broker.TopicRef{Name: s.Topic})
	if err != nil { // the statement's script creates it
		return false
	}
	ctx := r.sampler.ctx
	tail := scan.Tail{Port: r.ports.Port, Who: engineCaller, Memory: querymemory.FromContext(ctx), Offsets: sampleRecords, Timeout: fitTime}
	misfits, _ := tail.Misfits(ctx, t) // the query warns of what the sample has missed
	return misfits.All()
}

// orderMovedKeys makes a new query order the records of such tables, unless it does so anyway. A replacement keeps the layout with which
// it can keep the state of its predecessor.
func (r *resolver) orderMovedKeys(q *dataflow.Query, n *candidate) error {
	if r.ports.KnowDatabaseTypes() != nil || r.hasStateOfPredecessor(q, n) {
		return nil
	}
	needed, plain := slices.ContainsFunc(r.inputs, r.mayScatterKeys), n.program
	if !needed && len(r.predecessors(syntax.Name{Text: q.Sink.Name}, r.into, relationalPlanner)) == 0 {
		return nil
	}
	q.OrdersMovedKeys = true
	ordered, err := compileDataflow(q, n.env, dataflowOptions(n.options()))
	if err != nil && needed {
		return err
	}
	n.program = ordered
	if err != nil || ordered.State == plain.State || !needed && !r.hasStateOfPredecessor(q, n) {
		n.program, q.OrdersMovedKeys = plain, false
	}
	return nil
}

func (r *resolver) hasStateOfPredecessor(q *dataflow.Query, n *candidate) bool {
	former := r.predecessors(syntax.Name{Text: q.Sink.Name}, r.into, relationalPlanner)
	return slices.ContainsFunc(former, func(old *query) bool { return old.State == n.program.State })
}
