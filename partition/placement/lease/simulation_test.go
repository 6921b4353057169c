package lease_test

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/placement/lease"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var (
	seeds     = flag.Int("seeds", 40, "how many seeds TestSeeds runs")
	firstSeed = flag.Int("first-seed", 1, "the first seed of TestSeeds")
)

const (
	appName   = "app"
	nodeCount = 3
	taskCount = 4
	tick      = 50 * time.Millisecond

	commitTimeout = 10 * time.Second

	// Clocks run up to 10 % fast or slow. HostTrust then lasts at most 2.23 s and HostLease at least 2.72 s, which leaves
	// maxOverlap for a deposed controller that still responds.
	maxDrift   = 0.1
	maxOverlap = 400 * time.Millisecond
)

var (
	errTwice = errors.New("a task runs on two nodes")
	errIdle  = errors.New("a task does not run in the end")
)

// defect is a negative control: a fault outside the design's assumptions, which the checker must find.
type defect int

const (
	noDefect        defect = iota
	slowClock              // a node's clock runs at half speed
	ignoredRevision        // nodes renew their lease whatever table they have
	trustedZero            // nodes take revision 0 for one that their table has reached
	unrecordedPlan         // the controller renews the lease of a node that it is removing
	longOverlap            // a deposed controller responds for longer than a lease
	lostTimeout            // a node never learns that a heartbeat has timed out
)

// clock is a node's or a controller's own time.
type clock struct {
	origin time.Time
	rate   float64
}

func (c clock) at(t time.Duration) time.Time { return c.origin.Add(time.Duration(float64(t) * c.rate)) }

// simulation runs the real lease, placement.Hosting and placement.PlanTasks in one loop. The network, the metadata log and
// the tasks are models.
type simulation struct {
	rng    *rand.Rand
	defect defect
	now    time.Duration
	faulty bool
	events map[time.Duration][]func()

	table      *placement.Table // committed
	revision   uint64
	nodes      []*node
	controller *controller
	starts     int // of tasks
}

// node hosts the application as the real hosts do, and checks its lease before each unit of work.
type node struct {
	id    record.MemberID
	clock clock
	host  placement.Host
	lease *lease.Lease
	table *placement.App
	tasks map[string]uint64 // the epochs of the tasks that it has started
	inbox []func()
	wake  time.Time

	inFlight   *lease.Request
	controller *controller // to which it sends

	pausedUntil, cutUntil, laggingUntil time.Duration
	lastTable                           time.Duration // when the newest table arrives
}

type controller struct {
	clock       clock
	hosting     *placement.Hosting
	table       *placement.Table
	pending     *placement.App // the plan that is being committed
	stopsAt     time.Duration  // 0: it leads
	pausedUntil time.Duration
	lastArrival map[record.MemberID]time.Duration
}

func newSimulation(seed int, d defect) *simulation {
	s := &simulation{rng: rand.New(rand.NewPCG(uint64(seed), 0)), defect: d, faulty: true, events: map[time.Duration][]func(){}}
	s.table = &placement.Table{Members: map[record.MemberID]*placement.Member{}}
	s.elect()
	for id := record.MemberID(1); id <= nodeCount; id++ {
		s.table.Members[id] = &placement.Member{ID: id}
		n := &node{id: id, clock: s.newClock(), table: s.table.App(appName), controller: s.controller}
		if d == slowClock && id == 1 {
			n.clock.rate = 0.5
		}
		s.nodes = append(s.nodes, n)
		s.beginRun(n)
	}
	return s
}

func (s *simulation) newClock() clock {
	return clock{time.Unix(1e9+s.rng.Int64N(1e6), 0), 1 + maxDrift*float64(s.rng.IntN(3)-1)}
}

func (s *simulation) upTo(d time.Duration) time.Duration {
	return tick * time.Duration(1+s.rng.Int64N(int64(d/tick)))
}

func (s *simulation) chance(percent int) bool { return s.faulty && s.rng.IntN(100) < percent }

func (s *simulation) latency() time.Duration {
	if s.chance(8) {
		return s.upTo(4 * time.Second)
	}
	return s.upTo(2 * tick)
}

func (s *simulation) at(t time.Duration, f func()) { s.events[t] = append(s.events[t], f) }

// transmit delivers a message between a node and a controller once, twice or never.
func (s *simulation) transmit(n *node, deliver func()) {
	if s.now < n.cutUntil || s.chance(5) {
		return
	}
	deliver()
	if s.chance(10) {
		deliver()
	}
}

func (s *simulation) beginRun(n *node) {
	n.host, n.tasks = placement.Host{Run: s.rng.Uint64() | 1, Workers: 1}, map[string]uint64{}
	n.lease = lease.New(lease.Config{Node: n.id, Run: n.host.Run, Shared: true, RetryAll: true}, n.table)
	n.inbox = append(n.inbox, func() {})
}

