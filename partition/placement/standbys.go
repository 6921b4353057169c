package placement

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// standbys returns the number of standbys for each task with changelogs: the highest that any host wants. The default is one in a
// cluster that survives the loss of a node.
func (p *taskPlan) standbys() (n int) {
	for _, h := range p.is.Hosts {
		n = max(n, cmp.Or(h.Standbys, oneIf(len(p.table.Members) >= 3)))
	}
	return n
}

// placeStandbys assigns standbys to tasks. Until the tasks have settled, no standby is moved only for a better spread.
func (p *taskPlan) placeStandbys(settled bool) {
	of := map[record.MemberID][]slot{}
	for _, s := range p.slots {
		if owner := p.is.Tasks[s.name].Member; p.is.Subs[s.sub].Logged() {
			of[owner] = append(of[owner], s)
		}
	}
	for owner, tasks := range of {
		p.spreadStandbys(owner, tasks, settled)
	}
}

// spreadStandbys spreads the standbys of one host's tasks over the others, which then share its work when it dies.
func (p *taskPlan) spreadStandbys(owner record.MemberID, tasks []slot, settled bool) {
	others := slices.DeleteFunc(p.active(), func(m record.MemberID) bool { return m == owner })
	want := min(p.standbys(), len(others))
	if want == 0 {
		return
	}
	near := func(m record.MemberID) bool { return p.rack(m) != "" && p.rack(m) == p.rack(owner) }
	if apart := slices.DeleteFunc(slices.Clone(others), near); len(apart) >= want {
		others = apart
	}
	has, most := map[record.MemberID]int{}, (len(tasks)*want+len(others)-1)/len(others)
	give := func(s slot, m record.MemberID) {
		p.is.Standbys[s.name] = append(p.is.Standbys[s.name], m)
		has[m]++
	}
	for _, s := range tasks {
		for _, m := range p.was.Standbys[s.name] {
			if slices.Contains(others, m) && len(p.is.Standbys[s.name]) < want && (has[m] < most || !settled) {
				give(s, m)
			}
		}
	}
	for _, s := range tasks {
		merits := func(m record.MemberID) []int {
			free, ran := !slices.Contains(p.is.Standbys[s.name], m), p.was.Tasks[s.name].Member == m
			return []int{oneIf(free), oneIf(!near(m)), oneIf(has[m] < most), oneIf(ran), int(p.rows(m, s)), -has[m]}
		}
		for len(p.is.Standbys[s.name]) < want {
			give(s, slices.MaxFunc(others, func(a, b record.MemberID) int { return slices.Compare(merits(a), merits(b)) }))
		}
		slices.Sort(p.is.Standbys[s.name])
	}
}

func (p *taskPlan) rack(m record.MemberID) string {
	if is := p.table.Members[m]; is != nil {
		return is.Rack
	}
	return ""
}
