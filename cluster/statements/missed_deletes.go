package statements

// A query misses a delete if it reads a row, and compaction removes the row's tombstone before the query gets there. Whatever has held it
// up, one of its fetches then has a gap below the offset up to which tombstones have expired. Such a gap is harmless if the rows had
// gone before the query could read them, which is known in two cases:
//
//   - The tombstones had already expired when this run read the partition's first offset.
//   - The query is younger than delete.retention.ms, which is how long a tombstone outlasts the rows that it deletes.

import (
	"context"
	"sync"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// noteCreation sets CreatedMs and TombstonesMs of a new query.
func (e *Engine) noteCreation(q *query) {
	q.CreatedMs, q.TombstonesMs = e.ports.Now().UnixMilli(), map[string]int64{}
	for _, in := range q.Inputs {
		if in.Table && q.reads(in.Name) {
			q.TombstonesMs[in.Topic] = e.placementOf(in.Topic).DeleteRetentionMs
		}
	}
}

// watchDeletes returns the context for one run of a query. A task passes a harmful gap only after the catalog has the warning.
func (e *Engine) watchDeletes(ctx context.Context, h *hosted) context.Context {
	var w host.GapWatch
	for _, in := range h.plan.Sources {
		if in.Table {
			w.Topics = append(w.Topics, in.Topic)
		}
	}
	var expiredBefore sync.Map // by host.Partition
	w.Check = func(g host.Gap, done func(error)) {
		q, p := e.read.Load().queries[h.App], e.placementOf(g.Topic)
		if g.From == 0 && len(p.GrownFrom) == 0 { // otherwise the rows may be in another partition
			expiredBefore.Store(g.Partition, g.Tombstones)
		}
		stored, _ := expiredBefore.Load(g.Partition)
		harmless, _ := stored.(record.Offset)
		switch {
		case q == nil || g.Tombstones <= harmless || !q.mayMissDeletes(g, e.ports.Now().UnixMilli(), p.DeleteRetentionMs):
			done(nil)
		case e.life.Err() != nil:
			done(errClosed)
		default:
			e.runs.Go(func() { done(e.warnOfMissedDeletes(h.App, g.Topic)) })
		}
	}
	return host.WithGapWatch(ctx, w)
}

// mayMissDeletes takes the present delete.retention.ms, which may have been raised too late. A view that has caught up has passed all
// the gaps that are older than itself.
func (q *query) mayMissDeletes(g host.Gap, nowMs, retentionMs int64) bool {
	young := nowMs-q.CreatedMs < min(q.TombstonesMs[g.Topic], retentionMs)
	return g.At >= 0 && g.At < g.Tombstones && (!young || q.Materialized && !q.catchingUp())
}

// warnOfMissedDeletes replaces an earlier failure, whose remedy would not be enough.
func (e *Engine) warnOfMissedDeletes(app, topic string) error {
	text := "compaction may have removed tombstones of topic " + topic + " before the query read them, so deleted rows may remain; " +
		"raise delete.retention.ms, drop the view or query, and create it again"
	err := e.change(e.life, func(draft *catalog) error {
		if !draft.ended(app) && draft.queries[app].Failed != text {
			draft.setFailed(app, text)
		}
		return nil
	})
	if err != nil {
		return fault.New(fault.LeaderNotAvailable, "store the warning about expired tombstones: %v", err)
	}
	return nil
}

// unorderedTopic returns the topic of a table whose moved keys a query of the planner of 0.2.0 reads in any order, or "".
func (e *Engine) unorderedTopic(q *query) string {
	for _, in := range q.Inputs {
		if q.Planner == 0 && in.Table && q.reads(in.Name) && len(e.placementOf(in.Topic).GrownFrom) > 0 {
			return in.Topic
		}
	}
	return ""
}
