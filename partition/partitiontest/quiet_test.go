package partitiontest

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
)

// still lets virtual time pass, and returns how many messages and ticks the replicas had meanwhile.
func (c *Cluster) still(t *testing.T, long time.Duration) int {
	t.Helper()
	before := c.reached["message"] + c.reached["tick"]
	c.runUntil(long, nil)
	return c.reached["message"] + c.reached["tick"] - before
}

// quietCluster has a log of some records, and nothing has happened for a while.
func quietCluster(t *testing.T, o Options) *Cluster {
	c := scripted(t, o)
	c.fill(t, 0, 5)
	c.await(t, "all to have everything", c.converged)
	c.still(t, 5*time.Second)
	return c
}

// within waits for a fact that has to come in a virtual time.
func (c *Cluster) within(t *testing.T, limit time.Duration, what string, fact func() bool) {
	t.Helper()
	if !c.runUntil(limit, fact) {
		t.Fatalf("%s did not come within %v: %s", what, limit, c.state())
	}
}

func (c *Cluster) write(t *testing.T) {
	t.Helper()
	got := c.produce(t, c.leader(), -1, "more", time.Minute)
	c.within(t, 100*time.Millisecond, "the answer", func() bool { return got.Req != 0 })
	if got.Err != nil {
		t.Fatal(got.Err)
	}
}

func (c *Cluster) followers() []*host {
	return slices.DeleteFunc(slices.Clone(c.hosts), func(h *host) bool { return h == c.leader() })
}

func (c *Cluster) expectSilence(t *testing.T) {
	t.Helper()
	c.still(t, 5*time.Second)
	if n := c.still(t, time.Minute); n > 0 {
		t.Errorf("%d messages and ticks in an idle minute: %s", n, c.state())
	}
}

// Goal: a group in which nothing is written costs no tick and no message, and takes the next record as fast as any. Method: count them
// for a minute before and after a write.
func TestQuietGroup(t *testing.T) {
	c := quietCluster(t, Options{Seed: 31})
	c.expectSilence(t)
	c.write(t)
	c.within(t, 300*time.Millisecond, "the commit index at all followers", c.converged)
	c.expectSilence(t)
}

// Goal: during a rolling upgrade a quiet group says little, whichever build leads. Method: count for ten seconds in which a busy group
// has 700 messages and ticks.
func TestQuietGroupWithOlderBuilds(t *testing.T) {
	for older := 1; older <= 3; older++ {
		c := quietCluster(t, Options{Seed: 31, Older: older})
		for _, to := range c.hosts {
			c.leader().step(partition.TransferLeader{To: to.id})
			c.await(t, "the transfer", func() bool { return c.leader() == to })
			c.still(t, 5*time.Second)
			if n := c.still(t, 10*time.Second); n == 0 || n > 60 || c.leader() != to {
				t.Errorf("%d older, host %d was to lead: %d messages and ticks: %s", older, to.id, n, c.state())
			}
			c.write(t)
		}
	}
}

// Goal: a quiet group replaces a leader that it has lost, and that one stops serving. Method: at many moments between two heartbeats, cut
// its way out, in or both, and tell nobody. The two that are left fall silent, and so do all three in the end.
func TestQuietLeaderVanishes(t *testing.T) {
	for seed := uint64(1); seed <= 24; seed++ {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			c := quietCluster(t, Options{Seed: seed, Older: 3 * int(seed/19)})
			c.still(t, time.Duration(seed)*30*time.Millisecond)
			l, limit := c.leader(), 2500*time.Millisecond
			cut := []*bool{&c.net.isolated[l.id], &c.net.oneWay[l.id], &c.net.deaf[l.id]}[seed%3]
			if *cut = true; c.o.Older > 0 {
				limit = 6 * time.Second
			}
			c.within(t, limit, "another leader, and the end of the old one", func() bool { return !l.view.Leader && c.leader() != nil })
			if c.write(t); c.o.Older == 0 {
				c.expectSilence(t)
			}
			*cut = false
			c.await(t, "all to have everything", c.converged)
			if c.o.Older == 0 {
				c.expectSilence(t)
			}
		})
	}
}

// Goal: a node that sends heartbeats loses a partition whose replica has stopped. Method: stop the leader's replica alone. The control
// is a node that does not tell.
func TestStoppedLeaderOnLiveNode(t *testing.T) {
	for _, b := range []Break{Intact, HideEnd} {
		c := quietCluster(t, Options{Seed: 5, Break: b})
		c.leader().stopReplica()
		if led := c.runUntil(time.Second, func() bool { return c.leader() != nil }); led != (b == Intact) {
			t.Errorf("break %d: %s", b, c.state())
		}
	}
}

// Goal: a leader notices followers that have stopped on nodes that live, and takes them back. Method: stop one, then the other, then
// start both.
func TestStoppedFollowersOnLiveNodes(t *testing.T) {
	c := quietCluster(t, Options{Seed: 6})
	l, others := c.leader(), c.followers()
	others[0].stopReplica()
	c.within(t, time.Second, "one less in sync", func() bool { return len(l.view.InSync) == 2 })
	if n := c.still(t, time.Minute); n > 100 || c.leader() != l {
		t.Errorf("%d messages and ticks in a minute: %s", n, c.state())
	}
	others[1].stopReplica()
	c.within(t, 3*time.Second, "the end of the leader", func() bool { return !l.view.Leader })
	others[0].beginLife()
	others[1].beginLife()
	c.within(t, 5*time.Second, "three in sync", func() bool { return c.leader() != nil && len(c.leader().view.InSync) == 3 })
	c.expectSilence(t)
}

