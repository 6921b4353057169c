package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// Heard is the planner's input beside the table.
type Heard struct {
	Offers  map[record.MemberID]Offer  // each host's newest heartbeat; a host without one keeps its state
	Lost    map[record.MemberID]Reason // nodes that no longer count as hosts
	Resting map[string]bool            // tasks in their cooldown after a move
	Full    map[record.MemberID]bool   // nodes whose disk has lately had no room
}

// PlanTasks computes an application's next task assignment. Tasks that need a new attempt have no epoch in it; the metadata log
// assigns those. The result depends only on the arguments.
//
// A move for balance takes three plans, and the task keeps working until the last. First, Next makes the new host follow the
// task's changelogs. When it has caught up, Release asks the old host to stop the task. When the old attempt has ended, the new
// one starts. Kafka Streams warms up tasks in the same way (KIP-441).
func PlanTasks(t *Table, app string, heard Heard) *App {
	p := &taskPlan{Heard: heard, table: t, was: t.App(app), is: &App{
		Name: app, Tasks: map[string]Task{}, Hosts: map[record.MemberID]Host{}, Standbys: map[string][]record.MemberID{},
	}}
	p.takeHosts()
	p.slots = slotsOf(p.is.Subs)
	var unassigned []slot
	for _, s := range p.slots {
		if !p.carryOn(s) {
			unassigned = append(unassigned, s)
		}
	}
	if len(p.eligible) > 0 {
		p.shareOut()
		p.placeUnassigned(unassigned)
		p.placeStandbys(p.balance())
	}
	return p.is
}

// taskPlan is a plan under construction.
type taskPlan struct {
	Heard
	table    *Table
	was, is  *App
	goesOn   bool // a host of the previous assignment remains
	slots    []slot
	eligible []record.MemberID             // hosts that are not leaving, ascending
	loads    map[record.MemberID]*hostLoad // of the eligible hosts
}

// takeHosts determines the application's hosts and tasks. The number of tasks never falls while the application runs.
func (p *taskPlan) takeHosts() {
	maps.Copy(p.is.Hosts, p.was.Hosts)
	for m, o := range p.Offers {
		p.is.Hosts[m] = o.Host
	}
	maps.DeleteFunc(p.is.Hosts, func(m record.MemberID, _ Host) bool {
		return p.Offers[m].Gone || p.Offers[m].Preparing || p.Lost[m] != ""
	})
	hosts := slices.Sorted(maps.Keys(p.is.Hosts))
	p.goesOn = slices.ContainsFunc(hosts, p.stays)
	if p.goesOn {
		p.is.Subs, p.is.Paused = slices.Clone(p.was.Subs), p.was.Paused
	}
	for _, m := range hosts {
		o := p.Offers[m]
		if p.is.Subs == nil {
			p.is.Subs, p.is.Paused = slices.Clone(o.Subs), o.Paused
		}
		for n := range min(len(o.Subs), len(p.is.Subs)) {
			p.is.Subs[n].Tasks = max(p.is.Subs[n].Tasks, o.Subs[n].Tasks)
		}
		if !p.is.Hosts[m].Leaving {
			p.eligible = append(p.eligible, m)
		}
	}
}

// stays reports whether a node still hosts the application in the same run.
func (p *taskPlan) stays(m record.MemberID) bool {
	is, ok := p.is.Hosts[m]
	return ok && is.Run == p.was.Hosts[m].Run
}

func (p *taskPlan) takes(m record.MemberID) bool { return slices.Contains(p.eligible, m) }

// active lists the eligible hosts that should have tasks. Drained and full nodes keep the tasks if no other node can run them.
func (p *taskPlan) active() []record.MemberID {
	isDrained := func(m record.MemberID) bool { is := p.table.Members[m]; return is != nil && is.State != StateActive }
	hosts := withoutUnlessAll(p.eligible, isDrained)
	if isMostlyFull := 2*len(p.Full) >= len(p.table.Members); isMostlyFull {
		return hosts // the tasks could not commit elsewhere either
	}
	return withoutUnlessAll(hosts, func(m record.MemberID) bool { return p.Full[m] })
}

