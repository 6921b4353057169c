package placement

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// MaxTaskMoves is how many tasks of an application move for balance at a time. Each may read a whole changelog.
const MaxTaskMoves = 4

// hostLoad counts the tasks that a host has after all moves have completed.
type hostLoad struct {
	workers int
	share   int // its target number of tasks
	tasks   int
	bySub   []int
}

func (l *hostLoad) room() int { return l.share - l.tasks }

func (l *hostLoad) add(s slot, n int) {
	l.tasks += n
	l.bySub[s.sub] += n
}

// shareOut counts each host's tasks and computes its target. Each task in turn goes to the host that then has the fewest tasks
// per worker. A tie goes to a host that already has the task, so that a remainder causes no move.
func (p *taskPlan) shareOut() {
	p.loads = map[record.MemberID]*hostLoad{}
	for _, m := range p.eligible {
		p.loads[m] = &hostLoad{workers: max(1, p.is.Hosts[m].Workers), bySub: make([]int, len(p.is.Subs))}
	}
	for _, s := range p.slots {
		t := p.is.Tasks[s.name]
		if l := p.loads[cmp.Or(t.Next, t.Member)]; l != nil {
			l.add(s, 1)
		}
	}
	var all []*hostLoad
	for _, m := range p.active() {
		all = append(all, p.loads[m])
	}
	for range p.slots {
		slices.MinFunc(all, func(a, b *hostLoad) int {
			return cmp.Or(cmp.Compare((a.share+1)*b.workers, (b.share+1)*a.workers), cmp.Compare(a.room(), b.room()))
		}).share++
	}
}

// roomFor is positive if a host has less than its share of the task's sub-topology, and negative if it has more. Tasks of
// different sub-topologies may differ much in their load, so each host should get some of each.
func (p *taskPlan) roomFor(m record.MemberID, s slot) int {
	return p.loads[m].share*p.is.Subs[s.sub].Tasks - p.loads[m].bySub[s.sub]*len(p.slots)
}

// balance starts moves from hosts that have more than their share, and reports whether the assignment is final.
func (p *taskPlan) balance() (settled bool) {
	if len(p.eligible) < len(p.is.Hosts) {
		return false // the tasks of the leaving hosts may restore the balance
	}
	moving := 0
	for _, t := range p.is.Tasks {
		if t.Next != 0 || t.Release {
			moving++
		}
	}
	for ; moving < MaxTaskMoves; moving++ {
		to := slices.MaxFunc(p.eligible, func(a, b record.MemberID) int { return cmp.Compare(p.loads[a].room(), p.loads[b].room()) })
		s, found := p.bestFor(to)
		if !found {
			return moving == 0
		}
		if p.rests(s) {
			return false // moving a worse candidate instead would waste local state
		}
		t := p.is.Tasks[s.name]
		t.Next, t.Release = to, !p.is.Subs[s.sub].Logged()
		p.is.Tasks[s.name] = t
		p.loads[t.Member].add(s, -1)
		p.loads[to].add(s, 1)
	}
	return false
}

func (p *taskPlan) rests(s slot) bool { return p.Resting[s.name] || p.is.Tasks[s.name].Epoch == 0 }

// bestFor picks the task to move to a host with room. A crashing task stays, because it would crash anywhere.
func (p *taskPlan) bestFor(to record.MemberID) (best slot, found bool) {
	var most []int
	for _, s := range p.slots {
		t := p.is.Tasks[s.name]
		if t.Next != 0 || t.Release || t.Crashes > 0 || p.loads[t.Member].room() >= 0 {
			continue
		}
		merits := []int{
			oneIf(p.roomFor(to, s) > 0) + oneIf(p.roomFor(t.Member, s) < 0), int(p.rows(to, s)),
			oneIf(p.leads(to, s)) - oneIf(p.leads(t.Member, s)), oneIf(!p.rests(s)),
		}
		if slices.Compare(merits, most) > 0 {
			best, most = s, merits
		}
	}
	return best, most != nil
}

func oneIf(so bool) int {
	if so {
		return 1
	}
	return 0
}
