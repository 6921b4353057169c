package assignor

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

var (
	seeds   = flag.Int("seeds", 6, "how many groups are simulated")
	oneSeed = flag.Uint64("seed", 0, "simulate only this one")
)

const (
	session = 6 * time.Second
	tick    = 25 * time.Millisecond
)

// shop has tasks without a changelog, and tasks with one.
var shop = []placement.Sub{
	{Tasks: 3, Inputs: []string{"orders"}},
	{Tasks: 5, Inputs: []string{"by-item"}, Stores: []placement.Store{{Name: "stock", Form: "key-value", Logged: true}}},
}

// world is a group and up to four hosts, in a time of their own.
type world struct {
	rng         *rand.Rand
	now         time.Time
	later       map[time.Time][]func()
	coordinator *coordinator
	hosts       [4]*process
	tasks       []string
	believed    time.Duration // what hosts take their session for
	standbys    int

	calm    bool      // no message is lost
	unknown time.Time // until then leases may be of a group that was deleted
	begun   int       // task attempts
	failure string
}

func newWorld(seed uint64) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 1)), now: time.Unix(1000, 0), later: map[time.Time][]func(){}, believed: session}
	names, _ := tasksOf(shop)
	w.coordinator, w.tasks, w.standbys = &coordinator{w: w}, slices.Sorted(maps.Keys(names)), int(seed%3)-1
	return w
}

func (w *world) failf(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("at %s: ", w.now.Sub(time.Unix(1000, 0))) + fmt.Sprintf(format, args...)
	}
}

func (w *world) after(d time.Duration, do func()) {
	at := w.now.Add(d + tick)
	w.later[at] = append(w.later[at], do)
}

// start starts a host, with the directory that it had before.
func (w *world) start(n int) *process {
	p := &process{
		w: w, id: record.MemberID(n + 1), host: placement.Host{Run: w.rng.Uint64() | 1, Workers: 1, Standbys: w.standbys},
		lives: map[string]*life{}, epochs: map[string]uint64{}, following: map[string]time.Time{}, rows: map[string]bool{},
	}
	if before := w.hosts[n]; before != nil {
		p.rows = before.rows
	}
	p.core, p.frozen = NewMember(Config{App: "shop", Self: p.id, Session: w.believed}), w.now.Add(4*tick)
	p.standing, w.hosts[n] = p.core.Standing(), p
	return p
}

func (w *world) running() []*process {
	return slices.DeleteFunc(slices.Clone(w.hosts[:]), func(p *process) bool { return p == nil || p.over })
}

func (w *world) workers(task string) (ids []record.MemberID) {
	for _, p := range w.hosts {
		if p != nil && p.works(task) {
			ids = append(ids, p.id)
		}
	}
	return ids
}

func (w *world) pass(d time.Duration) {
	for until := w.now.Add(d); w.now.Before(until) && w.failure == ""; {
		w.now = w.now.Add(tick)
		for _, do := range w.later[w.now] {
			do()
		}
		delete(w.later, w.now)
		w.coordinator.tick()
		for _, p := range w.running() {
			p.tick()
		}
		for _, name := range w.tasks {
			if ids := w.workers(name); len(ids) > 1 && w.now.After(w.unknown) {
				w.failf("hosts %v work on task %s", ids, name)
			}
		}
	}
}

// allWork reports whether every task runs on a host.
func (w *world) allWork() bool {
	return !slices.ContainsFunc(w.tasks, func(name string) bool { return len(w.workers(name)) == 0 })
}

// disturb lets one thing happen.
func (w *world) disturb() {
	n, while := w.rng.IntN(len(w.hosts)), w.now.Add(time.Duration(w.rng.Int64N(int64(2*session))))
	switch p, what := w.hosts[n], w.rng.IntN(13); {
	case p == nil || p.over, what < 2: // it was killed, if it ran
		w.start(n)
	case what < 4:
		p.over = true
	case what < 6:
		p.host.Leaving = true
	case what < 8:
		p.frozen = while
	case what < 10:
		p.cut = while
	case what < 12:
		if l := p.lives[w.tasks[w.rng.IntN(len(w.tasks))]]; l != nil {
			l.ends = w.now
		}
	default:
		*w.coordinator, w.unknown = coordinator{w: w, ids: w.coordinator.ids}, w.now.Add(session)
	}
}

