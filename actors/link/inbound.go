package link

import (
	"errors"
	"fmt"
	"runtime/debug"
	"sync"

	"google.golang.org/grpc/mem"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

var (
	errAgain  = errors.New("it has connected again")
	errClosed = errors.New("its connection has ended")
)

// session is one inbound connection. Its lanes end together.
type session struct {
	start, number uint64

	once sync.Once
	done chan struct{}
	why  error
}

func (s *session) end(why error) {
	s.once.Do(func() {
		s.why = why
		close(s.done)
	})
}

// InboundLane is one lane of an inbound connection.
type InboundLane struct {
	p *peer
	s *session
	l Lane
	d decoder
}

// admit validates the greeting of a new inbound lane.
func (h *hub) admit(g *Greeting, from string) (*InboundLane, *Greeting, error) {
	v, err := h.visit(g)
	if err != nil {
		if fault.CodeOf(err) == fault.UnknownMember { // the node may be new, with the metadata still in transit
			h.logLimiter.warnIfLasting(h.o.Logger, "link refused", from, err)
		} else {
			h.logLimiter.warn(h.o.Logger, "link refused", from, err)
		}
		return nil, nil, err
	}
	return v, h.greeting(v.p.id, g.Session), nil
}

func (h *hub) visit(g *Greeting) (*InboundLane, error) {
	if err := checkNames(g); err != nil {
		return nil, err
	}
	if err := h.checkGreeting(g); err != nil {
		return nil, err
	}
	if g.Lane >= Lanes {
		return nil, fmt.Errorf("node %d begins lane %d, there are %d", g.Member, g.Lane, Lanes)
	}
	if err := h.admits(h.peerOf(g, 0)); err != nil { // first, because a removed node is no longer a peer but must learn why
		return nil, notAdmitted{err}
	}
	p := h.peer(record.MemberID(g.Member))
	if p == nil {
		return nil, errNotPeer(g, h.o.Member)
	}
	s, err := p.enter(g)
	if err != nil {
		return nil, err
	}
	return &InboundLane{p: p, s: s, l: Lane(g.Lane)}, nil
}

// enter finds the session of a lane, or starts one, which replaces an earlier session of the same process. A session of another
// process must end by itself, which happens quickly unless that process is still running.
func (p *peer) enter(g *Greeting) (*session, error) {
	p.mu.Lock()
	old := p.in
	switch {
	case old == nil:
	case old.start == g.Start && old.number == g.Session:
		p.mu.Unlock()
		return old, nil
	case old.start > g.Start || old.start == g.Start && old.number > g.Session:
		p.mu.Unlock()
		return nil, errSuperseded(g)
	case old.start < g.Start:
		p.mu.Unlock()
		return nil, errDuplicateID(g, old.start)
	}
	s := &session{start: g.Start, number: g.Session, done: make(chan struct{})}
	p.in = s
	p.up.Store(false)
	p.mu.Unlock()
	if old != nil {
		old.end(errAgain)
	}
	p.settle(errAgain)
	if p.ctx.Err() != nil { // the peer was forgotten, and run may have already cleaned up
		p.closeInbound()
		return nil, errForgotten
	}
	select {
	case p.heard <- struct{}{}:
	default:
	}
	return s, nil
}

// closeInbound closes the inbound connection.
func (p *peer) closeInbound() {
	p.mu.Lock()
	s := p.in
	p.mu.Unlock()
	if s != nil {
		s.end(errForgotten)
		p.leave(s, errForgotten)
	}
}

// Done is closed when the lane must end. Err then returns the reason.
func (v *InboundLane) Done() <-chan struct{} { return v.s.done }

// Err says why the lane ended. It may be called when Done is closed.
func (v *InboundLane) Err() error { return v.s.why }

// Take delivers a batch, in order, and frees data as soon as it is decoded. It blocks while the receive window is full. An error,
// or a receiver's panic, ends the connection.
func (v *InboundLane) Take(data mem.BufferSlice) error {
	return v.take(func() (*batch, error) {
		defer data.Free() // free it now, because the receivers may be slow
		b, err := v.d.decode(data)
		if err != nil {
			return nil, v.refuse(err)
		}
		return b, nil
	})
}

// takeFrame is Take for a batch that is decoded as it comes from the socket.
func (v *InboundLane) takeFrame(r *frameReader) error {
	return v.take(func() (*batch, error) {
		b, err := v.d.read(r)
		if err != nil {
			return nil, v.blame(r, err)
		}
		return b, nil
	})
}

// blame logs an error as the fault of the sender, unless the connection has broken.
func (v *InboundLane) blame(r *frameReader, err error) error {
	if r.broken != nil {
		return r.broken
	}
	return v.refuse(err)
}

func (v *InboundLane) take(read func() (*batch, error)) (err error) {
	defer func() {
		v.d.reset()
		if r := recover(); r != nil {
			v.p.h.o.Logger.Error("receiver panicked", "peer", v.p.id, "err", fmt.Sprint(r), "stack", string(debug.Stack()))
			err = errors.New("its message could not be handled")
		}
	}()
	b, err := read()
	if err != nil {
		return err
	}
	h, p := v.p.h, v.p
	// Messages left over from an older connection must not interleave with these.
	p.taking[v.l].Lock()
	defer p.taking[v.l].Unlock()
	h.o.Observer.received(p.id, v.l, len(b.raft)+len(b.letters), b.bytes)
	for i := range b.raft {
		hold, err := v.hold(b.sizes[i])
		if err != nil {
			return err
		}
		h.o.Receive(Arrival{From: p.id, Message: b.raft[i], claim: hold})
	}
	for _, letter := range b.letters {
		if v.over() {
			return v.s.why
		}
		if err := h.o.Letter(p.id, letter); err != nil {
			return v.refuse(fmt.Errorf("read an actor message: %w", err))
		}
	}
	return nil
}

func (v *InboundLane) refuse(err error) error {
	v.p.h.logLimiter.warn(v.p.h.o.Logger, "link ended by a bad message", fmt.Sprint(v.p.id), err)
	return err
}

func (v *InboundLane) over() bool {
	select {
	case <-v.s.done:
		return true
	default:
		return false
	}
}

// hold waits for room in the window of the lane.
func (v *InboundLane) hold(n int) (claim, error) {
	w := v.p.windows[v.l]
	for stalled := false; ; stalled = true {
		if v.over() {
			return claim{}, v.s.why
		}
		if w == nil {
			return claim{}, nil
		}
		if c, ok := w.hold(n); ok {
			return c, nil
		}
		if !stalled {
			v.p.h.o.Observer.stalled(v.p.id, v.l)
		}
		select {
		case <-w.ready:
		case <-v.s.done:
		}
	}
}

// End reports that the lane has ended, for whatever reason. The connection's other lanes end too.
func (v *InboundLane) End(why error) {
	if why == nil {
		why = errClosed
	}
	v.s.end(why)
	v.p.leave(v.s, why)
}

// leave forgets a session that has ended.
func (p *peer) leave(s *session, why error) {
	p.mu.Lock()
	mine := p.in == s
	if mine {
		p.in = nil
		p.up.Store(false)
	}
	p.mu.Unlock()
	if mine {
		p.settle(why)
	}
}
