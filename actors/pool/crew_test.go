package pool

import (
	"testing"
	"testing/synctest"
	"time"
)

// Goal: Wait tells of jobs that outlast its patience, and returns with the last job. Method: fake time, one job that is held.
func TestCrew(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c Crew
		held := make(chan struct{})
		c.Start(func() {})
		c.Start(func() { <-held })
		if left := c.Wait(time.Second); left != 1 {
			t.Errorf("%d jobs are left, want 1", left)
		}
		begin := time.Now()
		time.AfterFunc(time.Minute, func() { close(held) })
		if left := c.Wait(time.Hour); left != 0 || time.Since(begin) != time.Minute {
			t.Errorf("%d jobs are left after %s", left, time.Since(begin))
		}
	})
}
