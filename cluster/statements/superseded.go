package statements

// The records before a table's last truncation may have another key or other types, and no row depends on them. With
//
//	offsets 0-99: key (id)    100: truncation    101-150: key (id, tenant)
//
// a new query gets 100 as its committed offset before its tasks start. It still reads the truncation, so its result is the same if only
// some offsets are set, or if two nodes find different truncations. See query_start.go.
//
// A view that has skipped records does not know which of them a later truncation covers. It is built again, and so finds out.

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/rel"
)

// truncationAge is for how long after a truncation a view's new warning may be about records before it.
const truncationAge = time.Minute

// currentTables lists the captured tables of a query, unless it has a join that needs their earlier rows.
func (q *query) currentTables() []sql.Source {
	tables := slices.DeleteFunc(slices.Clone(q.Inputs), func(s sql.Source) bool { return !s.Table || !isCaptured(s) || !q.reads(s.Name) })
	if len(tables) == 0 {
		return nil
	}
	stored, err := q.inflated()
	if err != nil { // the planner of 0.2.0
		return nil
	}
	rel.Walk(stored.Plan.Root, func(n *rel.Node) bool {
		if join, ok := n.Op.(*rel.Join); ok && (join.Lookup || join.AsOf != nil) {
			tables = nil
		}
		return true
	})
	return tables
}

// truncatedMs returns when a connector has last truncated an input of a view, or 0. It is also 0 if an input is a stream, whose late
// records a rebuild would judge differently.
func (e *Engine) truncatedMs(ctx context.Context, q *query) (ms int64) {
	if !q.readsCapturedTables() || e.ports.KnowDatabaseTypes() != nil {
		return 0
	}
	states := e.captureStates(ctx)
	for _, topic := range q.topics() {
		for _, t := range states[topic] {
			ms = max(ms, t.TruncatedMs)
		}
	}
	return ms
}

// readsCapturedTables reports whether a query is a view of tables only, of which some are captured.
func (q *query) readsCapturedTables() bool {
	return q.Materialized && slices.ContainsFunc(q.Inputs, isCaptured) &&
		!slices.ContainsFunc(q.Inputs, func(s sql.Source) bool { return !s.Table })
}

// rebuildSuperseded builds those of some queries again whose warnings a truncation may have outdated, once for each truncation.
func (e *Engine) rebuildSuperseded(ctx context.Context, queries []*query) (err error) {
	l := e.lineage(nil)
	if l.of.unreadable() != nil || e.config.Headless != "" {
		return nil
	}
	for _, q := range queries {
		ms, h := e.truncatedMs(ctx, q), e.hosting(q)
		if q = l.of.queries[q.App]; q == nil || ms <= q.TruncatedMs || h == nil || !h.runs() {
			continue
		}
		warns := e.renewReport(h).Degraded.Any() || h.deadLetters.Load() || q.Failed != "" || len(q.Misread) > 0 || q.Trimmed != nil
		if !warns && e.ports.Now().Sub(time.UnixMilli(ms)) < truncationAge {
			continue
		}
		err = errors.Join(err, e.change(ctx, func(draft *catalog) error {
			q := draft.queries[q.App]
			if q == nil || q.Ended || ms <= q.TruncatedMs || q.Paused != "" || q.catchingUp() || draft.rebuildWaits(q) {
				return nil
			}
			if warns && len(q.currentTables()) > 0 {
				if rebuilt, err := e.rebuildInPlace(ctx, draft, q); rebuilt || err != nil {
					return err
				}
			}
			draft.update(q, func(q *query) { q.TruncatedMs = ms })
			return ctx.Err()
		}))
	}
	return err
}

// rebuildInPlace reports false, and leaves a view as it is, unless that can be built again in its own topic. Its errors are transient.
func (e *Engine) rebuildInPlace(ctx context.Context, draft *catalog, q *query) (bool, error) {
	b := e.rebuilder(e.sampler(ctx), draft.draft(), q)
	b.dropsState = true
	s, err := b.bindAgain()
	keepsTopic := err == nil && b.draft.queries[s.started[0]].Takeover != nil
	if keepsTopic {
		err = e.prepare(ctx, b.requester, s, false)
	}
	if err != nil && mayPass(ctx, err) {
		return false, err
	}
	if err != nil || !keepsTopic {
		e.ports.Logger.Info("view keeps its warning after a truncation", "query", q.ID, "app", q.App, "err", err)
		return false, nil
	}
	*draft = *b.draft
	draft.update(draft.queries[s.started[0]], func(next *query) { next.Caveat = q.Caveat })
	e.ports.Logger.Info("view is built again", "query", q.ID, "app", q.App, "why", "a truncation may have outdated its warning")
	return true, nil
}

// sinceTruncation returns the records of a sample that a captured table still depends on.
func (b *binder) sinceTruncation(s sql.Source, records []sql.Record) []sql.Record {
	if !isCaptured(s) {
		return records
	}
	truncates, err := scan.TruncationTest(s, b.formats)
	for i, r := range slices.Backward(records) {
		if err == nil && truncates(r.Key, r.Value) {
			return records[i+1:]
		}
	}
	return records
}
