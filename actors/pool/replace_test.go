package pool

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Goal: jobs that do not return delay the others by ReplaceAfter each, and afterwards the pool has its old size. Method: one worker and
// three blocked jobs in fake time.
func TestReplaceAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Options{Size: 1, ReplaceAfter: time.Second})
		defer p.Close()
		for range 2 {
			var started atomic.Int64
			release := make(chan struct{})
			for range 3 {
				if err := p.Submit(func() { started.Add(1); <-release }); err != nil {
					t.Fatal(err)
				}
			}
			for want := int64(1); want <= 3; want++ {
				if synctest.Wait(); started.Load() != want {
					t.Errorf("%d jobs run, want %d", started.Load(), want)
				}
				<-time.After(time.Second)
			}
			close(release)
			synctest.Wait()
		}
	})
}
