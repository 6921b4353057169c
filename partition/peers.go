package partition

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/partition/liveness"
	"github.com/millstream-io/millstream/proto/record"
)

// Replicas rely on the heartbeats between their nodes (package liveness) after a handshake in the context of raft's messages:
//
//	follower ── response with a stamp: my incarnation, in this session ─────▶ leader   the follower is present
//	follower ◀── heartbeat with a pledge for that incarnation and session ─── leader   the follower relies on it, and stops its timer
//	follower ── response with a stamp that says so ─────────────────────────▶ leader   the leader may stop its own
//
// Each side is then notified when the other stops, stops leading, or the session ends. A pledge names the follower's incarnation,
// so that a delayed pledge cannot reach an incarnation that has missed the leader's end.
//
// For example, a follower's incarnation 4 has stamped a response in session 7. It crashes, and starts again as
// incarnation 5:
//
//	the leader gets PeerEnded{Session: 7, Incarnation: 4}   the follower is not present, so the leader ticks
//	the follower gets a late pledge for (7, 4)              it ignores that, and keeps its election timer
//	the leader gets a stamp with (7, 5)                     the follower is present again, and has to confirm the commit index anew
//	the leader gets a late stamp with (7, 4)                it keeps (7, 5)
//
// Special cases:
//   - A new session voids all stamps and pledges, because a notice may have been lost while the nodes were disconnected.
//   - A follower that relies on its leader and has no consumers omits the stamp from its responses to appends.
//   - A follower that is not present, as on an older build, counts as alive for one and a half election timeouts after
//     a response.

// incarnation identifies one run of a replica to its peers: its Config.Incarnation, in a session between the two nodes.
// Zero is none.
type incarnation struct{ session, number uint64 }

// peer is another replica of the group.
type peer struct {
	id      uint64
	contact liveness.Contact // with its node, as of the last refresh
	ended   incarnation      // its incarnations through this one have ended
	seenAt  time.Time        // its last response, or the end of its presence
	follower
}

// follower is what a leader knows of a peer in its term.
type follower struct {
	incarnation incarnation
	relies      bool      // it has no election timer
	reads       bool      // a consumer waits there
	heardAt     time.Time // its last response
	commit      uint64    // the commit index that it has confirmed
	told        uint64    // the last commit index sent to it
	match       uint64    // its match index at the last tick
	movedAt     time.Time // the last tick at which it had made progress, or had the whole log
	moved       bool      // it had made progress at the last tick
}

// present reports whether the leader would have been notified if the follower had stopped.
func (p *peer) present() bool {
	inSession := p.contact.State == liveness.Up && p.incarnation.session == p.contact.Session
	return inSession && !p.hasEnded(p.incarnation)
}

// hasEnded reports whether the end of an incarnation, or of a later one in its session, is known.
func (p *peer) hasEnded(i incarnation) bool {
	return p.ended.session == i.session && p.ended.number >= i.number
}

// reliance is a follower's record of its leader's pledge.
type reliance struct {
	term, session uint64    // of the last pledge
	over          uint64    // the leader has ended this term, or has released this replica from it
	readUntil     time.Time // a consumer is expected to wait here until then
}

// The context formats. None of them is sent to older builds, and ReadIndex contexts have 8 bytes.
const (
	stampKind  = 's'
	pledgeKind = 'p'
	pledgeSize = 17 // kind, session, incarnation
	stampSize  = 18 // and flags

	stampRelies = 1
	stampReads  = 2
)

var (
	greeting = []byte("hello")   // in a heartbeat response: the sender knows no leader
	release  = []byte("release") // in a heartbeat: the receiver was removed, and gets nothing more
)

func (i incarnation) encode(kind byte) []byte {
	b := append(make([]byte, 0, stampSize), kind)
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(b, i.session), i.number)
}

func decodeIncarnation(context []byte, kind byte, size int) (inc incarnation, ok bool) {
	if len(context) != size || context[0] != kind {
		return incarnation{}, false
	}
	return incarnation{binary.BigEndian.Uint64(context[1:]), binary.BigEndian.Uint64(context[9:])}, true
}

// peer finds what is known of another replica.
func (r *Replica) peer(id uint64) *peer {
	for _, p := range r.peers {
		if p.id == id {
			return p
		}
	}
	p := &peer{id: id}
	r.lookAt(p)
	r.peers = append(r.peers, p)
	return p
}

