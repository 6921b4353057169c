//go:build integration

package connect

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"
)

var kills = flag.Int("kills", 2, "how often the node is killed")

// scenarios run concurrently on one node. Each prepares its system, calls underKills, and checks what has arrived. Its connectors
// and topics begin with its name.
var scenarios = map[string]func(*testing.T, *world){}

// scenario adds one: var _ = scenario("redis", redisUnderKills).
func scenario(name string, run func(*testing.T, *world)) bool {
	scenarios[name] = run
	return true
}

// storm synchronizes the scenarios.
type storm struct {
	prepared, created sync.WaitGroup
	over              chan struct{}
	arrived           sync.Map // of names of tests
}

// Goal: connectors keep their guarantees when the node is killed under load.
// Method: all scenarios at once on the real binary, which gets kill -9 at random moments of its work. One alone: -run Kills/redis.
func TestKills(t *testing.T) {
	w := newWorld(t, programs(t)...)
	s := &storm{over: make(chan struct{})}
	w.storm = s
	s.prepared.Add(len(scenarios))
	s.created.Add(len(scenarios))
	var running sync.WaitGroup
	defer running.Wait()
	defer close(s.over)
	for _, name := range slices.Sorted(maps.Keys(scenarios)) {
		running.Go(func() {
			t.Run(name, func(t *testing.T) { scenarios[name](t, w) })
			if _, ok := s.arrived.Load(t.Name() + "/" + name); !ok {
				s.prepared.Done()
				s.created.Done()
			}
		})
	}
	s.created.Wait()
	for range *kills {
		<-time.After(rand.N(1500 * time.Millisecond)) // any moment will do: that of starting, of catching up, or of steady work
		w.node.Kill()
		w.start()
	}
}

// underKills creates connectors when all scenarios are prepared, and calls load, which may be nil, fifty times a second until the
// node has been killed for the last time and is back. load should add some tens of records; it counts its calls from 0.
func (w *world) underKills(t *testing.T, load func(step int), connectors ...settings) {
	t.Helper()
	s := w.storm
	s.arrived.Store(t.Name(), true)
	s.prepared.Done()
	s.prepared.Wait()
	func() {
		defer s.created.Done()
		w.create(t, connectors...)
	}()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for step := 0; ; step++ {
		if load != nil {
			load(step)
		}
		select {
		case <-s.over:
			return
		case <-tick.C:
		}
	}
}

// tally compares the numbers that have arrived with those from 0 to n-1.
type tally struct{ lost, repeated, foreign int }

func tallyOf(got []int, n int) (t tally) {
	seen := make([]bool, n)
	t.lost = n
	for _, i := range got {
		switch {
		case i < 0 || i >= n:
			t.foreign++
		case seen[i]:
			t.repeated++
		default:
			seen[i] = true
			t.lost--
		}
	}
	return t
}

func (t tally) String() string {
	return fmt.Sprintf("%d lost, %d repeated, %d never sent", t.lost, t.repeated, t.foreign)
}

// atLeastOnce waits until arrived has all numbers from 0 to n-1.
func atLeastOnce(t *testing.T, n int, arrived func() []int) (last tally) {
	t.Helper()
	await(t, func() bool { last = tallyOf(arrived(), n); return last.lost == 0 }, "%d records: %v", n, &last)
	if t.Logf("%d records: %v", n, last); n == 0 || last.foreign > 0 {
		t.Errorf("%d records were sent: %v", n, last)
	}
	return last
}

// exactlyOnce is atLeastOnce where none may come twice.
func exactlyOnce(t *testing.T, n int, arrived func() []int) {
	t.Helper()
	if last := atLeastOnce(t, n, arrived); last.repeated > 0 {
		t.Errorf("of %d records: %v", n, last)
	}
}

// Goal: the checker finds each kind of fault.
// Method: a negative control with one fault of each kind.
func TestTallyFindsFaults(t *testing.T) {
	if got := tallyOf([]int{0, 1, 1, 3, 9}, 4); got != (tally{1, 1, 1}) {
		t.Fatal(got)
	}
}
