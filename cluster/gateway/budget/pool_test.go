package budget

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

const mib = 1 << 20

// takers starts takes in a bubble, one after the other, and notes the order in which they are served.
type takers struct {
	pool   *Pool
	stop   chan struct{}
	served chan *Account
}

func newTakers(t *testing.T, limit int64) *takers {
	k := &takers{NewPool(limit), make(chan struct{}), make(chan *Account, 1000)}
	t.Cleanup(func() { close(k.stop) })
	return k
}

func (k *takers) start(client string, count int, n int64) {
	for range count {
		a := k.pool.Account(client)
		go func() {
			if _, ok := a.Take(k.stop, n); ok {
				k.served <- a
			}
		}()
		synctest.Wait()
	}
}

// next returns those that were served since the last call.
func (k *takers) next() (accounts []*Account) {
	synctest.Wait()
	for len(k.served) > 0 {
		accounts = append(accounts, <-k.served)
	}
	return accounts
}

// Goal: one client cannot fill a pool, and small takes pass a full one. Method: the example of pool.go.
func TestOneClientLeavesRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newTakers(t, 64*mib)
		k.start("a", 100, mib)
		if got := len(k.next()); got != 48 {
			t.Fatalf("%d takes of one client were served, want 48", got)
		}
		k.start("b", 20, mib)
		if got := len(k.next()); got != 16 {
			t.Fatalf("%d takes of the second client were served, want 16", got)
		}
		k.start("a", 1, Allowance)
		if len(k.next()) != 1 {
			t.Fatal("a take within the allowance waits")
		}
		want := []Holder{{"a", 48*mib + Allowance, 52}, {"b", 16 * mib, 4}}
		if u := k.pool.Usage(5); !slices.Equal(u.Holders, want) || u.Waiting != 56 || u.Waited != 56 {
			t.Fatalf("usage is %+v", u)
		}
	})
}

// Goal: waiting clients take turns, in both lanes. Method: one client queues many takes before another queues two, and each take that
// is served gives its bytes back.
func TestClientsTakeTurns(t *testing.T) {
	for _, n := range []int64{mib, 40 * mib} {
		synctest.Test(t, func(t *testing.T) {
			k := newTakers(t, 64*mib)
			k.pool.Account("other").Force(max(32*mib, 64*mib-n)) // leaves room for one take
			k.start("a", 10, n)
			k.start("b", 2, n)
			order := ""
			for range 6 {
				a := k.next()[0]
				order += a.client
				a.Release()
			}
			if order != "aababa" {
				t.Fatalf("takes of %d bytes were served in the order %s", n, order)
			}
		})
	}
}

// Goal: large and regular takes do not starve each other. Method: a large one waits among regular ones that keep coming; then regular
// ones come while one that exceeds the pool runs.
func TestLargeAndRegularTakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newTakers(t, 64*mib)
		k.start("a", 100, mib)
		running := k.next()
		k.start("c", 1, 20*mib)
		for _, a := range running[:4] {
			a.Release()
		}
		if got := k.next(); len(got) != 1 || got[0].client != "c" {
			t.Fatalf("%d takes were served, want only the large one", len(got))
		}

		k = newTakers(t, 64*mib)
		k.start("c", 2, 100*mib)
		k.start("a", 1, mib)
		if got := k.next(); len(got) != 2 || got[1].client != "a" {
			t.Fatalf("%d takes were served, want one that exceeds the pool and the regular one", len(got))
		}
	})
}

// Goal: work that cannot wait gets what is free for its client, and no more. Method: TryTake and Reserve on one pool.
func TestTakesWithoutWaiting(t *testing.T) {
	p := NewPool(64 * mib)
	a, b := p.Account("a"), p.Account("b")
	if !a.TryTake(p.ClientLimit()) || a.TryTake(1) || p.Usage(0).Refused != 1 {
		t.Fatalf("a holds %d, want its limit of %d", a.Held(), p.ClientLimit())
	}
	if first, second := b.Reserve(50*mib), b.Reserve(50*mib); first != 8*mib || second != 4*mib {
		t.Fatalf("reserved %d and %d, want half of what is free each time", first, second)
	}
	a.Rename("b")
	if u := p.Usage(5); !slices.Equal(u.Holders, []Holder{{"b", 60 * mib, 0}}) || b.Reserve(mib) != 0 {
		t.Fatalf("usage after the rename is %+v", u)
	}
}

// Goal: whatever clients do, each take ends, the pool stays within its bound, and ends empty. Method: seeded random takes, withdrawals
// and renames in fake time.
func TestRandomUse(t *testing.T) {
	const limit, largest = 64 * mib, 40 * mib
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			p := NewPool(limit)
			var all sync.WaitGroup
			for i := range uint64(60) {
				r, a := rand.New(rand.NewPCG(seed, i)), p.Account(fmt.Sprint(i%5))
				all.Go(func() {
					for range 30 {
						n, stop := 1+r.Int64N([]int64{Allowance, 4 * mib, 4 * mib, largest}[r.IntN(4)]), make(chan struct{})
						if r.IntN(4) == 0 {
							time.AfterFunc(time.Duration(r.IntN(1000)), func() { close(stop) })
						}
						if _, ok := a.Take(stop, n); !ok {
							continue
						}
						if used := p.Usage(0).Used; used > limit/2+largest+60*Allowance {
							t.Errorf("seed %d: %d bytes are in use", seed, used)
						}
						a.Rename(fmt.Sprint(r.IntN(5)))
						<-time.After(time.Duration(r.IntN(1000)))
						a.Give(n / 2)
						a.Give(n - n/2)
					}
				})
			}
			all.Wait()
			if u := p.Usage(5); u.Used != 0 || u.Waiting != 0 || len(u.Holders) != 0 {
				t.Fatalf("seed %d: usage at the end is %+v", seed, u)
			}
		})
	}
}

