package statements

// A node that was frozen or cut off still runs the queries that have ended meanwhile, and their topics may have other writers by now.
// Their transactions are fenced (KIP-98), and a materialized view writes in no other way, whatever processing.guarantee says:
//
//	the engine:  ends the query in the catalog, then bumps the epochs of its transactional ids
//	a task:      gets an epoch, then reads the newest catalog
//
// So a task either sees the end, or has an epoch that is bumped. A successor waits until that is done: see takeover.go.
//
// Other queries may write without transactions. They name their topic by its id, and so cannot reach one that was created after their end.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// fenceBatch is how many transactional ids are fenced at a time.
const fenceBatch = 64

// singleNode reports whether the cluster has one node, which knows when its own tasks have stopped.
func (e *Engine) singleNode() bool { return len(e.ports.Port.Cluster(engineCaller).Members) == 1 }

// fenceable returns the context in which a query runs.
func (e *Engine) fenceable(ctx context.Context, q *query) context.Context {
	return host.WithConfirm(host.WithTopicIDs(ctx, e.sinkID(q)), func(done func(error)) {
		switch {
		case e.ctx.Err() != nil:
			done(errClosed)
		case e.singleNode():
			done(nil)
		default:
			e.runs.Go(func() { done(e.confirmLive(q.App)) })
		}
	})
}

// sinkID follows a query's topic to a new id only while the query is live. The catalog is read after the id, so it is not older.
func (e *Engine) sinkID(q *query) host.TopicIDs {
	var last atomic.Value
	last.Store(record.TopicID{0: 1}) // of no topic
	ids := func(topic string) record.TopicID {
		if topic != q.Sink.Topic {
			return record.TopicID{}
		}
		if t, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: topic}); err != nil || t.ID != last.Load() {
			if c, _ := e.catalog(); !c.ended(q.App) {
				if err != nil { // so that the error names the topic
					return record.TopicID{}
				}
				last.Store(t.ID)
			}
		}
		return last.Load().(record.TopicID)
	}
	ids(q.Sink.Topic)
	return ids
}

// confirmLive returns retryable errors, so that a task waits until stopEnded stops it.
func (e *Engine) confirmLive(app string) error {
	if err := e.catchUp(e.ctx); err != nil {
		return fault.New(fault.LeaderNotAvailable, "read the catalog of SQL: %v", err)
	}
	if c, _ := e.catalog(); c.ended(app) {
		return fault.New(fault.Closing, "the query of application %s has ended", app)
	}
	return nil
}

// fence aborts the open transactions of ended queries, and keeps their tasks from beginning others.
func (e *Engine) fence(ctx context.Context, apps ...string) error {
	if len(apps) == 0 || e.singleNode() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	by, _ := ctx.Deadline()
	all, err := e.ports.Client.Transactions(ctx)
	all = slices.DeleteFunc(all, func(t client.TransactionDescription) bool {
		app, _, ofTask := strings.Cut(t.ID, "/")
		return !ofTask || !slices.Contains(apps, app)
	})
	for batch := range slices.Chunk(all, fenceBatch) {
		results := make(chan error, len(batch))
		for _, t := range batch {
			ask := broker.InitProducer{Who: engineCaller, TransactionalID: &t.ID, Timeout: t.Timeout, Deadline: by}
			ask.ID, ask.Epoch = record.NoProducer, -1
			e.ports.Port.InitProducer(ask, func(p broker.InitedProducer) { results <- p.Err })
		}
		for range batch {
			select {
			case failed := <-results:
				err = cmp.Or(err, failed)
			case <-ctx.Done():
				return ctx.Err()
			}
		}
	}
	if err != nil {
		return fmt.Errorf("fence its transactions: %w", err)
	}
	return nil
}

// fenceDropped is for a step that deletes topics, whose names the next statement may use. It only warns, so that DROP frees a full disk.
func (e *Engine) fenceDropped(ctx context.Context, s *step) (notes []string) {
	if len(s.deletes) == 0 {
		return nil
	}
	if err := e.fence(ctx, s.stopped...); err != nil {
		notes = append(notes, fmt.Sprintf("%sa node that is cut off may still run the query (%v); use the name %s again only when all "+
			"nodes are back", warningPrefix, err, strings.Join(s.deletes, " or ")))
	}
	return notes
}
