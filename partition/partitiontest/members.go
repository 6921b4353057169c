package partitiontest

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/engine"
)

// maxHosts is how many hosts a run has at most, including those that have left.
const maxHosts = 40

// mover acts as the controller of a cluster: it knows the target replicas of the group, starts those that join, requests the
// change from the leader until it is made, and removes the leftover replicas. It also replaces lost replicas.
type mover struct {
	c       *Cluster
	members []record.ReplicaID       // as last confirmed
	wanted  []record.ReplicaID       // nil where nothing is to change
	starts  map[record.ReplicaID]int // how often each host has started, as the cluster knows it
}

func newMover(c *Cluster) *mover {
	m := &mover{c: c, starts: map[record.ReplicaID]int{}}
	for _, h := range c.hosts {
		m.members = append(m.members, h.id)
	}
	for _, h := range c.hosts {
		h.founders = m.members
	}
	if c.o.Move {
		c.after(c.between(0, 3*time.Second), m.tick)
		c.after(c.between(0, 5*time.Second), m.loseDisk)
	}
	return m
}

// done reports whether exactly the wanted replicas exist.
func (m *mover) done() bool {
	for _, h := range m.c.hosts {
		if slices.Contains(m.members, h.id) == h.out {
			return false
		}
	}
	return m.wanted == nil
}

// target is the wanted membership.
func (m *mover) target() []record.ReplicaID {
	if m.wanted != nil {
		return m.wanted
	}
	return m.members
}

// steady reports whether the group would survive the permanent loss of any one member.
func (m *mover) steady() bool {
	lost := slices.ContainsFunc(m.members, func(id record.ReplicaID) bool { return !m.c.host(id).whole() })
	return m.wanted == nil && !lost && len(m.members) >= 3
}

func (m *mover) tick() {
	m.c.after(m.c.between(50*time.Millisecond, time.Second), m.tick)
	over := m.c.now.Sub(m.c.start) > m.c.o.Chaos
	lost := slices.ContainsFunc(m.members, func(id record.ReplicaID) bool { return !m.c.host(id).whole() })
	if m.wanted == nil && (lost || !over && m.c.chance(0.12)) || m.wanted != nil && !over && m.c.chance(0.03) {
		m.choose(over)
	}
	if l := m.c.leader(); l != nil && m.wanted != nil {
		wanted := m.wanted
		l.ask(func(req partition.ReqID) partition.Input {
			return partition.ChangeMembers{Req: req, Voters: wanted, Deadline: m.c.now.Add(3 * time.Second)}
		}, func(r partition.Reply) {
			if r.Err == nil && slices.Equal(wanted, m.wanted) {
				m.reached()
			}
		})
	}
}

// whole reports whether a host has lost no data.
func (h *host) whole() bool { return !h.out && !h.sick && !h.ended }

// choose picks a target of one, three or five replicas, from existing and new ones. At the end of the run it only replaces lost
// replicas. A replica that was once to leave may have left, and never returns under its id.
func (m *mover) choose(over bool) {
	from := m.target()
	m.wanted = nil
	for _, id := range from {
		if m.c.host(id).whole() {
			m.wanted = append(m.wanted, id)
		}
	}
	size := []int{1, 3, 3, 3, 5}[m.c.rng.IntN(5)]
	over = over || len(m.c.hosts) > maxHosts-10
	if over {
		size = len(m.members)
	}
	m.c.rng.Shuffle(len(m.wanted), func(i, j int) { m.wanted[i], m.wanted[j] = m.wanted[j], m.wanted[i] })
	keep := min(len(m.wanted), size)
	if !over && m.c.chance(0.6) {
		keep = m.c.rng.IntN(keep + 1)
	}
	m.wanted = m.wanted[:keep]
	for len(m.wanted) < size {
		m.wanted = append(m.wanted, m.c.join())
	}
	slices.Sort(m.wanted)
	for _, id := range m.wanted {
		if m.c.o.Break == VoteJoining && m.c.host(id).founders == nil {
			m.c.host(id).founders = m.wanted
		}
	}
}

// reached removes the leftover replicas; most detect their removal by themselves, sooner or later.
func (m *mover) reached() {
	m.c.reached[fmt.Sprint("from-", len(m.members), "-to-", len(m.wanted))]++
	before := m.members
	m.members, m.wanted = m.wanted, nil
	for _, h := range m.c.hosts {
		if h.out || slices.Contains(m.members, h.id) {
			continue
		}
		after := m.c.between(0, time.Second)
		if slices.Contains(before, h.id) && m.c.chance(0.7) {
			after = 20 * time.Second
		}
		m.c.after(after, func() {
			if !h.out {
				h.leave()
			}
		})
	}
}

