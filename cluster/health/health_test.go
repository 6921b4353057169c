package health

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// well is a cluster of so many nodes of which nothing is wrong.
func well(nodes int) broker.Overview {
	o := broker.Overview{Cluster: broker.Cluster{Self: 1, Controller: 1}, Partitions: 6}
	o.Balancer.Mode = placement.Balancing
	for id := range record.MemberID(nodes) {
		o.Members = append(o.Members, &broker.Member{ID: id + 1, Link: "a:7080"})
		o.States = append(o.States, broker.MemberState{FreeBytes: 1 << 40, Replicas: 6, Votes: true, InSync: true, Report: &placement.Report{}})
	}
	return o
}

func troubled(leader record.MemberID, behind, damaged []record.MemberID) func(*broker.Overview) {
	return func(o *broker.Overview) {
		o.Count(broker.PartitionState{
			PartitionName: broker.PartitionName{Topic: "t"}, Leader: leader, Replicas: []record.MemberID{1, 2, 3}, Behind: behind, Damaged: damaged,
		})
	}
}

// findings change a cluster of three. Each has its level, and words that say what it is.
var findings = []struct {
	level  Level
	says   string
	change func(*broker.Overview)
}{
	{Bad, "no node leads the metadata", func(o *broker.Overview) { o.Controller = 0 }},
	{Warning, "no voter to spare: missing node 3", func(o *broker.Overview) { o.States[2].InSync = false }},
	{Warning, "its only voter", func(o *broker.Overview) { o.States[1].Votes, o.States[2].Votes = false, false }},
	{Warning, "node 2 is away", func(o *broker.Overview) { o.Members[1].Away = true }},
	{Warning, "node 2 is silent", func(o *broker.Overview) { o.States[1].Silent = placement.Quiet }},
	{Warning, "has not finished a write for 3s", func(o *broker.Overview) { o.States[1].Report.Stalled = 3 * time.Second }},
	{Warning, "do not reach each other", func(o *broker.Overview) { o.Cut = [2]record.MemberID{1, 2} }},
	{Warning, "cannot do without a single one", func(o *broker.Overview) { o.Fragile.Total = 1 }},
	{Warning, "1 topic with fewer replicas than before", func(o *broker.Overview) { o.Reduced.Total = 1 }},
	{Warning, "in one rack", func(o *broker.Overview) { o.OneRack.Total = 1 }},
	{Warning, "1 move without progress", func(o *broker.Overview) { o.StalledTotal = 1 }},
	{Warning, "node 3 cannot be spared", func(o *broker.Overview) { o.States[2].Critical = 1 }},
	{Warning, "do not keep up: t/0 (node 2)", troubled(1, []record.MemberID{2}, nil)},
	{Warning, "damaged replicas: t/0 (node 2)", troubled(1, nil, []record.MemberID{2})},
	{Bad, "without a whole replica: t/0", troubled(1, nil, []record.MemberID{1, 2, 3})},
	{Bad, "without a leader: t/0", troubled(0, nil, nil)},
	{Well, "moves only leaders", func(o *broker.Overview) { o.Balancer.Mode = broker.LeadersOnly }},
	{Well, "node 2 is drained", func(o *broker.Overview) { o.Members[1].State = broker.Draining }},
}

// Goal: each thing that is wrong has its level and is named; a cluster without any is well, and so is a single node. Method: one finding at
// a time.
func TestJudge(t *testing.T) {
	for _, nodes := range []int{1, 3, 5} {
		if checks := Judge(well(nodes)); Worst(checks) != Well {
			t.Errorf("%d nodes: %v", nodes, checks)
		}
	}
	for _, f := range findings {
		o := well(3)
		f.change(&o)
		if checks := Judge(o); Worst(checks) != f.level || !strings.Contains(fmt.Sprint(checks), f.says) {
			t.Errorf("%q: %v", f.says, checks)
		}
	}
}

// Goal: a cluster is well only if no node is needed. Method: seeded mixtures of findings; the control judges without the last check.
func TestWellMeansAnyNodeMayFail(t *testing.T) {
	controls := 0
	for seed := range uint64(500) {
		rng, o := rand.New(rand.NewPCG(seed, 2)), well(3)
		for range rng.IntN(3) {
			findings[rng.IntN(len(findings))].change(&o)
		}
		checks := Judge(o)
		needed := slices.ContainsFunc(o.Members, func(m *broker.Member) bool { return len(Needed(o, m.ID)) > 0 })
		if needed && Worst(checks) == Well {
			t.Fatalf("seed %d: %v", seed, checks)
		}
		if needed && Worst(slices.DeleteFunc(checks, func(c Check) bool { return c.Name == "reserve" })) == Well {
			controls++
		}
	}
	if controls == 0 {
		t.Error("the control passes")
	}
}
