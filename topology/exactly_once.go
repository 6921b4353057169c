package topology

import "time"

// The transaction timeouts of tasks. Without ExactlyOnce, only the application itself waits for a transaction, and its functions
// may be slow.
const (
	exactTransactionTimeout = 30 * time.Second
	innerTransactionTimeout = 15 * time.Minute
	leastTransactionTimeout = time.Second
)

// ExactlyOnce enables exactly-once semantics for outputs, across any crash (KIP-98, KIP-447). State stores count each record once
// even without it. Everything that a task writes between two commits forms one transaction with its changelogs and input offsets.
// read_committed consumers, which include all topologies, see an output once it has committed, within about 100 ms. External side
// effects of your functions may still be repeated.
func ExactlyOnce() BuilderOption {
	return builderOption(func(b *Builder) { b.exactlyOnce = true })
}

// TransactionTimeout sets how long a task's transaction may stay open. A task that has vanished blocks read_committed consumers
// no longer than that, and a task that takes longer for a single record restarts from its last commit. The default is 30 s with
// ExactlyOnce, and otherwise 15 minutes. It is capped at the cluster's maximum.
func TransactionTimeout(d time.Duration) BuilderOption {
	return builderOption(func(b *Builder) {
		b.transactionTimeout = d
		if d < leastTransactionTimeout {
			b.fault(b.at, "TransactionTimeout is %s, it takes %s or more", d, leastTransactionTimeout)
		}
	})
}

// timeout is how long transactions of the topology's tasks may stay open.
func (b *Builder) timeout() time.Duration {
	switch {
	case b.transactionTimeout > 0:
		return b.transactionTimeout
	case b.exactlyOnce:
		return exactTransactionTimeout
	}
	return innerTransactionTimeout
}
