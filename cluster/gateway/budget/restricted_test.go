package budget

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: restricted accounts leave half of a pool to the others of their client, their newest waiter comes first, and their oldest does
// not starve. Method: the example of restricted.go, with one place freed at a time.
func TestRestrictedAccounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := newTakers(t, 64*mib)
		var all []*Account
		for range 100 {
			a := k.pool.Restricted("a")
			all = append(all, a)
			go func() {
				if _, ok := a.Take(k.stop, mib); ok {
					k.served <- a
				}
			}()
			synctest.Wait()
		}
		holding := k.next()
		if u := k.pool.Usage(5); len(holding) != 24 || !slices.Equal(u.Holders, []Holder{{"a", 24 * mib, 76}}) || !k.pool.Contended() {
			t.Fatalf("%d were served; usage is %+v", len(holding), u)
		}
		if !k.pool.Account("a").TakeNow(mib) || k.pool.Restricted("a").TakeNow(mib) || !k.pool.Restricted("b").TakeNow(mib) {
			t.Fatal("only the restricted accounts of client a should be at their limit")
		}
		var order []int
		for _, a := range holding[:5] {
			a.Release()
			order = append(order, slices.Index(all, k.next()[0]))
		}
		if want := []int{99, 98, 97, 24, 96}; !slices.Equal(order, want) {
			t.Fatalf("waiters were served in the order %v, want %v", order, want)
		}
	})
}

// Goal: a restricted take that fails in the pool holds nothing afterwards. Method: each kind of take, on a full pool.
func TestFailedRestrictedTakes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, began := NewPool(64*mib), time.Now()
		p.Account("b").Force(80 * mib)
		a := p.Restricted("a")
		_, ok := a.TakeBy(nil, began.Add(time.Second), mib)
		if ok || time.Since(began) != time.Second {
			t.Errorf("TakeBy returned %t after %s", ok, time.Since(began))
		}
		if a.TakeNow(mib) || a.TryTake(mib) || a.Overdraw(mib) || a.Reserve(mib) != 0 || a.ReserveSpare(mib) != 0 {
			t.Error("a take from a full pool has succeeded")
		}
		if a.Held() != 0 || a.gate.Held() != 0 {
			t.Errorf("the account holds %d bytes, and %d at its gate", a.Held(), a.gate.Held())
		}
	})
}

// Goal: small takes pass a full pool within a bound, and spare bytes never make a pool contended. Method: repeat each until it fails.
func TestOverdraftAndSpareBytes(t *testing.T) {
	p := NewPool(64 * mib)
	for p.Account("a").ReserveSpare(50*mib) > 0 {
		if p.Contended() {
			t.Fatalf("contended with %d bytes", p.Usage(0).Used)
		}
	}
	if p.Account("a").Overdraw(mib + 1) {
		t.Error("a large take has overdrawn")
	}
	for p.Account("a").Overdraw(mib) {
	}
	if used := p.Usage(0).Used; used > 60*mib || !p.Account("b").TakeNow(mib) {
		t.Errorf("one client has overdrawn to %d bytes", used)
	}
	for p.Account("b").Overdraw(mib) {
	}
	if used := p.Usage(0).Used; used <= 79*mib || used > 80*mib {
		t.Errorf("%d bytes are in use, want a quarter above the limit", used)
	}
}

// Goal: what remains of a large take does not keep out one that needs the lane to itself. Method: give most of the first back.
func TestRemainderOfLargeTake(t *testing.T) {
	p := NewPool(64 * mib)
	a := p.Account("a")
	if !a.TakeNow(20 * mib) {
		t.Fatal("an empty pool has no room")
	}
	if a.Give(19 * mib); !p.Account("b").TakeNow(40 * mib) {
		t.Error("1 MiB keeps out a large take")
	}
}

// Goal: a watch counts what its probe sees, not the time of a pause, and the memory of all its accounts. Method: a transfer in fake
// time that is paused for a minute, moves for a minute, and then stops while a second pool is contended.
func TestWatchOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		other, began, cut := NewPool(64*mib).Account("a"), time.Now(), make(chan Stall, 1)
		other.Force(70 * mib)
		var kernel atomic.Int64
		w := NewPool(64*mib).Account("a").Watch(StallTimeout, func(s Stall) { cut <- s }).Also(other).Probe(kernel.Load)
		w.Pause()
		w.Begin()
		<-time.After(time.Minute)
		w.Resume()
		for range 60 {
			kernel.Add(mib)
			<-time.After(time.Second)
		}
		s := <-cut
		if took := time.Since(began); took < 2*time.Minute || took > 2*time.Minute+2*Grace || !s.Contended || s.Held != 70*mib {
			t.Errorf("cut off after %s: %+v", took, s)
		}
	})
}
