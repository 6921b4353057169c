package placement

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

var balanceSeeds = flag.Int("balance-seeds", 60, "how many random clusters the balancer brings to rest")

// balanced is a cluster in which every move succeeds when the test says so.
type balanced struct {
	*Table
	seen    Observed
	sizes   map[record.TopicPartition]int64
	replica record.ReplicaID
	copies  int
}

func newBalanced(members int, racks ...string) *balanced {
	w := &balanced{Table: cluster(0), sizes: map[record.TopicPartition]int64{}}
	w.Balancer.Mode = Balancing
	w.seen = Observed{
		Nodes: Nodes{}, Absent: map[record.MemberID]time.Duration{}, Steady: map[record.MemberID]time.Duration{}, Leader: w.leader,
		Size:    func(tp record.TopicPartition) int64 { return w.sizes[tp] },
		Resting: func(record.TopicPartition, record.MemberID) bool { return false },
	}
	for range members {
		w.join()
	}
	in(w.Table, racks...)
	return w
}

func (w *balanced) join() *Member {
	m := &Member{ID: record.MemberID(len(w.Members) + 1)}
	w.Members[m.ID], w.seen.Nodes[m.ID], w.seen.Steady[m.ID] = m, Node{FreeBytes: 1 << 40}, time.Hour
	return m
}

// topic adds one with so many partitions, which take turns at the assignments.
func (w *balanced) topic(partitions int, on ...ids) *Topic {
	topic := &Topic{Name: fmt.Sprintf("t%d", len(w.Topics)), ID: record.TopicID{byte(len(w.Topics) + 1)}}
	for p := range partitions {
		var is Partition
		for _, m := range on[p%len(on)] {
			w.replica++
			is.Replicas = append(is.Replicas, Replica{ID: w.replica, Member: m})
		}
		topic.Partitions = append(topic.Partitions, is)
	}
	w.Topics[topic.Name], w.ByID[topic.ID] = topic, topic
	return topic
}

func (w *balanced) lose(m record.MemberID, since time.Duration) {
	w.Members[m].Away, w.seen.Absent[m], w.seen.Steady[m] = true, since, 0
}

func (w *balanced) damage(r Replica) {
	n := w.seen.Nodes[r.Member]
	n.Damaged = append(n.Damaged, r.ID)
	w.seen.Nodes[r.Member] = n
}

// leader is the first whole replica whose node is there, given a majority.
func (w *balanced) leader(tp record.TopicPartition) (record.MemberID, []record.MemberID) {
	_, p, _ := w.Partition(tp)
	there := slices.DeleteFunc(slices.Clone(p.Replicas), func(r Replica) bool { return w.Members[r.Member].Away })
	if 2*len(there) <= len(p.Replicas) {
		return 0, nil
	}
	return there[max(0, slices.IndexFunc(there, func(r Replica) bool { return !w.seen.Nodes.Damaged(r) }))].Member, MembersOf(there)
}

// begin starts the moves of a plan.
func (w *balanced) begin(plan Plan) {
	for _, m := range plan.Moves {
		p := &w.ByID[m.Topic].Partitions[m.Partition]
		var next []Replica
		for _, on := range m.Members {
			r, has := p.On(on)
			if !has || slices.Contains(m.Renewed, r.ID) {
				w.replica++
				w.copies++
				r = Replica{ID: w.replica, Member: on, Joins: true}
			}
			next = append(next, r)
		}
		p.Next = next
	}
}

// end finishes those moves that done says, and reports whether any is left.
func (w *balanced) end(done func() bool) (left bool) {
	for _, topic := range w.TopicsByName() {
		for n := range topic.Partitions {
			if p := &topic.Partitions[n]; len(p.Next) > 0 && done() {
				p.Replicas, p.Next = p.Next, nil
			} else {
				left = left || len(p.Next) > 0
			}
		}
	}
	return left
}

// settle plans until nothing moves any more, and returns the last plan.
func (w *balanced) settle(t *testing.T, done func() bool) Plan {
	t.Helper()
	for range 3000 {
		plan := PlanBalance(w.Table, w.seen)
		w.begin(plan)
		coming := map[record.MemberID]int{}
		w.each(func(p Partition) {
			for _, r := range p.Incoming() {
				if coming[r.Member]++; coming[r.Member] > Slots {
					t.Fatalf("member %d gets more than %d replicas at a time", r.Member, Slots)
				}
			}
		})
		if left := w.end(done); !left && len(plan.Moves) == 0 && len(coming) == 0 && len(PlanBalance(w.Table, w.seen).Moves) == 0 {
			return plan
		}
	}
	t.Fatal("the balancer does not come to rest")
	return Plan{}
}

func atOnce() bool { return true }

func (w *balanced) each(visit func(Partition)) {
	for _, topic := range w.TopicsByName() {
		for _, p := range topic.Partitions {
			visit(p)
		}
	}
}