func (r *Replica) lookAt(p *peer) {
	if r.cfg.Contact != nil {
		p.contact = r.cfg.Contact(record.ReplicaID(p.id))
	}
}

// refreshContacts reads the liveness of all peers' nodes, and reports whether any has changed.
func (r *Replica) refreshContacts() (changed bool) {
	for _, p := range r.peers {
		was := p.contact
		if p.present() {
			p.seenAt = r.now
		}
		r.lookAt(p)
		if p.contact == was {
			continue
		}
		changed = true
		if p.contact.State == liveness.Down && p.id == r.lead {
			r.loseLeader()
		}
	}
	if changed {
		r.peersChanged()
	}
	return changed
}

// peersChanged reacts to a peer that has connected or disconnected.
func (r *Replica) peersChanged() {
	switch {
	case r.leading:
		r.countInSync()
		r.resetTickBackoff()
	case r.relies(): // it needs no timer
	case r.node.BasicStatus().Lead == raft.None:
		r.awaitTurn()
	default:
		r.awaitLeader()
	}
}

func (r *Replica) onContactsChanged() {
	if r.node == nil {
		return
	}
	r.refreshContacts()
	if r.permit.state == permitAsked { // a restarted monitor has lost its queue
		r.eff.Permit = WantPermit
	}
}

func (r *Replica) onPeerEnded(in PeerEnded) {
	if r.node == nil || in.Replica == r.cfg.ID {
		return
	}
	p := r.peer(uint64(in.Replica))
	ended := incarnation{in.Session, in.Incarnation} // without a number if only the peer's term as leader has ended
	if ended.number != 0 && !p.hasEnded(ended) {
		if p.present() {
			p.seenAt = r.now
		}
		p.ended = ended
		if !p.present() { // its last response must not keep it alive
			p.heardAt = time.Time{}
		}
		if r.leading {
			r.peersChanged()
		}
	}
	r.rely.over = max(r.rely.over, in.Term)
	if in.Term == r.term && r.lead == p.id {
		r.loseLeader()
	}
}

// forgetFollowers resets the state of all followers at the start of a term.
func (r *Replica) forgetFollowers() {
	r.peers = slices.DeleteFunc(r.peers, func(p *peer) bool { return !r.member(p.id) })
	for _, p := range r.peers {
		p.follower = follower{}
	}
}

// relies reports whether this follower would be notified if its leader stopped.
func (r *Replica) relies() bool {
	follows := !r.leading && r.lead != raft.None
	hasPledge := r.rely.term == r.term && r.rely.over < r.term
	if !follows || !hasPledge {
		return false
	}
	return r.peer(r.lead).contact == liveness.Contact{State: liveness.Up, Session: r.rely.session} && !r.left()
}

// answers reports whether a follower counts as alive.
func (r *Replica) answers(id uint64) bool {
	if id == uint64(r.cfg.ID) {
		return true
	}
	p := r.peer(id)
	if p.present() {
		return true
	}
	heardRecently := !p.heardAt.IsZero() && r.now.Sub(p.heardAt) < r.timeout()*3/2
	return heardRecently && notDown(p)
}

// hear removes our contexts from a message, and reports whether raft should process the message.
func (r *Replica) hear(m *raftpb.Message) bool {
	switch m.Type {
	case raftpb.MsgHeartbeat:
		if bytes.Equal(m.Context, release) {
			r.onPeerEnded(PeerEnded{Replica: record.ReplicaID(m.From), Term: m.Term})
			return false
		}
		if inc, ok := decodeIncarnation(m.Context, pledgeKind, pledgeSize); ok {
			m.Context = nil
			forThisIncarnation := inc.number == uint64(r.cfg.Incarnation)
			if m.Term >= r.term && forThisIncarnation && r.inSession(r.peer(m.From), inc.session) {
				r.rely.term = m.Term
				r.rely.session = inc.session
			}
		}
	case raftpb.MsgHeartbeatResp, raftpb.MsgAppResp, raftpb.MsgVoteResp:
		if bytes.Equal(m.Context, greeting) {
			r.hearLost(m.From)
			return false
		}
		r.onResponse(m)
	case raftpb.MsgPreVote:
		r.hearLost(m.From)
	}
	return true
}

