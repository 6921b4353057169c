package partitiontest

import (
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/proto/record"
)

// network carries messages between replicas: it may lose, repeat, delay and so reorder them, and cut hosts
// off.
type network struct {
	c        *Cluster
	lossy    bool
	distance time.Duration      // that every message takes at least
	backlog  time.Duration      // that those of raft wait in a mailbox
	isolated [maxHosts + 1]bool // by replica id: nothing goes in or out
	oneWay   [maxHosts + 1]bool // nothing goes out, but everything in
	deaf     [maxHosts + 1]bool // nothing goes in, but everything out
	cut      [2]uint64          // nothing goes from the first to the second
}

func (n *network) send(m raftpb.Message) {
	n.c.reached["message"]++
	if m.Type == raftpb.MsgHeartbeat && string(m.Context) == "quiet" {
		n.c.reached["sign"]++
	}
	b, err := m.Marshal()
	must(err == nil, "marshal: %v", err)
	for _, d := range n.delays() {
		n.c.after(n.backlog+d, func() { n.deliver(b) })
	}
}

// delays has the time on the way of each copy of a message.
func (n *network) delays() []time.Duration {
	copies := 1
	if n.lossy {
		switch {
		case n.c.chance(0.08):
			copies = 0
		case n.c.chance(0.05):
			copies = 2
		}
	}
	all := make([]time.Duration, copies)
	for i := range all {
		all[i] = n.distance + n.c.between(200*time.Microsecond, 3*time.Millisecond)
		if n.lossy && n.c.chance(0.05) {
			all[i] = n.distance + n.c.between(10*time.Millisecond, 800*time.Millisecond)
		}
	}
	return all
}

func (n *network) passes(from, to uint64) bool {
	return !n.isolated[from] && !n.isolated[to] && !n.oneWay[from] && !n.deaf[to] && n.cut != [2]uint64{from, to}
}

// deliver unpacks a copy of its own: two replicas never share bytes.
func (n *network) deliver(b []byte) {
	var m raftpb.Message
	err := m.Unmarshal(b)
	must(err == nil, "unmarshal: %v", err)
	if !n.passes(m.From, m.To) {
		return
	}
	n.c.hosts[m.To-1].receive(m)
}

// tellGone lets some hosts notice that the connection to another is broken.
func (c *Cluster) tellGone(id record.ReplicaID) {
	for _, h := range c.hosts {
		if h.id != id && h.up && c.chance(0.7) {
			h.live(c.between(200*time.Microsecond, 20*time.Millisecond), func() {
				if !c.host(id).up {
					h.node.step(liveness.Disconnected{Node: record.MemberID(id)})
				}
			})
		}
	}
}

// hunt cuts a new leader off before anybody hears of it, and crashes the others.
func (c *Cluster) hunt(l *host) {
	if c.now.Sub(c.start) > c.o.Chaos {
		return
	}
	c.net.isolated[l.id] = true
	c.after(c.between(2*time.Second, 5*time.Second), func() { c.net.isolated[l.id] = false })
	for _, h := range c.hosts {
		if h != l {
			h.crash()
		}
	}
}

// scheduleFaults spreads faults over the time of chaos.
func (c *Cluster) scheduleFaults() {
	c.net.lossy = c.chance(0.7)
	for at := time.Duration(0); at < c.o.Chaos; at += c.between(200*time.Millisecond, 2*time.Second) {
		c.after(at, c.someFault)
	}
}

func (c *Cluster) someFault() {
	h := c.hosts[c.rng.IntN(len(c.hosts))]
	if l := c.leader(); l != nil && c.chance(0.5) {
		h = l // faults of the leader are the interesting ones
	}
	c.note('f', uint64(h.id))
	back := c.between(300*time.Millisecond, 4*time.Second)
	switch c.rng.IntN(14) {
	case 0, 1:
		h.crash()
	case 2:
		for _, o := range c.hosts {
			if c.chance(0.7) {
				o.crash()
			}
		}
	case 3:
		h.restart()
	case 4:
		c.net.isolated[h.id] = true
		c.after(back, func() { c.net.isolated[h.id] = false })
	case 5:
		c.net.oneWay[h.id] = true
		c.after(back, func() { c.net.oneWay[h.id] = false })
	case 6:
		h.full = true
		c.after(back/2, func() { h.full = false })
	case 7:
		h.broken = true
	case 8:
		h.slow = true
		c.after(back, func() { h.slow = false })
	case 9:
		if l := c.leader(); l != nil {
			c.reached["transfer"]++
			l.step(partition.TransferLeader{To: record.ReplicaID(c.rng.IntN(len(c.hosts) + 1))})
		}
	default:
		c.livenessFault(h, back)
	}
}

// livenessFault is one that the heartbeats between nodes could hide or cause.
func (c *Cluster) livenessFault(h *host, back time.Duration) {
	switch c.rng.IntN(4) {
	case 0:
		c.net.deaf[h.id] = true
		c.after(back, func() { c.net.deaf[h.id] = false })
	case 1:
		c.net.cut = [2]uint64{uint64(h.id), uint64(1 + c.rng.IntN(len(c.hosts)))}
		c.after(back, func() { c.net.cut = [2]uint64{} })
	case 2:
		if h.up {
			c.reached["replica-stopped"]++
			h.stopReplica()
			h.live(back, h.beginLife)
		}
	case 3:
		if h.up {
			h.node.crowd(back)
		}
	}
}

// heal ends all faults.
func (c *Cluster) heal() {
	c.net = network{c: c}
	for i := range (len(c.hosts) + 1) / 2 {
		c.net.isolated[i+1] = c.o.Break == NeverHeal
	}
	for _, h := range c.hosts {
		h.slow, h.full, h.broken = false, false, false
	}
}
