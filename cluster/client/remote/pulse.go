package remote

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// Times of a pulse. Members elect another leader in one to two seconds: there is no use in being faster.
const (
	pulseEvery = 500 * time.Millisecond
	pulseWait  = time.Second
)

// pulse is a connection to one of several members. TCP goes on taking what is sent to one that is frozen; so where bytes go
// out and none come in, the member is asked who it is, and if that brings nothing either, the connection ends. The next one
// is made to the next address.
type pulse struct {
	net.Conn
	t     *transport
	addr  string // as it was dialled
	look  *time.Timer
	beats atomic.Bool  // look will run
	reads atomic.Int64 // how often something came
	owed  atomic.Bool  // something was sent after that
	seen  int64        // reads when look ran last
	over  atomic.Bool
}

func newPulse(t *transport, c net.Conn, addr string) *pulse {
	p := &pulse{Conn: c, t: t, addr: addr}
	p.look = time.AfterFunc(time.Hour, func() { t.spawn(p.feel) })
	return p
}

// Read implements net.Conn.
func (p *pulse) Read(b []byte) (int, error) {
	n, err := p.Conn.Read(b)
	if n > 0 {
		p.reads.Add(1)
		p.owed.Store(false)
	}
	return n, err
}

// Write implements net.Conn.
func (p *pulse) Write(b []byte) (int, error) {
	p.owed.Store(true)
	p.beat()
	return p.Conn.Write(b)
}

// Close implements net.Conn.
func (p *pulse) Close() error {
	p.over.Store(true)
	p.look.Stop()
	return p.Conn.Close()
}

func (p *pulse) beat() {
	if p.beats.CompareAndSwap(false, true) {
		p.look.Reset(pulseEvery)
	}
}

// feel runs as long as something is said, or waited for.
func (p *pulse) feel() {
	reads := p.reads.Load()
	if p.over.Load() {
		return
	}
	if reads == p.seen && !p.owed.Load() {
		p.beats.Store(false)
		if p.owed.Load() { // it was sent in this moment
			p.beat()
		}
		return
	}
	if reads == p.seen && !p.answers() && !p.over.Load() {
		p.t.o.logger.Warn("a member does not answer, going on at the next one", "member", p.RemoteAddr().String())
		_ = p.Close() // whoever waits hears of it from the connection
		return
	}
	p.seen = p.reads.Load()
	p.look.Reset(pulseEvery)
}

// answers asks the member who it is; any byte will do.
func (p *pulse) answers() bool {
	ctx, cancel := context.WithTimeout(p.t.life, pulseWait)
	defer cancel()
	_, _ = p.t.topics.DescribeCluster(p.t.with(ctx), &apiv1.DescribeClusterRequest{})
	return p.reads.Load() != p.seen || p.t.life.Err() != nil
}