// Goal: a transfer's deadline counts progress, and is short only while others need the memory. Method: transfers of ten minutes at
// fixed rates, in fake time.
func TestWatch(t *testing.T) {
	for _, c := range []struct {
		name          string
		held          int64
		others        int64
		perSecond     int
		cutOffSeconds int // 0: never
	}{
		{"frozen", mib, 0, 0, 30},
		{"frozen, and nobody lacks memory", mib, 60 * mib, 0, 30},
		{"slow", mib, 0, 1, 0},
		{"frozen and contended", mib, 64 * mib, 0, 2},
		{"slow and contended", mib, 64 * mib, 1, 2},
		{"slow, contended and small", Allowance, 64 * mib, 1, 0},
		{"moving and contended", mib, 64 * mib, 200 << 10, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			p, began, cut := NewPool(64*mib), time.Now(), make(chan int, 2)
			a := p.Account("a")
			a.Force(c.held)
			p.Account("b").Force(c.others)
			w := a.Watch(StallTimeout, func(Stall) { cut <- int(time.Since(began).Seconds()) })
			w.Begin()
			for range 600 {
				<-time.After(time.Second)
				w.Moved(c.perSecond)
			}
			w.End()
			<-time.After(time.Hour) // an idle connection is not stalled
			synctest.Wait()
			close(cut)
			if got := <-cut; got != c.cutOffSeconds || len(cut) > 0 {
				t.Errorf("%s: cut off after %d s, want %d, once", c.name, got, c.cutOffSeconds)
			}
		})
	}
}

// Goal: both lanes together give one client three quarters, its waiting large take holds up nobody else, and its own regular takes do not
// starve that. Method: many takes of both kinds, in both orders; then another client comes.
func TestOneClientInBothLanes(t *testing.T) {
	for _, sizes := range [][2]int64{{mib, 8 * mib}, {8 * mib, mib}} {
		synctest.Test(t, func(t *testing.T) {
			k := newTakers(t, 64*mib)
			k.start("a", 100, sizes[0])
			k.start("a", 100, sizes[1])
			running := k.next()
			if u := k.pool.Usage(0); u.Used != 48*mib || !k.pool.Account("b").TakeNow(mib) || !k.pool.Account("b").TakeNow(5*mib) {
				t.Fatalf("%v: another client is kept out: %+v", sizes, u)
			}
			for _, a := range running[:8] {
				a.Release()
			}
			if !slices.ContainsFunc(k.next(), func(a *Account) bool { return a.Held() == 8*mib }) {
				t.Errorf("%v: no large take was served", sizes)
			}
		})
	}
}

// Goal: memory is needed only while somebody lacks it. Method: each way to lack it, beside a client that holds all that it may.
func TestNeeded(t *testing.T) {
	for name, lack := range map[string]func(*Account){
		"waits":            func(a *Account) { go a.TakeBy(nil, time.Now().Add(time.Second), mib) },
		"waits outside":    func(a *Account) { time.AfterFunc(time.Second, a.pool.NoteWait()) },
		"is refused":       func(a *Account) { a.TakeNow(mib) },
		"reserves nothing": func(a *Account) { a.Reserve(mib) },
	} {
		synctest.Test(t, func(t *testing.T) {
			p := NewPool(64 * mib)
			holder := p.Account("a")
			holder.Force(p.ClientLimit())
			before := holder.Needed()
			lack(p.Account("a"))
			synctest.Wait()
			during := holder.Needed()
			if <-time.After(failureCounts); before || !during || holder.Needed() {
				t.Errorf("%s: needed before: %t, during: %t, after: %t", name, before, during, holder.Needed())
			}
		})
	}
}

type sendQueue struct{ filled atomic.Bool }

func (*sendQueue) Acknowledged() int64 { return 1 }
func (q *sendQueue) Drained() bool     { return !q.filled.Load() }
func (q *sendQueue) AwaitsTurn() bool  { return !q.filled.Load() }

// Goal: a client is not cut off for the node's own delay. Method: in a full pool, a response reaches the socket, or a request gets its
// turn, only after 10 s.
func TestWatchOfLateWriter(t *testing.T) {
	for name, watch := range map[string]func(*Watch, *sendQueue) *Watch{
		"response": func(w *Watch, q *sendQueue) *Watch { return w.Sending(q) },
		"request":  func(w *Watch, q *sendQueue) *Watch { return w.Receiving(q) },
	} {
		synctest.Test(t, func(t *testing.T) {
			const delay = 10 * time.Second
			a, q, began, cut := NewPool(64*mib).Account("a"), &sendQueue{}, time.Now(), make(chan Stall, 1)
			a.Force(70 * mib)
			watch(a.Watch(StallTimeout, func(s Stall) { cut <- s }), q).Begin()
			time.AfterFunc(delay, func() { q.filled.Store(true) })
			if s := <-cut; time.Since(began) <= delay || !s.Contended {
				t.Errorf("%s: cut off after %s: %+v", name, time.Since(began), s)
			}
		})
	}
}
