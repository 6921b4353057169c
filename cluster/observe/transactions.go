package observe

import (
	"sync"

	"github.com/prometheus/client_golang/prometheus"
)

// Transactions holds the metrics of a node's transaction coordinators. It is safe for concurrent use.
type Transactions struct {
	commits, aborts, timeouts prometheus.Counter

	mu   sync.Mutex
	open map[string]int64 // start time by transactional id; at most one for each coordinator
}

// Transactions returns the observer of the node's transaction coordinators.
func (m *Metrics) Transactions() *Transactions { return m.transactions }

func newTransactions(r *prometheus.Registry) *Transactions {
	ended := counters(r, "millstream_txn_ended_transactions_total",
		"Transactions that coordinators on this node have ended: by commit, abort or timeout.", "cause")
	return &Transactions{
		commits: ended.WithLabelValues("commit"), aborts: ended.WithLabelValues("abort"), timeouts: ended.WithLabelValues("timeout"),
		open: map[string]int64{},
	}
}

// Opened records that the transaction of an id holds back read_committed consumers, and when it began, in Unix ms.
func (t *Transactions) Opened(id string, startMs int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open[id] = startMs
}

// Closed records that the transaction no longer does, or that its coordinator has left this node.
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

// The metrics of open transactions.
var (
	openTransactions = describe("millstream_txn_open_transactions",
		"Transactions with a coordinator on this node that are open, or whose markers are not all written.")
	oldestTransaction = describe("millstream_txn_oldest_open_seconds", "Age of the oldest open transaction; 0 if there is none.")
)

// The metrics of the per-partition limits on transactions. The maxima cover all partitions, including those without their own
// series.
var (
	openIn    = perPartition("millstream_partition_open_transactions", "Transactions without a marker; omitted if there is none.")
	abortedIn = perPartition("millstream_partition_aborted_transactions",
		"Aborted transactions that the log still holds; omitted if there is none.")
	mostOpen = describe("millstream_txn_partition_max_open_transactions",
		"The most open transactions in one partition on this node. At its limit a partition rejects new transactions.")
	mostAborted = describe("millstream_txn_partition_max_aborted_transactions",
		"The most aborted transactions in the log of one partition on this node. At its limit a partition rejects new transactions.")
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