func withoutUnlessAll(hosts []record.MemberID, isUnfit func(record.MemberID) bool) []record.MemberID {
	if fit := slices.DeleteFunc(slices.Clone(hosts), isUnfit); len(fit) > 0 {
		return fit
	}
	return slices.Clone(hosts)
}

// last returns a task's previous placement, and its host's report on that same attempt.
func (p *taskPlan) last(s slot) (Task, Life) {
	t := p.was.Tasks[s.name]
	l, said := p.Offers[t.Member].Lives[s.name]
	if !said || l.Epoch != t.Epoch {
		l = Life{Crashes: t.Crashes}
	}
	t.Crashes = l.Crashes
	if !p.goesOn {
		t.Crashes = 0
	}
	return t, l
}

// carryOn copies a task into the plan, and advances its move by one step. It returns false if the task needs a new host.
func (p *taskPlan) carryOn(s slot) bool {
	t, attempt := p.last(s)
	cannotWarmUp := p.Full[t.Next] && !slices.Contains(p.active(), t.Next)
	if !p.takes(t.Next) || cannotWarmUp || t.Crashes > 0 && !t.Release {
		t.Next = 0
	}
	switch {
	case !p.stays(t.Member), attempt.Released && !p.takes(t.Member) && len(p.eligible) > 0:
		return false
	case !p.takes(t.Member):
	case t.Release && attempt.Released:
		t = t.beginOn(cmp.Or(t.Next, t.Member), Balance)
	case !t.Release && attempt.Again:
		t.Epoch = 0
	case t.Next != 0 && p.rows(t.Next, s) == CurrentRows:
		t.Release = true
	}
	p.is.Tasks[s.name] = t
	return true
}

// beginOn returns the placement of a task's next attempt.
func (t Task) beginOn(m record.MemberID, why Reason) Task {
	if t.Member != m && t.Member != 0 {
		t.From, t.Why = t.Member, why
	}
	return Task{Member: m, From: t.From, Why: t.Why, Crashes: t.Crashes}
}

// rows returns how much of a task's state a host has. A new controller assumes that standbys are caught up until they report.
func (p *taskPlan) rows(m record.MemberID, s slot) Rows {
	o, heard := p.Offers[m]
	if !heard && slices.Contains(p.was.Standbys[s.name], m) {
		return CurrentRows
	}
	return o.Rows[s.name]
}

// leads reports whether a node is the preferred leader of an input of a task.
func (p *taskPlan) leads(m record.MemberID, s slot) bool {
	return slices.ContainsFunc(p.is.Subs[s.sub].Inputs, func(name string) bool {
		t, ok := p.table.Topic(name)
		return ok && int(s.partition) < len(t.Partitions) && t.Partitions[s.partition].Wished()[0].Member == m
	})
}

// placeUnassigned places the tasks without a host, starting with those that have a preferred one. A standby takes over even
// beyond its share; later moves restore the balance while the task works.
func (p *taskPlan) placeUnassigned(unassigned []slot) {
	for _, suits := range []func(record.MemberID, slot) bool{
		func(m record.MemberID, s slot) bool { return p.rows(m, s) == CurrentRows },
		func(m record.MemberID, s slot) bool { return p.loads[m].room() > 0 && p.rows(m, s) == OldRows },
		func(m record.MemberID, s slot) bool {
			return p.loads[m].room() > 0 && p.roomFor(m, s) > 0 && p.leads(m, s)
		},
		func(m record.MemberID, _ slot) bool { return p.loads[m].room() > 0 },
	} {
		var left []slot
		for _, s := range unassigned {
			suited := slices.DeleteFunc(p.active(), func(m record.MemberID) bool { return !suits(m, s) })
			if len(suited) == 0 {
				left = append(left, s)
				continue
			}
			to := slices.MaxFunc(suited, func(a, b record.MemberID) int { return cmp.Compare(p.roomFor(a, s), p.roomFor(b, s)) })
			t, _ := p.last(s)
			p.is.Tasks[s.name] = t.beginOn(to, cmp.Or(p.Lost[t.Member], HostLeft))
			p.loads[to].add(s, 1)
		}
		unassigned = left
	}
}
