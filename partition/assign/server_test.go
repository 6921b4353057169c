package assign

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/millstream-io/millstream/proto/record"
)

// uniformGroup has members that all subscribe to the same topics of equal size.
func uniformGroup(members, topics, partitions int) (all []Member, shapes map[string]Shape) {
	shapes = map[string]Shape{}
	var names []string
	for i := range topics {
		names = append(names, fmt.Sprint("t", i))
		shapes[names[i]] = Shape{record.TopicID{byte(i)}, partitions}
	}
	for i := range members {
		all = append(all, Member{ID: fmt.Sprintf("%04d", i), Topics: names})
	}
	return all, shapes
}

// Goal: Range gives even, consecutive ranges, the same in topics of equal size. Method: random sizes.
func TestRange(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		count := rapid.IntRange(1, 40).Draw(t, "partitions")
		members, topics := uniformGroup(rapid.IntRange(1, 12).Draw(t, "members"), 2, count)
		result, next := Range(members, topics), record.Partition(0)
		var loads []int
		for _, m := range members {
			list := result[m.ID]
			half := len(list) / 2
			for i := range half {
				if list[i].Number != next || list[half+i].Number != next {
					t.Fatalf("member %s has %v", m.ID, list)
				}
				next++
			}
			loads = append(loads, half)
		}
		if even(t, loads); int(next) != count {
			t.Fatalf("%d of %d partitions are assigned", next, count)
		}
	})
}

// Goal: Overlap leaves no member and no partition out, spreads evenly, and stays bounded. Method: random sizes on both sides of the
// limit.
func TestOverlap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n, count := rapid.IntRange(1, 300).Draw(t, "members"), rapid.IntRange(1, 300).Draw(t, "partitions")
		sharers, pairs := make([]int, count), 0
		for id, list := range Overlap(uniformGroup(n, 1, count)) {
			if len(list) == 0 || n*count <= overlapPairs && len(slices.Compact(list)) != count {
				t.Fatalf("member %s has %v", id, list)
			}
			for _, p := range list {
				sharers[p.Number]++
				pairs++
			}
		}
		if even(t, sharers); slices.Min(sharers) == 0 || pairs > overlapPairs {
			t.Fatalf("%d pairs: %v", pairs, sharers)
		}
	})
}

// BenchmarkTarget measures the worst rebalance of a fleet that starts: the first member owns everything.
func BenchmarkTarget(b *testing.B) {
	for _, size := range [][3]int{{100, 1, 1000}, {1000, 100, 100}, {5000, 1, 10_000}} {
		b.Run(fmt.Sprintf("members=%d/topics=%d/partitions=%d", size[0], size[1], size[2]), func(b *testing.B) {
			members, topics := uniformGroup(size[0], size[1], size[2])
			members[0].Owned = Target(members[:1], topics)[members[0].ID]
			for b.Loop() {
				Target(members, topics)
			}
		})
	}
}
