package observe

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// Transactions is what the coordinators of a member tell of their transactions. It is safe for concurrent use.
type Transactions struct {
	commits, aborts, timeouts prometheus.Counter

	mu   sync.Mutex
	open map[string]int64 // by transactional id, when each began; at most one for each coordinator
}

// Transactions is the observer of the member's coordinators of transactions.
func (m *Metrics) Transactions() *Transactions { return m.transactions }

func newTransactions(r *prometheus.Registry) *Transactions {
	ended := counters(r, "millstream_txn_ended_transactions_total",
		"Transactions that coordinators on this member have ended: by commit, abort or timeout.", "cause")
	return &Transactions{
		commits: ended.WithLabelValues("commit"), aborts: ended.WithLabelValues("abort"), timeouts: ended.WithLabelValues("timeout"),
		open: map[string]int64{},
	}
}

// Opened says that the transaction of an id holds readers up, and when it began, in ms since 1970.
func (t *Transactions) Opened(id string, startMs int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[id] = startMs
}

// Closed says that it does not any more, or that its coordinator is not here any more.
func (t *Transactions) Closed(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.open, id)
}

// Ended counts a transaction that was committed, aborted, or aborted by its timeout.
func (t *Transactions) Ended(commit, timedOut bool) {
	switch {
	case commit:
		t.commits.Inc()
	case timedOut:
		t.timeouts.Inc()
	default:
		t.aborts.Inc()
	}
}

// The metrics of what is open.
var (
	openTransactions = describe("millstream_txn_open_transactions",
		"Transactions with a coordinator on this member that are open, or whose markers are not all written.")
	oldestTransaction = describe("millstream_txn_oldest_open_seconds", "Age of the oldest of them; 0 where there is none.")
)

// The metrics of what a partition limits. The greatest are of all partitions, also of those without series of their own.
var (
	openIn    = perPartition("millstream_partition_open_transactions", "Transactions without a marker; left out where there is none.")
	abortedIn = perPartition("millstream_partition_aborted_transactions",
		"Aborted transactions that the log still holds; left out where there is none.")
	mostOpen = describe("millstream_txn_partition_max_open_transactions",
		"The most open transactions in one partition on this member. At its limit a partition lets no more begin.")
	mostAborted = describe("millstream_txn_partition_max_aborted_transactions",
		"The most aborted transactions in the log of one partition on this member. At its limit a partition lets no more begin.")
)

func (t *Transactions) collect(out sink, nowMs int64) {
	t.mu.Lock()
	n, oldestMs := len(t.open), nowMs
	for _, startMs := range t.open {
		oldestMs = min(oldestMs, startMs)
	}
	t.mu.Unlock()
	out.gauge(openTransactions, float64(n))
	out.gauge(oldestTransaction, float64(nowMs-oldestMs)/1000)
}
