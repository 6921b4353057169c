package router

import (
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// partBytes is the size at which the interest, or the messages, of one frame are full.
	partBytes = 1 << 20
	// backpressureBytes is the amount pending for a node at which backpressure is applied to senders that can wait.
	backpressureBytes = 4 << 20
	// backpressureTimeout is how long a publisher waits for a lagging node, after each read of its connection.
	backpressureTimeout = 50 * time.Millisecond
	// retryBackoff is the backoff after a failed frame.
	retryBackoff = 250 * time.Millisecond
)

// peer is another connected node: the state that it has sent, and what remains to be sent to it.
type peer struct {
	r  *Router
	id record.MemberID

	// Guarded by the router's lock.
	interest map[interest]*subscription // nil until its first frame
	address  string

	mu       sync.Mutex
	open     bool // false: it accepts no frames now, and nothing is queued for it
	known    bool // its first frame has arrived
	first    bool // the next frame starts a full resync
	inFlight bool // a frame is in flight
	begun    int  // number of resyncs; responses from before the last one are ignored
	changes  map[interest]change
	moved    *string // this node's address, if it has to be sent
	parts    []part
	bytes    int  // in parts
	noteLost bool // a notification was dropped for lack of room
	rooms    []func()
	roomy    chan struct{} // closed when rooms are called; nil if nothing waits
	retry    *time.Timer
}

// change is a group's weight as the peer knows it, and its current weight.
type change struct{ told, now int }

// part is the messages and notifications of one frame.
type part struct {
	items    []byte
	messages int
}

// begin starts a full resync of the peer. The caller holds the router's lock, and calls post afterwards.
//
// It does not wait for a frame in flight, since a frame that arrived before the peer saw this node as connected gets no response.
func (p *peer) begin() {
	changes := map[interest]change{}
	p.r.filters.visitMatching(">", func(a *audience) {
		for g := range a.all {
			if len(g.here) > 0 {
				changes[interest{a.filter, g.queue}] = change{now: g.weight()}
			}
		}
	})
	address := p.r.address
	p.mu.Lock()
	defer p.mu.Unlock()
	p.open, p.first, p.changes, p.moved = true, true, changes, &address
	p.inFlight, p.begun = false, p.begun+1
}

// met records that the peer's first frame has arrived, and reports whether the peer was marked as accepting none.
func (p *peer) met() (wasClosed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known = true
	return !p.open
}

// rest drops everything pending, and queues nothing more until begin. The caller holds the lock.
func (p *peer) rest() {
	for _, part := range p.parts {
		p.r.o.Observer.Dropped(part.messages)
	}
	p.open, p.first, p.changes, p.moved, p.parts, p.bytes = false, false, nil, nil, nil, 0
	if p.retry != nil {
		p.retry.Stop()
	}
	p.makeRoom()
}

// change queues the new weight of a group. A group that came and went meanwhile costs nothing.
func (p *peer) change(in interest, before, now int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.open {
		return
	}
	c, waits := p.changes[in]
	if !waits {
		c.told = before
	}
	c.now = now
	if c.now == c.told {
		delete(p.changes, in)
		return
	}
	if p.changes == nil {
		p.changes = map[interest]change{}
	}
	p.changes[in] = c
}

func (p *peer) advertise(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.moved = &address
}

// forward queues a message for the next frame, if there is room.
func (p *peer) forward(to []byte, m *nats.Message, queues []string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.keep(1, func(items []byte) []byte { return appendMessage(items, to, m, queues) }) {
		p.r.o.Observer.Dropped(1)
		return false
	}
	return true
}

func (p *peer) announce(note []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.keep(0, func(items []byte) []byte { return appendSingle(items, itemNote, note) }) {
		p.noteLost = true
	}
}

