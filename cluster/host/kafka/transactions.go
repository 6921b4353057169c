package kafka

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// abortTimeout is the transaction timeout of a producer that is made only to fence another.
const abortTimeout = 10 * time.Second

// Upgrading implements host.Transactions. A cluster that cannot have transactions yet says so when one is asked for.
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

// End implements host.Transactions.
func (p *Port) End(_ caller.Who, by host.Transactor, commit bool, deadline time.Time, done func(host.Transactor, error)) {
	p.startIn(&p.ending, deadline, func(ctx context.Context) {
		if p.bumps {
			done(p.end(ctx, by, commit))
			return
		}
		done(by, p.endEnlisted(ctx, by, commit))
	})
}

// end decides a transaction and waits for its markers. A coordinator answers once the decision is durable, and writes them
// afterwards; asked for the same again, it says that the transaction is busy until they are all there.
func (p *Port) end(ctx context.Context, by host.Transactor, commit bool) (next host.Transactor, err error) {
	decided := false
	try := func() error {
		req := kmsg.NewPtrEndTxnRequest()
		req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Commit = by.ID, int64(by.Producer), int16(by.Epoch), commit
		a, err := ask[*kmsg.EndTxnResponse](ctx, p, anyBroker, req)
		if err != nil {
			return err
		}
		if a.ErrorCode == 0 && !decided {
			decided, next = true, host.Transactor{ID: by.ID, Producer: record.ProducerID(a.ProducerID), Epoch: record.ProducerEpoch(a.ProducerEpoch)}
		}
		return refusal(a.ErrorCode, nil, "end the transaction of %q", by.ID)
	}
	if err := retry(ctx, try); err != nil {
		return next, err
	}
	if err := retry(ctx, try); fault.CodeOf(err).Retryable() {
		return next, err
	}
	return next, nil // also where the id was taken over meanwhile: that waits for the markers
}

// Open implements host.Transactions. A cluster names only the ids that this user may see.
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
			return refusal(a.ErrorCode, nil, "list the open transactions")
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
