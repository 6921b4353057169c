package listener

import (
	"container/list"
	"net"
	"time"
)

// AuthTimeout is how long the TLS handshake and authentication may take together.
const AuthTimeout = 10 * time.Second

// MaxPending is how many connections of a listener may be pending (unauthenticated), if there is memory for them.
const MaxPending = 1024

const (
	minPending       = 64
	pendingConnBytes = 256 << 10 // the estimated memory of one pending connection
)

// pendingLimit is how many connections may be pending at this listener.
func (e Security) pendingLimit() int {
	if e.PendingBytes == 0 {
		return MaxPending
	}
	return int(min(max(e.PendingBytes/pendingConnBytes, minPending), MaxPending))
}

// addressConns is the pending connections of one address, the oldest first.
type addressConns struct {
	idle, busy list.List // before and after Progress

	meanAuthTime time.Duration // a moving mean that starts at zero, so that one slow authentication counts little
	lastSuccess  time.Time
}

func (a *addressConns) size() int { return a.idle.Len() + a.busy.Len() }

// recordSuccess notes that c has authenticated.
func (a *addressConns) recordSuccess(c *conn) {
	a.lastSuccess = time.Now()
	a.meanAuthTime += (a.lastSuccess.Sub(c.accepted) - a.meanAuthTime) / 8
}

// likelyToSucceed reports whether c may still authenticate: other connections of its address do, and take about as long.
func (a *addressConns) likelyToSucceed(c *conn) bool {
	return max(time.Since(c.accepted), time.Since(a.lastSuccess)) < 2*a.meanAuthTime
}

// addPending makes c pending, and returns the connection to close for it, if any. That may be c itself.
func (l *limiter) addPending(c *conn) (evicted *conn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending >= l.Security.pendingLimit() {
		evicted = l.pickEviction()
		// In a reconnect storm each new connection would abort a half-finished authentication, whose client would then do the same.
		if evicted.address == c.address && l.addresses[c.address].likelyToSucceed(evicted) {
			return c
		}
		l.release(evicted)
	}
	if l.addresses[c.address] == nil {
		l.addresses[c.address] = &addressConns{}
	}
	c.state, c.queue = pending, &l.addresses[c.address].idle
	c.element, c.accepted = c.queue.PushBack(c), time.Now()
	l.pending++
	c.timeout = time.AfterFunc(AuthTimeout, func() { l.expire(c) })
	return evicted
}

// expire closes c if it is still pending.
func (l *limiter) expire(c *conn) {
	l.mu.Lock()
	late := c.state == pending
	if late {
		l.release(c)
	}
	l.mu.Unlock()
	if late {
		c.reject(Late)
	}
}

// pickEviction returns the pending connection to close at the limit. It comes from the address that holds the most, so one client
// cannot lock others out.
//
// Idle connections go first only while they are at least half: otherwise stalled authentications could hold all places, and each new
// connection would evict the previous one. The oldest eighth stays, so that some authentications finish at any connection rate.
func (l *limiter) pickEviction() *conn {
	var most *addressConns
	for _, a := range l.addresses {
		if most == nil || a.size() > most.size() {
			most = a
		}
	}
	queue := &most.busy
	if most.idle.Len() >= most.busy.Len() {
		queue = &most.idle
	}
	element := queue.Front()
	for range queue.Len() / 8 {
		element = element.Next()
	}
	return element.Value.(*conn)
}

// removePending is the part of release for a pending connection.
func (l *limiter) removePending(c *conn) {
	c.queue.Remove(c.element)
	c.queue, c.element = nil, nil
	c.timeout.Stop()
	l.pending--
	if l.addresses[c.address].size() == 0 {
		delete(l.addresses, c.address)
	}
}

func (c *conn) reject(why Reason) {
	c.limiter.Security.Reject(c.RemoteAddr().String(), why, nil)
	_ = c.Close()
}

// Progress notes that a pending connection has spoken the protocol, so idle connections are evicted before it.
func Progress(nc net.Conn) {
	c := connOf(nc)
	if c == nil {
		return
	}
	c.limiter.mu.Lock()
	defer c.limiter.mu.Unlock()
	if a := c.limiter.addresses[c.address]; a != nil && c.queue == &a.idle {
		a.idle.Remove(c.element)
		c.queue, c.element = &a.busy, a.busy.PushBack(c)
	}
}
