package kafka

import (
	"context"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// abortTimeout is the transaction timeout of a producer that is created only to fence another.
const abortTimeout = 10 * time.Second

// Upgrading implements host.Transactions. A cluster that does not support transactions yet reports that when one starts.
func (p *Port) Upgrading() error { return nil }

// TakeOver implements host.Transactions. Error: fault.InvalidTransactionTimeout above what the brokers allow.
func (p *Port) TakeOver(_ caller.Who, id string, timeout time.Duration, deadline time.Time, done func(host.Transactor, error)) {
	p.start(deadline, func(ctx context.Context) {
		by, err := p.initProducer(ctx, id, timeout)
		if err == nil && !p.bumps {
			p.mu.Lock()
			if was := p.transactions[id]; was == nil || was.by.Producer != by.Producer || was.by.Epoch < by.Epoch {
				p.transactions[id] = newTransaction(by)
			}
			p.mu.Unlock()
		}
		done(by, err)
	})
}

// End implements host.Transactions. Without protocol 2, a transactor cannot be used after an abort: TakeOver returns the next.
func (p *Port) End(_ caller.Who, by host.Transactor, commit bool, deadline time.Time, done func(host.Transactor, error)) {
	p.startIn(&p.ending, deadline, func(ctx context.Context) {
		if p.bumps {
			done(p.end(ctx, by, commit))
			return
		}
		done(by, p.endEnlisted(ctx, by, commit))
	})
}

// end commits or aborts a transaction and waits for its markers: a coordinator responds once the decision is durable, and writes
// the markers afterwards.
func (p *Port) end(ctx context.Context, by host.Transactor, commit bool) (next host.Transactor, err error) {
	err = retry(ctx, func() (err error) {
		next, err = p.decide(ctx, by, commit)
		return err
	})
	if err != nil {
		return next, err
	}
	_ = markerBackoff.Wait(ctx, 0)
	err = retry(ctx, func() error {
		if !p.undescribed.Load() {
			err := p.marked(ctx, by.ID)
			if err == nil || retryable(err) || ctx.Err() != nil {
				return err
			}
			p.undescribed.Store(true)
		}
		_, err := p.decide(ctx, by, commit) // until then, Kafka responds to a repeated EndTxn with CONCURRENT_TRANSACTIONS
		return err
	})
	if fault.CodeOf(err).Retryable() {
		return next, err
	}
	return next, nil // also if the id was taken over meanwhile, which waits for the markers
}

func (p *Port) decide(ctx context.Context, by host.Transactor, commit bool) (host.Transactor, error) {
	req := kmsg.NewPtrEndTxnRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = by.ID, int64(by.Producer), int16(by.Epoch), commit
	a, err := ask[*kmsg.EndTxnResponse](ctx, p, anyBroker, req)
	if err != nil {
		return by, err
	}
	next := host.Transactor{ID: by.ID, Producer: record.ProducerID(a.ProducerID), Epoch: record.ProducerEpoch(a.ProducerEpoch)}
	return next, brokerError(a.ErrorCode, nil, "end the transaction of %q", by.ID)
}

// marked is fault.ConcurrentTransactions while the markers of an id's last transaction are being written.
func (p *Port) marked(ctx context.Context, id string) error {
	req := kmsg.NewPtrDescribeTransactionsRequest()
	req.TransactionalIDs = []string{id}
	a, err := ask[*kmsg.DescribeTransactionsResponse](ctx, p, anyBroker, req)
	switch {
	case err != nil:
		return err
	case len(a.TransactionStates) == 0:
		return missingInResponse("transactional id " + id)
	case strings.HasPrefix(a.TransactionStates[0].State, "Prepare"):
		return fault.New(fault.ConcurrentTransactions, "the transaction of %q is decided, and not all its markers are written", id)
	}
	return brokerError(a.TransactionStates[0].ErrorCode, nil, "look at the transaction of %q", id)
}

// Open implements host.Transactions. A cluster lists only the ids that this user may describe.
func (p *Port) Open(_ caller.Who, deadline time.Time, done func([]string, error)) {
	p.start(deadline, func(ctx context.Context) {
		var ids []string
		err := retry(ctx, func() error {
			req := kmsg.NewPtrListTransactionsRequest()
			req.StateFilters = []string{"Ongoing"}
			a, err := ask[*kmsg.ListTransactionsResponse](ctx, p, anyBroker, req)
			if err != nil {
				return err
			}
			ids = nil
			for _, t := range a.TransactionStates {
				ids = append(ids, t.TransactionalID)
			}
			return brokerError(a.ErrorCode, nil, "list the open transactions")
		})
		done(ids, err)
	})
}

// Abort implements host.Transactions, by taking the id over.
func (p *Port) Abort(_ caller.Who, id string, deadline time.Time, done func(error)) {
	p.start(deadline, func(ctx context.Context) {
		_, err := p.initProducer(ctx, id, abortTimeout)
		done(err)
	})
}
