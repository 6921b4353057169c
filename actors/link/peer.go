package link

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

// peer is another node, with the connections to and from it.
//
//	run: dial → greet → carry until it breaks → backoff → dial …
type peer struct {
	h      *hub
	id     record.MemberID
	ctx    context.Context // ends when the peer is forgotten or the link closes
	cancel context.CancelFunc
	before <-chan struct{} // closed when the previous peer of this id has stopped; nil: there was none
	quiet  chan struct{}
	heard  chan struct{} // signalled when the node has dialled this one, so it is reachable now

	lanes   [Lanes]*queue
	windows [Lanes]*window // nil for control
	taking  [Lanes]sync.Mutex

	up atomic.Bool // connected both ways

	mu  sync.Mutex
	out *Peer    // the greeting on the outbound connection; nil while there is none
	in  *session // the inbound connection

	notifyMu sync.Mutex // keeps Came and Gone alternating
	toldOut  *Peer
	toldIn   *session
}

func newPeer(h *hub, id record.MemberID) *peer {
	p := &peer{h: h, id: id, quiet: make(chan struct{}), heard: make(chan struct{}, 1)}
	p.ctx, p.cancel = context.WithCancel(h.ctx)
	for l := range p.lanes {
		p.lanes[l] = newQueue(h.o.limit(Lane(l)))
	}
	p.windows[Log], p.windows[Bulk] = newWindow(h.o.WindowBytes), newWindow(h.o.WindowBytes)
	return p
}

// run keeps a connection to the node until the peer is forgotten.
func (p *peer) run() {
	defer p.h.left(p)
	defer close(p.quiet)
	defer p.cancel()
	if p.before != nil {
		<-p.before
	}
	for tries := 0; p.ctx.Err() == nil; tries++ {
		begun := time.Now()
		conn, theirs, err := p.dial()
		p.h.o.Observer.grpcConn(p.id, err)
		if err == nil {
			p.h.logLimiter.clearTransient(notReached, fmt.Sprint(p.id))
			p.carry(conn, theirs)
			if time.Since(begun) > p.h.o.MaxPause {
				tries = 0
			}
		} else if p.ctx.Err() == nil {
			p.h.logLimiter.warnIfLasting(p.h.o.Logger, notReached, fmt.Sprint(p.id), err)
		}
		p.waitToRedial(tries)
	}
	p.closeInbound()
}

const notReached = "node not reached"

var errForgotten = errors.New("the node is no peer any more, or the link closes")

// dial connects and greets.
func (p *peer) dial() (Conn, *Peer, error) {
	ctx, cancel := context.WithTimeout(p.ctx, p.h.o.DialTimeout)
	defer cancel()
	begun := time.Now()
	conn, g, err := p.h.carrier.Dial(ctx, p.id, p.h.greeting(p.id, p.h.session.Add(1)))
	if err != nil {
		if errors.As(err, new(notAdmitted)) {
			p.h.o.Refused(p.id, err)
		}
		if errors.Is(err, ErrNobodyListens) {
			p.h.o.Down(p.id)
		}
		return nil, nil, err
	}
	if err = checkNames(g); err == nil {
		err = p.h.checkGreeting(g)
	}
	if err == nil && g.Member != uint64(p.id) {
		err = fmt.Errorf("node %d answers where node %d should", g.Member, p.id)
	}
	theirs := p.h.peerOf(g, time.Since(begun))
	if err == nil {
		err = p.h.admits(theirs)
	}
	if err != nil {
		conn.Close()
		return nil, nil, err
	}
	return conn, &theirs, nil
}

// carry sends queued messages until the connection ends. The remaining ones are lost.
func (p *peer) carry(conn Conn, theirs *Peer) {
	var pumps sync.WaitGroup
	for l := range Lanes {
		p.lanes[l].begin()
		pumps.Go(func() { p.pump(conn, Lane(l)) })
	}
	p.setOut(theirs, nil)
	select {
	case <-conn.Done():
	case <-p.ctx.Done():
	}
	err := conn.Err()
	if p.ctx.Err() != nil {
		err = errForgotten
	}
	p.setOut(nil, err)
	for l := range Lanes {
		p.lose(Lane(l), p.lanes[l].end())
	}
	conn.Close()
	pumps.Wait()
}

// gatherBelow is the batch size below which the sender yields once, to include what runnable goroutines are about to send. Go's
// scheduler runs the pump right after the goroutine that woke it, so each message would otherwise cost a system call. No timer is
// involved.
const gatherBelow = 64 << 10

// pump sends the queued messages of a lane in batches.
func (p *peer) pump(conn Conn, l Lane) {
	q := p.lanes[l]
	var items []item
	var j joiner
	var yielder backoff.Yielder
	_, direct := conn.(*framed) // Send makes the system call itself, and keeps nothing of the batch
	for {
		var n int
		clear(items)
		items, n = q.take(p.h.o.BatchBytes, items[:0])
		if len(items) == 0 {
			select {
			case <-q.ready:
				continue
			case <-conn.Done():
				return
			case <-p.ctx.Done():
				return
			}
		}
		if direct && n < gatherBelow {
			yielder.Yield()
			var more int
			items, more = q.take(p.h.o.BatchBytes-n, items)
			n += more
		}
		together := j.join(items)
		bytes := together.Len()
		err := conn.Send(l, together)
		if direct {
			j.reset()
		} else {
			j = joiner{}
		}
		q.sent(n)
		if err != nil {
			p.lose(l, items)
			return
		}
		p.h.o.Observer.sent(p.id, l, len(items), bytes)
	}
}

// lose reports raft messages whose connection broke. Gone covers the remote actor messages.
func (p *peer) lose(l Lane, items []item) {
	for i := range items {
		if it := &items[i]; !it.letter {
			p.h.lose(p.id, l, DropBroken, it.kind, it.from, it.to)
		}
	}
}

// waitToRedial waits before the next dial, with exponential backoff and jitter. An inbound connection from the node ends the wait,
// because the node is reachable then.
func (p *peer) waitToRedial(tries int) {
	pause := backoff.Policy{Min: p.h.o.MinPause, Max: p.h.o.MaxPause}.Delay(tries)
	timer := time.NewTimer(pause/2 + rand.N(pause))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.heard:
	case <-p.ctx.Done():
	}
}

// setOut records the greeting on the outbound connection, or that there is no such connection.
func (p *peer) setOut(out *Peer, why error) {
	p.mu.Lock()
	p.out = out
	p.up.Store(false)
	p.mu.Unlock()
	p.settle(why)
}

// settle calls Came or Gone for what has changed. Every change is followed by a call, so the last call sees the final state. A
// replaced connection is reported as Gone, because its messages in flight may be lost.
func (p *peer) settle(why error) {
	p.notifyMu.Lock()
	defer p.notifyMu.Unlock()
	p.mu.Lock()
	out, in := p.out, p.in
	p.mu.Unlock()
	if p.toldOut != nil {
		if out == p.toldOut && in == p.toldIn {
			p.up.Store(true)
			return
		}
		p.toldOut, p.toldIn = nil, nil
		if why == nil {
			why = errAgain
		}
		p.h.o.Logger.Info("peer gone", "peer", p.id, "err", why)
		p.h.o.Gone(p.id, why)
	}
	if out == nil || in == nil {
		return
	}
	p.mu.Lock()
	same := p.out == out && p.in == in
	p.up.Store(same)
	p.mu.Unlock()
	if same {
		p.toldOut, p.toldIn = out, in
		p.h.o.Logger.Info("peer came", "peer", p.id, "start", out.Start, "build", out.Versions.Build)
		p.h.o.Came(*out)
	}
}
