package link

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// framed is an outbound connection whose lanes are separate TCP connections. They end together.
type framed struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	lanes  [Lanes]outLane
	wg     sync.WaitGroup
}

// outLane is the sending end of a lane.
type outLane struct {
	*laneConn
	inFlight atomic.Int64  // bytes sent and not yet delivered
	room     chan struct{} // signalled when inFlight decreases
}

// dialFramed opens all lanes concurrently to a node that has accepted framing. name is the TLS server name. It returns the node's
// greeting on the control lane.
func (t *transport) dialFramed(ctx context.Context, address, name string, mine *Greeting) (Conn, *Greeting, error) {
	c := new(framed)
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	var theirs [Lanes]*Greeting
	var errs [Lanes]error
	for l := range Lanes {
		g := proto.CloneOf(mine)
		g.Lane, g.Framing = uint32(l), 0
		c.lanes[l].room = make(chan struct{}, 1)
		c.wg.Go(func() { c.lanes[l].laneConn, theirs[l], errs[l] = t.dialLane(ctx, address, name, g) })
	}
	c.wg.Wait()
	if err := cmp.Or(errs[:]...); err != nil {
		c.Close()
		return nil, nil, err
	}
	for l := range c.lanes {
		lane := &c.lanes[l]
		c.wg.Go(func() { c.cancel(lane.listen()) })
		c.wg.Go(func() { c.fail(lane.keepAlive(c.ctx, t.pace.after/2)) })
		c.wg.Go(func() { c.cancel(lane.socket.watch(c.ctx, t.pace.dialledAfter, t.pace.wait)) })
	}
	return c, theirs[Control], nil
}

// dialLane connects, authenticates and greets.
func (t *transport) dialLane(ctx context.Context, address, name string, mine *Greeting) (c *laneConn, theirs *Greeting, err error) {
	conn, err := t.try(ctx, address, 1)
	if err != nil {
		return nil, nil, err
	}
	s := newSocket(conn)
	late := context.AfterFunc(ctx, func() { _ = s.Close() })
	if Lane(mine.Lane) == Control { // the other lanes may stall, which the kernel would mistake for a network failure
		err = limitUnacknowledged(conn, pingWait)
	}
	var through net.Conn
	if err == nil && t.secrets != nil {
		through, err = t.secrets.beginLane(s, name)
	}
	c = newLaneConn(s, through)
	if err == nil {
		theirs, err = c.greet(mine)
	}
	if !late() {
		err = ctx.Err()
	}
	if err != nil {
		c.close()
		return nil, nil, err
	}
	return c, theirs, nil
}

// beginLane performs the dialer's TLS handshake for a framed lane.
func (s *Secrets) beginLane(conn net.Conn, name string) (net.Conn, error) {
	config := s.config()
	config.NextProtos, config.DynamicRecordSizingDisabled = []string{laneProtocol}, true
	config.ServerName, _, _ = net.SplitHostPort(name) // as gRPC sends it, for proxies that route by SNI; may be empty
	below := &secretConn{Conn: conn, s: s}
	through := tls.Client(below, config)
	err := through.Handshake()
	if err == nil {
		err = below.keep(through.ConnectionState())
	}
	if err != nil {
		return nil, explain(err)
	}
	return through, nil
}

func (c *laneConn) greet(mine *Greeting) (*Greeting, error) {
	if err := c.writeGreeting(mine); err != nil {
		return nil, err
	}
	kind, err := c.in.next(0)
	if err != nil {
		return nil, err
	}
	if kind != frameGreeting {
		return nil, c.ending(kind)
	}
	return c.readGreeting()
}

// ending reads a frame that ends the lane, and returns the reason.
func (c *laneConn) ending(kind frameKind) error {
	if kind != frameEnd && kind != frameDenied {
		return unexpected(kind)
	}
	text, err := c.in.waitToRedial()
	if err != nil {
		return err
	}
	if err = errors.New(string(text)); kind == frameDenied {
		return notAdmitted{err}
	}
	return err
}

// listen reads the receiver's frames, and returns why the lane has ended.
func (l *outLane) listen() error {
	var count [takenBytes]byte
	for {
		switch kind, err := l.in.next(0); {
		case err != nil:
			return err
		case kind == frameAlive:
			continue
		case kind != frameTaken:
			return l.ending(kind)
		}
		if _, err := io.ReadFull(&l.in, count[:]); err != nil {
			return err
		}
		if left := l.inFlight.Add(-int64(binary.BigEndian.Uint32(count[:]))); left < 0 {
			return fmt.Errorf("it has taken %d bytes more than were sent", -left)
		}
		signal(l.room)
	}
}

// Send implements Conn. It keeps nothing of the batch.
func (c *framed) Send(l Lane, batch mem.BufferSlice) error {
	lane := &c.lanes[l]
	for lane.inFlight.Load() >= laneWindow {
		select {
		case <-lane.room:
		case <-c.ctx.Done():
			return c.Err()
		}
	}
	size := batch.Len()
	lane.inFlight.Add(int64(size))
	err := lane.writeBatch(batch, size)
	c.fail(err)
	return err
}

// fail ends the connection after a failed write. It prefers the receiver's reason, if one arrives.
func (c *framed) fail(err error) {
	if err == nil {
		return
	}
	select {
	case <-c.ctx.Done():
	case <-time.After(rejectLinger):
		c.cancel(err)
	}
}

// Done implements Conn.
func (c *framed) Done() <-chan struct{} { return c.ctx.Done() }

// Err implements Conn.
func (c *framed) Err() error { return context.Cause(c.ctx) }

// Close implements Conn.
func (c *framed) Close() {
	c.cancel(errClosed)
	for l := range c.lanes {
		if lane := &c.lanes[l]; lane.laneConn != nil {
			lane.close()
		}
	}
	c.wg.Wait()
}
