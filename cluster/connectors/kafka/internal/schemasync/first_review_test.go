package schemasync

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Goal: polls do not ask the other cluster again for a topic that has yet to get its records. Method: count its ListOffsets requests.
func TestFirstSampleAsksOnce(t *testing.T) {
	w := newWorld(t)
	orders := w.Mirror("orders", 1, nil)
	w.Produce("orders", 0, "plain")
	var requests atomic.Int32
	w.Source.ControlKey(kmsg.ListOffsets.Int16(), func(kmsg.Request) (kmsg.Response, error, bool) {
		requests.Add(1)
		return nil, nil, false
	})
	f := &follower{Syncer: New(w.env(0, 1))}
	asks := func(inRefresh bool) bool {
		w.is(f.sampleNew(t.Context(), inRefresh), false)
		return requests.Swap(0) > 0
	}
	w.is([]bool{asks(false), asks(false), asks(true), asks(false)}, "[true false true false]")
	w.produce(orders, 1)
	w.is(f.sampleNew(t.Context(), false), true)
}

// Goal: a first review waits for the requests of the last round. Method: the clock stands still over two polls, and then passes that time.
func TestFirstReviewsAreSpaced(t *testing.T) {
	w := newWorld(t)
	w.host(&hosted{}).add("orders-value", 1, 1, "1")
	env, now := w.env(0, 1), w.Now()
	env.Task.Now = func() time.Time { return now }
	from, err := newSource(env)
	w.is(err, nil)
	defer from.close()
	f := &follower{Syncer: New(env), from: from}
	f.round(t.Context())
	f.refresh = now.Add(time.Hour)
	orders := w.Mirror("orders", 1, nil)
	w.produce(orders, 1)
	twoPolls, cancel := context.WithTimeout(t.Context(), 2*pollInterval+pollInterval/2)
	defer cancel()
	f.awaitChange(twoPolls)
	w.is(f.first.taken[orders.ID], false)
	now = now.Add(time.Duration(f.requests) * perRequest)
	f.awaitChange(t.Context())
	w.is(f.first.taken[orders.ID], true)
}
