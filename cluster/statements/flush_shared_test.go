package statements

import (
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
