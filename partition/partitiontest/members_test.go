package partitiontest

import (
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
)

// change asks for other replicas until the group has them.
func (c *Cluster) change(t *testing.T, wanted ...record.ReplicaID) {
	t.Helper()
	slices.Sort(wanted)
	c.mover.wanted = wanted
	reached, asking := false, false
	c.await(t, "the new replicas", func() bool {
		if l := c.leader(); l != nil && !asking {
			asking = true
			l.ask(func(req partition.ReqID) partition.Input {
				return partition.ChangeMembers{Req: req, Voters: wanted, Deadline: c.now.Add(time.Second)}
			}, func(r partition.Reply) { asking, reached = false, r.Err == nil })
		}
		return reached
	})
	c.mover.reached()
	c.await(t, "all to be even", func() bool { return c.mover.done() && c.converged() })
}

// Goal: a leader shows that its new voters need nobody else, also where they commit the last entry before its own disk has it and
// nothing follows. Method: a lone replica with a slow disk grows to three.
func TestSlowLeaderShowsSettledVoters(t *testing.T) {
	for s := range uint64(20) {
		c := scripted(t, Options{Seed: s, Replicas: 1})
		l := c.leader()
		l.slow = true
		c.change(t, l.id, c.join(), c.join())
		if !l.view.VotersSettled {
			t.Fatalf("seed %d: the voters %v are not shown as settled", s, l.view.Voters)
		}
	}
}

// Goal: a leader whose peers leave while it asks them whether it still leads goes on answering requests. Method: a new request
// after every response, so that one is in flight at each step of the change.
func TestQuestionsOutliveTheirPeers(t *testing.T) {
	for s := range uint64(20) {
		c := scripted(t, Options{Seed: s, Machine: true})
		l, answers := c.leader(), 0
		var ask func()
		ask = func() {
			l.ask(func(req partition.ReqID) partition.Input {
				return partition.Query{Req: req, Deadline: c.now.Add(time.Second)}
			}, func(r partition.Reply) {
				if r.Err != nil {
					t.Fatalf("seed %d: %v", s, r.Err)
				}
				answers++
				c.after(100*time.Microsecond, ask)
			})
		}
		ask()
		c.mover.wanted = []record.ReplicaID{l.id}
		l.ask(func(req partition.ReqID) partition.Input {
			return partition.ChangeMembers{Req: req, Voters: c.mover.wanted, Deadline: c.now.Add(time.Second)}
		}, func(partition.Reply) { c.mover.reached() })
		c.await(t, "the change", l.agreesAlone)
		before := answers
		c.await(t, "more answers", func() bool { return answers > before+10 })
	}
}

// agreesAlone reports whether a host knows that it is the only member.
func (h *host) agreesAlone() bool { return len(h.c.mover.members) == 1 && h.agrees() }

// Goal: a group grows from one replica to three and five, gives up four of them, its leader too, and goes on; what it
// holds stays. Method: change the replicas step by step with a value before each.
func TestGrowAndShrink(t *testing.T) {
	c := scripted(t, Options{Seed: 61, Replicas: 1})
	for i, size := range []int{3, 5, 3, 1, 3, 1} {
		c.fill(t, i, i+1)
		wanted := c.mover.members
		if size < len(wanted) { // the leader goes first
			wanted = nil
			for _, id := range c.mover.members {
				if id != c.leader().id && len(wanted) < size {
					wanted = append(wanted, id)
				}
			}
		}
		for len(wanted) < size {
			wanted = append(wanted, c.join())
		}
		c.change(t, wanted...)
		for _, id := range wanted {
			if got := len(c.host(id).readAll()); got != i+1 {
				t.Errorf("host %d of %d holds %d records, want %d", id, size, got, i+1)
			}
		}
	}
	for _, f := range c.history.failures {
		t.Error(f)
	}
}

// Goal: what nobody can join, or would stand still with two replicas, is rejected with a way out. Method: ask for it.
func TestRefusedMembers(t *testing.T) {
	c := scripted(t, Options{Seed: 63})
	for _, wanted := range [][]record.ReplicaID{{}, {1, 2}, {1, 2, 2}, {0, 1, 2}} {
		var got partition.Reply
		c.leader().ask(func(req partition.ReqID) partition.Input {
			return partition.ChangeMembers{Req: req, Voters: wanted}
		}, func(r partition.Reply) { got = r })
		if got.Err == nil {
			t.Errorf("%v was taken", wanted)
		}
	}
}