// counts are the replicas and the preferred leaders of the nodes that are active and there.
func (w *balanced) counts() (replicas, leaders []int) {
	for _, m := range w.MembersByID() {
		kept, led := 0, 0
		w.each(func(p Partition) {
			kept += oneIf(slices.Contains(MembersOf(p.Replicas), m.ID))
			led += oneIf(p.Replicas[0].Member == m.ID)
		})
		if m.State == StateActive && !m.Away {
			replicas, leaders = append(replicas, kept), append(leaders, led)
		}
	}
	return replicas, leaders
}

// uneven reports whether counts are more than one and more than a tenth apart.
func uneven(counts []int) bool {
	least, most := slices.Min(counts), slices.Max(counts)
	return most-least > 1 && 10*least < 9*most
}

// Goal: whatever the cluster, the balancer terminates, empties leaving nodes, keeps its limits, and balances wherever that is
// possible. Method: seeded clusters that grow and shrink, whose moves end in any order; the control is the cluster before it.
func TestBalancerComesToRest(t *testing.T) {
	controls := 0
	for seed := range uint64(*balanceSeeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 1))
			w, racks, sized := newBalanced(3), seed%3 == 1, seed%2 == 1
			for range 1 + rng.IntN(6) {
				topic := w.topic(1+rng.IntN(24), ids{1, 2, 3}, ids{1, 3, 2}, []ids{{1, 2, 3}, {2, 1, 3}, {3, 2, 1}}[rng.IntN(3)])
				for p := range topic.Partitions {
					w.sizes[record.TopicPartition{Topic: topic.ID, Partition: record.Partition(p)}] = int64(oneIf(sized)) * rng.Int64N(4<<30)
				}
			}
			for range 1 + rng.IntN(5) {
				w.join()
			}
			for _, m := range w.MembersByID() {
				m.Rack = strings.Repeat(string(rune('a'+rng.IntN(3))), oneIf(racks))
			}
			replicas, _ := w.counts()
			controls += oneIf(uneven(replicas))
			for round := range 2 {
				plan := w.settle(t, func() bool { return rng.IntN(3) > 0 })
				if replicas, leaders := w.counts(); len(plan.Blocked) > 0 || !racks && (uneven(replicas) || uneven(leaders)) {
					t.Fatalf("round %d: replicas %v, leaders %v, blocked %v", round, replicas, leaders, plan.Blocked)
				}
				if round == 0 {
					leaves := w.Members[record.MemberID(1+rng.IntN(len(w.Members)))]
					leaves.State = StateLeaving
					if w.settle(t, atOnce); w.Keeps(leaves.ID) {
						t.Fatalf("member %d leaves, and keeps replicas", leaves.ID)
					}
					delete(w.Members, leaves.ID)
				}
			}
			w.checkRacks(t)
		})
	}
	if controls == 0 {
		t.Error("no cluster was uneven before")
	}
}

// checkRacks sees each partition in as many racks as it can be.
func (w *balanced) checkRacks(t *testing.T) {
	t.Helper()
	racksOf := func(members []record.MemberID) int {
		racks := map[string]bool{}
		for _, m := range members {
			racks[w.Members[m].Rack] = true
		}
		return len(racks)
	}
	w.each(func(p Partition) {
		if on := MembersOf(p.Replicas); racksOf(on) < min(len(on), racksOf(present(w.Table))) {
			t.Errorf("replicas on %v are in %d racks", on, racksOf(on))
		}
	})
}

// Goal: what was placed by hand stays, except for a node that leaves; an earlier release's cluster gets only its leaders evened
// out, and a paused balancer nothing. Method: three nodes with everything, and a fourth.
func TestBalancerLeavesAlone(t *testing.T) {
	for name, c := range map[string]struct {
		mode           Mode
		pin            Pin
		copies, orders bool
	}{
		"on": {Balancing, NotPinned, true, true}, "pinned": {Balancing, Pinned, false, false},
		"leaders pinned": {Balancing, LeaderPinned, true, false},
		"leaders only":   {LeadersOnly, NotPinned, false, true}, "paused": {Paused, NotPinned, false, false},
	} {
		w := newBalanced(4)
		w.Balancer.Mode = c.mode
		topic := w.topic(12, ids{1, 2, 3})
		for p := range topic.Partitions {
			topic.Partitions[p].Pin = c.pin
		}
		w.settle(t, atOnce)
		if replicas, leaders := w.counts(); (w.copies > 0) != c.copies || (leaders[0] < 12) != c.orders {
			t.Errorf("%s: replicas %v, leaders %v", name, replicas, leaders)
		}
		w.Members[1].State = StateLeaving
		if w.settle(t, atOnce); w.Keeps(1) {
			t.Errorf("%s: a member that leaves keeps replicas", name)
		}
	}
}

