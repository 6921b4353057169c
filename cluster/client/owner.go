package client

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

const (
	maxOwners = 10_000          // transactional ids of one client
	abortTime = 5 * time.Second // after that, the abort is left to the id's next transaction, or to the timeout
)

// owner is a client's state for one transactional id. It is never evicted, because a client that forgot that it was fenced would
// take the id back.
type owner struct {
	c    *Client
	t    TransactionTransport
	id   string
	turn chan struct{}              // a semaphore that guards the fields below
	open atomic.Pointer[Transactor] // the producer of a transaction that is not known to have ended; read by Close

	by         *Transactor // nil: the id is not claimed yet
	committing bool        // the commit of the open transaction has been requested
	fenced     error
}

// Claim takes ownership of a transactional id now, like Kafka's initTransactions, even if this client was fenced for it. The
// previous owner is fenced, and Claim returns when that owner's open transaction has ended. Call it before reading the offsets
// that earlier transactions of the id have committed. Errors: fault.InvalidRequest, fault.InvalidTransactionTimeout,
// fault.UnsupportedVersion from a node of an earlier build.
func (c *Client) Claim(ctx context.Context, id string) error {
	o, err := c.own(ctx, id)
	if err != nil {
		return err
	}
	defer o.release()
	return o.claim(ctx)
}

func (c *Client) transactions() (TransactionTransport, error) {
	t, ok := c.t.(TransactionTransport)
	if !ok {
		return nil, fault.New(fault.UnsupportedVersion, "the transport of this client does not support transactions").
			WithHint("implement TransactionTransport")
	}
	return t, nil
}

// own waits for exclusive use of an id.
func (c *Client) own(ctx context.Context, id string) (*owner, error) {
	t, err := c.transactions()
	switch {
	case err != nil:
		return nil, err
	case c.shut.Load():
		return nil, errClosed
	case id == "":
		return nil, fault.New(fault.InvalidRequest, "a transaction needs an id").WithHint("name the producer, the same after a restart")
	}
	c.mu.Lock()
	o := c.owners[id]
	if o == nil && len(c.owners) < maxOwners {
		o = &owner{c: c, t: t, id: id, turn: make(chan struct{}, 1)}
		c.owners[id] = o
	}
	c.mu.Unlock()
	if o == nil {
		return nil, fault.New(fault.PolicyViolation, "the client has %d transactional ids, as many as it keeps", maxOwners).
			WithHint("an id names a producer, not a transaction: use the same again")
	}
	select {
	case o.turn <- struct{}{}:
		return o, nil
	case <-ctx.Done():
		return nil, fault.New(fault.RequestTimedOut, "the transaction of %q did not get its turn: %w", id, ctx.Err())
	}
}

func (o *owner) release() { <-o.turn }

// retryUntilFinal retries a request until it succeeds or fails permanently, like a batch: each attempt within the RequestTimeout, and all
// of them within the DeliveryTimeout.
func (c *Client) retryUntilFinal(ctx context.Context, ask func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.o.deliveryTimeout)
	defer cancel()
	defer context.AfterFunc(c.stopped, cancel)()
	return c.retry(ctx, func() error {
		attempt, cancel := context.WithTimeout(ctx, c.o.requestTimeout)
		defer cancel()
		err := ask(attempt)
		if fault.CodeOf(err) == fault.Unknown && attempt.Err() != nil {
			return fault.New(fault.RequestTimedOut, "no response from the coordinator: %w", err)
		}
		return err
	})
}

func (o *owner) claim(ctx context.Context) error {
	var by Transactor
	err := o.c.retryUntilFinal(ctx, func(ctx context.Context) (err error) {
		by, err = o.t.InitTransactions(ctx, o.id, o.c.o.transactionTimeout)
		return err
	})
	if err != nil {
		return fmt.Errorf("take transactional id %q: %w", o.id, err)
	}
	o.fenced = nil
	o.advance(by)
	return nil
}

// advance records that no transaction is open, and the producer ID and epoch of the next one.
func (o *owner) advance(by Transactor) {
	o.by, o.committing = &by, false
	o.open.Store(nil)
}

// prepare claims the id, or ends the transaction that the last call left open.
func (o *owner) prepare(ctx context.Context) error {
	switch {
	case o.fenced != nil:
		return o.fenced
	case o.by == nil:
		return o.claim(ctx)
	case o.open.Load() == nil:
		return nil
	}
	_, err := o.end(ctx, o.committing)
	if o.committing && wasAborted(err) {
		_, err = o.end(ctx, false)
	}
	if err != nil && o.fenced == nil {
		return fmt.Errorf("end the transaction of %q before this one: %w", o.id, err)
	}
	return o.fenced
}

// end commits or aborts the open transaction, and returns the number of attempts.
func (o *owner) end(ctx context.Context, commit bool) (asked int, err error) {
	o.committing = commit
	var next Transactor
	err = o.c.retryUntilFinal(ctx, func(ctx context.Context) (err error) {
		asked++
		next, err = o.t.EndTransaction(ctx, *o.by, commit)
		return err
	})
	switch {
	case err == nil:
		o.advance(next)
	case isFenced(err):
		o.fence(err)
	}
	return asked, err
}

func (o *owner) commit(ctx context.Context) error {
	asked, err := o.end(ctx, true)
	switch {
	case err == nil:
		return nil
	case o.fenced != nil && asked == 1:
		return o.fenced
	case o.fenced != nil: // an earlier attempt may have succeeded
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, o.fenced)
	case asked > 0 && !wasAborted(err):
		return fmt.Errorf("commit the transaction of %q: %w: %w", o.id, ErrOutcomeUnknown, err)
	}
	o.abort(ctx)
	if o.fenced != nil {
		return o.fenced
	}
	return fmt.Errorf("the transaction of %q is aborted: %w", o.id, err)
}

// abort is not bounded by ctx, because consumers are waiting for it. If it fails, the transaction still never commits.
func (o *owner) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
	defer cancel()
	if _, err := o.end(ctx, false); err != nil && o.fenced == nil {
		o.c.o.logger.Warn("transaction not aborted yet", "txn", o.id, "err", err)
	}
}

func (o *owner) fence(why error) {
	o.fenced = fault.New(fault.ProducerFenced, "this client has lost the transactional id %q: %w", o.id, why).
		WithHint("stop if another client has taken it; after a timeout or a manual abort, Claim takes it again")
	o.open.Store(nil)
	o.c.o.logger.Warn("transactional id lost", "txn", o.id, "err", why)
}

// isFenced reports whether an error means that this producer has been fenced.
func isFenced(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.ProducerFenced || code == fault.InvalidProducerEpoch || code == fault.InvalidProducerIDMapping
}

// wasAborted reports whether the error of a commit means that no attempt has succeeded.
func wasAborted(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.InvalidTransactionState || code == fault.TransactionAbortable
}

// abortOpen makes one attempt to abort open transactions when the client closes, so that consumers need not wait for their
// timeouts. A commit that has succeeded stays committed.
func (c *Client) abortOpen(ctx context.Context) {
	c.mu.Lock()
	owners := slices.Collect(maps.Values(c.owners))
	c.mu.Unlock()
	for _, o := range owners {
		if by := o.open.Load(); by != nil {
			_, _ = o.t.EndTransaction(ctx, *by, false) // if this fails, the transaction's timeout aborts it
		}
	}
}