// step handles a node's inputs. Without an input the node sleeps until Wake, so a missing wake-up shows as an idle task.
func (s *simulation) step(n *node) {
	now := n.clock.at(s.now)
	if r := n.inFlight; r != nil && !now.Before(r.Deadline) && s.defect != lostTimeout {
		n.receive(s, lease.Response{ID: r.ID, Err: fault.RequestTimedOut})
	}
	if len(n.inbox) == 0 && (n.wake.IsZero() || now.Before(n.wake)) {
		return
	}
	for _, input := range n.inbox {
		input()
	}
	n.inbox = nil
	if n.host.Leaving && n.lease.Leave(now, false) {
		s.beginRun(n)
	}
	released, tasks := map[string]placement.Life{}, map[string]uint64{}
	for name, at := range n.table.Tasks {
		switch {
		case at.Member != n.id || !n.lease.Registered():
		case at.Release || n.host.Leaving:
			released[name] = placement.Life{Epoch: at.Epoch, Released: true}
		default:
			tasks[name] = at.Epoch
			if n.tasks[name] != at.Epoch {
				s.starts++
			}
		}
	}
	n.tasks = tasks
	r := n.lease.Heartbeat(now, func() placement.Offer {
		return placement.Offer{
			App: appName, Member: n.id, Host: n.host, Subs: []placement.Sub{{Tasks: taskCount}}, Lives: released, Gone: n.host.Leaving,
		}
	})
	if r != nil {
		s.send(n, r)
	}
	n.wake = n.lease.Wake(now)
}

func (n *node) receive(s *simulation, r lease.Response) {
	if n.inFlight != nil && n.inFlight.ID == r.ID {
		n.inFlight = nil
	}
	if s.defect == ignoredRevision && r.Revision > 0 || s.defect == trustedZero && r.Revision == 0 {
		r.Revision = n.table.Revision
	}
	n.inbox = append(n.inbox, func() { n.lease.Handle(n.clock.at(s.now), r) })
}

// send keeps the order of one node's requests to one controller, as the link between nodes does. Responses have no order.
func (s *simulation) send(n *node, r *lease.Request) {
	n.inFlight = r
	if c := n.controller; c.stopsAt != 0 && s.now >= c.stopsAt {
		n.controller = s.controller
	}
	c := n.controller
	s.transmit(n, func() {
		c.lastArrival[n.id] = max(c.lastArrival[n.id], c.pausedUntil, s.now+s.latency())
		s.at(c.lastArrival[n.id], func() {
			response := s.hear(c, r)
			s.transmit(n, func() { s.at(s.now+s.latency(), func() { n.receive(s, response) }) })
		})
	})
}

// hear and plan do what actors/controller does.
func (s *simulation) hear(c *controller, r *lease.Request) lease.Response {
	if c.stopsAt != 0 && s.now >= c.stopsAt {
		return lease.Response{ID: r.ID, Err: fault.NotController}
	}
	now := c.clock.at(s.now)
	news, err := c.hosting.Hear(now, c.table, r.Offer)
	response := lease.Response{ID: r.ID, Revision: c.hosting.Revision(now, c.table, r.Offer), Err: err}
	if news {
		s.plan(c)
	}
	return response
}

func (s *simulation) plan(c *controller) {
	now, was := c.clock.at(s.now), c.table.App(appName)
	heard := c.hosting.Heard(now, c.table, func(record.MemberID) bool { return false })
	if c.pending != nil || c != s.controller {
		return
	}
	is := placement.PlanTasks(c.table, appName, heard)
	if maps.Equal(is.Hosts, was.Hosts) && maps.Equal(is.Tasks, was.Tasks) {
		return
	}
	c.pending = is
	if s.defect != unrecordedPlan {
		c.hosting.Proposed(c.table, is, now.Add(commitTimeout))
	}
	s.at(s.now+s.latency(), func() {
		c.pending = nil
		if c == s.controller {
			s.commit(is)
			c.table = s.table
		}
	})
}

// commit gives epochs as the metadata log does. Tables reach each node in order, but may be late.
func (s *simulation) commit(is *placement.App) {
	s.revision++
	is.Revision = s.revision
	for name, t := range is.Tasks {
		t.Epoch = cmp.Or(t.Epoch, s.revision)
		is.Tasks[name] = t
	}
	s.table = &placement.Table{Members: s.table.Members, Apps: map[string]*placement.App{}}
	if len(is.Hosts) > 0 {
		s.table.Apps[appName] = is
	}
	table := s.table.App(appName)
	for _, n := range s.nodes {
		n.lastTable = max(n.lastTable, n.cutUntil, n.laggingUntil, s.now+s.latency())
		s.at(n.lastTable, func() { n.inbox = append(n.inbox, func() { n.table = table; n.lease.Observe(table) }) })
	}
}