// Goal: a node that is away is replaced only after its time, and not during a wide outage; what blocks that is named. Method: a
// table of clusters.
func TestBalancerRepairs(t *testing.T) {
	for name, c := range map[string]struct {
		w       *balanced
		away    ids
		since   time.Duration
		blocked string
		moves   bool
	}{
		"not yet":     {newBalanced(4), ids{1}, DefaultReplaceAfter - time.Second, "", false},
		"now":         {newBalanced(4), ids{1}, DefaultReplaceAfter, "", true},
		"no spare":    {newBalanced(3), ids{1}, time.Hour, "no active node is without", false},
		"two of five": {newBalanced(5), ids{1, 4}, time.Hour, "more than a third", false},
		"two racks":   {newBalanced(7, "a", "c", "d", "b"), ids{1, 4}, time.Hour, "more than one rack", false},
		"one rack":    {newBalanced(7, "a", "c", "d", "a"), ids{1, 4}, time.Hour, "", true},
	} {
		c.w.topic(4, ids{1, 2, 3}, ids{record.MemberID(min(4, len(c.w.Members))), 2, record.MemberID(1 + 2*oneIf(len(c.w.Members) > 3))})
		for _, m := range c.away {
			c.w.lose(m, c.since)
		}
		plan := c.w.settle(t, atOnce)
		if c.w.Keeps(1) == c.moves || (len(plan.Blocked) > 0) != (c.blocked != "") || !strings.Contains(fmt.Sprint(plan.Blocked), c.blocked) {
			t.Errorf("%s: member 1 keeps replicas: %v, blocked: %v", name, c.w.Keeps(1), plan.Blocked)
		}
	}
}

// Goal: damaged replicas are renewed one at a time, each beside its old copy, and none where no whole one is left. Method: two of three are
// damaged, and then all.
func TestBalancerRenews(t *testing.T) {
	w := newBalanced(3)
	p := &w.topic(1, ids{1, 2, 3}).Partitions[0]
	w.damage(p.Replicas[0])
	w.damage(p.Replicas[1])
	for range 2 {
		plan := PlanBalance(w.Table, w.seen)
		if len(plan.Moves) != 1 || len(plan.Moves[0].Renewed) != 1 || len(plan.Moves[0].Lost) > 0 {
			t.Fatalf("%+v", plan)
		}
		if w.begin(plan); len(PlanBalance(w.Table, w.seen).Moves) > 0 {
			t.Fatal("a second replica is renewed before the first is whole")
		}
		w.end(atOnce)
	}
	if slices.ContainsFunc(p.Replicas, w.seen.Nodes.Damaged) {
		t.Fatalf("%+v", p)
	}
	for _, r := range p.Replicas {
		w.damage(r)
	}
	if plan := PlanBalance(w.Table, w.seen); len(plan.Moves) > 0 ||
		!strings.Contains(fmt.Sprint(plan.Blocked), "all its replicas are damaged") {
		t.Errorf("%+v", plan)
	}
}

// Goal: a disk above 80 % gives up its largest replica, and no more than it has to. Method: a node at 85 %, whose space comes
// back late.
func TestBalancerRelievesDisks(t *testing.T) {
	w := newBalanced(4)
	topic := w.topic(4, ids{1, 2, 3}, ids{2, 3, 4}, ids{3, 4, 1}, ids{4, 1, 2})
	for m, free := range map[record.MemberID]int64{1: 15, 2: 60, 3: 60, 4: 60} {
		w.seen.Nodes[m] = Node{Report: Report{TotalBytes: 100 << 30}, FreeBytes: free << 30}
	}
	for p, size := range []int64{3, 3, 10, 3} {
		w.sizes[record.TopicPartition{Topic: topic.ID, Partition: record.Partition(p)}] = size << 30
	}
	plan := PlanBalance(w.Table, w.seen)
	if len(plan.Moves) != 1 || plan.Moves[0].Reason != ForDisk || !slices.Equal(plan.Moves[0].Members, ids{3, 4, 2}) {
		t.Fatalf("%+v", plan.Moves)
	}
	w.begin(plan)
	w.end(atOnce)
	w.seen.Freed = map[record.MemberID]int64{1: 10 << 30}
	for _, m := range PlanBalance(w.Table, w.seen).Moves {
		if _, had := topic.Partitions[m.Partition].On(1); m.Reason == ForDisk || !had && slices.Contains(m.Members, 1) {
			t.Errorf("afterwards: %+v", m)
		}
	}
}

// Goal: moves that stand still hold up no other, a node's rate is shared among its copies, and a repair goes first. Method: five
// moves to a node that is away, and three to one that is there, the last of them a repair.
func TestSchedule(t *testing.T) {
	w := newBalanced(6)
	topic := w.topic(8, ids{1, 2, 3})
	topic.Partitions[7].Replicas[2].Member = 6
	var moves Plan
	var moving []record.TopicPartition
	for p := range record.Partition(8) {
		to := record.MemberID(4 + oneIf(p < 5))
		moves.Moves = append(moves.Moves, Planned{Move: Move{Topic: topic.ID, Partition: p, Members: ids{1, 2, to}}})
		moving = append(moving, record.TopicPartition{Topic: topic.ID, Partition: p})
	}
	w.begin(moves)
	w.lose(5, time.Minute)
	w.lose(6, time.Minute)
	got := Schedule(w.Table, moving, func(record.TopicPartition) bool { return false },
		func(record.TopicPartition) record.MemberID { return 1 })
	if want := []Scheduled{{moving[7], DefaultMoveRate / 2}, {moving[5], DefaultMoveRate / 2}}; !slices.Equal(got, want) {
		t.Errorf("%v", got)
	}
}
