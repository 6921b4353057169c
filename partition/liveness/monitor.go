package liveness

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Interval is the time between two heartbeats to a node.
const Interval = 200 * time.Millisecond

const (
	silentTicks  = 8    // without a heartbeat, after which a node is down
	unknownTicks = 2    // after connecting, until a node that has sent none counts as an older build
	maxEnded     = 4096 // in one heartbeat
)

// Monitor is the failure detector of one node. It is not safe for concurrent use.
type Monitor struct {
	self    record.MemberID
	epoch   uint64  // the last one assigned
	peers   []*peer // that are connected
	permits permits
	eff     Effects
}

// peer is another node.
type peer struct {
	id              record.MemberID
	contact         Contact
	sendsHeartbeats bool // it has sent a heartbeat on this connection
	silent          int  // ticks since its last heartbeat, or since it connected
	epoch           uint64
	sequence        uint64
	ended           []Ended // that it has not acknowledged
	offset          uint64  // how many it has acknowledged

	last lastHeartbeat
}

// lastHeartbeat is the newest heartbeat of a peer; zero if the peer is silent.
type lastHeartbeat struct{ epoch, sequence, ended uint64 }

// New returns the monitor of a node without connections. epoch must exceed every epoch of earlier monitors on this node; the time
// in nanoseconds does.
func New(self record.MemberID, epoch uint64) *Monitor {
	return &Monitor{self: self, epoch: epoch}
}

// Step takes one input and says what must happen.
func (m *Monitor) Step(in Input) Effects {
	switch in := in.(type) {
	case Tick:
		m.tick()
	case Connected:
		m.disconnect(in.Node)
		p := &peer{id: in.Node, contact: Contact{State: Down}}
		m.peers = append(m.peers, p)
		m.renew(p)
		m.send(p)
	case Disconnected:
		m.disconnect(in.Node)
	case Heartbeat:
		m.receive(in)
	case Ended:
		if in.Incarnation != 0 { // the replicas of a deleted topic must not hold up the queue
			m.permits.release(in.Replica)
		}
		for _, p := range m.peers {
			if p.contact.State == Up { // otherwise no replica there relies on a local replica
				p.ended = append(p.ended, in)
			}
		}
	case Want:
		m.permits.want(in.Replica)
	case Release:
		m.permits.release(in.Replica)
	}
	eff := m.eff
	eff.Permit, m.eff = m.permits.grant(), Effects{}
	return eff
}

func (m *Monitor) tick() {
	m.permits.tick()
	for _, p := range m.peers {
		p.silent++
		switch {
		case p.sendsHeartbeats && p.silent >= silentTicks:
			p.last = lastHeartbeat{}
			m.set(p, Contact{State: Down})
		case !p.sendsHeartbeats && p.silent >= unknownTicks:
			m.set(p, Contact{State: Unknown})
		}
		// An older build drops heartbeats. It still gets some: the first ones may have been lost.
		if p.sendsHeartbeats || p.silent < silentTicks || p.silent%silentTicks == 0 {
			m.send(p)
		}
	}
}

func (m *Monitor) disconnect(node record.MemberID) {
	if at := m.find(node); at >= 0 {
		m.set(m.peers[at], Contact{State: Down})
		m.peers = slices.Delete(m.peers, at, at+1)
	}
}

func (m *Monitor) find(node record.MemberID) int {
	return slices.IndexFunc(m.peers, func(p *peer) bool { return p.id == node })
}

func (m *Monitor) receive(h Heartbeat) {
	at := m.find(h.From)
	if at < 0 || h.To != m.self {
		return
	}
	p := m.peers[at]
	if h.Epoch < p.last.epoch || h.Epoch == p.last.epoch && h.Sequence <= p.last.sequence {
		return
	}
	news := h.Epoch != p.last.epoch
	if news {
		p.last = lastHeartbeat{epoch: h.Epoch}
	}
	p.sendsHeartbeats, p.silent, p.last.sequence = true, 0, h.Sequence
	if h.Echo == p.epoch {
		news = news || p.contact.State != Up
		m.set(p, Contact{State: Up, Session: p.epoch + h.Epoch})
		p.acknowledge(h.Ack)
	} else {
		m.set(p, Contact{State: Down})
	}
	for i, e := range h.Ended {
		if h.Offset+uint64(i) >= p.last.ended {
			e.Session = p.epoch + h.Epoch
			m.eff.Ended = append(m.eff.Ended, e)
		}
	}
	p.last.ended = max(p.last.ended, h.Offset+uint64(len(h.Ended)))
	if news { // a session begins within a round trip, not within intervals
		m.send(p)
	}
}

func (p *peer) acknowledge(n uint64) {
	if n > p.offset && n-p.offset <= uint64(len(p.ended)) {
		// A copy: heartbeats on their way share the old array.
		p.ended, p.offset = slices.Clone(p.ended[n-p.offset:]), n
	}
}

// set changes the contact with a peer, and publishes all of them if it differs.
func (m *Monitor) set(p *peer, c Contact) {
	if p.contact == c {
		return
	}
	if p.contact.State == Up && c.State != Up {
		m.renew(p)
	}
	p.contact = c
	m.eff.Contacts = Contacts{}
	for _, p := range m.peers {
		if p.contact.State != Down {
			m.eff.Contacts[p.id] = p.contact
		}
	}
}

// renew starts a new epoch. Unacknowledged notifications are dropped, because the peer sees the session end.
func (m *Monitor) renew(p *peer) {
	m.epoch++
	p.epoch, p.ended, p.offset = m.epoch, nil, 0
}

func (m *Monitor) send(p *peer) {
	p.sequence++
	n := min(len(p.ended), maxEnded)
	m.eff.Send = append(m.eff.Send, Heartbeat{
		From: m.self, To: p.id, Epoch: p.epoch, Sequence: p.sequence, Echo: p.last.epoch,
		Ended: p.ended[:n:n], Offset: p.offset, Ack: p.last.ended,
	})
}
