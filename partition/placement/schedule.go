package placement

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// Scheduled is a move that is to be carried out now.
type Scheduled struct {
	Partition record.TopicPartition
	Rate      int64 // bytes per second for each of its new replicas; 0: no limit
}

// Schedule picks of the moves of a table those that are carried out now, so that each member sends Slots copies at a time and gets as
// many, and shares the rate of each member among them. Those that have begun go on, and repairs go before the rest. A move that copies
// nothing, or stands still for lack of a leader or a member, takes no slot: it must not hold up others.
func Schedule(
	t *Table, moving []record.TopicPartition, begun func(record.TopicPartition) bool, leader func(record.TopicPartition) record.MemberID,
) (all []Scheduled) {
	type copying struct {
		at   int // in all
		from record.MemberID
		to   []record.MemberID
	}
	var copies []copying
	in, out := map[record.MemberID]int{}, map[record.MemberID]int{}
	away := func(r Replica) bool { return t.Members[r.Member].Away }
	urgency := func(tp record.TopicPartition) int {
		_, p, _ := t.Partition(tp)
		renews := slices.ContainsFunc(p.Incoming(), func(r Replica) bool { return slices.Contains(MembersOf(p.Replicas), r.Member) })
		return max(2*oneIf(begun(tp)), oneIf(renews || slices.ContainsFunc(p.Replicas, away)))
	}
	var byUrgency [3][]record.TopicPartition
	for _, tp := range moving {
		byUrgency[urgency(tp)] = append(byUrgency[urgency(tp)], tp)
	}
	for _, tp := range slices.Concat(byUrgency[2], byUrgency[1], byUrgency[0]) {
		_, p, _ := t.Partition(tp)
		from, to := leader(tp), MembersOf(p.Incoming())
		if free, still := p.Cancelled || len(to) == 0, from == 0 || slices.ContainsFunc(p.Incoming(), away); free || still {
			if free || begun(tp) {
				all = append(all, Scheduled{Partition: tp, Rate: max(t.Balancer.Rate(), 0)})
			}
			continue
		}
		if !begun(tp) && (out[from] >= Slots || slices.ContainsFunc(to, func(m record.MemberID) bool { return in[m] >= Slots })) {
			continue
		}
		for _, m := range to {
			in[m]++
			out[from]++
		}
		copies, all = append(copies, copying{len(all), from, to}), append(all, Scheduled{Partition: tp})
	}
	for _, c := range copies {
		rates := []int64{t.share(c.from, out[c.from], func(m *Member) int64 { return m.LeaderRate })}
		for _, m := range c.to {
			rates = append(rates, t.share(m, in[m], func(m *Member) int64 { return m.FollowerRate }))
		}
		rates = slices.DeleteFunc(rates, func(r int64) bool { return r == Unlimited })
		if len(rates) > 0 {
			all[c.at].Rate = slices.Min(rates)
		}
	}
	return all
}

// share is what one of so many copies gets of the rate of a member.
func (t *Table) share(m record.MemberID, copies int, own func(*Member) int64) int64 {
	rate := t.Balancer.Rate()
	if is := t.Members[m]; is != nil {
		rate = cmp.Or(own(is), rate)
	}
	if rate == Unlimited {
		return Unlimited
	}
	return max(rate/int64(copies), 1)
}