// join starts a host that is to get the log from the others.
func (c *Cluster) join() record.ReplicaID {
	h := newHost(c, record.ReplicaID(len(c.hosts)+1))
	c.hosts = append(c.hosts, h)
	h.begin()
	if c.o.Trim {
		c.after(c.between(0, time.Second), h.reclaim)
	}
	return h.id
}

func (c *Cluster) host(id record.ReplicaID) *host { return c.hosts[id-1] }

// loseDisk makes a member lose its disk, or come back with an older copy of it. A group survives that for one member at a time,
// and that member is not admitted again under its old id.
func (m *mover) loseDisk() {
	m.c.after(m.c.between(500*time.Millisecond, 4*time.Second), m.loseDisk)
	h := m.c.host(m.members[m.c.rng.IntN(len(m.members))])
	if !m.steady() || m.c.o.Damage || m.c.now.Sub(m.c.start) > m.c.o.Chaos {
		return
	}
	if m.c.chance(0.5) {
		m.c.reached["lost"]++
		h.begins(engine.NewMemoryDisk(), 0)
		return
	}
	m.restore(h, h.store.Disk().Copy(), h.starts)
}

// restore brings back a copy of a member's disk after a while. A copy made since the last start is indistinguishable from the
// original, so the member restarts first.
func (m *mover) restore(h *host, copied *engine.MemoryDisk, starts int) {
	m.c.after(m.c.between(time.Second, 4*time.Second), func() {
		switch {
		case !m.steady() || !slices.Contains(m.members, h.id):
		case h.starts > starts:
			m.c.reached["older-copy"]++
			h.begins(copied, starts)
		default:
			h.crash()
			m.restore(h, copied, starts)
		}
	})
}

// begins gives a host another disk and starts it there. The member detects a stale disk: it counts its starts on the disk, and
// the cluster knows the count.
func (h *host) begins(disk *engine.MemoryDisk, starts int) {
	h.leave()
	h.starts = starts
	known := h.starts+1 > h.c.mover.starts[h.id]
	if starts == 0 {
		known, h.founders = h.c.o.Break == FindAgain, h.c.mover.members
	} else if h.c.o.Break == IgnoreStart {
		known = true
	}
	if !known {
		return
	}
	var err error
	h.store, err = engine.OpenMemory(h.options(), disk)
	must(err == nil, "another disk does not open: %v", err)
	h.out = false
	h.begin()
}

// leave stops a host permanently.
func (h *host) leave() {
	h.c.note('l', uint64(h.id))
	h.up, h.out, h.replica, h.view, h.settling = false, true, nil, nil, false
	h.life++
}

// removed handles a replica that stopped because it is no longer a member.
func (h *host) removed() {
	h.c.reached["removed"]++
	if m := h.c.mover; slices.Contains(m.target(), h.id) {
		h.c.history.fail("P12", "host %d ends because it is no member of %v", h.id, m.target())
	}
	h.leave()
}

// dismiss notifies a replica that it was removed.
func (n *network) dismiss(from, to record.ReplicaID) {
	if n.lossy && n.c.chance(0.1) {
		return
	}
	n.c.after(n.c.between(200*time.Microsecond, 3*time.Millisecond), func() {
		if h := n.c.host(to); h.up && !n.isolated[from] && !n.isolated[to] && !n.oneWay[from] {
			n.c.reached["dismissed"]++
			h.step(partition.Dismissed{})
		}
	})
}

// dropTypes turns membership changes that hold nothing but their type into ordinary entries.
func (c *Cluster) dropTypes(m *raftpb.Message) {
	for i := range m.Entries {
		if e := &m.Entries[i]; c.o.Break == DropType && e.Type != raftpb.EntryNormal {
			var change raftpb.ConfChangeV2
			if err := change.Unmarshal(e.Data); err == nil && change.LeaveJoint() {
				e.Type, e.Data = raftpb.EntryNormal, nil
			}
		}
	}
}

// checkMembers: P12, in the end all replicas agree on the membership.
func (c *Cluster) checkMembers() {
	for _, id := range c.mover.members {
		if h := c.host(id); h.replica != nil && !h.sick && !h.agrees() {
			voters, outgoing, learners := h.replica.Members()
			c.history.fail("P12", "host %d knows the members %v, outgoing %v, learners %v, the group has %v",
				id, voters, outgoing, learners, c.mover.members)
		}
	}
}

// agrees reports whether a host knows the current membership.
func (h *host) agrees() bool {
	voters, outgoing, learners := h.replica.Members()
	return slices.Equal(voters, h.c.mover.members) && len(learners)+len(outgoing) == 0
}

// endsWith stops a host permanently if the error requires that.
func (h *host) endsWith(err error) bool {
	if errors.Is(err, partition.ErrRemoved) {
		h.removed()
		return true
	}
	return h.end(err)
}