// Goal: a new replica never has a record whose deletion the group has given up. Method: a follower has no memory for
// compaction, so it holds a deleted record and its tombstone when the others have neither. It leads, and a new replica
// joins: it gets nothing before the leader has let go of both.
func TestNewReplicaOverTombstones(t *testing.T) {
	c := keyed(t, 67)
	l := c.leader()
	behind := c.hosts[int(l.id)%3]
	behind.idle = true
	c.put(t, "gone", 0)
	c.put(t, "stays", 1)
	c.put(t, "gone", -1)
	for i := range 40 {
		c.put(t, "k", i+2)
	}
	holds := func(h *host) bool {
		for _, s := range h.readAll() {
			if s.key == "gone" {
				return true
			}
		}
		return false
	}
	c.await(t, "the pass over the tombstone", func() bool { return !holds(l) })
	if !holds(behind) {
		t.Fatal("the follower has compacted its log")
	}
	c.await(t, "the other leader", func() bool {
		if c.leader() == l {
			l.step(partition.TransferLeader{To: behind.id})
		}
		return c.leader() == behind
	})
	fresh := c.join()
	wanted := []record.ReplicaID{l.id, behind.id, fresh}
	behind.step(partition.ChangeMembers{Req: 1 << 40, Voters: wanted})
	c.runUntil(5*time.Second, nil)
	if tail, _, err := c.host(fresh).store.Load(fresh); err != nil || tail.Last > 0 || c.leader() != behind {
		t.Errorf("the new replica has the log through %d: %v", tail.Last, err)
	}
	behind.idle = false
	c.change(t, wanted...)
	if holds(c.host(fresh)) {
		t.Error("the new replica holds what was deleted")
	}
}

// Goal: learners get the log and have no say, and change places with those who have. Method: a group of one with two
// learners, of which one is away while values are written; then the leader becomes a learner.
func TestLearners(t *testing.T) {
	c := scripted(t, Options{Seed: 71, Replicas: 1})
	c.fill(t, 0, 3)
	ask := func(voters, learners []record.ReplicaID) {
		t.Helper()
		reached, asking := false, false
		c.await(t, "the new replicas", func() bool {
			if l := c.leader(); l != nil && !asking {
				asking = true
				l.ask(func(req partition.ReqID) partition.Input {
					return partition.ChangeMembers{Req: req, Voters: voters, Learners: learners, Deadline: c.now.Add(time.Second)}
				}, func(r partition.Reply) { asking, reached = false, r.Err == nil })
			}
			return reached
		})
	}
	two, three := c.join(), c.join()
	ask([]record.ReplicaID{1}, []record.ReplicaID{two, three})
	c.net.isolated[two], c.net.isolated[three] = true, true
	c.fill(t, 3, 6)
	c.net.isolated[two], c.net.isolated[three] = false, false
	ask([]record.ReplicaID{two}, []record.ReplicaID{1, three})
	c.fill(t, 6, 9)
	if l := c.leader(); l.id != two {
		t.Errorf("host %d leads", l.id)
	}
	for _, h := range c.hosts {
		c.await(t, "its log", func() bool { return h.view.HighWatermark == 9 })
	}
	for _, f := range c.history.failures {
		t.Error(f)
	}
}

// Goal: a move to one replica ends, with all records, although the leader cannot read an entry that this replica lacks. Method:
// the replica that stays is cut off while records are written, one of them is damaged on the leader, and the move begins.
func TestDamagedLeaderLeavesThroughOutgoingVoter(t *testing.T) {
	const records = 20
	for s := range uint64(10) {
		c := scripted(t, Options{Seed: s})
		l := c.leader()
		stays := c.hosts[int(l.id)%3]
		c.net.isolated[stays.id] = true
		c.fill(t, 0, records)
		if l.sick = l.store.Disk().Damage([]byte("3....")) > 0; !l.sick {
			t.Fatal("nothing was damaged")
		}
		l.ask(func(req partition.ReqID) partition.Input {
			return partition.ChangeMembers{Req: req, Voters: []record.ReplicaID{stays.id}, Deadline: c.now.Add(time.Second)}
		}, func(partition.Reply) {})
		c.await(t, "the joint configuration", func() bool {
			_, outgoing, _ := l.replica.Members()
			return len(outgoing) > 0
		})
		c.net.isolated[stays.id] = false
		c.change(t, stays.id)
		if got := len(stays.readAll()); got != records {
			t.Errorf("seed %d: the remaining replica holds %d records, want %d", s, got, records)
		}
	}
}

// Goal: the only remaining replica leads again after a crash, although those that have left hold entries that it has lost. Method: the
// disks are slow, records arrive during the move, and it crashes as soon as the others know that they have left.
func TestFormerVotersElectShorterLog(t *testing.T) {
	for s := range uint64(40) {
		c := scripted(t, Options{Seed: s})
		l := c.leader()
		for _, h := range c.hosts {
			h.slow = true
		}
		c.mover.wanted = []record.ReplicaID{l.id}
		l.ask(func(req partition.ReqID) partition.Input {
			return partition.ChangeMembers{Req: req, Voters: c.mover.wanted, Deadline: c.now.Add(time.Minute)}
		}, func(partition.Reply) {})
		crashed := false
		var write func()
		write = func() {
			if !crashed {
				c.produce(t, l, -1, "v", time.Minute)
				c.after(5*time.Millisecond, write)
			}
		}
		write()
		c.await(t, "the end of the joint configuration", func() bool {
			return !slices.ContainsFunc(c.hosts, func(h *host) bool {
				if h.replica == nil { // it was dismissed
					return false
				}
				voters, outgoing, _ := h.replica.Members()
				return len(voters)+len(outgoing) > 1
			})
		})
		crashed, l.slow = true, false
		l.crash()
		c.await(t, "a leader", func() bool { return c.leader() == l })
	}
}
