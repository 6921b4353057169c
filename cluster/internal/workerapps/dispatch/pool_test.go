package dispatch

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Goal: no worker gets more than it has asked for, a batch beside an isolated one, or one while it drains; no batch is overtaken, lost,
// or left waiting beside an idle worker. Method: random arrivals, results, drains and losses.
func TestPool(t *testing.T) {
	for seed := range uint64(100) {
		rng, p, now, waiting := rand.New(rand.NewPCG(seed, 0)), &pool{}, time.Unix(0, 0), 0
		check := func(ok bool, what string) {
			if !ok {
				t.Fatalf("seed %d: %s", seed, what)
			}
		}
		for range 300 {
			now = now.Add(time.Duration(rng.IntN(200)) * time.Millisecond)
			w := &credits{}
			if len(p.workers) > 0 {
				w = p.workers[rng.IntN(len(p.workers))]
			}
			switch n := rng.IntN(30); {
			case n < 2:
				p.workers = append(p.workers, &credits{limit: 1 + rng.IntN(3)})
			case n < 4:
				p.remove(w)
			case n < 5:
				w.draining = true
			case n < 17:
				p.enqueue(&job{Request: Request{Alone: rng.IntN(8) == 0, Waited: time.Duration(rng.IntN(3)) * time.Second}, queued: now})
				waiting++
			case len(w.inFlight) > 0:
				w.finish(now, w.inFlight[rng.IntN(len(w.inFlight))])
			}
			assigned, returned := p.step(now)
			waiting -= len(assigned) + len(returned)
			check(waiting == len(p.queue), "a batch is lost")
			for _, a := range assigned {
				check(!a.to.draining && len(a.to.inFlight) <= a.to.limit, "a worker has too much")
				check(len(a.to.inFlight) == 1 || !slices.ContainsFunc(a.to.inFlight, func(j *job) bool { return j.Alone }), "a batch is not alone")
				check(!slices.ContainsFunc(p.queue, func(j *job) bool { return j.created().Before(a.job.created()) }), "a batch is overtaken")
			}
			for _, j := range p.queue {
				check(now.Sub(j.queued) < queueTime && p.capacity() > 0, "a batch waits in vain")
				check(!slices.ContainsFunc(p.workers, func(w *credits) bool { return !w.draining && len(w.inFlight) == 0 }), "a worker is idle")
			}
		}
	}
}
