package crashloop

import (
	"context"
	"log/slog"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// start is a new process. It admits the work, and reports how long that took.
func start(t *testing.T, dir, name, position string) (*Attempt, time.Duration) {
	began := time.Now()
	a, err := Open(dir, slog.New(slog.DiscardHandler)).Admit(t.Context(), name, position, func(string) {})
	if err != nil {
		t.Fatal(err)
	}
	return a, time.Since(began)
}

// Goal: only deaths in a row at one position pause the work, for longer each time. Method: starts that never end their attempt.
func TestDeathsInARow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		for i, step := range []struct {
			position string
			wait     time.Duration
			ends     bool
		}{
			{position: "1"}, {position: "1"}, {position: "1"}, {position: "2"}, {position: "2"}, {position: "2", ends: true},
			{position: "2"}, {position: "2"}, {position: "2"}, {position: "2", wait: 30 * time.Second}, {position: "2", wait: time.Minute},
			{position: "2", wait: 2 * time.Minute, ends: true}, {position: "2"},
		} {
			a, waited := start(t, dir, "work", step.position)
			if waited != step.wait || a.IsTrial() != (waited > 0) {
				t.Fatalf("start %d waited %v, want %v", i, waited, step.wait)
			}
			if step.ends {
				a.End()
			}
		}
	})
}

// Goal: suspects are tried one at a time, and a death counts only for the one that ran. Method: two that have died together.
func TestOneTrialAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		for range MaxDeaths {
			start(t, dir, "a", "")
			start(t, dir, "b", "")
		}
		g, tried := Open(dir, slog.New(slog.DiscardHandler)), make(chan string, 2)
		ctx, die := context.WithCancel(t.Context())
		var paused atomic.Int32
		for _, name := range []string{"a", "b"} {
			go func() {
				if _, err := g.Admit(ctx, name, "", func(why string) { paused.Add(min(1, int32(len(why)))) }); err == nil {
					tried <- name
				}
			}()
		}
		culprit := <-tried
		if <-time.After(trialTime - time.Second); len(tried) > 0 || paused.Load() != 2 {
			t.Fatalf("%d were paused, and %d more are tried", paused.Load(), len(tried))
		}
		die()
		synctest.Wait()
		for _, name := range []string{"a", "b"} {
			if _, waited := start(t, dir, name, ""); (waited == 2*firstBackoff) != (name == culprit) {
				t.Errorf("%s waits %v after a trial of %s", name, waited, culprit)
			}
		}
	})
}

// Goal: a damaged file holds nothing up. Method: the file of a suspect is cut short.
func TestDamagedFile(t *testing.T) {
	dir := t.TempDir()
	for range MaxDeaths {
		start(t, dir, "work", "")
	}
	if err := os.Truncate(Open(dir, nil).path("work"), 10); err != nil {
		t.Fatal(err)
	}
	if a, _ := start(t, dir, "work", ""); a.IsTrial() {
		t.Error("it was paused")
	}
}