// Goal: a link that is cut between the leader and one follower costs no leader. Method: cut each direction for a minute, and write.
func TestCutBetweenLeaderAndFollower(t *testing.T) {
	c := quietCluster(t, Options{Seed: 8})
	l, f, epoch := c.leader(), c.followers()[0], c.leader().view.Epoch
	for _, cut := range [][2]uint64{{uint64(l.id), uint64(f.id)}, {uint64(f.id), uint64(l.id)}} {
		c.net.cut = cut
		c.still(t, time.Minute)
		if c.write(t); len(l.view.InSync) != 2 {
			t.Errorf("in sync: %v", l.view.InSync)
		}
		c.net.cut = [2]uint64{}
		c.within(t, time.Second, "three in sync", func() bool { return c.converged() && len(l.view.InSync) == 3 })
		c.expectSilence(t)
	}
	if c.leader() != l || l.view.Epoch != epoch {
		t.Errorf("the leader has changed: %s", c.state())
	}
}

// Goal: a leader stays one while its followers answer late. Method: raft's messages take five seconds each way, as in long mailboxes,
// while those of the nodes do not. The control is a build without heartbeats between nodes.
func TestLeaderStaysUnderOverload(t *testing.T) {
	for _, older := range []int{0, 3} {
		c := quietCluster(t, Options{Seed: 9, Older: older})
		l := c.leader()
		epoch, got := l.view.Epoch, &partition.Reply{}
		c.net.backlog = 5 * time.Second
		for range 20 {
			got = c.produce(t, l, -1, "late", time.Minute)
			c.still(t, time.Second)
		}
		c.still(t, 15*time.Second)
		if stayed := l.view.Ready && l.view.Epoch == epoch && got.Req != 0 && got.Err == nil; stayed != (older == 0) {
			t.Errorf("%d older: %+v: %s", older, got, c.state())
		}
	}
}

// Goal: what a leader has read for a follower leaves its memory when that one has it, or is gone. Method: a follower misses more than the
// leader keeps, comes back, and is cut off again in the middle of its catch-up.
func TestCatchUpEnds(t *testing.T) {
	c := quietCluster(t, Options{Seed: 13})
	l, f := c.leader(), c.followers()[0]
	c.net.isolated[f.id] = true
	c.fill(t, 5, 200)
	c.still(t, 5*time.Second)
	c.net.isolated[f.id] = false
	c.await(t, "a read for the follower", l.replica.CatchesUp)
	c.net.isolated[f.id] = true
	c.within(t, 3*time.Second, "the end of the catch-up", func() bool { return !l.replica.CatchesUp() })
	c.net.isolated[f.id] = false
	c.await(t, "all to have everything", c.converged)
	if l.replica.CatchesUp() {
		t.Error("the leader still holds what it has read")
	}
}

// Goal: nobody campaigns without a permit, and it does so at once with one. Method: other groups hold all permits while the leader goes.
func TestCampaignWaitsForPermit(t *testing.T) {
	c := quietCluster(t, Options{Seed: 10})
	c.net.isolated[c.leader().id] = true
	l := c.leader()
	for _, h := range c.followers() {
		h.node.crowd(4 * time.Second)
	}
	before := c.reached["message"]
	if c.still(t, 3900*time.Millisecond); c.reached["message"] > before || c.leader() != nil {
		t.Errorf("%d messages: %s", c.reached["message"]-before, c.state())
	}
	c.within(t, time.Second, "another leader", func() bool { return c.leader() != nil && c.leader() != l })
}

// Goal: a commit index travels by itself only to a follower at which a reader waits. Method: count the messages of a write without and
// with a reader, which must hear of the record before the next tick.
func TestCommitIndexGoesWhereItIsRead(t *testing.T) {
	c := quietCluster(t, Options{Seed: 12})
	f := c.followers()[0]
	messages := func() int {
		c.still(t, time.Second-time.Duration(c.now.UnixNano())%time.Second) // a tick is as far as it can be
		before := c.reached["message"]
		c.write(t)
		c.still(t, 30*time.Millisecond)
		return c.reached["message"] - before
	}
	watch := func() (woken *bool) {
		woken = new(bool)
		f.ask(func(req partition.ReqID) partition.Input {
			return partition.Watch{Req: req, From: f.view.HighWatermark, MinBytes: 1, Near: true, Deadline: c.now.Add(time.Minute)}
		}, func(partition.Reply) { *woken = true })
		return woken
	}
	if n := messages(); n != 4 || f.view.HighWatermark == c.leader().view.HighWatermark {
		t.Errorf("%d messages for a write that nobody reads: %s", n, c.state())
	}
	late := watch()
	c.within(t, 20*time.Millisecond, "the record for a reader that came late", func() bool { return *late })
	c.still(t, 10*time.Second)
	woken := watch()
	if n := messages(); n != 6 || !*woken {
		t.Errorf("%d messages for a write with a reader, which was woken: %v", n, *woken)
	}
}
