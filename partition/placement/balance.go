package placement

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// PlanBalance plans the next moves and leader transfers, by priority: damaged replicas, those of nodes that are lost or leave,
// racks, full disks, replica counts, bytes, leaders. A lower priority copies nothing while a higher one has work.
//
// Moves under way count as done, and each planned move lowers a measure of imbalance without raising one of higher priority.
// Balancing therefore terminates.
func PlanBalance(t *Table, o Observed) Plan {
	b := newBalance(t, o)
	mode := t.Balancer.Mode
	if o.DryRun {
		mode = Balancing
	}
	b.renew()
	if !o.Upgrading {
		b.cancelStuck()
		b.evacuate(mode)
	}
	b.plan.Waiting = b.unsteady()
	if mode == Paused {
		b.plan.Waiting = "it is paused"
	}
	if mode == Balancing && !o.Upgrading && b.whole() {
		steps := []func(){b.spreadRacks, b.relieveDisks}
		if b.plan.Waiting == "" || o.DryRun {
			steps = append(steps, b.evenCounts, b.evenBytes)
		}
		for _, step := range steps {
			if !b.busy || o.DryRun {
				step()
			}
		}
		if !b.busy {
			b.blockCounts()
		}
	}
	if b.plan.Waiting == "" || o.DryRun {
		b.evenLeaders()
	}
	b.finish()
	return b.plan
}

// balance is a plan under construction.
type balance struct {
	*forecast
	parts []*part // ascending by topic and partition
	plan  Plan
	busy  bool // a priority has work, planned or waiting for a slot
}

// forecast is the state of the nodes after all moves have completed.
type forecast struct {
	t       *Table
	o       Observed
	targets []record.MemberID // nodes that may get replicas, ascending
	count   map[record.MemberID]int
	bytes   map[record.MemberID]int64
	coming  map[record.MemberID]int64 // bytes being copied to each node
	going   map[record.MemberID]int64 // bytes that each node will give up
	in, out map[record.MemberID]int   // copies under way
}

// part is a partition after all moves have completed.
type part struct {
	Partition
	tp      record.TopicPartition
	members []record.MemberID       // preferred leader first
	inTopic map[record.MemberID]int // replicas of its topic; shared
	leader  record.MemberID
	inSync  []record.MemberID
	size    int64
	move    Planned // has a reason once something is planned
}

func newBalance(t *Table, o Observed) *balance {
	c := &forecast{
		t: t, o: o, count: map[record.MemberID]int{}, bytes: map[record.MemberID]int64{}, coming: map[record.MemberID]int64{},
		going: map[record.MemberID]int64{}, in: map[record.MemberID]int{}, out: map[record.MemberID]int{},
	}
	for _, m := range present(t) {
		if n, heard := o.Nodes[m]; heard && n.Sound() && t.Members[m].State == StateActive {
			c.targets = append(c.targets, m)
		}
	}
	b := &balance{forecast: c}
	for _, topic := range t.TopicsByName() {
		inTopic := map[record.MemberID]int{}
		for n, is := range topic.Partitions {
			tp := record.TopicPartition{Topic: topic.ID, Partition: record.Partition(n)}
			p := &part{Partition: is, tp: tp, members: MembersOf(is.Wished()), inTopic: inTopic, size: o.Size(tp)}
			p.leader, p.inSync = o.Leader(tp)
			c.add(p)
			b.parts = append(b.parts, p)
		}
	}
	return b
}

// add counts a partition into the forecast.
func (c *forecast) add(p *part) {
	for _, m := range p.members {
		c.count[m]++
		p.inTopic[m]++
		c.bytes[m] += p.size
	}
	for _, r := range p.Incoming() {
		c.coming[r.Member] += p.size
		if !c.t.Members[r.Member].Away && p.leader != 0 { // a stalled copy takes no slot
			c.in[r.Member]++
			c.out[p.leader]++
		}
	}
	for _, r := range p.Replicas {
		if !slices.Contains(p.Wished(), r) {
			c.going[r.Member] += p.size
		}
	}
}

