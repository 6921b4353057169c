package listener

import (
	"container/list"
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"time"
)

// Reason says why a connection was turned away.
type Reason string

// The reasons.
const (
	Crowded    Reason = "crowded"    // the lobby was full
	Late       Reason = "late"       // it has not logged in within LoginTimeout
	Full       Reason = "full"       // the door has all the connections that it takes
	PlainText  Reason = "plain_text" // a client without TLS at a door with it
	SpeaksTLS  Reason = "speaks_tls" // a client with TLS at a door without it
	Handshake  Reason = "handshake"  // TLS has failed in another way
	NoLogin    Reason = "no_login"   // it asked for something before it had logged in
	Unreadable Reason = "unreadable" // what it sent is not of the protocol
)

// LoginTimeout is how long TLS and the login may take together.
const LoginTimeout = 10 * time.Second

// MaxPending is how many connections of a door may wait for their login, where there is memory for them.
const MaxPending = 1024

const (
	leastLobby = 64
	guestBytes = 256 << 10 // what one who waits is reckoned to hold
)

// lobbySize is how many may wait at this door.
func (e Security) lobbySize() int {
	if e.PendingBytes == 0 {
		return MaxPending
	}
	return int(min(max(e.PendingBytes/guestBytes, leastLobby), MaxPending))
}

// Reject tells that a connection is turned away. err may be nil.
func (e Security) Reject(remote string, why Reason, err error) {
	if e.Rejected != nil {
		e.Rejected(remote, why, err)
	}
}

// Enabled reports whether a client has anything to do before it is let in.
func (e Security) Enabled() bool { return e.TLS != nil || e.Authenticator != nil }

// Listen gives the connections of l a place in a lobby, where they stay until Admit, for at most LoginTimeout. At most connections
// are admitted at one time. Closing the result closes l.
//
// A full lobby makes room, so that those who only sit there keep nobody out. It closes a connection of the address that has the
// most: an old one that has not got as far as Progress, else an old one. But where the logins of that address do finish, and take
// longer than that one has had, it closes the newcomer from there: Accept then returns a closed connection.
func (e Security) Listen(l net.Listener, connections int) net.Listener {
	return &pendingConns{Listener: l, entrance: e, free: connections, hosts: map[string]*addressConns{}}
}

type pendingConns struct {
	net.Listener
	entrance Security

	mu      sync.Mutex
	free    int // places for those who are admitted
	waiting int
	hosts   map[string]*addressConns
}

// addressConns is those of one address who wait, the oldest first.
type addressConns struct {
	idle, busy list.List

	usual  time.Duration // what its logins take: a moving mean, from zero, so that one slow login counts little
	latest time.Time     // when one of them has finished
}

func (p *addressConns) size() int { return p.idle.Len() + p.busy.Len() }

// learn notes that g has logged in.
func (p *addressConns) learn(g *pendingConn) {
	p.latest = time.Now()
	p.usual += (p.latest.Sub(g.came) - p.usual) / 8
}

// expects reports whether g is likely to log in yet: others do so, and take about as long.
func (p *addressConns) expects(g *pendingConn) bool {
	return max(time.Since(g.came), time.Since(p.latest)) < 2*p.usual
}

// pendingConn is a connection that has come through a lobby. All below lobby belongs to its lock.
type pendingConn struct {
	net.Conn
	host         string
	pendingConns *pendingConns

	queue    *list.List // nil once it waits no more
	place    *list.Element
	came     time.Time
	late     *time.Timer
	admitted bool
}

// Accept implements net.Listener.
func (l *pendingConns) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	g := &pendingConn{Conn: c, host: Origin{Remote: c.RemoteAddr().String()}.Network(), pendingConns: l}
	if out := l.seat(g); out != nil {
		out.turn(Crowded)
	}
	return g, nil
}

