package statements

// What the engine does for the readers of a table whose keys may be in several partitions; see sqlsource.Placement.

import (
	"context"
	"errors"
	"fmt"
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
	if _, recent := e.wantedEnds.Swap(topic, true); recent || e.ctx.Err() != nil {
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
			case <-e.ctx.Done():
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
	ctx, cancel := context.WithTimeout(e.ctx, failureWait)
	defer cancel()
	deadline, _ := ctx.Deadline()
	results, err := broker.Await(ctx, func(done func([]broker.TopicResult)) {
		e.ports.Port.CreatePartitions(engineCaller, []broker.MorePartitions{{Topic: topic, OnlyEnds: true}}, false, deadline, done)
	})
	if err == nil {
		err = results[0].Err
	}
	if err != nil && e.ctx.Err() == nil {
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
		ctx, cancel := context.WithTimeout(e.ctx, failureWait)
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
	if unsaved && e.ctx.Err() == nil {
		e.runs.Go(func() { _ = backoff.Retry(e.ctx, queryBackoff, save) }) // it only fails when the node closes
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

// warnOfPartitioners sets Failed, unless the query has a failure.
func (q *query) warnOfPartitioners() {
	for _, topic := range q.topics() {
		if q.Failed == "" && q.Misfits[topic].All() {
			q.Failed = clip(sqlsource.PartitionerWarning(topic))
		}
	}
}

// dismissFailure clears Failed and Misread for a RESUME. That accepts a partitioner only if the user was warned of it, and shows the next
// such warning.
func (e *Engine) dismissFailure(q *query) {
	for _, topic := range q.topics() {
		if q.Failed == clip(sqlsource.PartitionerWarning(topic)) && e.ports.KnowDatabaseTypes() == nil {
			q.setMisfits(topic, sqlsource.AcceptedPartitioner)
		}
	}
	q.Failed, q.Misread = "", nil
	q.warnOfPartitioners()
}

const (
	// keyWatchRest is how many times as long as its replays the watch of keys pauses, while a table has no index.
	keyWatchRest = 10
	// keyWatchLag is how far the watch may be behind before readers are warned.
	keyWatchLag = 30 * time.Second
)

// keysUnchecked reports whether the watch of a query's keys is behind: it fails, rests, or is building an index. h may be nil.
func (e *Engine) keysUnchecked(q *query, h *hosted) bool {
	if h == nil {
		return false
	}
	at := h.keysCheckedAt.Load()
	return at != nil && time.Since(*at) > keyWatchLag && len(e.watchedTables(q)) > 0
}

// watchKeys runs until Stop. A query that takes records as they arrive cannot notice a key in two partitions, so the engine keeps the
// table's index current beside it.
func (e *Engine) watchKeys() {
	var restsUntil time.Time
	e.watch(func() (again bool, failed error) {
		queries := e.read.Load().live(anyQuery)
		for _, q := range queries {
			if h := e.hosting(q); h != nil {
				h.keysCheckedAt.CompareAndSwap(nil, new(time.Now())) // the first check has keyWatchLag too
			}
		}
		if time.Now().Before(restsUntil) {
			return true, nil
		}
		var replays time.Duration
		for _, q := range queries {
			began := time.Now()
			replayed, err := e.checkKeys(e.ctx, q)
			if replayed {
				replays += time.Since(began)
			}
			uncompiled := e.hosting(q) == nil
			again, failed = again || uncompiled || len(e.watchedTables(q)) > 0, errors.Join(failed, err)
		}
		restsUntil = time.Now().Add(keyWatchRest * replays)
		return again, failed
	})
}

// watchedTables returns the tables whose records a query takes as they arrive, without a proof by sqlsource.Misfits that each key has one
// partition: the user has accepted a partitioner, equal keys can differ in their bytes, or the planner of 0.2.0 looks for no such proof.
func (e *Engine) watchedTables(q *query) (tables []sql.Source) {
	var unordered []string
	if h := e.hosting(q); h != nil && h.plan != nil {
		unordered = h.plan.unordered
	}
	for _, in := range q.Inputs {
		respelled := slices.Contains(unordered, in.Topic) && in.KeyFormat != sqlsource.KafkaFormat
		unproven := q.Misfits[in.Topic].Accepted() || respelled || q.Planner == 0
		if unproven && in.Table && !in.Hashed && q.reads(in.Name) && e.partitionsOf(in.Topic) > 1 {
			tables = append(tables, in)
		}
	}
	return tables
}

// checkKeys sets Failed if a key of a watched table is in two partitions, unless the query has a failure. It covers all writes that
// were acknowledged before it, and reports whether it had to replay a topic. It blocks.
func (e *Engine) checkKeys(ctx context.Context, q *query) (replayed bool, _ error) {
	h, began, tables := e.hosting(q), time.Now(), e.watchedTables(q)
	if q.Failed != "" || e.unorderedTopic(q) != "" || len(tables) == 0 {
		if h != nil {
			h.keysCheckedAt.Store(nil)
		}
		return false, nil
	}
	for _, in := range tables {
		t, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: in.Topic})
		if err != nil {
			return replayed, err
		}
		if now := e.read.Load().sources[fold(in.Name)]; now != nil && now.Topic == in.Topic {
			in = now.Source // so that the watch shares the index of a SELECT
		}
		topics := map[string]broker.Topic{t.Name: t}
		s := scan.Scanner{Port: e.ports.Port, Who: engineCaller, Topics: topics, Formats: e.formats, Indexes: e.indexes}
		moved, slow, err := s.HasMovedKey(ctx, in)
		switch replayed = replayed || slow; {
		case err != nil:
			return replayed, fmt.Errorf("look for moved keys in topic %s: %w", in.Topic, err)
		case moved && q.Misfits[in.Topic].Accepted():
			return replayed, e.storeFailure(q.App, clip(sqlsource.ArrivalWarning(in.Topic)))
		case moved:
			return replayed, e.storeFailure(q.App, clip(sqlsource.MovedKeyWarning(in.Topic)))
		}
	}
	if h != nil {
		h.keysCheckedAt.Store(&began)
	}
	return replayed, nil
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
	if !needed && len(r.predecessors(syntax.Name{Text: q.Sink.Name}, r.insertInto, relationalPlanner)) == 0 {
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
	former := r.predecessors(syntax.Name{Text: q.Sink.Name}, r.insertInto, relationalPlanner)
	return slices.ContainsFunc(former, func(old *query) bool { return old.State == n.program.State })
}
