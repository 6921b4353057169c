package task_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

var retryInAnHour = topology.OnError(topology.RetryAfter(time.Hour).Always)

// Goal: a punctuation runs while a record waits for its retry, and does not inherit its error. Method: only the record fails.
func TestPunctuationBetweenRetries(t *testing.T) {
	ticks := 0
	var w *stateWorld
	w = newStateWorld(t, nil, func(b *topology.Builder) {
		ticked := topology.Process(topology.From(b, numbers), func() topology.Processor[string, int64, string, int64] {
			return dawdler{w: &w, every: time.Second}
		})
		topology.TryForEach(ticked, func(_ context.Context, r topology.Record[string, int64]) error {
			if r.Key != "tick" {
				return errors.New("not now")
			}
			ticks++
			return nil
		}, retryInAnHour)
	})
	w.put("numbers", "k", 10, 1)
	w.start()
	if w.advance(3500 * time.Millisecond); w.failed != nil || ticks != 3 {
		t.Errorf("%d ticks: %v", ticks, w.failed)
	}
}

// Goal: a result that waits for its retry still holds back the time of its readers. Method: a final session whose emission fails, and
// the pending time of the commit that follows, against that of a task in which the session is not due.
func TestPendingTimeBetweenRetries(t *testing.T) {
	pendingAfter := func(times ...int64) string {
		w := newStateWorld(t, nil, func(b *topology.Builder) {
			windows, store := topology.Sessions(10*time.Millisecond), topology.SessionKV("s", serde.String, serde.Int64)
			results := topology.CountSessions(topology.From(b, numbers).GroupByKey(), windows, store, topology.EmitFinal()).ToStream()
			topology.TryMap(results, func(context.Context, topology.Record[topology.Session[string], int64]) (string, string, error) {
				return "", "", errors.New("not now")
			}, retryInAnHour).To(out)
		})
		for _, ms := range times {
			w.put("numbers", "k", ms, 1)
		}
		w.start()
		w.advance(time.Second)
		_, rest, _ := strings.Cut(w.notes["numbers"], "pending=")
		pending, _, _ := strings.Cut(rest, " ")
		return pending
	}
	if got, want := pendingAfter(100, 500), pendingAfter(100); got != want || want == "" {
		t.Errorf("the pending time is %q, want %q", got, want)
	}
}
