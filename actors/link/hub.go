package link

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// hub implements Link on any carrier.
type hub struct {
	o          Options
	carrier    Carrier
	logLimiter logLimiter
	ctx        context.Context // ends when Close begins
	cancel     context.CancelFunc
	session    atomic.Uint64
	closed     chan struct{} // closed when Close has finished

	peers atomic.Pointer[map[record.MemberID]*peer] // copied on write, under mu

	mu      sync.Mutex
	leaving map[record.MemberID]*peer // forgotten peers whose goroutines still run
	closing bool
	wg      sync.WaitGroup
}

// Over opens a link on a carrier. The link takes ownership of the carrier, and closes it if Over fails.
func Over(o Options, c Carrier) (Link, error) {
	if err := o.Validate(); err != nil {
		c.Close()
		return nil, fmt.Errorf("open link: %w", err)
	}
	h := &hub{o: o.withDefaults(), carrier: c, closed: make(chan struct{}), leaving: map[record.MemberID]*peer{}}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.peers.Store(&map[record.MemberID]*peer{})
	// Higher than any session of an earlier process, so that it replaces that process's leftover connections.
	h.session.Store(uint64(h.o.Now().UnixNano()))
	c.Serve(Inbound{h})
	return h, nil
}

// Connect implements Link.
func (h *hub) Connect(id record.MemberID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	old := *h.peers.Load()
	if h.closing || id == h.o.Member || old[id] != nil {
		return
	}
	p := newPeer(h, id)
	if before := h.leaving[id]; before != nil {
		p.before = before.quiet
	}
	peers := maps.Clone(old)
	peers[id] = p
	h.peers.Store(&peers)
	h.wg.Go(p.run)
}

// Forget implements Link.
func (h *hub) Forget(id record.MemberID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	old := *h.peers.Load()
	p := old[id]
	if p == nil {
		return
	}
	peers := maps.Clone(old)
	delete(peers, id)
	h.peers.Store(&peers)
	h.leaving[id] = p
	p.cancel()
}

// left is called by a peer whose goroutines have exited.
func (h *hub) left(p *peer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.leaving[p.id] == p {
		delete(h.leaving, p.id)
	}
}

func (h *hub) peer(id record.MemberID) *peer { return (*h.peers.Load())[id] }

// Send implements Link.
func (h *hub) Send(to record.MemberID, m *raftpb.Message, bulk bool) {
	l := laneOf(m, bulk)
	if h.o.Urgent != 0 && m.From == uint64(h.o.Urgent) {
		l = Control
	}
	p := h.peer(to)
	why := DropAbsent
	if p != nil && p.lanes[l].isOpen() {
		it := itemOf(m)
		if it.size > h.o.MaxMessageBytes {
			why = DropTooLarge
			h.logLimiter.warn(h.o.Logger, "message not sent", fmt.Sprint(to), fmt.Errorf("a message of type %s has more than %d bytes",
				m.Type, h.o.MaxMessageBytes))
		} else if ok, full := p.lanes[l].put(it); ok {
			return
		} else {
			why = full
		}
	}
	h.lose(to, l, why, m.Type, record.ReplicaID(m.From), record.ReplicaID(m.To))
}

func (h *hub) lose(member record.MemberID, l Lane, why Drop, kind raftpb.MessageType, from, to record.ReplicaID) {
	h.o.Observer.dropped(member, l, why)
	h.o.Lost(Lost{Member: member, From: from, To: to, Type: kind, Why: why})
}

// Post implements Link.
func (h *hub) Post(to record.MemberID, letter []byte, owed bool) error {
	return h.post(to, letter, owed, Control)
}

// PostBulk implements Link.
func (h *hub) PostBulk(to record.MemberID, letter []byte) error {
	return h.post(to, letter, false, Bulk)
}

// A response is small up to smallResponseBytes. Small responses get only a part of the control lane: the rest, and a short wait,
// are kept for votes and heartbeats.
const (
	smallResponseBytes    = 64 << 10
	smallResponseFraction = 8
)

// PostResponse implements Link.
func (h *hub) PostResponse(to record.MemberID, letter []byte) error {
	p := h.peer(to)
	controlHasRoom := p != nil && p.lanes[Control].size() < h.o.ControlBytes/smallResponseFraction
	if len(letter) <= smallResponseBytes && controlHasRoom {
		return h.post(to, letter, false, Control)
	}
	return h.post(to, letter, false, Bulk)
}

func (h *hub) post(to record.MemberID, letter []byte, owed bool, l Lane) error {
	p := h.peer(to)
	if p == nil || !p.up.Load() {
		return fault.New(fault.Unreachable, "node %d is not connected", to).
			WithHint("refresh the routing and retry")
	}
	it := remoteItemOf(letter)
	it.owed = owed
	if it.size > h.o.MaxMessageBytes {
		return fault.New(fault.RecordTooLarge, "a message to node %d has %d bytes, at most %d are sent", to, len(letter),
			h.o.MaxMessageBytes)
	}
	switch ok, why := p.lanes[l].put(it); {
	case ok:
		return nil
	case why == DropFull:
		h.o.Observer.dropped(to, l, why)
		return fault.New(fault.ThrottlingQuotaExceeded, "more than %d bytes wait for node %d", h.o.limit(l), to).
			WithHint("retry later")
	}
	return fault.New(fault.Unreachable, "the connection to node %d has just ended", to).
		WithHint("refresh the routing and retry")
}

// Close implements Link.
func (h *hub) Close() {
	h.mu.Lock()
	if h.closing {
		h.mu.Unlock()
		<-h.closed
		return
	}
	h.closing = true
	h.mu.Unlock()
	h.cancel()
	h.wg.Wait()
	h.carrier.Close()
	close(h.closed)
}