// inSession reports whether a session is the current one with a peer. A message may arrive before ContactsChanged.
func (r *Replica) inSession(p *peer, session uint64) bool {
	if p.contact.Session != session {
		r.refreshContacts()
	}
	return p.contact.Session == session
}

// hearLost handles a greeting from a replica that knows no leader.
func (r *Replica) hearLost(from uint64) {
	if !r.leading {
		return
	}
	r.peer(from).relies = false
	r.peers = slices.DeleteFunc(r.peers, func(p *peer) bool { return p.id == from && !r.member(from) })
	r.resetTickBackoff()
}

func (r *Replica) onResponse(m *raftpb.Message) {
	inc, stamped := decodeIncarnation(m.Context, stampKind, stampSize)
	var flags byte
	if stamped {
		flags = m.Context[stampSize-1]
		m.Context = nil
	}
	if m.Term != r.term || !r.member(m.From) {
		return
	}
	p := r.peer(m.From)
	p.heardAt, p.seenAt = r.now, r.now
	if len(m.Context) == 0 { // a response with a context of raft had no room for a stamp, and says nothing about consumers
		p.reads = flags&stampReads != 0
	}
	isLate := p.incarnation.session == inc.session && p.incarnation.number > inc.number
	if stamped && r.inSession(p, inc.session) && !isLate {
		if p.incarnation != inc { // a restart may have lost the commit index
			p.commit = 0
			p.told = 0
		}
		p.incarnation = inc
		p.relies = flags&stampRelies != 0
	}
	if p.relies {
		p.commit = max(p.commit, m.Commit)
	}
}

// annotate adds our contexts to the messages of this Step, and drops the messages that node heartbeats make redundant.
func (r *Replica) annotate() {
	kept := 0
	for i := range r.eff.Send {
		m := &r.eff.Send[i]
		switch m.Type {
		case raftpb.MsgHeartbeatResp, raftpb.MsgAppResp, raftpb.MsgVoteResp:
			r.stamp(m)
		case raftpb.MsgHeartbeat, raftpb.MsgApp:
			p := r.peer(m.To)
			hasRoomForPledge := m.Type == raftpb.MsgHeartbeat && len(m.Context) == 0
			if hasRoomForPledge && p.present() {
				m.Context = p.incarnation.encode(pledgeKind)
			}
			if m.Type == raftpb.MsgApp && r.onlyCommits(m, p) {
				continue
			}
			p.told = max(p.told, m.Commit)
		}
		if kept != i {
			r.eff.Send[kept] = *m
		}
		kept++
	}
	r.eff.Send = slices.Delete(r.eff.Send, kept, len(r.eff.Send))
}

// stamp adds the commit index and a stamp to a response, unless its receiver is in no session or raft needs the context.
func (r *Replica) stamp(m *raftpb.Message) {
	p := r.peer(m.To)
	if p.contact.State != liveness.Up || len(m.Context) > 0 {
		return
	}
	var flags byte
	toLeader := m.Term == r.term && m.To == r.lead
	if toLeader && r.relies() {
		flags |= stampRelies
	}
	if r.isRead() {
		flags |= stampReads
	}
	m.Commit = r.commit
	if flags != stampRelies || m.Type != raftpb.MsgAppResp { // most messages skip this, and cost no allocation
		m.Context = append(incarnation{p.contact.Session, uint64(r.cfg.Incarnation)}.encode(stampKind), flags)
	}
}

// say sends a message that raft has not generated.
func (r *Replica) say(kind raftpb.MessageType, to, commit uint64, context []byte) {
	r.eff.Send = append(r.eff.Send, raftpb.Message{
		Type: kind, From: uint64(r.cfg.ID), To: to, Term: r.term, Commit: commit, Context: context,
	})
}

// reachesMajority reports whether this replica and the reachable voters form a majority; during a joint change, of both
// configurations.
func (r *Replica) reachesMajority(reached func(*peer) bool) bool {
	return r.majorityOf(r.conf.Voters, reached) && (len(r.conf.VotersOutgoing) == 0 || r.majorityOf(r.conf.VotersOutgoing, reached))
}

func (r *Replica) majorityOf(voters []uint64, reached func(*peer) bool) bool {
	n := 0
	for _, id := range voters {
		if id == uint64(r.cfg.ID) || reached(r.peer(id)) {
			n++
		}
	}
	return n > len(voters)/2
}

func notDown(p *peer) bool { return p.contact.State != liveness.Down }
