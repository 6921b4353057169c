package statements

// A view is wrong if retention or a trim has deleted records of a table before the view read them, unless a truncation in the remaining
// records covers those. The view stores such topics, and its readers are warned until it is built again or RESUME accepts its rows.
// There are two ways to find out:
//
//   - before each run, the view's offsets are compared with the starts of its tables. A new view is at 0;
//   - a running task that is passed skips to the start. It is degraded for an hour, in which the maintenance loop notices that.

import (
	"context"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
)

const (
	lacksRecords = "has missed records that retention or a trim has deleted"
	// skippedInput is the app.Degraded.Reason of a task that has skipped to the start of an input.
	skippedInput = "input deleted before it was read"
)

// wholeTables lists the inputs of a view of which it needs all records.
func (q *query) wholeTables() []sql.Source {
	return slices.DeleteFunc(slices.Clone(q.Inputs), func(s sql.Source) bool {
		return !q.Materialized || !s.Table || s.WindowMs > 0 || !q.reads(s.Name) || slices.Contains(q.Trimmed, s.Topic)
	})
}

// checkStarts precedes a run of a query. Only a new view waits for it, since a partition without a leader would hold up all tasks.
func (e *Engine) checkStarts(ctx context.Context, app string) error {
	return backoff.Retry(ctx, startBackoff, func() (again bool, _ error) {
		q := e.lineage(nil).of.queries[app]
		if q == nil || len(q.wholeTables()) == 0 {
			return false, nil
		}
		ctx := ctx
		if !q.Filling {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, truncationWait)
			defer cancel()
		}
		lost, err := e.lostTables(ctx, q, true)
		if err == nil && len(lost) > 0 {
			err = e.storeTrimmed(ctx, app, lost)
		}
		return err != nil && q.Filling && mayPass(ctx, err), err
	})
}

// checkSkips stores the losses of the views whose tasks have skipped records since the last check.
func (e *Engine) checkSkips(c *catalog) {
	for _, q := range c.live(func(q *query) bool { return len(q.wholeTables()) > 0 }) {
		if d := e.recent(e.hosting(q)).Degraded; d.Reason != skippedInput || d.AtMs <= q.TrimmedMs {
			continue
		}
		lost, err := e.lostTables(e.life, q, false)
		if err == nil {
			err = e.storeTrimmed(e.life, q.App, lost)
		}
		if err != nil && e.life.Err() == nil {
			e.ports.Logger.Debug("skipped records of a query are checked again", "query", q.ID, "app", q.App, "err", err)
		}
	}
}

// lostTables returns the topics of a view's tables that have lost records which no truncation covers. With byOffsets, it leaves out the
// partitions in which the view has passed those.
func (e *Engine) lostTables(ctx context.Context, q *query, byOffsets bool) (topics []string, _ error) {
	b := e.binder(e.requester(engineCaller), e.sampler(ctx), nil, Request{})
	for _, table := range q.wholeTables() {
		t, starts, err := b.offsets(table.Topic, client.TimestampEarliest)
		hasLost := func() bool {
			return slices.ContainsFunc(starts, func(start record.Offset) bool { return scan.Truncated(t, start) })
		}
		if err == nil && hasLost() && byOffsets {
			err = e.clearPassed(ctx, q, table.Topic, starts)
		}
		if err != nil {
			return nil, err
		}
		if !hasLost() {
			continue
		}
		if repaired, err := b.repaired(ctx, table, t, starts); err != nil {
			return nil, err
		} else if !repaired {
			topics = append(topics, table.Topic)
		}
	}
	return topics, nil
}

// clearPassed sets the starts that a view has reached to 0. A view that has caught up has no offset where it has found no records, and
// was judged when it was new.
func (e *Engine) clearPassed(ctx context.Context, q *query, topic string, starts []record.Offset) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	committed, err := e.ports.Client.GroupOffsets(ctx, q.App)
	if err != nil {
		return err
	}
	for p, start := range starts {
		at := client.TopicPartition{Topic: topic, Partition: record.Partition(p)}
		i := slices.IndexFunc(committed, func(o client.GroupOffset) bool { return o.TopicPartition == at && o.Offset >= 0 })
		if i >= 0 && committed[i].Offset >= start || i < 0 && !q.Filling {
			starts[p] = 0
		}
	}
	return nil
}

func (e *Engine) storeTrimmed(ctx context.Context, app string, topics []string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	return e.change(ctx, func(draft *catalog) error {
		if !draft.ended(app) {
			draft.update(draft.queries[app], func(q *query) {
				q.Trimmed = slices.Compact(slices.Sorted(slices.Values(slices.Concat(q.Trimmed, topics))))
				q.TrimmedMs = e.ports.Now().UnixMilli()
			})
		}
		return nil
	})
}

// trimRemedy is for a view with Trimmed.
func (e *Engine) trimRemedy(q *query) string {
	text := "topic " + strings.Join(q.Trimmed, ", topic ") + " had lost its oldest records; "
	accept := "RESUME " + q.ID + " only accepts the result as it is"
	switch command := e.snapshotCommand(q.Trimmed...); {
	case command == "":
		return text + "once the missing rows and deletes are written again, RESUME " + q.ID +
			" ends this warning, and accepts the result as it is"
	case e.rebuildRemedy(q) == "":
		return text + "set retention.ms=-1 there, run " + command + ", drop the view and create it again; " + accept
	default:
		return text + "set retention.ms=-1 there, and run " + command + ", which builds the view again; " + accept
	}
}
