//go:build integration

package real

import (
	"math/rand/v2"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/internal/writeload"
)

// startTrio starts three nodes as one cluster.
func startTrio(t *testing.T) *harness.Cluster {
	if testing.Short() {
		t.Skip("three processes, killed in turns")
	}
	return harness.StartCluster(t)
}

// Goal: a cluster of three loses nothing that was acknowledged when any of its nodes are killed, and continues with the other two
// meanwhile. Method: an idempotent producer and a member of a group; one node, two, and all three are killed in turns, and
// restarted on their directories; then everything is read back.
func TestKillMembersOfCluster(t *testing.T) {
	rng := rand.New(rand.NewPCG(13, uint64(*kills)))
	w := startTrio(t)
	createWith(t, w.Brokers(), 3)
	var acked journal
	group := newReading()
	leave := group.consume(t, w.Brokers(), "readers")
	for round := range max(3, *kills) {
		stop := load(t, w.Brokers(), round, &acked)
		acked.awaitMore(t, 200+rng.IntN(2000))
		victims := rng.Perm(3)[:round%3+1]
		for _, i := range victims {
			w.Servers[i].Kill()
		}
		if len(victims) == 1 {
			acked.awaitMore(t, 500) // by the others
		}
		w.Start(victims...)
		acked.awaitMore(t, 200)
		stop()
		if !writeload.CheckIsDue(round, *kills) {
			continue
		}
		if faults := check(t, w.Brokers(), &acked); len(faults) > 0 {
			t.Fatalf("round %d, nodes %v killed: %d faults, the first ones %v", round, victims, len(faults), faults[:min(5, len(faults))])
		}
	}
	harness.Await(t, limit, func() bool { return group.caughtUp(&acked) }, "the group to read everything")
	leave()
	if faults := group.missing(&acked); len(faults) > 0 {
		t.Errorf("the group: %d faults, the first ones %v", len(faults), faults[:min(5, len(faults))])
	}
	t.Logf("%d acknowledged records, all there", acked.len())
	w.Stop()
}
