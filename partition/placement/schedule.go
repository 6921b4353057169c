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

// Schedule picks the moves to carry out now, so that each node sends at most Slots copies at a time and receives at most as many,
// and divides each node's rate among them. Moves that have begun continue, and repairs precede other moves. A move that copies
// nothing, or is stalled for lack of a leader or a node, takes no slot, so that it cannot block other moves.
func Schedule(
	t *Table, moving []record.TopicPartition, begun func(record.TopicPartition) bool, leader func(record.TopicPartition) record.MemberID,
) (all []Scheduled) {
	type copying struct {
		at   int // index into all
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

// share returns the part of a node's rate that each of its copies gets.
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
