package partition_test

import (
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

var throttledMove = partition.ChangeMembers{Req: 2, Voters: []record.ReplicaID{1, 2, 3, 4}, Rate: 1_000_000}

// beginMove returns a group that has copied its log of 16 MB to the learner 4 for one second.
func beginMove(t *testing.T) *trio {
	settings := partition.Settings{Class: state.ClassLong}
	c := newTrio(t, settings)
	for range 160 {
		a, _ := appendOf(t, 100_000)
		c.step(c.leader, a)
	}
	c.start(t, partition.Config{ID: 4, Join: true, Settings: settings})
	c.step(c.leader, throttledMove)
	c.expectRead(t, time.Second, 800_000, 1_400_000)
	return c
}

// expectRead lets time pass, and checks how many bytes were read from disk since the last call.
func (c *trio) expectRead(t *testing.T, d time.Duration, least, most int) {
	t.Helper()
	for end := c.now.Add(d); c.now.Before(end); {
		c.tick()
	}
	if c.read < least || c.read > most {
		t.Fatalf("%d bytes were read in %s, want %d to %d", c.read, d, least, most)
	}
	c.read = 0
}

// Goal: nothing is read for a removed learner, so the next move finds nothing in memory to send unthrottled. Method: cancel a move.
// raft asks for the learner's entries in the same Step that removes it.
func TestCancelledMoveReadsNothing(t *testing.T) {
	c := beginMove(t)
	c.step(c.leader, partition.ChangeMembers{Req: 3, Cancel: true})
	c.expectRead(t, time.Second, 0, 0)
	if _, _, learners := c.replicas[c.leader].Members(); len(learners) > 0 {
		t.Errorf("learners: %v", learners)
	}
}

// Goal: a move stays throttled across a leader change, and a learner catches up even if the new leader never gets a request.
// Method: transfer the leadership during a move, then repeat the request or leave it out.
func TestThrottleSurvivesLeaderChange(t *testing.T) {
	for _, repeated := range []bool{true, false} {
		c := beginMove(t)
		next := c.leader%3 + 1
		c.step(c.leader, partition.TransferLeader{To: next})
		c.expectRead(t, time.Second, 0, 200_000)
		if c.leader != next {
			t.Fatalf("replica %d leads, want %d", c.leader, next)
		}
		if repeated {
			c.step(c.leader, throttledMove)
			c.expectRead(t, time.Second, 800_000, 1_400_000)
		}
		c.expectRead(t, 15*time.Second, 8_000_000, 12_000_000)
		if voters, _, _ := c.replicas[c.leader].Members(); slices.Contains(voters, 4) != repeated {
			t.Errorf("voters %v; the request was repeated: %v", voters, repeated)
		}
	}
}
