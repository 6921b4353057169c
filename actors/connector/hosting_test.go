package connector

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/placement/lease"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// simulation is the cores of one connector on all nodes, with the controller's planner, in one loop.
type simulation struct {
	rng     *rand.Rand
	now     time.Time
	table   *placement.Table
	heard   *placement.Hosting
	epochs  uint64
	members []*simulated
	used    map[string]bool // task and epoch
	fault   error
	hasty   bool // the control: the controller takes a node that gives up for gone
}

type simulated struct {
	*hosting
	inbox    []any
	attempts map[int]Attempt
	deaf     bool // its heartbeats are lost
}

func newSimulation(seed uint64, members int) *simulation {
	s := &simulation{rng: rand.New(rand.NewPCG(seed, 0)), now: time.Unix(1e9, 0), used: map[string]bool{}}
	s.table = &placement.Table{Members: map[record.MemberID]*placement.Member{}}
	for id := range record.MemberID(members) {
		s.table.Members[id+1] = &placement.Member{ID: id + 1}
		s.members = append(s.members, &simulated{hosting: newHosting(s.table, "c", id+1, members > 1, s.rng), attempts: map[int]Attempt{}})
	}
	s.heard = placement.NewHosting(s.now, placement.ConnectorApp("c"))
	return s
}

// tick lets some time pass, in which each node takes some of what waits for it.
func (s *simulation) tick() {
	s.now = s.now.Add(50 * time.Millisecond)
	for _, m := range s.members {
		var in any
		if len(m.inbox) > 0 && s.rng.IntN(4) > 0 {
			in, m.inbox = m.inbox[0], m.inbox[1:]
		}
		if e, ok := in.(ended); ok && m.attempts[e.task].Epoch == e.epoch {
			delete(m.attempts, e.task)
		}
		s.carry(m, m.Step(s.now, s.table, in))
	}
	if len(s.members) > 1 {
		s.publish(placement.PlanTasks(s.table, s.members[0].app, s.heard.Heard(s.now, s.table, func(record.MemberID) bool { return false })))
	}
}

func (s *simulation) carry(m *simulated, e effects) {
	for _, n := range e.stop {
		m.inbox = append(m.inbox, ended{task: n, epoch: m.attempts[n].Epoch})
	}
	for _, l := range e.begin {
		name := fmt.Sprint(l.Task, "@", l.Epoch)
		if s.used[name] {
			s.fault = fmt.Errorf("%s has served an attempt before", name)
		}
		for _, other := range s.members {
			for _, o := range other.attempts {
				if o.Task == l.Task || o.Spec != l.Spec {
					s.fault = fmt.Errorf("%+v begins beside %+v", l, o)
				}
			}
		}
		s.used[name], m.attempts[l.Task] = true, l
	}
	if e.heartbeat != nil {
		m.inbox = append(m.inbox, s.hear(m, e.heartbeat))
	}
}

func (s *simulation) hear(m *simulated, r *lease.Request) lease.Response {
	o := r.Offer
	was := s.table.App(o.App)
	switch o.Gone = o.Gone || s.hasty && o.Host.Leaving; {
	case m.deaf:
		return lease.Response{ID: r.ID, Err: fault.RequestTimedOut}
	case m.shared:
		_, err := s.heard.Hear(s.now, s.table, o)
		return lease.Response{ID: r.ID, Revision: was.Revision, Err: err}
	}
	is := &placement.App{Name: o.App, Tasks: map[string]placement.Task{}}
	if !o.Gone {
		for name, t := range was.Tasks {
			is.Tasks[name] = t
		}
		for name, on := range placement.PlanAlone(was, o) {
			is.Tasks[name] = placement.Task{Member: on}
		}
	}
	s.publish(is)
	return lease.Response{ID: r.ID}
}

// publish gives epochs as the metadata does.
func (s *simulation) publish(is *placement.App) {
	s.epochs++
	for name, t := range is.Tasks {
		t.Epoch = cmp.Or(t.Epoch, s.epochs)
		is.Tasks[name] = t
	}
	is.Revision = s.epochs
	s.table = &placement.Table{Members: s.table.Members, Apps: map[string]*placement.App{is.Name: is}}
}

// run disturbs the connector, and then leaves it alone. Error: what has gone wrong.
func (s *simulation) run() error {
	var desired DesiredState
	tell := func(w DesiredState) {
		for _, m := range s.members {
			m.inbox = append(m.inbox, w)
		}
	}
	for range 1500 {
		m := s.members[s.rng.IntN(len(s.members))]
		switch task := s.rng.IntN(4); s.rng.IntN(150) {
		case 0, 1:
			desired = DesiredState{Generation: desired.Generation + 1, Tasks: 1 + task, Spec: desired.Generation}
			tell(desired)
		case 2:
			tell(DesiredState{})
		case 3:
			m.deaf = !m.deaf
		case 4, 5:
			m.inbox = append(m.inbox, Restart{Tasks: []int{task}})
		case 6, 7, 8:
			m.inbox = append(m.inbox, ended{task, m.attempts[task].Epoch, Outcome{Err: "away", Fatal: task == 3}})
		}
		s.tick()
	}
	tell(DesiredState{Generation: desired.Generation + 1, Tasks: 3, Spec: desired.Generation})
	var attempts []int
	for range 300 { // longer than placement.MovePause
		attempts = nil
		for _, m := range s.members {
			m.deaf, attempts = false, append(attempts, len(m.attempts))
		}
		s.tick()
	}
	if !slices.Equal(attempts, []int{3}) && !slices.Equal(attempts, []int{1, 1, 1}) {
		return fmt.Errorf("in the end the nodes have %v attempts", attempts)
	}
	return s.fault
}

// Goal: an epoch serves one attempt, neither two attempts of a task nor two generations run side by side, and in the end all
// tasks run, evenly spread. Method: seeded changes, errors and lost heartbeats, on one node and on three; the control is a
// controller that does not wait for attempts to end.
func TestHostingFromSeeds(t *testing.T) {
	found := false
	for seed := range uint64(12) {
		for _, members := range []int{1, 3} {
			if err := newSimulation(seed, members).run(); err != nil {
				t.Errorf("seed %d, %d nodes: %v", seed, members, err)
			}
		}
		if s := newSimulation(seed, 3); !found {
			s.hasty = true
			found = s.run() != nil
		}
	}
	if !found {
		t.Error("the control was not found")
	}
}

// Goal: an attempt that does not end keeps its task from nothing for long, and what it says afterwards counts for nothing. Method:
// a restart whose stop is not heeded.
func TestLifeThatDoesNotEnd(t *testing.T) {
	s := newSimulation(1, 1)
	m := s.members[0]
	m.inbox = []any{DesiredState{Generation: 1, Tasks: 1}}
	for len(m.attempts) == 0 {
		s.tick()
	}
	first := m.attempts[0].Epoch
	if e := m.Step(s.now, s.table, Restart{Tasks: []int{0}}); len(e.stop) != 1 || !e.wake.Equal(s.now.Add(AbandonTime)) {
		t.Fatalf("%+v", e)
	}
	clear(m.attempts)
	for told := s.now; len(m.attempts) == 0; s.tick() {
		if s.now.Sub(told) > 2*AbandonTime {
			t.Fatal("no other attempt begins")
		}
	}
	m.Step(s.now, s.table, ended{0, first, Outcome{Err: "late", Fatal: true}})
	if is := m.statuses()[0]; is != (TaskStatus{Begun: true}) {
		t.Errorf("%+v", is)
	}
}
