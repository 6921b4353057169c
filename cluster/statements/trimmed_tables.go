package statements

// A view is wrong if retention or a trim has deleted records of a table before the view read them, unless a truncation in the remaining
// records covers those. The view stores such topics, and its readers are warned until it is built again or RESUME accepts its rows.
// There are two ways to find out, and both store the warning before a task goes on:
//
//   - before each run, the view's offsets are compared with the starts of its tables. Where it has none, it is at 0;
//   - a running task finds its position before the start.
//
// The view also stores the starts that were judged, so that a loss which RESUME has accepted does not warn again.

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
)

const (
	lacksRecords = "has missed records that retention or a trim has deleted"
	// coverSearchTime bounds the search for a truncation that covers the lost records. One that is not found by then does not count.
	coverSearchTime = 20 * time.Second
)

// wholeTables lists the inputs of which a query needs all records. For one that is no view, those are only captured tables: in ksqlDB it
// is usual to declare a table over whatever a topic still has.
func (q *query) wholeTables() []sql.Source {
	return slices.DeleteFunc(slices.Clone(q.Inputs), func(s sql.Source) bool {
		needsAll := q.Materialized || isCaptured(s) && !q.Latest
		return !needsAll || !s.Table || s.WindowMs > 0 || !q.reads(s.Name)
	})
}

// checkStarts precedes a run of a query. Only a new view waits for it, since a partition without a leader would hold up all tasks.
func (e *Engine) checkStarts(ctx context.Context, app string) error {
	return backoff.Retry(ctx, startBackoff, func() (again bool, err error) {
		q := e.lineage(nil).of.queries[app]
		if q == nil {
			return false, nil
		}
		for _, table := range q.wholeTables() {
			err = errors.Join(err, e.judgeStarts(ctx, q, table, func(ctx context.Context) ([]client.GroupOffset, error) {
				return e.ports.Client.GroupOffsets(ctx, q.App)
			}))
		}
		return err != nil && q.Filling && mayPass(ctx, err), err
	})
}

// checkTrim is for a running task whose position lies before the start of a partition. Its errors are retryable.
func (e *Engine) checkTrim(app string, at host.Partition) error {
	q := e.lineage(nil).of.queries[app]
	if q == nil {
		return nil
	}
	for _, table := range q.wholeTables() {
		if table.Topic != at.Topic {
			continue
		}
		// The task's position may be ahead of its commit, so only this partition is known to be behind.
		err := e.judgeStarts(e.ctx, q, table, func(context.Context) (passed []client.GroupOffset, _ error) {
			for p := range record.Partition(e.partitionsOf(at.Topic)) {
				if other := (client.TopicPartition{Topic: at.Topic, Partition: p}); p != at.Number {
					passed = append(passed, client.GroupOffset{TopicPartition: other, Offset: math.MaxInt64})
				}
			}
			return passed, nil
		})
		if err != nil {
			return fault.New(fault.LeaderNotAvailable, "store the warning about deleted records: %v", err)
		}
	}
	return nil
}

// judgeStarts stores whether a table has lost records that the view has not read, and that no truncation covers.
func (e *Engine) judgeStarts(
	ctx context.Context, q *query, table sql.Source, positions func(context.Context) ([]client.GroupOffset, error),
) error {
	asking := ctx
	if !q.Filling {
		var cancel context.CancelFunc
		asking, cancel = context.WithTimeout(ctx, truncationWait)
		defer cancel()
	}
	b := e.binder(e.requester(engineCaller), e.sampler(asking), nil, Request{})
	t, starts, err := b.offsets(table.Topic, client.TimestampEarliest)
	for p := range min(len(starts), len(t.FirstCopied)) { // the mirror's trim may be still to come
		starts[p] = max(starts[p], t.FirstCopied[p])
	}
	judged := q.Starts[table.Topic]
	for p := range min(len(starts), len(judged)) {
		if starts[p] <= judged[p] {
			starts[p] = 0
		}
	}
	isLost := func(start record.Offset) bool { return scan.Truncated(t, start) }
	if err != nil || !slices.ContainsFunc(starts, isLost) {
		return err
	}
	reached, err := positions(asking)
	for _, o := range reached {
		if o.Topic == table.Topic && int(o.Partition) < len(starts) && o.Offset >= starts[o.Partition] {
			starts[o.Partition] = 0
		}
	}
	if err != nil || !slices.ContainsFunc(starts, isLost) {
		return err
	}
	searching, cancel := context.WithTimeout(ctx, coverSearchTime)
	defer cancel()
	covered, err := b.repaired(searching, table, t, starts)
	if err != nil && searching.Err() == nil {
		return err
	}
	return e.storeStarts(ctx, q.App, table.Topic, starts, !covered)
}

func (e *Engine) storeStarts(ctx context.Context, app, topic string, starts []record.Offset, lost bool) error {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	return e.change(ctx, func(draft *catalog) error {
		if draft.ended(app) {
			return nil
		}
		draft.update(draft.queries[app], func(q *query) {
			highest, all := slices.Clone(starts), map[string][]record.Offset{}
			for p, was := range q.Starts[topic][:min(len(starts), len(q.Starts[topic]))] {
				highest[p] = max(highest[p], was)
			}
			maps.Copy(all, q.Starts)
			if all[topic], q.Starts = highest, all; lost {
				q.Trimmed = slices.Compact(slices.Sorted(slices.Values(append([]string{topic}, q.Trimmed...))))
			}
		})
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
		return text + "set retention.ms=-1 there, run " + command + ", drop the result and create it again; " + accept
	default:
		return text + "set retention.ms=-1 there, and run " + command + ", which builds the view again; " + accept
	}
}
