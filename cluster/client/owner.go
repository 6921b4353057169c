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
	abortTime = 5 * time.Second // then an abort is left to the next transaction of its id, or to the timeout
)

// owner is what a client knows of one transactional id. It is never forgotten: a client that forgot that it was fenced would
// take the id back.
type owner struct {
	c    *Client
	t    TransactionTransport
	id   string
	turn chan struct{}              // holds a value while somebody has the fields below
	open atomic.Pointer[Transactor] // of a transaction that is not known to have ended; Close looks at it

	by         *Transactor // nil: the id is not taken yet
	committing bool        // the commit of what is open has been asked for
	fenced     error
}

// Claim takes a transactional id now, also one for which this client was fenced. Whoever had it is fenced, and Claim returns
// when what they left open has ended. Call it before reading the offsets that earlier transactions of the id have committed.
// Errors: fault.InvalidRequest, fault.InvalidTransactionTimeout, fault.UnsupportedVersion from a member of an earlier build.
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
		return nil, fault.New(fault.UnsupportedVersion, "the transport of this client knows no transactions").
			WithHint("give it the methods of TransactionTransport")
	}
	return t, nil
}

// own waits for the turn of an id.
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

// insist asks until there is an answer for good, as a batch is sent: each attempt within the RequestTimeout, all of them
// within the DeliveryTimeout.
func (c *Client) insist(ctx context.Context, ask func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, c.o.deliveryTimeout)
	defer cancel()
	defer context.AfterFunc(c.stopped, cancel)()
	return c.retry(ctx, func() error {
		attempt, cancel := context.WithTimeout(ctx, c.o.requestTimeout)
		defer cancel()
		err := ask(attempt)
		if fault.CodeOf(err) == fault.Unknown && attempt.Err() != nil {
			return fault.New(fault.RequestTimedOut, "no answer from the coordinator: %w", err)
		}
		return err
	})
}

func (o *owner) claim(ctx context.Context) error {
	var by Transactor
	err := o.c.insist(ctx, func(ctx context.Context) (err error) {
		by, err = o.t.InitTransactions(ctx, o.id, o.c.o.transactionTimeout)
		return err
	})
	if err != nil {
		return fmt.Errorf("take transactional id %q: %w", o.id, err)
	}
	o.fenced = nil
	o.goOn(by)
	return nil
}

// goOn notes that nothing is open, and who the next transaction is of.
func (o *owner) goOn(by Transactor) {
	o.by, o.committing = &by, false
	o.open.Store(nil)
}

// prepare takes the id, or ends what the last call has left open.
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

// end asks for the end of what is open, and says how often it has asked.
func (o *owner) end(ctx context.Context, commit bool) (asked int, err error) {
	o.committing = commit
	var next Transactor
	err = o.c.insist(ctx, func(ctx context.Context) (err error) {
		asked++
		next, err = o.t.EndTransaction(ctx, *o.by, commit)
		return err
	})
	switch {
	case err == nil:
		o.goOn(next)
	case fences(err):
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
	case o.fenced != nil: // an attempt before may have gone through
		return fmt.Errorf("%w: %w", ErrOutcomeUnknown, o.fenced)
	case asked > 0 && !wasAborted(err):
		return fmt.Errorf("commit the transaction of %q: %w: %w", o.id, ErrOutcomeUnknown, err)
	}
	if o.abort(ctx); o.fenced != nil {
		return o.fenced
	}
	return fmt.Errorf("the transaction of %q is aborted: %w", o.id, err)
}

// abort is not bound by ctx: readers wait for it. Where it fails the transaction still never commits.
func (o *owner) abort(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abortTime)
	defer cancel()
	if _, err := o.end(ctx, false); err != nil && o.fenced == nil {
		o.c.o.logger.Warn("transaction not aborted yet", "txn", o.id, "err", err)
	}
}

func (o *owner) fence(why error) {
	o.fenced = fault.New(fault.ProducerFenced, "this client has lost the transactional id %q: %w", o.id, why).
		WithHint("stop where another client has taken it; after a timeout or an abort by hand, Claim takes it again")
	o.open.Store(nil)
	o.c.o.logger.Warn("transactional id lost", "txn", o.id, "err", why)
}

// fences reports whether a refusal says that the id has gone on without this producer.
func fences(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.ProducerFenced || code == fault.InvalidProducerEpoch || code == fault.InvalidProducerIDMapping
}

// wasAborted reports whether the refusal of a commit says that none has gone through.
func wasAborted(err error) bool {
	code := fault.CodeOf(err)
	return code == fault.InvalidTransactionState || code == fault.TransactionAbortable
}

// abortOpen asks once for the end of what is open when the client closes, so that readers need not wait for timeouts. A commit
// that has gone through stays.
func (c *Client) abortOpen(ctx context.Context) {
	c.mu.Lock()
	owners := slices.Collect(maps.Values(c.owners))
	c.mu.Unlock()
	for _, o := range owners {
		if by := o.open.Load(); by != nil {
			_, _ = o.t.EndTransaction(ctx, *by, false) // else its timeout does it
		}
	}
}
