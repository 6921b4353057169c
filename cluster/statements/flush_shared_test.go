package statements

import (
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: concurrent flushes share a run, but never one that began before them unless their bound allows it. Method: count the runs
// while a hundred callers arrive during the first.
func TestFlushesShareRuns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, runs := new(lineage).sharedFlush(""), 0
		var callers sync.WaitGroup
		for _, c := range []struct {
			callers, runs int
			maxAge        time.Duration
		}{{100, 2, 0}, {100, 2, time.Minute}, {1, 3, time.Second}} {
			for range c.callers {
				callers.Go(func() {
					_ = s.do(t.Context(), c.maxAge, func() error {
						runs++
						<-time.After(time.Second)
						return nil
					})
				})
				synctest.Wait()
			}
			if callers.Wait(); runs != c.runs {
				t.Fatalf("%+v: %d runs", c, runs)
			}
		}
	})
}

// Goal: flushes that fail slowly do not add up their waits. Method: a hundred callers, on a fake clock.
func TestFlushesFailTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := new(lineage).sharedFlush(""), time.Now()
		var callers sync.WaitGroup
		for range 100 {
			callers.Go(func() {
				if s.do(t.Context(), 0, func() error { <-time.After(time.Second); return errors.New("retrying") }) == nil {
					t.Error("a flush has succeeded")
				}
			})
		}
		if callers.Wait(); time.Since(began) != 2*time.Second {
			t.Errorf("they took %v", time.Since(began))
		}
	})
}