// Incoming lists the new replicas, which are still copying the log.
func (p Partition) Incoming() (all []Replica) {
	for _, r := range p.Next {
		if !slices.Contains(p.Replicas, r) {
			all = append(all, r)
		}
	}
	return all
}

// lost reports whether a node has been away for so long that its replicas are replaced.
func (c *forecast) lost(m record.MemberID) bool { return c.o.Absent[m] >= c.t.Balancer.Patience() }

// whole reports whether no node is leaving, and no node with replicas is expected back.
func (c *forecast) whole() bool {
	for m, is := range c.t.Members {
		if is.State == StateLeaving && !is.Away || is.Away && c.count[m] > 0 && !c.lost(m) {
			return false
		}
	}
	return true
}

// unsteady returns why the cluster must not be rebalanced now, or "".
func (c *forecast) unsteady() string {
	if c.o.Upgrading {
		return "the nodes run different builds"
	}
	for _, m := range c.t.MembersByID() {
		switch {
		case m.Away && (c.count[m.ID] == 0 || c.lost(m.ID)):
		case m.Away:
			return fmt.Sprintf("node %d is away", m.ID)
		case m.State != StateActive:
			return fmt.Sprintf("node %d is %s", m.ID, m.State)
		case c.o.Steady[m.ID] < Steady:
			return fmt.Sprintf("node %d has not been sound for %d s yet", m.ID, Steady/time.Second)
		}
	}
	if from, to, cut := c.o.Nodes.Cut(c.t); cut {
		return fmt.Sprintf("nodes %d and %d do not reach each other", from, to)
	}
	return ""
}

// free reports whether a copy of a partition to a node can begin now.
func (c *forecast) free(p *part, to record.MemberID) bool {
	return c.o.DryRun || c.in[to] < Slots && c.out[p.leader] < Slots
}

// substitute plans to move a replica to another node, or records that it has to wait for a slot.
func (b *balance) substitute(p *part, from, to record.MemberID, reason string) {
	b.busy = true
	if !b.free(p, to) {
		return
	}
	p.members[slices.Index(p.members, from)] = to
	b.count[from], p.inTopic[from], b.bytes[from] = b.count[from]-1, p.inTopic[from]-1, b.bytes[from]-p.size
	b.count[to], p.inTopic[to], b.bytes[to] = b.count[to]+1, p.inTopic[to]+1, b.bytes[to]+p.size
	b.going[from] += p.size
	b.copies(p, to, reason)
}

// copies counts a new copy of a partition.
func (b *balance) copies(p *part, to record.MemberID, reason string) {
	b.coming[to] += p.size
	b.in[to]++
	b.out[p.leader]++
	p.move.Bytes += p.size
	p.because(reason)
}

func (p *part) because(reason string) {
	if p.move.Reason == "" {
		p.move.Reason = reason
	}
}

func (b *balance) block(p *part, m record.MemberID, reason, format string, args ...any) {
	b.plan.Blocked = append(b.plan.Blocked, Blocked{Partition: p.tp, Member: m, Reason: reason, Why: fmt.Sprintf(format, args...)})
}

// finish turns the changed partitions into moves, and lists the partitions that their preferred leader could take over.
func (b *balance) finish() {
	for _, p := range b.parts {
		m := p.move
		if m.Reason == ForLeaders && slices.Equal(p.members, MembersOf(p.Wished())) {
			m.Reason = "" // two steps have undone each other
		}
		if m.Reason != "" {
			m.Topic, m.Partition, m.Members = p.tp.Topic, p.tp.Partition, p.members
			for _, r := range p.Wished() {
				m.Expected = append(m.Expected, r.ID)
			}
			b.plan.Moves = append(b.plan.Moves, m)
			continue
		}
		first := p.Replicas[0]
		if len(p.Next) == 0 && p.leader != 0 && p.leader != first.Member && slices.Contains(p.inSync, first.Member) &&
			b.o.Nodes.CanLead(b.t, first) {
			b.plan.Transfers = append(b.plan.Transfers, Transfer{Partition: p.tp, To: first})
		}
	}
}
