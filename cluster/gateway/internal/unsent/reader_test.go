package unsent

import (
	"testing"
	"testing/synctest"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/record"
)

const poolBytes = 16 << 20

// endless is a log with batches of one size. Like the broker, it returns at least one.
type endless struct {
	broker.Port
	batchBytes int
}

func (p endless) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	batches := make([]byte, max(1, f.MaxBytes/p.batchBytes)*p.batchBytes)
	done(broker.Fetched{Partitions: []broker.FetchedPartition{{Batches: [][]byte{batches}}}, Release: func() {}})
	return func() {}
}

func read(a *Account, batchBytes int) (<-chan broker.Fetched, func()) {
	got := make(chan broker.Fetched, 1)
	f := broker.Fetch{MinBytes: 1, MaxBytes: 2 << 20, Partitions: make([]broker.FetchPartition, 1)}
	cancel := a.Reader(endless{batchBytes: batchBytes}, func(f func()) { go f() }).Fetch(f, func(a broker.Fetched) { got <- a })
	synctest.Wait()
	return got, cancel
}

// Goal: a response is large while there is room, shrinks under pressure, and waits if one batch does not fit. A client that holds one
// gets no second, every wait can be ended, and all is given back. Method: readers of a log without end, step by step.
func TestReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := budget.NewPool(poolBytes)
		s := NewShare(pool)
		first, second, third := s.Account("a"), s.Account("a"), s.Account("a")
		got, _ := read(first, 1024)
		large := <-got
		if Bytes(large) != 2<<20 || pool.Usage(0).Used != 2<<20 {
			t.Fatalf("%d bytes; %+v", Bytes(large), pool.Usage(0))
		}
		others := pool.Account("b")
		others.Force(poolBytes)
		got, _ = read(second, 1024)
		small := <-got
		if Bytes(small) != budget.Allowance {
			t.Fatalf("%d bytes from a full pool", Bytes(small))
		}
		small.Release()
		parked, cancel := read(first, 1024)
		waiting, _ := read(second, 500_000)
		closed, _ := read(third, 500_000)
		if len(parked)+len(waiting)+len(closed) > 0 || second.Held() != 0 {
			t.Fatalf("responses without room; %d bytes are held", second.Held())
		}
		cancel()
		third.Close()
		if synctest.Wait(); Bytes(<-parked)+Bytes(<-closed) != 0 {
			t.Fatal("records after the end of a wait")
		}
		parked, _ = read(first, 1024)
		large.Release()
		(<-parked).Release()
		others.Release()
		last := <-waiting
		if synctest.Wait(); Bytes(last) != 500_000 || second.Held() != 500_000 {
			t.Fatalf("%d bytes, %d are held", Bytes(last), second.Held())
		}
		second.Close()
		if last.Release(); pool.Usage(0).Used != 0 {
			t.Errorf("%+v", pool.Usage(1))
		}
	})
}

// Goal: decompressed records are charged, and wait while they do not fit. Method: two readers of a small batch that decompresses to a third
// of the pool.
func TestOpen(t *testing.T) {
	var b record.Builder
	if err := b.Append(&record.Record{Value: make([]byte, poolBytes/3)}); err != nil {
		t.Fatal(err)
	}
	batch, err := b.Build(0, record.CodecGzip)
	if err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		pool := budget.NewPool(poolBytes)
		s, opened := NewShare(pool), make(chan func(), 2)
		for range 2 {
			go func() {
				var r record.Reader
				var rec record.Record
				release, err := s.Account("a").Open(t.Context(), &r, batch, 0)
				if err != nil || !r.Next(&rec) || len(rec.Value) != poolBytes/3 {
					t.Errorf("%d bytes, %v", len(rec.Value), err)
				}
				opened <- release
			}()
		}
		for range 2 {
			if synctest.Wait(); len(opened) != 1 || pool.Usage(0).Used != poolBytes/3+recordOverhead {
				t.Fatalf("%d are open; %+v", len(opened), pool.Usage(0))
			}
			(<-opened)()
		}
	})
}

// Goal: a response that is built already is kept in a full pool only if it is small. Method: one of each.
func TestAdmit(t *testing.T) {
	pool := budget.NewPool(poolBytes)
	pool.Account("b").Force(poolBytes)
	if s := NewShare(pool); !s.Account("a").Admit(200_000) || s.Account("a").Admit(2<<20) {
		t.Errorf("%+v", pool.Usage(2))
	}
}

// Goal: memory, not the number of CPUs, bounds what is being decompressed. Method: while one large batch has the turn, a small one is
// opened, and a large one and one with many headers wait; all are read whole.
func TestLargeBatchesTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, opened := NewShare(budget.NewPool(poolBytes)), make(chan struct{}, 3)
		s.huge <- struct{}{}
		for _, sent := range []record.Record{{}, {Value: make([]byte, 3*usualBytes)}, {Headers: make([]record.Header, usualBytes/20)}} {
			var b record.Builder
			if err := b.Append(&sent); err != nil {
				t.Fatal(err)
			}
			batch, err := b.Build(0, record.CodecSnappy)
			if err != nil {
				t.Fatal(err)
			}
			go func() {
				var r record.Reader
				var got record.Record
				release, err := s.Account("a").Open(t.Context(), &r, batch, 0)
				if err != nil || !r.Next(&got) || len(got.Value) != len(sent.Value) || len(got.Headers) != len(sent.Headers) {
					t.Errorf("%d bytes, %d headers: %v, %v", len(got.Value), len(got.Headers), err, r.Err())
				}
				release()
				opened <- struct{}{}
			}()
		}
		if synctest.Wait(); len(opened) != 1 || cap(s.usual)*usualBytes > poolBytes/4 {
			t.Errorf("%d were opened, with %d turns", len(opened), cap(s.usual))
		}
		<-s.huge
		for range 3 {
			<-opened
		}
	})
}