// seat lets g wait, and returns who has to go for it, if anybody. That may be g itself.
func (l *pendingConns) seat(g *pendingConn) (out *pendingConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.waiting >= l.entrance.lobbySize() {
		out = l.pickEviction()
		// In a storm of honest clients each newcomer would undo a login that is half done, and come back to be undone itself.
		if out.host == g.host && l.hosts[g.host].expects(out) {
			return g
		}
		l.unseat(out)
	}
	if l.hosts[g.host] == nil {
		l.hosts[g.host] = &addressConns{}
	}
	g.queue = &l.hosts[g.host].idle
	g.place, g.came = g.queue.PushBack(g), time.Now()
	l.waiting++
	g.late = time.AfterFunc(LoginTimeout, func() {
		l.mu.Lock()
		waited := l.unseat(g)
		l.mu.Unlock()
		if waited {
			g.turn(Late)
		}
	})
	return out
}

// pickEviction chooses who makes room. Those without progress go first only while they are many: else stalled logins could fill the
// lobby, and each newcomer would push out the one before. The oldest eighth stays, so that some logins finish however fast
// newcomers come.
func (l *pendingConns) pickEviction() *pendingConn {
	var most *addressConns
	for _, p := range l.hosts {
		if most == nil || p.size() > most.size() {
			most = p
		}
	}
	queue := &most.busy
	if most.idle.Len() >= most.busy.Len() {
		queue = &most.idle
	}
	place := queue.Front()
	for range queue.Len() / 8 {
		place = place.Next()
	}
	return place.Value.(*pendingConn)
}

// unseat ends the wait of g, and reports whether it was waiting.
func (l *pendingConns) unseat(g *pendingConn) bool {
	if g.queue == nil {
		return false
	}
	g.queue.Remove(g.place)
	g.queue, g.place = nil, nil
	g.late.Stop()
	l.waiting--
	if l.hosts[g.host].size() == 0 {
		delete(l.hosts, g.host)
	}
	return true
}

func (g *pendingConn) turn(why Reason) {
	g.pendingConns.entrance.Reject(g.RemoteAddr().String(), why, nil)
	_ = g.Conn.Close()
}

// Close implements net.Conn.
func (g *pendingConn) Close() error {
	l := g.pendingConns
	l.mu.Lock()
	l.unseat(g)
	if g.admitted {
		g.admitted = false
		l.free++
	}
	l.mu.Unlock()
	return g.Conn.Close()
}

// NetConn returns the socket, for what only that can do, such as writev.
func (g *pendingConn) NetConn() net.Conn { return g.Conn }

// pendingConnOf finds the guest below a connection of TLS, or of anything else that has a method NetConn.
func pendingConnOf(c net.Conn) *pendingConn {
	for {
		switch at := c.(type) {
		case *pendingConn:
			return at
		case interface{ NetConn() net.Conn }:
			c = at.NetConn()
		default:
			return nil
		}
	}
}

// Progress says that a connection in the lobby has spoken the protocol, which keeps it there longer than silent ones.
func Progress(c net.Conn) {
	g := pendingConnOf(c)
	if g == nil {
		return
	}
	g.pendingConns.mu.Lock()
	defer g.pendingConns.mu.Unlock()
	if p := g.pendingConns.hosts[g.host]; p != nil && g.queue == &p.idle {
		p.idle.Remove(g.place)
		g.queue, g.place = &p.busy, p.busy.PushBack(g)
	}
}

// ErrFull is the error of Admit at a door that has all the connections that it takes.
var ErrFull = errors.New("the door has all the connections that it takes")

// Admit takes a connection out of the lobby. It may be called again, and for one that came through none. After an error the
// connection is the caller's to close: ErrFull, or net.ErrClosed for one that was turned away meanwhile.
func Admit(c net.Conn) error {
	g := pendingConnOf(c)
	if g == nil {
		return nil
	}
	err := g.pendingConns.admit(g)
	if errors.Is(err, ErrFull) {
		g.pendingConns.entrance.Reject(g.RemoteAddr().String(), Full, nil)
	}
	return err
}

func (l *pendingConns) admit(g *pendingConn) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case g.admitted:
		return nil
	case g.queue == nil:
		return net.ErrClosed
	case l.free == 0:
		return ErrFull
	}
	l.hosts[g.host].learn(g)
	l.unseat(g)
	l.free--
	g.admitted = true
	return nil
}

// Abort closes a connection at once. Close of a TLS connection may write for some seconds first.
func Abort(c net.Conn) {
	if secure, ok := c.(*tls.Conn); ok {
		c = secure.NetConn()
	}
	_ = c.Close()
}
