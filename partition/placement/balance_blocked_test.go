package placement

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: moves for balance that only lack room are listed as blocked, with the node and the cause, and no others are. Method: three
// nodes with 52 replicas each and an empty fourth, whose volume and circumstances vary.
func TestBalancerNamesLackOfRoom(t *testing.T) {
	volume := func(w *balanced, m record.MemberID, freeGiB int64) {
		w.seen.Nodes[m] = Node{Report: Report{TotalBytes: 250 << 30}, FreeBytes: freeGiB << 30}
	}
	for name, c := range map[string]struct {
		change func(w *balanced)
		why    string // empty: nothing is blocked
	}{
		"other data":     {func(*balanced) {}, "the volume of node 4 would be 78 % used, and the balancer fills none beyond 75 %"},
		"not yet steady": {func(w *balanced) { w.seen.Steady[4] = 0 }, "the volume of node 4"},
		"full":           {func(w *balanced) { volume(w, 4, 0); w.seen.Steady[4] = 0 }, "node 4 has no room"},
		"room":           {func(w *balanced) { volume(w, 4, 200) }, ""},
		"room, unsteady": {func(w *balanced) { volume(w, 4, 200); w.seen.Steady[4] = 0 }, ""},
		"all as full":    {func(w *balanced) { volume(w, 1, 55); volume(w, 2, 55); volume(w, 3, 55); w.seen.Steady[4] = 0 }, ""},
		"paused":         {func(w *balanced) { w.Balancer.Mode = Paused }, ""},
		"drained":        {func(w *balanced) { w.Members[4].State = StateDraining }, ""},
		"pinned": {func(w *balanced) {
			for p := range w.Topics["t0"].Partitions {
				w.Topics["t0"].Partitions[p].Pin = Pinned
			}
		}, ""},
	} {
		w := newBalanced(4)
		w.topic(52, ids{1, 2, 3}, ids{2, 3, 1}, ids{3, 1, 2})
		for m, free := range map[record.MemberID]int64{1: 200, 2: 200, 3: 200, 4: 55} {
			volume(w, m, free)
		}
		c.change(w)
		blocked := PlanBalance(w.Table, w.seen).Blocked
		if c.why == "" {
			if len(blocked) > 0 {
				t.Errorf("%s: %+v", name, blocked[0])
			}
			continue
		}
		if len(blocked) < 37 || len(blocked) > 39 || blocked[0].To != 4 || !strings.Contains(blocked[0].Why, c.why) {
			t.Errorf("%s: %d blocked: %+v", name, len(blocked), blocked)
		}
		volume(w, 4, 200) // the remedy
		w.seen.Steady[4] = Steady
		plan := w.settle(t, atOnce)
		if replicas, _ := w.counts(); len(plan.Blocked) > 0 || uneven(replicas) {
			t.Errorf("%s, with room: replicas %v, blocked %v", name, replicas, plan.Blocked)
		}
	}
}

// Goal: a stuck move is cancelled, unless its new replica may have what the damaged old one has lost. Method: the only replica moves
// to a node that goes away.
func TestStuckMoveKeepsLastWholeCopy(t *testing.T) {
	w := newBalanced(3)
	p := &w.topic(1, ids{1}).Partitions[0]
	p.Next = []Replica{{ID: 9, Member: 2, Joins: true}}
	w.lose(2, Steady)
	if moves := PlanBalance(w.Table, w.seen).Moves; len(moves) != 1 || !moves[0].Cancel {
		t.Errorf("with a whole replica: %+v", moves)
	}
	w.damage(p.Replicas[0])
	if moves := PlanBalance(w.Table, w.seen).Moves; len(moves) > 0 {
		t.Errorf("with a damaged replica: %+v", moves)
	}
}
