package partitiontest

import (
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a replica that asks for votes again and again and never stands does not keep others from it, as one did that had left a joint
// membership. Method: the leader is cut off, and only its requests for pre-votes come through, at each tick.
func TestPreVotesDoNotStarveElection(t *testing.T) {
	c := quietCluster(t, Options{Seed: 2})
	old, others := c.leader(), c.followers()
	c.net.isolated[old.id] = true
	term := uint64(old.view.Epoch)
	var ask func()
	ask = func() {
		for _, h := range others {
			h.receive(raftpb.Message{Type: raftpb.MsgPreVote, From: uint64(old.id), To: uint64(h.id), Term: term + 1, LogTerm: term, Index: 1000})
		}
		c.after(100*time.Millisecond, ask)
	}
	ask()
	c.within(t, 3*time.Second, "another leader", func() bool { return c.leader() != nil && c.leader() != old })
}

// Goal: followers that ask for votes at the same ticks get a leader all the same. Method: they hear one tick apart that the old one
// is gone, in either order, and are so far apart that each has voted for itself before it hears of the other.
func TestHeirsInStep(t *testing.T) {
	for first := range 2 {
		c := quietCluster(t, Options{Seed: 1})
		old, began := c.leader(), c.now
		c.net.isolated[old.id], c.net.distance = true, 30*time.Millisecond
		for n := range 2 {
			heir := c.hosts[(int(old.id)+(first+n)%2)%3]
			c.after(time.Duration(n)*100*time.Millisecond, func() { heir.node.step(liveness.Disconnected{Node: record.MemberID(old.id)}) })
		}
		c.await(t, "another leader", func() bool { return c.leader() != nil && c.leader() != old })
		if took := c.now.Sub(began); took > 5*time.Second {
			t.Errorf("another leader came after %v", took)
		}
	}
}
