//go:build node || integration

package runner

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
)

// Goal: a stop ends an Open at once, and all else after its time. Method: calls that wait for their contexts, in fake time.
func TestStopIsBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		attemptCtx, stop := context.WithTimeout(t.Context(), time.Hour)
		defer stop()
		last, endLast := outlast(attemptCtx, StopTime)
		defer endLast()
		at, s, began := times{attemptCtx: attemptCtx, last: last}, newTaskEnv(Attempt{}), time.Now()
		var opened context.Context
		endOpened, _ := at.open(s, func(ctx context.Context) error {
			opened = ctx
			return nil
		})
		defer endOpened()
		end, err := at.open(s, func(ctx context.Context) error { return backoff.Sleep(ctx, 2*time.Hour) })
		defer end()
		if err == nil || time.Since(began) != time.Hour || opened.Err() != nil {
			t.Errorf("an Open ends with %v after %v; the context of one that has returned: %v", err, time.Since(began), opened.Err())
		}
		if <-opened.Done(); time.Since(began) != time.Hour+StopTime {
			t.Errorf("all is given up after %v", time.Since(began))
		}
	})
}
