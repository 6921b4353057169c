package statements

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements/internal/atomicwrite"
	"github.com/millstream-io/millstream/cluster/statements/internal/mutation"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
)

// The SQLSTATEs of a write that does not get through.
const (
	serializationFailure = "40001"
	completionUnknown    = "40003"
	idleInTransaction    = "25P03"
	lockNotAvailable     = "55P03"
)

// visibleTimeout is how long an INSERT waits for an older transaction that hides its rows.
const visibleTimeout = 2 * time.Second

// write produces the rows of a plain INSERT, with the same partitioner as Kafka's clients.
func (e *Engine) write(ctx context.Context, s *step) error {
	if len(s.records) == 0 {
		return nil
	}
	topic, err := e.ports.Port.Topic(engineCaller, broker.TopicRef{Name: s.into.Topic})
	if err != nil {
		return err
	}
	var notes []string
	if len(s.records) == 1 {
		notes, err = e.produceOne(ctx, s.into, topic, s.records[0])
	} else {
		nowMs := e.ports.Now().UnixMilli()
		notes, err = e.appendRecords(ctx, s.into, topic, func(yield func(*atomicwrite.Record, error) bool) {
			for i := 0; i < len(s.records) && yield(new(mutation.RecordOf(s.records[i], len(topic.Partitions), nowMs)), nil); {
				i++
			}
		})
	}
	s.result.Notes = slices.Concat(s.result.Notes, notes)
	return writeError(ctx, err)
}

// produceOne shares a batch with the single rows of other sessions.
func (e *Engine) produceOne(ctx context.Context, into sql.Source, topic broker.Topic, r sql.Record) (notes []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	out := client.Record{Topic: into.Topic, Key: r.Key, Value: r.Value, Headers: r.Headers}
	if !r.Time.IsZero() {
		out = out.Timed(r.Time.UnixMilli())
	}
	future := e.ports.Client.ProduceFuture(ctx, out)
	_, err := future.Wait(ctx)
	if err != nil && fault.CodeOf(err).Family() != fault.FamilyCaller {
		return nil, fmt.Errorf("%w: %w", atomicwrite.ErrOutcomeUnknown, err)
	} else if err != nil {
		return nil, err
	}
	at := future.Delivery()
	ends := make(atomicwrite.Ends, at.Partition+1)
	ends[at.Partition] = at.Offset + 1
	return e.awaitVisible(ctx, into, topic, ends), nil
}

// appendRecords writes all records or none, whatever their keys had before.
func (e *Engine) appendRecords(ctx context.Context, into sql.Source, topic broker.Topic, records iter.Seq2[*atomicwrite.Record, error],
) (notes []string, _ error) {
	ends, err := e.writer.Append(ctx, topic, records, atomicwrite.Guard{Keyed: into.Table})
	if err != nil {
		return nil, err
	}
	return e.awaitVisible(ctx, into, topic, ends), nil
}

// awaitVisible lets a session read what it has written to a table, although another writer's transaction was open. Streams are left out:
// a query that writes into one has a transaction open nearly all the time.
func (e *Engine) awaitVisible(ctx context.Context, into sql.Source, topic broker.Topic, ends atomicwrite.Ends) (notes []string) {
	if !into.Table || !e.hasTransactions() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, 2*visibleTimeout)
	defer cancel()
	if err := e.writer.AwaitStable(limited, topic, ends, visibleTimeout); errors.Is(err, atomicwrite.ErrLocked) {
		return []string{fmt.Sprintf("%sthe rows are written, but no query sees them while %v; see millstream txn ls", warningPrefix, err)}
	}
	return nil
}

// hasTransactions reports whether any producer of the cluster has ever had a transactional id.
func (e *Engine) hasTransactions() bool {
	return e.ports.Table().Topics[config.TransactionsTopic] != nil
}

func pointersTo(records []atomicwrite.Record) iter.Seq2[*atomicwrite.Record, error] {
	return func(yield func(*atomicwrite.Record, error) bool) {
		for i := 0; i < len(records) && yield(&records[i], nil); {
			i++
		}
	}
}

// writeError says what a client can do after an error of the writer. err may be nil.
func writeError(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, atomicwrite.ErrOutcomeUnknown):
		return withState(completionUnknown, fault.New(fault.RequestTimedOut, "%w", err).WithHint("look at the rows before you repeat it"))
	case errors.Is(err, atomicwrite.ErrConflict) && ctx.Err() != nil:
		return context.Cause(ctx)
	case errors.Is(err, atomicwrite.ErrConflict):
		return withState(serializationFailure, fault.New(fault.ConditionFailed, "nothing is written: for %v, %w", conflictTimeout, err).
			WithHint("run the statement again, or change fewer rows at once"))
	case errors.Is(err, atomicwrite.ErrTooSlow):
		return withState(idleInTransaction, fault.New(fault.RequestTimedOut, "nothing is written: %w", err).
			WithHint("send the rows from a file, or in several statements"))
	case errors.Is(err, atomicwrite.ErrLocked):
		return withState(lockNotAvailable, fault.New(fault.RequestTimedOut, "nothing is written: %w", err).
			WithHint("run the statement again when that has ended; millstream txn ls shows it"))
	}
	return err
}

func wroteRows(verb string, rows int64, into sql.Source) string {
	done := map[string]string{"INSERT": "written to", "UPDATE": "updated in", "DELETE": "deleted from"}[verb]
	if rows == 1 {
		return fmt.Sprintf("1 row is %s %s", done, called(into))
	}
	return fmt.Sprintf("%d rows are %s %s", rows, done, called(into))
}

// abandonedWrites aborts the transactions of statements whose node has ended, which would hide all later rows until their timeout.
type abandonedWrites struct {
	engine  *Engine
	looked  bool
	handled []record.MemberID // the nodes that were away then
}

// abort looks at the start, and whenever a node goes away. Aborting is safe also if that node is only cut off: its statement then fails.
func (a *abandonedWrites) abort() (again bool, _ error) {
	e := a.engine
	var away []record.MemberID
	for id, m := range e.ports.Table().Members {
		if m.Away {
			away = append(away, id)
		}
	}
	isNew := func(id record.MemberID) bool { return !slices.Contains(a.handled, id) }
	if a.looked && !slices.ContainsFunc(away, isNew) || !e.hasTransactions() {
		a.looked, a.handled = true, away
		return false, nil
	}
	ctx, cancel := context.WithTimeout(e.ctx, requestTime)
	defer cancel()
	all, err := e.ports.Client.Transactions(ctx)
	for _, t := range all {
		if t.State == "Ongoing" && e.writer.Abandoned(t.ID, func(id record.MemberID) bool { return slices.Contains(away, id) }) {
			err = errors.Join(err, e.ports.Client.AbortTransaction(ctx, t.ID))
		}
	}
	if err == nil {
		a.looked, a.handled = true, away
	}
	return false, err
}
