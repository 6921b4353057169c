package statements

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// warnOfMissedDeletes runs before a query goes on, which may have been paused or failing for longer than its tables keep tombstones.
// The gaps ahead of a view that is still filling say nothing, since they may be older than the view.
func (e *Engine) warnOfMissedDeletes(ctx context.Context, q *query, h *hosted) error {
	if now := e.read.Load().queries[q.App]; now == nil || now.catchingUp() {
		return nil
	}
	for _, in := range h.plan.Sources {
		t, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: in.Topic})
		if err != nil || !in.Table || !scan.PlacementOf(t).Compacted {
			continue
		}
		next, err := e.committedIn(ctx, q.App, t.Name)
		if err != nil {
			return err
		} else if len(next) == 0 {
			continue
		}
		if lacks, err := scan.MayLackTombstones(ctx, e.ports.Port, engineCaller, t, next, e.ports.Now()); err != nil {
			return err
		} else if lacks {
			e.onFailure(q.App, h.failures)(syntax.Pos{}, "compaction may have removed tombstones of topic "+t.Name+" before the query read "+
				"them (delete.retention.ms), so deleted rows may remain; drop the view or query, and create it again")
		}
	}
	return nil
}

func (e *Engine) committedIn(ctx context.Context, app, topic string) (map[record.Partition]record.Offset, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	all, err := e.ports.Client.GroupOffsets(ctx, app)
	next := map[record.Partition]record.Offset{}
	for _, o := range all {
		if o.Topic == topic && o.Offset > 0 {
			next[o.Partition] = o.Offset
		}
	}
	return next, err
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
