package partitiontest

import (
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
)

// node is the failure detector of one process of a host. It outlives restarts of the replica.
type node struct {
	h        *host
	monitor  *liveness.Monitor
	contacts liveness.Contacts
}

// startNode begins a process: it connects with all that run.
func (h *host) startNode() {
	h.node = &node{h: h, monitor: liveness.New(record.MemberID(h.id), h.c.seq<<20)}
	h.node.after(h.c.between(0, liveness.Interval), h.node.tick)
	for _, other := range h.c.hosts {
		if other != h && other.up {
			h.node.step(liveness.Connected{Node: record.MemberID(other.id)})
			other.node.step(liveness.Connected{Node: record.MemberID(h.id)})
		}
	}
}

// after schedules run in this process. Heartbeats never end, so they do not count as steps.
func (n *node) after(d time.Duration, run func()) {
	n.h.c.after(d, func() {
		n.h.c.steps--
		if n.h.up && n.h.node == n {
			run()
		}
	})
}

func (n *node) tick() {
	n.after(liveness.Interval, n.tick)
	n.step(liveness.Tick{})
}

func (n *node) contact(id record.ReplicaID) liveness.Contact {
	return n.contacts.Of(record.MemberID(id))
}

func (n *node) step(in liveness.Input) {
	eff := n.monitor.Step(in)
	if eff.Contacts != nil {
		n.contacts = eff.Contacts
		n.tell(partition.ContactsChanged{})
	}
	for _, e := range eff.Ended {
		n.h.c.reached["peer-ended"]++
		n.tell(partition.PeerEnded(e))
	}
	for _, beat := range eff.Send {
		n.send(beat)
	}
	for _, id := range eff.Permit {
		if id == n.h.id {
			n.tell(partition.Permitted{})
		}
	}
}

// tell puts an input into the mailbox of the replica's current incarnation.
func (n *node) tell(in partition.Input) {
	n.h.live(n.h.c.between(0, time.Millisecond), func() { n.h.step(in) })
}

func (n *node) send(beat liveness.Heartbeat) {
	c := n.h.c
	if int(min(beat.From, beat.To)) <= c.o.Older { // an older build neither sends nor reads them
		return
	}
	for _, d := range c.net.delays() {
		c.after(d, func() {
			c.steps--
			if to := c.hosts[beat.To-1]; to.up && c.net.passes(uint64(beat.From), uint64(beat.To)) {
				to.node.step(beat)
			}
		})
	}
}

// showView replaces the view of the replica, and has the node notify its peers of what ended with the previous view.
func (h *host) showView(v *segment.View) {
	if e, ok := liveness.EndedBetween(record.TopicPartition{}, h.view, v); ok && h.c.o.Break != HideEnd {
		h.node.step(e)
	}
	before := h.view
	if h.view = v; v != nil {
		h.c.tiering.sawView(h, before, v)
	}
}

func (n *node) permit(id record.ReplicaID, e partition.PermitEffect) {
	switch e {
	case partition.WantPermit:
		n.step(liveness.Want{Replica: id})
	case partition.ReleasePermit:
		n.step(liveness.Release{Replica: id})
	}
}

// crowd lets replicas of other groups hold all permits for a while.
func (n *node) crowd(long time.Duration) {
	all := func(e partition.PermitEffect) {
		for id := range record.ReplicaID(liveness.Permits) {
			n.permit(maxHosts+1+id, e)
		}
	}
	all(partition.WantPermit)
	n.after(long, func() { all(partition.ReleasePermit) })
}

// stopReplica ends the replica while its node goes on.
func (h *host) stopReplica() {
	h.showView(nil)
	h.replica = nil
	h.life++
}

// checkRest: P14, a group that has nothing to do falls silent, and its timers stop. Retention and compaction have timers of their own.
func (c *Cluster) checkRest() {
	if c.o.Older > 0 && c.o.Break != RestWithOlder || c.o.Trim || c.o.Compact || c.o.Erase || c.o.Machine || c.o.Damage || c.o.Move ||
		c.o.Tier {
		return
	}
	c.runUntil(5*time.Second, nil)
	messages, ticks := c.reached["message"], c.reached["tick"]
	c.runUntil(5*time.Second, nil)
	messages, ticks = c.reached["message"]-messages, c.reached["tick"]-ticks
	if messages+ticks > 0 {
		c.history.fail("P14", "%d messages and %d ticks in five idle seconds: %s", messages, ticks, c.state())
	}
	c.reached["rested"]++
}
