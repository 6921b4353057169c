//go:build integration

package real

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// saleKeys is how many keys the sales are spread over.
const saleKeys = 10

// seller is a transactional producer, and the outcomes of its transactions.
type seller struct {
	t       *testing.T
	brokers func() string
	opts    []kgo.Opt
	pause   time.Duration // between two sales

	next   int
	sold   atomic.Int64 // how many transactions were committed
	ending map[int]bool // by sale: committed or aborted; absent where the producer did not learn which
}

func newSeller(t *testing.T, brokers func() string, opts ...kgo.Opt) *seller {
	return &seller{t: t, brokers: brokers, opts: slices.Clip(opts), pause: 5 * time.Millisecond, ending: map[int]bool{}}
}

func sale(n int) string { return fmt.Sprintf(`{"k":%d,"n":%d}`, n%saleKeys, n) }

// sell writes each sale in a transaction of its own, and aborts every seventh. The last one is committed.
func (s *seller) sell() (stop func()) {
	var stopping atomic.Bool
	var running sync.WaitGroup
	brokers := s.brokers()
	newProducer := func() *kgo.Client {
		return connect(s.t, brokers, append(s.opts, kgo.TransactionalID("sales"), kgo.DefaultProduceTopic("sales"), kgo.ProducerLinger(0),
			kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.WithContext(s.t.Context()))...)
	}
	running.Go(func() {
		c := newProducer()
		defer func() { c.Close() }()
		for ; (!stopping.Load() || !s.ending[s.next-1]) && !s.t.Failed(); s.next++ {
			n := s.next
			ctx, cancel := context.WithTimeout(s.t.Context(), limit)
			commit := n%7 != 0
			err := errors.Join(c.BeginTransaction(), c.ProduceSync(ctx, kgo.StringRecord(sale(n))).FirstErr())
			if err == nil {
				err = c.EndTransaction(ctx, kgo.TransactionEndTry(commit))
			}
			cancel()
			if err != nil { // as an application would: the next producer of the id ends what is open
				s.t.Logf("sale %d: %v", n, err)
				c.Close()
				c = newProducer()
			} else if s.ending[n] = commit; commit {
				s.sold.Add(1)
			}
			<-time.After(s.pause) // the pace of the load
		}
	})
	return func() { stopping.Store(true); running.Wait() }
}

// committed reads the topic as a read_committed consumer, compares it with the outcomes that the producer saw, and returns it
// sorted.
func (s *seller) committed() (sales []string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), limit)
	defer cancel()
	c := connect(s.t, s.brokers(), append(s.opts, kgo.ConsumeTopics("sales"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
	defer c.Close()
	seen := map[int]bool{}
	// After a quiet second nothing more comes: the producer has ended, and its last transaction is committed.
	for missing, quiet := s.sold.Load(), false; missing > 0 || !quiet; {
		if ctx.Err() != nil {
			s.t.Fatalf("%d committed sales are lost", missing)
		}
		poll, cancel := context.WithTimeout(ctx, time.Second)
		records := c.PollFetches(poll).Records()
		cancel()
		quiet = len(records) == 0
		for _, r := range records {
			_, n := readSale(string(r.Value))
			committed, known := s.ending[n]
			if seen[n] || known && !committed {
				s.t.Fatalf("sale %d is there twice, or was aborted", n)
			}
			if committed {
				missing--
			}
			seen[n], sales = true, append(sales, string(r.Value))
		}
	}
	slices.Sort(sales)
	return sales
}

func readSale(text string) (k, n int) {
	_, _ = fmt.Sscanf(text, `{"k":%d,"n":%d}`, &k, &n) // any other text is sale 0, which was aborted
	return k, n
}

// totalsOf is the batch computation of the table.
func totalsOf(sales []string) (rows []string) {
	var count, sum [saleKeys]int
	for _, text := range sales {
		k, n := readSale(text)
		count[k], sum[k] = count[k]+1, sum[k]+n
	}
	for k := range saleKeys {
		rows = append(rows, fmt.Sprintf(`{"k":%d,"count":%d,"sum":%d}`, k, count[k], sum[k]))
	}
	slices.Sort(rows)
	return rows
}
