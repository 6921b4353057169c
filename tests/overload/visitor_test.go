//go:build integration && linux

package overload

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
)

// The addresses that clients connect from. Without authentication, a node tells clients apart by them.
const (
	sharedSource    = "127.0.0.1" // the producer and the group, and readers that stall
	floodSource     = "127.0.0.2"
	bystanderSource = "127.0.0.3" // newcomers, and the reader of the view
	firstOwnSource  = 10          // the last byte: see scene.together
)

// firstBytes is what a stalling reader takes before it stalls: more than any handshake or error, so it has been sent records.
const firstBytes = 8 << 10

// habit is how a visitor's connections misbehave. The client library above them is unchanged. The zero value behaves well.
type habit struct {
	stalls    bool  // it stops reading after firstBytes
	trickles  bool  // it then still reads a byte a second
	sendsOnly int64 // what it writes beyond so many bytes is never sent
}

// visitor is one client of one protocol. Its connections stay open until ctx ends.
type visitor struct {
	habit
	ctx    context.Context
	node   *harness.Server
	name   string // unique among all visitors
	crowd  string // unique among all crowds
	number int    // within its crowd
	source string

	webSocket bool // nats.go uses the WebSocket listener

	received, sent atomic.Int64
	stallsAbove    atomic.Bool   // its socket is read, and it stalls with awaitThaw instead
	thawed         chan struct{} // closed when it is to read again

	mu        sync.Mutex
	addresses []string // of its ends of the connections
	outcome   outcome
	err       error
}

// dial opens a connection with the visitor's habit.
func (v *visitor) dial(address string) (net.Conn, error) {
	raw, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(v.source)}}).DialContext(v.ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.addresses = append(v.addresses, raw.LocalAddr().String())
	context.AfterFunc(v.ctx, func() { _ = raw.Close() }) // its library may have closed it
	return &visitorConn{raw, v}, nil
}

// companion returns a well-behaved client that prepares or feeds the visitor's misbehaviour.
func (v *visitor) companion() *visitor {
	return &visitor{ctx: v.ctx, node: v.node, name: v.name + "-companion", source: floodSource}
}

// hasStalled reports whether the visitor has reached the point at which its habit stops it.
func (v *visitor) hasStalled() bool {
	return v.stalls && v.received.Load() >= firstBytes || v.sendsOnly > 0 && v.sent.Load() >= v.sendsOnly
}

func (v *visitor) localAddresses() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.addresses)
}

// awaitThaw blocks until the visitor is to read again, and reports that. For one that trickles, it returns false after a second.
func (v *visitor) awaitThaw() (thawed bool) {
	var second <-chan time.Time
	if v.trickles {
		second = time.After(time.Second)
	}
	select {
	case <-second:
		return false
	case <-v.thawed:
	case <-v.ctx.Done():
	}
	return true
}

type visitorConn struct {
	net.Conn
	v *visitor
}

func (c *visitorConn) Read(p []byte) (int, error) {
	if v := c.v; v.stalls && !v.stallsAbove.Load() {
		if left := firstBytes - v.received.Load(); left > 0 {
			p = p[:min(int64(len(p)), left)]
		} else if !v.awaitThaw() {
			p = p[:min(len(p), 1)]
		}
	}
	n, err := c.Conn.Read(p)
	c.v.received.Add(int64(n))
	return n, err
}

// Write reports success for the bytes that it leaves out, so that the library goes on to wait for the node's reaction.
func (c *visitorConn) Write(p []byte) (int, error) {
	part := p
	if c.v.sendsOnly > 0 {
		part = p[:min(int64(len(p)), max(0, c.v.sendsOnly-c.v.sent.Load()))]
	}
	n, err := c.Conn.Write(part)
	c.v.sent.Add(int64(n))
	if err != nil {
		return n, err
	}
	return len(p), nil
}

// errRefused marks an error with which the node has told a client that its request exceeds a limit.
var errRefused = errors.New("refused")

// errDisconnected marks a library's own report that the node has closed the connection or the stream.
var errDisconnected = errors.New("disconnected")

// isSocketError reports whether a connection has broken. A refused dial is something else: nobody listens.
func isSocketError(err error) bool {
	var call *os.SyscallError
	return errors.As(err, &call) && (call.Syscall == "read" || call.Syscall == "write" || errors.Is(err, syscall.ECONNRESET)) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}
