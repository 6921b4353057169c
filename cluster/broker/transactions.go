package broker

import "time"

// TransactionCoordinator implements Port.
func (b *Broker) TransactionCoordinator(_ Who, id string, _ time.Time, done func(Coordinated)) {
	done(Coordinated{Err: NoTransactions(id)})
}

// AddToTransaction implements Port.
func (b *Broker) AddToTransaction(a AddToTransaction, done func(error)) { done(NoTransactions(a.ID)) }

// EndTransaction implements Port.
func (b *Broker) EndTransaction(e EndTransaction, done func(EndedTransaction)) {
	done(EndedTransaction{Err: NoTransactions(e.ID)})
}

// DescribeTransactions implements Port.
func (b *Broker) DescribeTransactions(_ Who, ids []string, _ time.Time, done func([]DescribedTransaction)) {
	out := make([]DescribedTransaction, len(ids))
	for i, id := range ids {
		out[i].Err = NoTransactions(id)
	}
	done(out)
}

// ListTransactions implements Port.
func (b *Broker) ListTransactions(_ Who, _ time.Time, done func([]DescribedTransaction, error)) {
	done(nil, nil)
}

// AbortTransaction implements Port.
func (b *Broker) AbortTransaction(_ Who, id string, _ time.Time, done func(error)) {
	done(NoTransactions(id))
}
