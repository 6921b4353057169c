package topology

import "time"

// How long a transaction of a task may stay open. Without ExactlyOnce only the application itself waits for it, and its functions
// may take long.
const (
	exactTransactionTimeout = 30 * time.Second
	innerTransactionTimeout = 15 * time.Minute
	leastTransactionTimeout = time.Second
)

// ExactlyOnce has outputs come once, whatever crashes; stores count each record once without it, too. What a task writes between
// two commits is one transaction with its changelogs and its input offsets. Readers that ask for committed records, as all
// topologies do, see an output when that has committed: within about 100 ms. What functions do to the world outside may still be
// repeated.
func ExactlyOnce() BuilderOption {
	return builderOption(func(b *Builder) { b.exactlyOnce = true })
}

// TransactionTimeout is how long a transaction of a task may stay open: a task that has vanished holds readers up no longer, and one
// that takes longer for a single record begins again at its last commit. Without it that is 30 s with ExactlyOnce, else 15 minutes.
// It is never more than the member allows.
func TransactionTimeout(d time.Duration) BuilderOption {
	return builderOption(func(b *Builder) {
		if b.transactionTimeout = d; d < leastTransactionTimeout {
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
