package client

import (
	"context"
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
)

// ErrOutcomeUnknown is wrapped in the error of a transaction whose commit got no response. The transaction is either fully
// committed or not at all, and the client cannot tell which. Running it again may write its records twice.
var ErrOutcomeUnknown = errors.New("the transaction may have been committed or not")

// Tx is an open transaction. It is safe for concurrent use until the function that received it returns. Any failure in it
// prevents the commit, even if the function continues and returns nil.
type Tx struct {
	c    *Client
	t    TransactionTransport
	lane *lane
}

// Transact runs f once, and atomically commits the records and offsets that f gave to tx. ReadCommitted consumers see either all
// of them, shortly after Transact has returned nil, or none. The transaction is aborted if f returns an error (which Transact
// returns), if f panics, if a record or an offset is rejected, or if ctx ends before the commit. Transact blocks. Calls with the
// same id are serialized, so f must not call Transact with that id.
//
// The transactional id identifies this producer across restarts. The first call claims it, as Claim does. Once another client has
// claimed it, or a transaction was aborted by its timeout or manually, this call and all later ones return fault.ProducerFenced.
//
// After an error nothing is committed, unless the error wraps ErrOutcomeUnknown: the commit was retried until ctx or the
// DeliveryTimeout ended. The next call with the id first ends that transaction.
func (c *Client) Transact(ctx context.Context, id string, f func(tx *Tx) error) error {
	o, err := c.own(ctx, id)
	if err != nil {
		return err
	}
	defer o.release()
	if err := o.prepare(ctx); err != nil {
		return err
	}
	tx := &Tx{c: c, t: o.t, lane: c.producer.openLane(*o.by)}
	o.open.Store(o.by)
	returned := false
	defer func() {
		if !returned {
			tx.abort(ctx, o) // the panic continues
		}
	}()
	err = f(tx)
	returned = true
	if err == nil {
		err = tx.seal(ctx)
	}
	if err == nil {
		return tx.commit(ctx, o)
	}
	tx.abort(ctx, o)
	switch {
	case o.fenced == nil:
		return err
	case isFenced(err):
		return o.fenced
	}
	return errors.Join(o.fenced, err)
}

// Produce is Client.Produce as part of the transaction. It waits for the acknowledgement; since the commit does so anyway,
// ProduceAsync is faster.
func (tx *Tx) Produce(ctx context.Context, r Record) (record.Offset, error) {
	at, err := tx.c.produce(ctx, tx.lane, &r)
	return at, tx.fail(err)
}

// ProduceAsync is Client.ProduceAsync as part of the transaction. done may be nil, since Transact returns the first error. An
// offset passed to done does not mean that the transaction will commit.
func (tx *Tx) ProduceAsync(ctx context.Context, r Record, done func(Delivery)) {
	if done == nil {
		done = func(Delivery) {}
	}
	if to, err := tx.c.take(ctx, tx.lane, &r, promise{done: done}); err != nil {
		done(Delivery{Topic: r.Topic, Partition: to, Offset: -1, Err: tx.fail(err)})
	}
}

// SendIn writes a typed record as part of a transaction, like Tx.ProduceAsync. Transact returns any error, including a failure to
// encode the key or the value.
func SendIn[K, V any](ctx context.Context, tx *Tx, t topology.Topic[K, V], key K, value V) {
	if r, err := Encode(t, key, value); tx.fail(err) == nil {
		tx.ProduceAsync(ctx, r, nil)
	}
}

// CommitOffsets stores offsets of a group, which take effect when the transaction commits. It is for callers that read with a
// Consumer; a group member uses Group.Transact. It blocks. Errors, with the first rejected partition as a *PartitionError:
// fault.UnknownTopicOrPartition, fault.OffsetMetadataTooLarge, fault.ProducerFenced.
func (tx *Tx) CommitOffsets(ctx context.Context, group string, o ...GroupOffset) error {
	return tx.commitOffsets(ctx, TransactionCommit{Group: group, Offsets: o})
}

func (tx *Tx) commitOffsets(ctx context.Context, c TransactionCommit) error {
	if len(c.Offsets) == 0 {
		return nil
	}
	p, l := tx.c.producer, tx.lane
	p.mu.Lock()
	err := l.refusal()
	if err == nil {
		l.used = true
		l.calls++
	}
	p.mu.Unlock()
	if err != nil {
		return err
	}
	c.Transactor = *l.by
	err = tx.c.retryUntilFinal(ctx, func(ctx context.Context) error {
		errs, err := tx.t.CommitInTransaction(ctx, c)
		if err != nil {
			return err
		}
		return commitError(c.Offsets, errs)
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	l.calls--
	l.fail(err)
	return err
}

// fail prevents the commit if err is not nil, and returns err.
func (tx *Tx) fail(err error) error {
	if err != nil {
		tx.c.producer.mu.Lock()
		defer tx.c.producer.mu.Unlock()
		tx.lane.fail(err)
	}
	return err
}

// seal stops accepting records, waits for those in flight, and returns the reason if the transaction cannot commit.
func (tx *Tx) seal(ctx context.Context) error {
	p, l := tx.c.producer, tx.lane
	p.mu.Lock()
	l.sealed = true
	if l.calls > 0 {
		l.fail(fault.New(fault.InvalidTransactionState, "its function returned while offsets were being committed").
			WithHint("wait for CommitOffsets"))
	}
	err := l.failed
	p.mu.Unlock()
	if err == nil {
		err = p.flush(ctx, l)
	}
	if err == nil {
		err = ctx.Err()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l.fail(err)
	if l.failed != nil {
		return fmt.Errorf("the transaction of %q is aborted: %w", l.by.ID, l.failed)
	}
	return nil
}

// commit commits a transaction whose records are all acknowledged. An empty transaction needs no request.
func (tx *Tx) commit(ctx context.Context, o *owner) error {
	if used, _ := tx.c.producer.endLane(tx.lane); !used {
		o.open.Store(nil)
		return nil
	}
	return o.commit(ctx)
}

// abort aborts a transaction, even if ctx has ended, and waits for the callbacks of its records.
func (tx *Tx) abort(ctx context.Context, o *owner) {
	used, failed := tx.c.producer.endLane(tx.lane)
	switch {
	case !used:
		o.open.Store(nil)
	case isFenced(failed):
		o.fence(failed)
	default:
		o.abort(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
	defer cancel()
	_ = tx.c.producer.flush(ctx, tx.lane) // a callback that blocks is not the transaction's fault
}
