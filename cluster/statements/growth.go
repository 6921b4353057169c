package statements

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
)

// cluster returns what lets persistent queries follow truncations and added partitions.
func (e *Engine) cluster(app string) dataflow.Cluster {
	return dataflow.Cluster{
		Upgraded: func() bool { return e.ports.KnowDatabaseTypes() == nil }, Partitions: e.partitionsOf, Placement: e.placementOf,
		WriterFollowsGrowth: e.writerFollowsGrowth,
		ShareMisfits:        func(topic string, seen sqlsource.Misfits) { e.shareMisfits(app, topic, seen) },
		AcceptsPartitioner:  func(topic string) bool { return e.acceptsPartitioner(app, topic) },
	}
}

func (e *Engine) writerFollowsGrowth(topic string) bool {
	pinned := func(q *query) bool { return q.Sink.Topic == topic && q.SinkPartitions > 0 }
	return len(e.read.Load().live(pinned)) == 0
}

// latestPlacement is sqlsource.Placement.Latest.
func (e *Engine) latestPlacement(topic string) (sqlsource.Placement, error) {
	ctx, cancel := context.WithTimeout(e.ctx, failureWait)
	defer cancel()
	err := e.ports.CatchUp(ctx)
	return e.placementOf(topic), err
}

func (e *Engine) placementOf(topic string) sqlsource.Placement {
	t, _ := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: topic}) // a missing topic has no keys
	return e.placement(t)
}

// placement adds what the catalog knows about the writer of a topic that has grown. It does not block.
func (e *Engine) placement(t broker.Topic) sqlsource.Placement {
	p, name := scan.PlacementOf(t), t.Name
	p.RecordEnds, p.Upgrading = func() { e.recordEnds(name) }, e.ports.KnowDatabaseTypes() != nil
	if len(p.GrownFrom) == 0 {
		return p
	}
	p.Latest = func() (sqlsource.Placement, error) { return e.latestPlacement(name) }
	for _, q := range e.read.Load().queries {
		if q.Sink.Topic != t.Name || !q.Sink.Table || q.Ended {
			continue
		}
		if p.OneWriter = true; q.SinkPartitions > 0 {
			p.Partitions, p.GrownFrom = q.SinkPartitions, nil
		}
	}
	return p
}

// partitionsOf returns 0 for a topic that does not exist.
func (e *Engine) partitionsOf(topic string) int {
	t, _ := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: topic})
	return len(t.Partitions)
}

// outgrown reports whether a source has gained partitions, so that the query has to be compiled again.
func (h *hosted) outgrown() bool { return h.plan != nil && h.plan.outgrown != nil && h.plan.outgrown() }

func (c *compiled) outgrown() bool {
	for _, h := range c.hosted {
		if h.outgrown() {
			return true
		}
	}
	return false
}

// pinView fixes the partitions that a new view writes. One that continues another view has taken those over.
func (b *binder) pinView(n *candidate) {
	if n.Materialized && n.Takeover == nil && !b.draft.gave(n.App) && b.ports.KnowDatabaseTypes() == nil {
		n.SinkPartitions = n.Sink.Partitions
	}
}

// pinEarlierViews does the same for the views of release 0.3.0, unless their keys have moved already.
func (e *Engine) pinEarlierViews(c *catalog) {
	unpinned := func(q *query) bool {
		return q.Materialized && q.SinkPartitions == 0 && q.Sink.Partitions > 0 && e.partitionsOf(q.Sink.Topic) == q.Sink.Partitions
	}
	if c.unreadable() != nil || e.ports.KnowDatabaseTypes() != nil || len(c.live(unpinned)) == 0 {
		return
	}
	err := e.change(e.ctx, func(draft *catalog) error {
		for _, q := range draft.live(unpinned) {
			pinned := *q
			pinned.SinkPartitions, draft.queries[q.App] = q.Sink.Partitions, &pinned
		}
		return nil
	})
	if err != nil && e.ctx.Err() == nil {
		e.ports.Logger.Debug("partitions of views are not pinned yet", "err", err)
	}
}

// placeKeys tells the planner where the keys of a table are, if the topic that q writes has gained partitions.
func (r *resolver) placeKeys(s *sql.Source, q *query) {
	switch {
	case !s.Table || q.Sink.Topic != s.Topic:
	case q.SinkPartitions == 0:
		s.Hashed = s.Hashed && s.Partitions <= q.Sink.Partitions
	case r.mode == declareAlways:
		s.Partitions = min(s.Partitions, q.SinkPartitions)
	}
}

// warnOfMovedKeys is for a table whose topic has gained partitions. Compaction works within a partition, so it removes a tombstone and
// leaves the key's older row in another one. A SELECT finds recorded growth by itself.
func (r *resolver) warnOfMovedKeys(s sql.Source, declared int) {
	t, _ := r.ports.Port.Topic(engineCaller, broker.TopicRef{Name: s.Topic})
	if grown := declared > 0 && s.Partitions > declared || r.mode == declareAlways && len(scan.PlacementOf(t).GrownFrom) > 0; !grown {
		return
	}
	if q := r.draft.producerOf(s.Name); (q == nil || q.SinkPartitions == 0) && scan.PlacementOf(t).DropsTombstones() {
		r.remark("warning: topic %s has gained partitions, so a deleted row of %s can return once compaction has removed its tombstone; "+
			"set the topic's delete.retention.ms to %d", s.Topic, called(s), sqlsource.LastingTombstonesMs)
	}
}

// orderLookups lets the joins of a new query follow truncations, unless that would cost a replaced query its state.
func (r *resolver) orderLookups(q *dataflow.Query, n *candidate) (err error) {
	if !n.program.canOrderLookups || r.ports.KnowDatabaseTypes() != nil || r.hasStateOfPredecessor(q, n) {
		return nil
	}
	q.OrdersLookups = true
	n.program, err = compileDataflow(q, n.env, dataflowOptions(n.options()))
	return err
}
