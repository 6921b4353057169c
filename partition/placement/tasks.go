package placement

import (
	"cmp"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// Heard is what a plan goes by beside the table.
type Heard struct {
	Offers  map[record.MemberID]Offer  // the newest of each host; one that has said nothing yet stays as it is
	Lost    map[record.MemberID]Reason // who counts as a host no more
	Resting map[string]bool            // tasks that have moved a moment ago
}

// PlanTasks says what an application is to look like next. Tasks that are to begin a life have no epoch in it: the metadata
// log gives those. Equal questions get equal answers.
//
// A move for balance takes three plans, and the task works until the last: Next has the new host follow its changelogs;
// Release asks the old one to finish when that has caught up; the new life begins when the old one is over.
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

// taskPlan is a plan that is being made.
type taskPlan struct {
	Heard
	table    *Table
	was, is  *App
	goesOn   bool // a host of before is still there
	slots    []slot
	eligible []record.MemberID             // hosts that are not leaving, ascending
	loads    map[record.MemberID]*hostLoad // of these
}

// takeHosts decides who hosts the application, and which tasks it has. They never become fewer while it runs.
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

// stays reports whether a member is the host that it was.
func (p *taskPlan) stays(m record.MemberID) bool {
	is, ok := p.is.Hosts[m]
	return ok && is.Run == p.was.Hosts[m].Run
}

func (p *taskPlan) takes(m record.MemberID) bool { return slices.Contains(p.eligible, m) }

// active lists the takers that are to have tasks. A drained member keeps those that no active one can run.
func (p *taskPlan) active() []record.MemberID {
	active := slices.DeleteFunc(slices.Clone(p.eligible), func(m record.MemberID) bool {
		is := p.table.Members[m]
		return is != nil && is.State != StateActive
	})
	if len(active) == 0 {
		return slices.Clone(p.eligible)
	}
	return active
}

// last is a task as it was, and what its host says of that very life.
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

// carryOn takes a task over into the plan, one step further if it moves; false: it needs a home.
func (p *taskPlan) carryOn(s slot) bool {
	t, life := p.last(s)
	if !p.takes(t.Next) || t.Crashes > 0 && !t.Release {
		t.Next = 0
	}
	switch {
	case !p.stays(t.Member), life.Released && !p.takes(t.Member) && len(p.eligible) > 0:
		return false
	case !p.takes(t.Member):
	case t.Release && life.Released:
		t = t.beginOn(cmp.Or(t.Next, t.Member), Balance)
	case !t.Release && life.Again:
		t.Epoch = 0
	case t.Next != 0 && p.rows(t.Next, s) == CurrentRows:
		t.Release = true
	}
	p.is.Tasks[s.name] = t
	return true
}

// beginOn is the next life of a task.
func (t Task) beginOn(m record.MemberID, why Reason) Task {
	if t.Member != m && t.Member != 0 {
		t.From, t.Why = t.Member, why
	}
	return Task{Member: m, From: t.From, Why: t.Why, Crashes: t.Crashes}
}

// rows is what a host has of a task. A new controller does not wait to be told that standbys do their work.
func (p *taskPlan) rows(m record.MemberID, s slot) Rows {
	o, heard := p.Offers[m]
	if !heard && slices.Contains(p.was.Standbys[s.name], m) {
		return CurrentRows
	}
	return o.Rows[s.name]
}

// leads reports whether a member is the preferred leader of an input of a task.
func (p *taskPlan) leads(m record.MemberID, s slot) bool {
	return slices.ContainsFunc(p.is.Subs[s.sub].Inputs, func(name string) bool {
		t, ok := p.table.Topic(name)
		return ok && int(s.partition) < len(t.Partitions) && t.Partitions[s.partition].Wished()[0].Member == m
	})
}

// placeUnassigned places the tasks that have no home, those first that have a good reason for one. A standby takes over even beyond
// its share: that is evened out later, while the task works.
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