// elect starts a controller that knows only the table. The plan that its predecessor was committing is either committed first or lost.
func (s *simulation) elect() {
	if old := s.controller; old != nil {
		if old.pending != nil && s.chance(50) {
			s.commit(old.pending)
		}
		old.stopsAt = s.now + s.upTo(maxOverlap)
		if s.defect == longOverlap {
			old.stopsAt += s.upTo(10 * time.Second)
		}
	}
	c := &controller{clock: s.newClock(), table: s.table, lastArrival: map[record.MemberID]time.Duration{}}
	c.hosting = placement.NewHosting(c.clock.at(s.now), appName)
	s.controller = c
	if s.defect == longOverlap && len(s.nodes) > 0 {
		s.nodes[0].controller = c
	}
}

func (s *simulation) disturb() {
	n, until := s.nodes[s.rng.IntN(nodeCount)], s.now+s.upTo(7*time.Second)
	switch s.rng.IntN(400) {
	case 0, 1, 2:
		n.cutUntil = until
	case 3: // all nodes are cut off, and one gets its table late afterwards
		for _, n := range s.nodes {
			n.cutUntil = until + s.upTo(4*tick)
		}
		n.laggingUntil = until + s.upTo(7*time.Second)
	case 4, 5:
		n.pausedUntil = until
	case 6, 7:
		n.laggingUntil = until + s.upTo(7*time.Second)
	case 8, 9:
		s.elect()
	case 10:
		s.controller.pausedUntil = until
	case 11:
		n.inbox = append(n.inbox, func() { n.host.Leaving = true })
	case 12: // the process is killed and starts again
		n.inbox = append(n.inbox, func() { s.beginRun(n) })
	}
}

// advance runs one tick and returns the tasks that are working. Error: errTwice.
func (s *simulation) advance() (map[string]record.MemberID, error) {
	s.now += tick
	for i := 0; i < len(s.events[s.now]); i++ {
		s.events[s.now][i]()
	}
	delete(s.events, s.now)
	if s.now%(placement.HostBeat/2) == 0 && s.now >= s.controller.pausedUntil {
		s.plan(s.controller)
	}
	working := map[string]record.MemberID{}
	for _, n := range s.nodes {
		if s.now < n.pausedUntil {
			continue
		}
		s.step(n)
		if !n.lease.Valid(n.clock.at(s.now)) {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(n.tasks)) {
			if other, twice := working[name]; twice {
				return nil, fmt.Errorf("%w: %s on %d and %d after %s", errTwice, name, other, n.id, s.now)
			}
			working[name] = n.id
		}
	}
	return working, nil
}

// run injects faults for two minutes, gives the cluster 40 s to settle, and then wants all tasks to work without a break.
func (s *simulation) run() error {
	const faultsEnd, settled, end = 120 * time.Second, 160 * time.Second, 165 * time.Second
	for s.now < end {
		s.faulty = s.now < faultsEnd
		if s.faulty {
			s.disturb()
		}
		working, err := s.advance()
		if err != nil {
			return err
		}
		if s.now >= settled && len(working) != taskCount {
			return fmt.Errorf("%w: only %v after %s", errIdle, working, s.now)
		}
	}
	return nil
}

// Goal: no task works on two nodes at once, and every task works once the faults have ended. Method: seeded lost, late and
// duplicated requests and responses, late tables, slow commits, elections, pauses, restarts and clock drift, with a check at each tick.
func TestSeeds(t *testing.T) {
	starts := 0
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		s := newSimulation(seed, noDefect)
		if err := s.run(); err != nil {
			t.Errorf("%v\nreplay: go test ./partition/placement/lease -run TestSeeds -args -first-seed=%d -seeds=1", err, seed)
		}
		starts += s.starts
	}
	if starts < 2*taskCount**seeds {
		t.Errorf("only %d task starts: the faults have moved too few tasks", starts)
	}
}

// Goal: the checker finds both kinds of violation. Method: each defect breaks one assumption of the design.
func TestNegativeControls(t *testing.T) {
	for d, want := range map[defect]error{
		slowClock: errTwice, ignoredRevision: errTwice, trustedZero: errTwice, unrecordedPlan: errTwice, longOverlap: errTwice,
		lostTimeout: errIdle,
	} {
		found := false
		for seed := 1; seed <= 100 && !found; seed++ {
			found = errors.Is(newSimulation(seed, d).run(), want)
		}
		if !found {
			t.Errorf("defect %d was not found", d)
		}
	}
}

// Goal: a failing seed can be replayed. Method: one seed runs twice.
func TestSeedIsRepeatable(t *testing.T) {
	a, b := newSimulation(1, noDefect), newSimulation(1, noDefect)
	if errA, errB := a.run(), b.run(); fmt.Sprint(errA) != fmt.Sprint(errB) || a.starts != b.starts || !reflect.DeepEqual(a.table, b.table) {
		t.Errorf("two runs end with\n%+v\n%+v", a.table.App(appName), b.table.App(appName))
	}
}