// play disturbs a group for a while, and then wants it to come to rest with its tasks shared out.
func (w *world) play() {
	for range 25 {
		w.disturb()
		w.pass(time.Duration(w.rng.Int64N(int64(4 * time.Second))))
	}
	w.calm = true
	if w.pass(3 * session); len(w.running()) == 0 {
		w.start(0)
	}
	w.pass(3 * session)
	generation := w.coordinator.generation
	if w.pass(session); w.coordinator.generation != generation || !w.allWork() {
		w.failf("no rest: generation %d after %d, all work: %v", w.coordinator.generation, generation, w.allWork())
	}
	for _, p := range w.running() {
		if share := len(w.tasks) / len(w.running()); len(p.lives) < share || len(p.lives) > share+1 {
			w.failf("host %d of %d has %d tasks", p.id, len(w.running()), len(p.lives))
		}
	}
}

// Goal: no two hosts work on a task, no epoch serves twice, a host in the group loses no task that works, and the group comes to
// rest. Method: hosts come, go, die, stall and are cut off, messages are lost and the group is deleted, from seeds.
func TestSeeds(t *testing.T) {
	for seed := uint64(1); seed <= uint64(*seeds); seed++ {
		if *oneSeed != 0 {
			seed = *oneSeed
		}
		w := newWorld(seed)
		if w.play(); w.failure != "" {
			t.Fatalf("%s\nagain: go test ./cluster/host/assignor -run Seeds -args -seed %d", w.failure, seed)
		}
		if *oneSeed != 0 {
			return
		}
	}
}

// Goal: the simulation finds two owners. Method: hosts that take their session for longer than it is, one of which is cut off.
func TestNegativeControl(t *testing.T) {
	w := newWorld(1)
	w.believed = 2 * session
	w.settle(t, 2)
	w.hosts[0].cut = w.now.Add(time.Hour)
	if w.pass(2 * session); !strings.Contains(w.failure, "work on task") {
		t.Errorf("found: %q", w.failure)
	}
}

// settle starts hosts and lets them share the tasks out.
func (w *world) settle(t *testing.T, hosts int) {
	t.Helper()
	w.calm = true
	for n := range hosts {
		w.start(n)
	}
	if w.pass(2 * session); !w.allWork() || w.failure != "" {
		t.Fatalf("not settled: %s", w.failure)
	}
}

// Goal: what happens to one host costs little time and one rebalance, and the tasks of the other neither rest nor begin again.
// Method: each such thing, with a look at every tick.
func TestWhatChangesCost(t *testing.T) {
	for name, c := range map[string]struct {
		happen func(*world)
		within time.Duration
	}{
		"a clean stop":                {func(w *world) { w.hosts[1].host.Leaving = true }, time.Second},
		"a death":                     {func(w *world) { w.hosts[1].over = true }, session + time.Second},
		"a restart with the same Dir": {func(w *world) { w.start(1) }, time.Second},
		"a death in a rebalance": {func(w *world) {
			w.hosts[1].over = true
			w.after(4*tick, w.coordinator.prepare)
		}, session + time.Second},
	} {
		w := newWorld(3)
		w.settle(t, 2)
		stays, generation := maps.Clone(w.hosts[0].lives), w.coordinator.generation
		c.happen(w)
		for range c.within / tick {
			w.pass(tick)
			for task, l := range stays {
				if !w.hosts[0].works(task) || w.hosts[0].lives[task] != l {
					t.Fatalf("%s: task %s of the other host is disturbed", name, task)
				}
			}
		}
		all := w.allWork()
		if w.pass(session); !all || w.coordinator.generation-generation > 1 || w.failure != "" {
			t.Errorf("%s: all work in time: %v; %d generations; %s", name, all, w.coordinator.generation-generation, w.failure)
		}
	}
}
