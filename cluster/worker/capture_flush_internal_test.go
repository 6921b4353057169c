package worker

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
)

// Goal: a flush ends only with its own request, also if the task moves, and gives up on a connector that keeps failing. Method: a
// sequence of statuses.
func TestFlushWaitSteps(t *testing.T) {
	now := time.Unix(1, 0)
	f := flushWait{connector: "shop", ranAt: now}
	for i, c := range []struct {
		barrier, requested, flushed uint64
		done                        bool
	}{{1, 5, 4, false}, {2, 9, 9, false}, {2, 10, 9, false}, {2, 12, 11, true}} {
		r := captureReport{Barrier: c.barrier, Requested: c.requested, Checkpoint: &capturestate.Checkpoint{Flushed: c.flushed}}
		if done, err := f.step(now, captureTask{captureReport: r, state: capturestate.Running}); done != c.done || err != nil {
			t.Fatalf("step %d: %t, %v", i, done, err)
		}
	}
	retrying := captureTask{state: capturestate.Retrying}
	if _, err := f.step(now.Add(time.Second), retrying); err != nil {
		t.Error(err)
	}
	if _, err := f.step(now.Add(flushRetryingTime), retrying); err == nil || !strings.Contains(err.Error(), "shop") {
		t.Errorf("the error is %v", err)
	}
}

// Goal: a connector is behind if it has stopped catching up or never did, but not when it is idle or new. Method: one report of each.
func TestCaptureBehind(t *testing.T) {
	now := time.Unix(1000, 0)
	old, recent, never := now.Add(-capturestate.MaxBehind), now.Add(-time.Second), time.Time{}
	for _, c := range []struct {
		began, complete time.Time
		behind          bool
	}{{old, old, true}, {old, never, true}, {old, recent, false}, {recent, never, false}, {never, never, false}} {
		r := captureReport{Now: now, Began: c.began, Checkpoint: &capturestate.Checkpoint{CompleteAt: c.complete}}
		if r.behind() != c.behind {
			t.Errorf("%+v", c)
		}
	}
}
