package statements

import (
	"cmp"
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
	transactionTimeout   = "25P04"
	lockNotAvailable     = "55P03"
)

// visibleTimeout is how long an INSERT waits for an older statement that hides its rows.
const visibleTimeout = 2 * time.Second

// writeInserted produces the rows of a plain INSERT, with the same partitioner as Kafka's clients.
func (b *binder) writeInserted(ctx context.Context, into sql.Source, records []sql.Record, result *Result) error {
	if len(records) == 0 {
		return nil
	}
	t, err := b.writeTarget(into)
	if err != nil {
		return err
	}
	warnings, nowMs := t.warnOfPartitioner(ctx), b.ports.Now().UnixMilli()
	placed := func(yield func(*atomicwrite.Record, error) bool) {
		for i := 0; i < len(records) && yield(new(mutation.RecordOf(records[i], len(t.topic.Partitions), nowMs)), nil); {
			i++
		}
	}
	var notes []string
	if len(records) == 1 {
		notes, err = t.produceOne(ctx, records[0])
		err = writeError(ctx, err)
	} else {
		err = untilNoConflict(ctx, func() (err error) {
			if notes, err = t.appendRecords(ctx, placed); errors.Is(err, errGrown) {
				return cmp.Or(t.refresh(), err)
			}
			return err
		})
	}
	result.Notes = slices.Concat(result.Notes, warnings, notes)
	return err
}

// produceOne shares a batch with the single rows of other sessions.
func (t *writeTarget) produceOne(ctx context.Context, r sql.Record) (notes []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	out := client.Record{Topic: t.into.Topic, Key: r.Key, Value: r.Value, Headers: r.Headers}
	if !r.Time.IsZero() {
		out = out.Timed(r.Time.UnixMilli())
	}
	future := t.ports.Client.ProduceFuture(ctx, out)
	_, err := future.Wait(ctx)
	if err != nil && fault.CodeOf(err).Family() != fault.FamilyCaller {
		return nil, fmt.Errorf("%w: %w", atomicwrite.ErrOutcomeUnknown, err)
	} else if err != nil {
		return nil, err
	}
	at := future.Delivery()
	ends := make(atomicwrite.Ends, at.Partition+1)
	ends[at.Partition] = at.Offset + 1
	if n := t.partitions(out.Topic); t.into.Table && n != len(t.topic.Partitions) && n > 0 && record.PartitionFor(r.Key, n) != at.Partition {
		notes = append(notes, warningPrefix+"the topic has got more partitions meanwhile, so an UPDATE may have missed the row; look at it")
	}
	return slices.Concat(notes, t.awaitVisible(ctx, ends), t.warnOfAddedKey(ctx)), nil
}

// appendRecords writes all records or none, whatever their keys had before.
func (t *writeTarget) appendRecords(ctx context.Context, records iter.Seq2[*atomicwrite.Record, error]) (notes []string, _ error) {
	ends, err := t.engine.writer.Append(ctx, t.topic, records, atomicwrite.Guard{Keyed: t.into.Table, Current: t.newestIfKnown})
	if err != nil {
		return nil, err
	}
	return append(t.awaitVisible(ctx, ends), t.warnOfAddedKey(ctx)...), nil
}

// awaitVisible lets a session read what it has written, although another statement's transaction was open. It does not wait for other
// producers, which may have one open nearly all the time.
func (t *writeTarget) awaitVisible(ctx context.Context, ends atomicwrite.Ends) (notes []string) {
	e, topic := t.engine, t.topic
	if !e.hasTransactions() {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, 2*visibleTimeout)
	defer cancel()
	if err := e.writer.AwaitStatements(limited, topic, ends, visibleTimeout); errors.Is(err, atomicwrite.ErrLocked) {
		return []string{fmt.Sprintf("%sthe rows are written, but no query sees them while %v; see millstream txn ls", warningPrefix, err)}
	}
	return nil
}

// cut implements scan.Cut.
func (e *Engine) cut(ctx context.Context, topic broker.Topic, pin func() ([]record.Offset, error)) (whole bool, _ error) {
	if !e.hasTransactions() {
		if _, err := pin(); err != nil || !e.hasTransactions() {
			return true, err
		}
	}
	v, err := e.writer.Cut(ctx, topic, pin)
	if v.Doubt != nil && err == nil {
		e.ports.Logger.Warn("a query could not check that it sees only whole statements", "topic", topic.Name, "err", v.Doubt)
	}
	return !v.Split, err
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
	case errors.Is(err, errGrown), errors.Is(err, atomicwrite.ErrAborted):
		return withState(serializationFailure, fault.New(fault.ConditionFailed, "nothing is written: %w", err).
			WithHint("run the statement again"))
	case errors.Is(err, atomicwrite.ErrConflict):
		return withState(serializationFailure, fault.New(fault.ConditionFailed, "nothing is written: for %v, %w", conflictTimeout, err).
			WithHint("run the statement again, or change fewer rows at once"))
	case errors.Is(err, atomicwrite.ErrTooSlow):
		return withState(transactionTimeout, fault.New(fault.RequestTimedOut, "nothing is written: %w", err).
			WithHint("write or delete the rows in several statements"))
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
