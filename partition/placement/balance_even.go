package placement

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// apart reports whether two counts differ enough to justify a move: by at least two, and by more than 5 %.
func apart(more, fewer int) bool { return more-fewer >= 2 && 20*(more-fewer) > more }

// evenCounts balances the replica counts of each topic, and then the total counts, with moves that unbalance no topic.
func (b *balance) evenCounts() {
	b.moveEach(func(p *part, from, to record.MemberID) []int {
		if !apart(p.inTopic[from], p.inTopic[to]) {
			return nil
		}
		return []int{p.inTopic[from] - p.inTopic[to], b.count[from] - b.count[to]}
	})
	if b.busy && !b.o.DryRun {
		return
	}
	b.moveEach(func(p *part, from, to record.MemberID) []int {
		if !apart(b.count[from], b.count[to]) || p.inTopic[from] <= p.inTopic[to] {
			return nil
		}
		return []int{b.count[from] - b.count[to]}
	})
}

// moveEach plans the best move of each partition. gain returns nil for a move that is not worthwhile.
func (b *balance) moveEach(gain func(p *part, from, to record.MemberID) []int) {
	for range 1 + 4*oneIf(b.o.DryRun) { // a dry run also shows the second move of a partition
		for _, p := range b.parts {
			var most []int
			var from, to record.MemberID
			for _, m := range p.members {
				for _, other := range b.targets {
					if g := gain(p, m, other); slices.Compare(g, most) > 0 && b.takes(p, m, other) && b.movable(p, m) {
						most, from, to = g, m, other
					}
				}
			}
			if most != nil {
				b.substitute(p, from, to, ForCount)
			}
		}
	}
}

// Limits of balancing by size.
const (
	minByteGap = 1 << 30 // between two nodes: less is not worth a copy
	maxTried   = 64      // replicas of the fuller node
)

// evenBytes swaps a large replica of the node with the most bytes for a smaller one of the node with the fewest, if one of them
// is more than 10 % off the mean. A swap keeps the counts even. Sizes are measured late, so only one swap runs at a time.
func (b *balance) evenBytes() {
	if len(b.targets) < 2 || slices.ContainsFunc(b.parts, func(p *part) bool { return len(p.Next) > 0 }) {
		return
	}
	byBytes := func(x, y record.MemberID) int { return cmp.Compare(b.bytes[x], b.bytes[y]) }
	heavy, light := slices.MaxFunc(b.targets, byBytes), slices.MinFunc(b.targets, byBytes)
	var sum int64
	for _, m := range b.targets {
		sum += b.bytes[m]
	}
	mean, gap := sum/int64(len(b.targets)), b.bytes[heavy]-b.bytes[light]
	if gap < minByteGap || b.bytes[heavy] <= mean+mean/10 && b.bytes[light] >= mean-mean/10 {
		return
	}
	large := slices.DeleteFunc(b.largestOn(heavy), func(p *part) bool { return !b.takes(p, heavy, light) })
	small := slices.DeleteFunc(b.largestOn(light), func(p *part) bool { return !b.takes(p, light, heavy) })
	var out, back *part
	left := gap - gap/10 // the gap after the best swap so far
	for _, x := range large[:min(len(large), maxTried)] {
		for _, y := range small {
			after := gap - 2*(x.size-y.size)
			neutral := x.tp.Topic == y.tp.Topic || x.inTopic[heavy] > x.inTopic[light] && y.inTopic[light] > y.inTopic[heavy]
			after = max(after, -after)
			if after < left && neutral {
				out, back, left = x, y, after
			}
		}
	}
	if out != nil {
		b.substitute(out, heavy, light, ForBytes)
		b.substitute(back, light, heavy, ForBytes)
	}
}

// leaders counts the preferred leaders while they are balanced. That changes only the order of replicas, and copies nothing.
type leaders struct {
	*balance
	all     map[record.MemberID]int
	byTopic map[record.TopicID]map[record.MemberID]int
}

// evenLeaders balances the preferred leaders of each topic, and then those of all topics together.
func (b *balance) evenLeaders() {
	l := leaders{b, map[record.MemberID]int{}, map[record.TopicID]map[record.MemberID]int{}}
	for _, p := range b.parts {
		if l.byTopic[p.tp.Topic] == nil {
			l.byTopic[p.tp.Topic] = map[record.MemberID]int{}
		}
		l.all[p.members[0]]++
		l.byTopic[p.tp.Topic][p.members[0]]++
	}
	for _, p := range b.parts {
		in, first := l.byTopic[p.tp.Topic], p.members[0]
		best := first
		for _, m := range p.members[1:] {
			if l.may(p, m) && cmp.Or(cmp.Compare(in[m], in[best]), cmp.Compare(l.all[m], l.all[best])) < 0 {
				best = m
			}
		}
		if apart(in[first], in[best]) {
			l.prefer(p, best)
		}
	}
	for range maxChains {
		if !slices.ContainsFunc(b.targets, l.passOn) {
			return
		}
	}
}

// maxChains bounds the work of one plan: each chain scans all partitions.
const maxChains = 64

// may reports whether a node may become the preferred leader of a partition.
func (l leaders) may(p *part, m record.MemberID) bool {
	return p.Pin == NotPinned && len(p.Next) == 0 && len(p.move.Renewed) == 0 && slices.Contains(l.targets, m)
}

func (l leaders) prefer(p *part, m record.MemberID) {
	first, in := p.members[0], l.byTopic[p.tp.Topic]
	l.all[first], in[first], l.all[m], in[m] = l.all[first]-1, in[first]-1, l.all[m]+1, in[m]+1
	p.members[slices.Index(p.members, m)], p.members[0] = first, m
	p.because(ForLeaders)
}

// passOn moves one preferred leadership from a node to a node that has fewer. The two may share no partition, so passOn searches
// for the shortest chain of nodes in which each hands one leadership to the next without unbalancing a topic.
func (l leaders) passOn(from record.MemberID) bool {
	if !slices.ContainsFunc(l.targets, func(m record.MemberID) bool { return apart(l.all[from], l.all[m]) }) {
		return false
	}
	via := map[record.MemberID]*part{from: nil}
	for queue := []record.MemberID{from}; len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		if apart(l.all[from], l.all[at]) {
			for at != from {
				p := via[at]
				before := p.members[0]
				l.prefer(p, at)
				at = before
			}
			return true
		}
		for _, p := range l.parts {
			if p.members[0] != at {
				continue
			}
			for _, m := range p.members[1:] {
				if _, seen := via[m]; !seen && l.may(p, m) && l.byTopic[p.tp.Topic][at] > l.byTopic[p.tp.Topic][m] {
					via[m], queue = p, append(queue, m)
				}
			}
		}
	}
	return false
}
