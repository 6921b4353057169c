package backoff

import (
	"testing"
	"testing/synctest"
	"time"
)

// Goal: only a slow yield suspends the next ones, and only for a while. Method: yields of given lengths in fake time.
func TestYielder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var y Yielder
		for i, step := range []struct {
			after, takes time.Duration
			yields       bool
		}{
			{0, slowYield / 2, true},
			{0, slowYield, true},
			{0, 0, false},
			{yieldPause - time.Second, 0, false},
			{time.Second, 0, true},
			{0, 0, true},
		} {
			<-time.After(step.after)
			yielded := false
			y.yieldWith(func() {
				yielded = true
				<-time.After(step.takes)
			})
			if yielded != step.yields {
				t.Errorf("step %d: yielded is %t", i, yielded)
			}
		}
	})
}
