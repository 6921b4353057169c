//go:build integration

package real

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/stateful"
)

// Goal: the tasks of a process that is killed, frozen beyond its lease or stopped continue elsewhere and say why; no acknowledged
// input is lost or counted twice, none that was committed is done again, and the rows of every task and standby are the replay of
// the changelogs. Method: three programs under load; after each move the disks of all are read while they stand still. The
// control takes everything as written after the last commit.
func TestTasksMoveUnderFaults(t *testing.T) {
	onlyLong(t)
	blows := []struct {
		hit func(*harness.Server)
		why placement.Reason
	}{
		{(*harness.Server).Kill, placement.HostDown},
		{(*harness.Server).Pause, placement.LeaseOver},
		{(*harness.Server).Stop, placement.HostLeft},
	}
	w, l := stateful.StartCluster(t), stateful.NewLedger()
	for round := range max(len(blows), *kills/6) {
		i, blow := (round+round/3)%3, blows[round%3]
		victim, witness := w.Servers[i], w.Servers[(i+1)%3]
		moves := func() int { return strings.Count(witness.Log()+w.Servers[(i+2)%3].Log(), string(blow.why)) }
		stateful.AwaitShared(t, witness, 3)
		stop, before := l.Feed(t, witness.Kafka(), round), moves()
		l.AwaitMore(t, 400)
		checkpoint := stateful.TakeCheckpoint(t, witness.Kafka())
		blow.hit(victim)
		stateful.AwaitShared(t, witness, 2)
		harness.Await(t, limit, func() bool { return moves() > before }, "a log to say %q", blow.why)
		left := stateful.Left(t, w.Dirs[i])
		if victim.Running() {
			victim.Resume()
		} else {
			w.Start(i)
		}
		l.AwaitMore(t, 400)
		stop()
		l.AwaitCounted(t, witness.Kafka())
		if faults := checkpoint.Redone(t, witness.Kafka()); len(faults) > 0 {
			t.Fatalf("%s: %d orders, the first: %v", blow.why, len(faults), faults[0])
		}
		if control := (stateful.Checkpoint{Committed: checkpoint.Committed}); round == 1 && len(control.Redone(t, witness.Kafka())) == 0 {
			t.Fatal("the control passes")
		}
		for n, s := range w.Servers {
			s.Pause()
			left = append(left, stateful.Left(t, w.Dirs[n])...)
			s.Resume()
		}
		if faults := stateful.Compare(left, stateful.Changelogs(t, witness.Kafka()), false); len(faults) > 0 || len(left) == 0 {
			t.Fatalf("%s: %d faults in %d databases, the first ones %v", blow.why, len(faults), len(left), faults[:min(5, len(faults))])
		}
		t.Logf("%s: %d orders acknowledged, all counted once", blow.why, l.Acked())
	}
}
