//go:build node || integration

package cluster

import (
	"fmt"
	"io"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// transactor is a transactional producer at the port of a node that forwards to all others. It writes to topic "t".
type transactor struct {
	t  *testing.T
	at *Member
	broker.Transactor
	bump bool // it speaks transaction version 2
	next map[record.Partition]record.Sequence
}

// responseOf waits for the response to a call of the port.
func responseOf[A any](t *testing.T, call func(deadline time.Time, done func(A))) A {
	t.Helper()
	answer := make(chan A, 1)
	call(time.Now().Add(groupLimit/2), func(a A) { answer <- a })
	return get(t, answer)
}

// retryRequest repeats a request while its error is retryable, as clients do.
func retryRequest(ask func() error) error {
	return retried(func() error {
		err := ask()
		if err != nil && fault.CodeOf(err).Retryable() {
			<-time.After(10 * time.Millisecond)
		}
		return err
	})
}

func tryInit(t *testing.T, m *Member, id string, timeout time.Duration) broker.InitedProducer {
	t.Helper()
	return responseOf(t, func(deadline time.Time, done func(broker.InitedProducer)) {
		m.cluster.InitProducer(broker.InitProducer{
			Who: broker.Who{ClientID: "teller"}, TransactionalID: &id, Timeout: timeout, ID: record.NoProducer, Epoch: -1, Deadline: deadline,
		}, done)
	})
}

func newTransactor(t *testing.T, m *Member, id string, timeout time.Duration, bump bool) *transactor {
	t.Helper()
	var a broker.InitedProducer
	if err := retryRequest(func() error { a = tryInit(t, m, id, timeout); return a.Err }); err != nil {
		t.Fatal(err)
	}
	return &transactor{t, m, broker.Transactor{ID: id, Producer: a.ID, Epoch: a.Epoch}, bump, map[record.Partition]record.Sequence{}}
}

func (x *transactor) add(group string, partitions ...broker.PartitionName) error {
	return responseOf(x.t, func(deadline time.Time, done func(error)) {
		x.at.cluster.AddToTransaction(broker.AddToTransaction{
			Transactor: x.Transactor, Partitions: partitions, Group: group, Bump: x.bump, Deadline: deadline,
		}, done)
	})
}

// send writes one record, without first adding its partition at the coordinator.
func (x *transactor) send(p record.Partition, value string) error {
	x.t.Helper()
	err := retryRequest(func() error {
		var b record.Builder
		if err := b.Append(&record.Record{TimestampMs: time.Now().UnixMilli(), Value: []byte(value)}); err != nil {
			return err
		}
		frame, err := b.Build(broker.FrameRoom, record.CodecNone)
		if err != nil {
			return err
		}
		record.Batch(frame[broker.FrameRoom:]).StampTransactional(x.Producer, x.Epoch, x.next[p])
		return responseOf(x.t, func(deadline time.Time, done func(broker.Produced)) {
			x.at.cluster.Produce(broker.Produce{
				Who: broker.Who{ClientID: "teller"}, Topic: "t", Partition: p, Acks: -1, Frame: frame, Deadline: deadline,
				TransactionalID: x.ID, Enlist: x.bump,
			}, done)
		}).Err
	})
	if err == nil {
		x.next[p]++
	}
	return err
}

// write writes a record to each of the first n partitions, as its version of transactions wants it.
func (x *transactor) write(n record.Partition, value string) {
	x.t.Helper()
	for p := range n {
		if !x.bump {
			if err := retryRequest(func() error { return x.add("", broker.PartitionName{Topic: "t", Partition: p}) }); err != nil {
				x.t.Fatal(err)
			}
		}
		if err := x.send(p, value); err != nil {
			x.t.Fatal(err)
		}
	}
}

// position commits a consumer offset in the transaction.
func (x *transactor) position(group string, offset record.Offset) {
	x.t.Helper()
	err := retryRequest(func() error {
		if !x.bump {
			if err := x.add(group); err != nil {
				return err
			}
		}
		return responseOf(x.t, func(deadline time.Time, done func(error)) {
			x.at.cluster.Commit(broker.Commit{
				Group: group, Generation: -1, Offsets: []broker.CommitOffset{{Topic: "t", Offset: offset}}, Deadline: deadline,
				Within: &broker.Within{Transactor: x.Transactor, Enlist: x.bump},
			}, done)
		})
	})
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *transactor) tryEnd(commit bool) error {
	return retryRequest(func() error {
		a := responseOf(x.t, func(deadline time.Time, done func(broker.EndedTransaction)) {
			x.at.cluster.EndTransaction(broker.EndTransaction{Transactor: x.Transactor, Commit: commit, Bump: x.bump, Deadline: deadline}, done)
		})
		if a.Err == nil && (a.Producer != x.Producer || a.Epoch != x.Epoch) {
			x.Producer, x.Epoch = a.Producer, a.Epoch
			clear(x.next)
		}
		return a.Err
	})
}

func (x *transactor) end(commit bool) {
	x.t.Helper()
	if err := x.tryEnd(commit); err != nil {
		x.t.Fatal(err)
	}
}

func describeTransaction(t *testing.T, m *Member, id string) broker.DescribedTransaction {
	t.Helper()
	return responseOf(t, func(deadline time.Time, done func([]broker.DescribedTransaction)) {
		m.cluster.DescribeTransactions(broker.Who{}, []string{id}, deadline, done)
	})[0]
}

func listTransactions(t *testing.T, m *Member) []broker.DescribedTransaction {
	t.Helper()
	a := responseOf(t, func(deadline time.Time, done func(reply[[]broker.DescribedTransaction])) {
		m.cluster.ListTransactions(broker.Who{}, deadline, func(l []broker.DescribedTransaction, err error) {
			done(reply[[]broker.DescribedTransaction]{l, err})
		})
	})
	if a.err != nil {
		t.Fatal(a.err)
	}
	return a.answer
}

func abortTransaction(t *testing.T, m *Member, id string) error {
	return responseOf(t, func(deadline time.Time, done func(error)) {
		m.cluster.AbortTransaction(broker.Who{}, id, deadline, done)
	})
}

// valuesOf reads a partition of "t" as far as it may be read, and reports whether an open transaction blocks it.
func valuesOf(t *testing.T, m *Member, p record.Partition, committed bool) (values []string, open bool, err error) {
	t.Helper()
	for from := record.Offset(0); ; {
		f := responseOf(t, func(deadline time.Time, done func(broker.Fetched)) {
			m.cluster.Fetch(broker.Fetch{
				MaxBytes: 1 << 20, Deadline: deadline, ReadCommitted: committed,
				Partitions: []broker.FetchPartition{
					{Topic: "t", Partition: p, From: from, Epoch: record.NoEpoch, LastEpoch: record.NoEpoch, MaxBytes: 1 << 20},
				},
			}, done)
		})
		got := f.Partitions[0]
		for _, rest := range got.Batches {
			for len(rest) > 0 {
				var b record.Batch
				if b, rest, err = record.Next(rest); err != nil {
					t.Fatal(err)
				}
				from = b.LastOffset() + 1
				for r, err := range b.Records(1 << 20) {
					if err != nil {
						t.Fatal(err)
					}
					if !b.Control() {
						values = append(values, string(r.Value))
					}
				}
			}
		}
		if f.Release != nil {
			f.Release()
		}
		if len(got.Batches) == 0 {
			return values, got.LastStable < got.HighWatermark, got.Err
		}
	}
}

// settles waits in fake time until no transaction is open in the first n partitions; each has to show these values then.
func settles(t *testing.T, m *Member, n record.Partition, want ...string) {
	t.Helper()
	for p := range n {
		for end := time.Now().Add(groupLimit); ; <-time.After(10 * time.Millisecond) {
			got, open, err := valuesOf(t, m, p, true)
			if !open && err == nil && slices.Equal(got, want) {
				break
			}
			if len(got) > len(want) || !slices.Equal(got, want[:len(got)]) || time.Now().After(end) {
				t.Fatalf("node %d shows %q in partition %d, want %q; open: %v, %v", m.ID(), got, p, want, open, err)
			}
		}
	}
}

// stableOffset waits in fake time until no transaction is about to move the offset of a group.
func stableOffset(t *testing.T, m *Member, group string) record.Offset {
	t.Helper()
	for end := time.Now().Add(groupLimit); ; <-time.After(10 * time.Millisecond) {
		a := responseOf(t, func(deadline time.Time, done func(broker.Committed)) {
			m.cluster.Committed(broker.CommittedQuery{
				Group: group, Partitions: []broker.CommitOffset{{Topic: "t"}}, Stable: true, Deadline: deadline,
			}, done)
		})
		if a.Err == nil && !a.Offsets[0].Unstable {
			return a.Offsets[0].Offset
		}
		if time.Now().After(end) {
			t.Fatalf("%+v", a)
		}
	}
}

// expectMetrics fails the test unless the metrics of transactions have these lines.
func expectMetrics(t *testing.T, m *Member, lines ...string) {
	t.Helper()
	w := httptest.NewRecorder()
	m.MetricsHandler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
	text, err := io.ReadAll(w.Body)
	if err != nil {
		t.Fatal(err)
	}
	all := slices.DeleteFunc(strings.Split(string(text), "\n"), func(l string) bool { return !strings.HasPrefix(l, "millstream_txn_") })
	for _, line := range lines {
		if !slices.Contains(all, fmt.Sprint("millstream_txn_", line)) {
			t.Errorf("no %s in %q", line, all)
		}
	}
}
