package statements

// A query misses a delete if it reads a row, and compaction removes the row's tombstone before the query gets there. Whatever has held it
// up, one of its fetches then has a gap below the offset up to which tombstones have expired. Such a gap is harmless if the rows had
// gone before the query could read them, which is known in two cases:
//
//   - The tombstones had already expired when this run read the partition's first offset.
//   - Compaction had already removed their rows when the query was created. The query stores how far each partition was compacted then.
//     That does not count once the topic has grown, since the rows may be in another partition.
//
// Neither depends on delete.retention.ms, which may have been lower at any time in between. Both need each key to have one partition, so
// a run that meets such a gap first reads all keys once, to see that a common partitioner explains them.

import (
	"context"
	"slices"
	"sync"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
)

// noteCreation sets Cleaned of a new query, and Failed if deleted rows may have returned in a table. A partition that does not respond
// counts as never compacted.
func (e *Engine) noteCreation(ctx context.Context, q *query) {
	q.Cleaned = map[string][]uint64{}
	for _, in := range q.Inputs {
		if !in.Table || !q.reads(in.Name) {
			continue
		}
		p := e.placementOf(in.Topic)
		if !p.Compacted && p.Partitions < 2 { // one that is no longer compacted may still have lost the tombstones of moved keys
			continue
		}
		var cleaned []uint64
		ends := scan.StableEnds(ctx, e.ports.Port, engineCaller, in.Topic, 0, e.partitionsOf(in.Topic))
		for _, end := range ends {
			if len(p.GrownFrom) > 0 { // only what has expired already, which is checked next
				cleaned = append(cleaned, end.Removals.Tombstones)
			} else {
				cleaned = append(cleaned, end.Removals.Cleaned)
			}
		}
		if warning := e.indexes.ExpiryWarning(ctx, in, ends); warning != "" {
			q.Failed = clip(warning)
		}
		if slices.ContainsFunc(cleaned, func(index uint64) bool { return index > 0 }) {
			q.Cleaned[in.Topic] = cleaned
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
	checkScatter := e.scatterCheck(h)
	w.Check = func(g host.Gap, done func(error)) {
		q, p := e.read.Load().queries[h.App], e.placementOf(g.Topic)
		if g.From == 0 && len(p.GrownFrom) == 0 { // otherwise the rows may be in another partition
			expiredBefore.Store(g.Partition, g.Tombstones)
		}
		stored, _ := expiredBefore.Load(g.Partition)
		harmless, _ := stored.(record.Offset)
		mayLackDeletes := g.Tombstones > harmless && 0 <= g.At && g.At < g.Tombstones
		switch {
		case q == nil || !mayLackDeletes && g.From > 0:
			done(nil)
		case e.ctx.Err() != nil:
			done(errClosed)
		default:
			e.runs.Go(func() {
				var err error
				if mayLackDeletes {
					err = e.checkGap(q, g)
				}
				if err == nil && len(p.GrownFrom) == 0 {
					err = checkScatter(g.Topic)
				}
				done(err)
			})
		}
	}
	w.Trimmed = func(p host.Partition, done func(error)) {
		if e.ctx.Err() != nil {
			done(errClosed)
			return
		}
		e.runs.Go(func() { done(e.checkTrim(h.App, p)) })
	}
	return host.WithGapWatch(ctx, w)
}

// scatterCheck returns a function that stores a warning if no common partitioner explains the keys of a topic. It reads each topic once,
// also for concurrent calls. Its errors are retryable.
func (e *Engine) scatterCheck(h *hosted) func(topic string) error {
	var checks sync.Map // by topic
	return func(topic string) error {
		table := h.plan.Sources[slices.IndexFunc(h.plan.Sources, func(in sql.Source) bool { return in.Table && in.Topic == topic })]
		check, _ := checks.LoadOrStore(topic, sync.OnceValue(func() error {
			warning, err := e.indexes.ScatterWarning(e.ctx, table)
			if warning != "" && !e.acceptsPartitioner(h.App, topic) {
				err = e.storeFailure(h.App, clip(warning))
			}
			if err != nil {
				checks.Delete(topic)
				return fault.New(fault.LeaderNotAvailable, "look for keys in several partitions: %v", err)
			}
			return nil
		}))
		return check.(func() error)()
	}
}

// checkGap is for a gap in which tombstones may have been removed.
func (e *Engine) checkGap(q *query, g host.Gap) error {
	p, then := int(g.Number), q.Cleaned[g.Topic]
	if p < len(then) && then[p] > 0 {
		now := scan.StableEnds(e.ctx, e.ports.Port, engineCaller, g.Topic, p, p+1)[0]
		if now.Err != nil {
			return fault.New(fault.LeaderNotAvailable, "ask for expired tombstones: %v", now.Err)
		}
		if now.Removals.Known && now.Removals.Tombstones <= then[p] {
			return nil
		}
	}
	return e.warnOfMissedDeletes(q.App, g.Topic)
}

// warnOfMissedDeletes replaces an earlier failure, whose remedy would not be enough.
func (e *Engine) warnOfMissedDeletes(app, topic string) error {
	text := "compaction may have removed tombstones of topic " + topic + " before the query read them, so deleted rows may remain; " +
		"raise delete.retention.ms, drop the view or query, and create it again"
	err := e.catchUp(e.ctx) // as in storeFailure
	if err == nil {
		err = e.change(e.ctx, func(draft *catalog) error {
			if !draft.ended(app) && draft.queries[app].Failed != text {
				draft.setFailed(app, text)
			}
			return nil
		})
	}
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
