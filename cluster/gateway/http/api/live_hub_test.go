//go:build node || integration

package api

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/proto/fault"
)

// countingWatch is a Watch whose states are numbered.
type countingWatch struct{ samples, closed atomic.Int64 }

func (c *countingWatch) Sample(context.Context) *live.State {
	return &live.State{AtMs: c.samples.Add(1)}
}
func (c *countingWatch) Close() { c.closed.Add(1) }

// Goal: ten viewers cause one sample a second and share its bytes, a slow one gets a snapshot and holds up nobody, and nothing is
// sampled without viewers. Method: fake time; one viewer takes three seconds for each event.
func TestViewersShareSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var source countingWatch
		h := hub{watch: func() Watch { return &source }}
		ctx, cancel := context.WithTimeout(t.Context(), 10*samplePeriod+samplePeriod/2)
		defer cancel()
		var viewers sync.WaitGroup
		got := make([][][]byte, 10)
		for i := range got {
			s, err := h.join()
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			viewers.Go(func() {
				defer h.leave()
				_ = s.play(ctx, func() error { return nil }, func(event []byte) error {
					if got[i] = append(got[i], event); i == 0 {
						<-time.After(3*samplePeriod + time.Millisecond)
						return ctx.Err()
					}
					return nil
				})
			})
		}
		<-ctx.Done()
		if n := source.samples.Load(); n != 12 { // at once, early, and at each second
			t.Errorf("%d samples", n)
		}
		viewers.Wait()
		for _, events := range got[1:] {
			if len(events) != 12 || string(events[11]) != "event: change\ndata: {\"at_ms\":12}\n\n" || &events[11][0] != &got[1][11][0] {
				t.Fatalf("a viewer got %q", events)
			}
		}
		if len(got[0]) != 4 || !bytes.HasPrefix(got[0][1], []byte("event: snapshot\ndata: {\"at_ms\":5,")) {
			t.Errorf("the slow viewer got %q", got[0])
		}
		before := source.samples.Load()
		if <-time.After(time.Hour); source.samples.Load() != before || source.closed.Load() != 1 {
			t.Errorf("%d samples without viewers, closed %d times", source.samples.Load()-before, source.closed.Load())
		}
	})
}

// Goal: viewers are bounded, and one that leaves makes room. Method: one more than may.
func TestViewersAreBounded(t *testing.T) {
	h := hub{watch: func() Watch { return &countingWatch{} }}
	for range maxViewers {
		if _, err := h.join(); err != nil {
			t.Fatal(err)
		}
		defer h.leave()
	}
	if _, err := h.join(); !errors.Is(err, fault.ThrottlingQuotaExceeded) {
		t.Fatalf("one too many: %v", err)
	}
	h.leave()
	if _, err := h.join(); err != nil {
		t.Fatal(err)
	}
}
