package remote

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// Timing of the liveness check. Nodes elect a new leader in one to two seconds, so a faster check would gain nothing.
const (
	livenessInterval = 500 * time.Millisecond
	probeTimeout     = time.Second
)

// liveConn is a connection with a liveness check, used when there are several nodes to choose from. TCP keeps accepting writes to a
// frozen node. So if bytes go out and none come in, the node is probed with a request, and if that gets no response either, the
// connection is closed. The next connection goes to the next address.
type liveConn struct {
	net.Conn
	t     *transport
	addr  string // as it was dialled
	timer *time.Timer
	armed atomic.Bool  // the check timer is armed
	reads atomic.Int64 // number of reads that returned data
	owed  atomic.Bool  // data was sent since the last read
	seen  int64        // the value of reads at the last check
	over  atomic.Bool
}

func newPulse(t *transport, c net.Conn, addr string) *liveConn {
	p := &liveConn{Conn: c, t: t, addr: addr}
	p.timer = time.AfterFunc(time.Hour, func() { t.spawn(p.check) })
	return p
}

// Read implements net.Conn.
func (p *liveConn) Read(b []byte) (int, error) {
	n, err := p.Conn.Read(b)
	if n > 0 {
		p.reads.Add(1)
		p.owed.Store(false)
	}
	return n, err
}

// Write implements net.Conn.
func (p *liveConn) Write(b []byte) (int, error) {
	p.owed.Store(true)
	p.arm()
	return p.Conn.Write(b)
}

// Close implements net.Conn.
func (p *liveConn) Close() error {
	p.over.Store(true)
	p.timer.Stop()
	return p.Conn.Close()
}

func (p *liveConn) arm() {
	if p.armed.CompareAndSwap(false, true) {
		p.timer.Reset(livenessInterval)
	}
}

// check runs one liveness check, and re-arms the timer while there is traffic or a response is outstanding.
func (p *liveConn) check() {
	reads := p.reads.Load()
	if p.over.Load() {
		return
	}
	if reads == p.seen && !p.owed.Load() {
		p.armed.Store(false)
		if p.owed.Load() { // data was sent just now
			p.arm()
		}
		return
	}
	if reads == p.seen && !p.answers() && !p.over.Load() {
		p.t.o.logger.Warn("node does not respond, switching to the next one", "member", p.RemoteAddr().String())
		_ = p.Close() // waiting calls get the error from the connection
		return
	}
	p.seen = p.reads.Load()
	p.timer.Reset(livenessInterval)
}

// answers probes the node with DescribeCluster. Any byte received counts as a response.
func (p *liveConn) answers() bool {
	ctx, cancel := context.WithTimeout(p.t.life, probeTimeout)
	defer cancel()
	_, _ = p.t.topics.DescribeCluster(p.t.with(ctx), &apiv1.DescribeClusterRequest{})
	return p.reads.Load() != p.seen || p.t.life.Err() != nil
}
