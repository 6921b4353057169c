package partitiontest

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: replicas that answer are told to keep up all the time, also in a quiet log, and one that is cut off is not for long.
// Method: the view of the leader at every moment of three seconds, then until the cut shows.
func TestInSyncIsSteady(t *testing.T) {
	c := scripted(t, Options{Seed: 23})
	c.fill(t, 0, 5)
	c.await(t, "all to be in sync", func() bool { return c.converged() && len(c.leader().view.InSync) == 3 })
	l, end := c.leader(), c.now.Add(3*time.Second)
	c.await(t, "three seconds", func() bool {
		if n := len(l.view.InSync); l.view.Leader && n != 3 && !t.Failed() {
			t.Errorf("%d of 3 replicas keep up, and nothing has happened", n)
		}
		return c.now.After(end)
	})
	c.net.isolated[c.hosts[int(l.id)%3].id] = true
	cut := c.now
	c.await(t, "two in sync", func() bool { return len(l.view.InSync) == 2 })
	if took := c.now.Sub(cut); took > 3*time.Second {
		t.Errorf("a replica that is cut off counted as in sync for %v", took)
	}
}

// Goal: a follower that comes back is not in sync before it has what was written meanwhile, also where the leader has slept since.
// Method: a short burst of writes while it is cut off, a pause, and a slow way back.
func TestReturningFollowerIsBehind(t *testing.T) {
	c := quietCluster(t, Options{Seed: 24})
	l, f := c.leader(), c.followers()[0]
	c.write(t) // a period begins
	c.still(t, 300*time.Millisecond)
	c.net.isolated[f.id] = true
	l.node.step(liveness.Disconnected{Node: record.MemberID(f.id)})
	for range 3 {
		c.write(t)
		c.still(t, 150*time.Millisecond)
	}
	c.still(t, 5*time.Second)
	c.net.isolated[f.id], c.net.distance = false, 150*time.Millisecond
	l.node.step(liveness.Connected{Node: record.MemberID(f.id)})
	c.await(t, "three in sync", func() bool { return len(l.view.InSync) == 3 })
	if f.last < l.view.LastIndex() {
		t.Errorf("it is in sync with entry %d of %d", f.last, l.view.LastIndex())
	}
}
