package router

import (
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// partBytes is the size at which interest, and messages, are enough for one letter.
	partBytes = 1 << 20
	// crowdBytes is how much may wait for a member before those who can wait are asked to.
	crowdBytes = 4 << 20
	// roomPatience is how long a publisher waits for a member that is behind, after each read of its connection.
	roomPatience = 50 * time.Millisecond
	// retryPause follows a letter that failed.
	retryPause = 250 * time.Millisecond
)

// peer is another member that is connected: what it has told, and what it is still to be told.
type peer struct {
	r  *Router
	id record.MemberID

	// Under the router's lock.
	interest map[interest]*subscription // nil until its first letter
	address  string

	mu       sync.Mutex
	open     bool // false: it takes no letters at present, and nothing is kept for it
	known    bool // its first letter has come
	first    bool // the next letter begins anew
	underWay bool // a letter is
	begun    int  // how often; answers to letters of an earlier time say nothing
	changes  map[interest]change
	moved    *string // this member's address, where that is to be told
	parts    []part
	bytes    int  // in parts
	noteLost bool // for lack of room
	rooms    []func()
	roomy    chan struct{} // closed with the call of rooms; nil where nobody waits for that
	retry    *time.Timer
}

// change is the weight of a group as the member knows it, and as it is.
type change struct{ told, now int }

// part is the messages and notes of one letter.
type part struct {
	items    []byte
	messages int
}

// begin has the member told everything anew. The caller has the router's lock, and calls post afterwards.
//
// A letter that is under way is not waited for: one that came before the member took this one for connected gets no answer.
func (p *peer) begin() {
	changes := map[interest]change{}
	p.r.filters.passing(">", func(a *audience) {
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
	p.underWay, p.begun = false, p.begun+1
}

// met notes that the member's first letter has come, and reports whether it was thought to take none.
func (p *peer) met() (wasClosed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.known = true
	return !p.open
}

// rest drops all that waits, and keeps nothing more until begin. The caller has the lock.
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

// change notes the new weight of a group. One that came and went meanwhile costs nothing.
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
	if c.now = now; c.now == c.told {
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

// forward keeps a message for the next letter, if there is room.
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

// post sends the next letter, unless one is under way, and reports whether much waits still.
func (p *peer) post() bool {
	p.mu.Lock()
	if p.underWay || !p.open || !p.first && p.moved == nil && len(p.changes) == 0 && len(p.parts) == 0 && !p.noteLost {
		defer p.mu.Unlock()
		return p.bytes >= crowdBytes
	}
	p.underWay = true
	head, body := p.compose()
	behind, begun := p.bytes >= crowdBytes, p.begun
	p.mu.Unlock()
	p.r.o.Post(p.id, [][]byte{head, body.items}, func(err error) { p.answered(begun, body.messages, err) })
	return behind
}

// compose takes what the next letter has. The caller has the lock.
//
// Invariant: no message leaves while a change of interest waits.
func (p *peer) compose() (head []byte, body part) {
	head = []byte{0}
	if p.first {
		if head[0] = flagFirst; !p.known {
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
	if p.bytes < crowdBytes {
		p.makeRoom()
	}
	return head, body
}

// answered goes on after a letter. Nobody knows what has arrived of one that failed, so its messages are given up and the
// interest is told anew. A member without a router is left alone: if it gets one, that writes first.
func (p *peer) answered(begun, messages int, err error) {
	if err != nil {
		p.r.o.Observer.Dropped(messages)
	}
	p.mu.Lock()
	if begun != p.begun {
		p.mu.Unlock()
		return
	}
	if p.underWay = false; err != nil && p.open {
		p.rest()
		if code := fault.CodeOf(err); code != fault.NotLeader && code != fault.UnsupportedVersion {
			p.retry = time.AfterFunc(retryPause, func() { p.r.callers.call(p.again) })
		}
	}
	p.mu.Unlock()
	p.post()
}

func (p *peer) again() {
	p.r.mu.RLock()
	if p.r.peers[p.id] == p {
		p.begin()
	}
	p.r.mu.RUnlock()
	p.post()
}

// crowded is Sender.Crowded for all connections of the member.
func (p *peer) crowded(room func()) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.bytes < crowdBytes || len(p.rooms) >= MaxRooms {
		return false
	}
	p.rooms = append(p.rooms, room)
	return true
}

// awaitRoom blocks while much waits for the member, for a moment at most.
func (p *peer) awaitRoom(stop <-chan struct{}) {
	p.mu.Lock()
	if p.bytes >= crowdBytes && p.roomy == nil {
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
	case <-time.After(roomPatience):
	}
}

// makeRoom tells all who wait for it. The caller has the lock.
func (p *peer) makeRoom() {
	if p.roomy != nil {
		close(p.roomy)
	}
	p.r.callers.call(p.rooms...)
	p.rooms, p.roomy = nil, nil
}