// keep adds an item to the last part. The caller has the lock.
func (p *peer) keep(messages int, add func(items []byte) []byte) bool {
	if !p.open || p.bytes >= p.r.o.OutboxBytes {
		return false
	}
	if len(p.parts) == 0 || len(p.parts[len(p.parts)-1].items) >= partBytes {
		p.parts = append(p.parts, part{})
	}
	last := &p.parts[len(p.parts)-1]
	before := len(last.items)
	last.items = add(last.items)
	last.messages += messages
	p.bytes += len(last.items) - before
	return true
}

// post sends the next frame, unless one is in flight, and reports whether much is still pending.
func (p *peer) post() bool {
	p.mu.Lock()
	if p.inFlight || !p.open || !p.first && p.moved == nil && len(p.changes) == 0 && len(p.parts) == 0 && !p.noteLost {
		defer p.mu.Unlock()
		return p.bytes >= backpressureBytes
	}
	p.inFlight = true
	head, body := p.compose()
	behind, begun := p.bytes >= backpressureBytes, p.begun
	p.mu.Unlock()
	p.r.o.Post(p.id, [][]byte{head, body.items}, func(err error) { p.onResponse(begun, body.messages, err) })
	return behind
}

// compose dequeues the contents of the next frame. The caller holds the lock.
//
// Invariant: no message is sent while a change of interest is pending.
func (p *peer) compose() (head []byte, body part) {
	head = []byte{0}
	if p.first {
		head[0] = flagFirst
		if !p.known {
			head[0] |= flagMissing
		}
	}
	if p.moved != nil {
		head = appendSingle(head, itemAddress, *p.moved)
	}
	p.first, p.moved = false, nil
	for in, c := range p.changes {
		if len(head) >= partBytes {
			return head, part{}
		}
		head = appendInterest(head, in, c.now)
		delete(p.changes, in)
	}
	p.changes = nil
	if p.noteLost {
		head, p.noteLost = appendSingle(head, itemNote, ""), false
	}
	if len(p.parts) > 0 {
		body, p.parts[0] = p.parts[0], part{}
		p.parts, p.bytes = p.parts[1:], p.bytes-len(body.items)
	}
	if p.bytes < backpressureBytes {
		p.makeRoom()
	}
	return head, body
}

// onResponse handles the response to a frame. It is unknown how much of a failed frame arrived, so its messages are dropped and the
// interest is resent in full. A node without a router is not retried: if it gets a router, that sends first.
func (p *peer) onResponse(begun, messages int, err error) {
	if err != nil {
		p.r.o.Observer.Dropped(messages)
	}
	p.mu.Lock()
	if begun != p.begun {
		p.mu.Unlock()
		return
	}
	p.inFlight = false
	if err != nil && p.open {
		p.rest()
		if code := fault.CodeOf(err); code != fault.NotLeader && code != fault.UnsupportedVersion {
			p.retry = time.AfterFunc(retryBackoff, func() { p.r.callbacks.call(p.resync) })
		}
	}
	p.mu.Unlock()
	p.post()
}

func (p *peer) resync() {
	p.r.mu.RLock()
	if p.r.peers[p.id] == p {
		p.begin()
	}
	p.r.mu.RUnlock()
	p.post()
}

// crowded is Sender.Crowded for all connections of the node.
func (p *peer) crowded(room func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes < backpressureBytes || len(p.rooms) >= MaxRooms {
		return false
	}
	p.rooms = append(p.rooms, room)
	return true
}

// awaitRoom blocks briefly while much is pending for the peer.
func (p *peer) awaitRoom(stop <-chan struct{}) {
	p.mu.Lock()
	if p.bytes >= backpressureBytes && p.roomy == nil {
		p.roomy = make(chan struct{})
	}
	roomy := p.roomy
	p.mu.Unlock()
	if roomy == nil {
		return
	}
	select {
	case <-roomy:
	case <-stop:
	case <-time.After(backpressureTimeout):
	}
}

// makeRoom wakes everything that waits for room. The caller holds the lock.
func (p *peer) makeRoom() {
	if p.roomy != nil {
		close(p.roomy)
	}
	p.r.callbacks.call(p.rooms...)
	p.rooms, p.roomy = nil, nil
}
