package budget

import (
	"testing"
	"testing/synctest"
)

// Goal: a budget lets in what fits, in order, and one that is too big when it is alone. Method: takers in
// a bubble, where "everybody waits" is a fact that can be waited for.
func TestOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(100)
		if waited, ok := c.Take(nil, 90); waited || !ok {
			t.Fatal("90 of 100 must not wait")
		}
		served := make(chan int, 3)
		for i, n := range []int64{50, 5, 300} {
			go func() { c.Take(nil, n); served <- i }()
			synctest.Wait()
		}
		if len(served) != 0 {
			t.Fatal("served although the first in line does not fit")
		}
		c.Give(90)
		synctest.Wait()
		if len(served) != 2 || c.Used() != 55 {
			t.Fatalf("served %d, used %d", len(served), c.Used())
		}
		c.Give(55)
		synctest.Wait()
		if len(served) != 3 || c.Used() != 300 {
			t.Fatalf("the big one must be served alone: %d served, used %d", len(served), c.Used())
		}
		c.Give(300)
	})
}

// Goal: who gives up waiting neither keeps bytes nor holds up those behind. Method: stop the first of two
// in line.
func TestWithdraw(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(100)
		c.Take(nil, 60)
		stop := make(chan struct{})
		var first, second bool
		go func() { _, first = c.Take(stop, 90) }()
		synctest.Wait()
		go func() { _, second = c.Take(nil, 30) }()
		synctest.Wait()
		close(stop)
		synctest.Wait()
		if first || !second || c.Used() != 90 {
			t.Fatalf("first %v second %v used %d", first, second, c.Used())
		}
		var none *Bytes
		if _, ok := none.Take(nil, 1<<40); !ok {
			t.Fatal("no budget must mean no limit")
		}
		none.Give(1)
	})
}
