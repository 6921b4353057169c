package grpc

// gRPC buffers what its flow control allows, a window for each stream, and tells neither how much it holds nor whether a client reads.
// So the gateway follows the HTTP/2 frames of each connection itself, between TLS and gRPC. That tells it:
//
//   - the size of a request before gRPC reads it, so that it can be admitted first (callMemory.receive);
//   - how many bytes are early, that is, have arrived for requests that are not admitted yet (flow.awaitRoom);
//   - when a response has been written to the socket, and whether a request or a response moves (callMemory.review).
//
// Example: a client sends a request of 5 MiB while the pool for requests is full. Its first window of 1 MiB is early. If the
// gateway has no room for early bytes either, the socket is not read beyond 32 KiB. Once the request is admitted, gRPC extends the
// window, and the client must keep sending.

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/tap"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

const (
	// reviewDelay is how long a transfer may take before it is watched. Most take less, and cost no timer of their own.
	reviewDelay = 250 * time.Millisecond
	// resetTimeout is how long the reset of a stream may take. Then its connection is closed.
	resetTimeout = 5 * time.Second
	// blockedAfter is the duration of a write from which the client counts as not reading its socket.
	blockedAfter = time.Second
)

// flow is a connection as gRPC sees it. Calls get it as their AuthInfo.
type flow struct {
	net.Conn
	d       *door
	secured *conn // nil at a listener without TLS and authentication
	socket  *listener.Socket
	address string

	// Only the reading goroutine uses these.
	source    io.Reader
	preface   int // bytes that are still to come
	in        frameScanner
	header    [frameHeaderBytes]byte
	have      int    // bytes of header
	unread    []byte // what gRPC gets next
	newStream uint32 // that of the last HEADERS

	out       frameScanner // only the writing goroutine uses it
	writing   atomic.Int64 // when the current write began, in Unix nanoseconds; 0: none
	resetting atomic.Int32 // streams whose reset has not been written

	roomChanged chan struct{} // holds a value after a change for which awaitRoom waits

	mu        sync.Mutex // also guards the streams
	streams   map[uint32]*callMemory
	account   *budget.Account // for the two reservations
	early     int64           // of all streams
	reserved  int64           // of door.early
	buffer    int64           // of door.buffers
	resets    []uint32        // streams that gRPC has not been made to reset yet
	canceled  []*callMemory   // streams that the client has reset during the current write
	keepsUp   bool            // the client has completed a request that it was waited for
	woken     bool            // the read deadline has been used to interrupt a read
	reviewing bool            // a review is scheduled
	closed    bool
}

// ServerHandshake implements credentials.TransportCredentials.
func (h handshake) ServerHandshake(raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := &flow{
		Conn: raw, d: h.d, address: listener.Origin{Remote: raw.RemoteAddr().String()}.Network(), preface: prefaceBytes,
		roomChanged: make(chan struct{}, 1), streams: map[uint32]*callMemory{}, socket: listener.NewSocket(raw),
	}
	c.account = h.d.o.Requests.Account(c.address)
	if !h.d.o.Security.Enabled() {
		c.source = &readBuffer{c: c, from: raw}
		return c, c, nil
	}
	secured, err := h.secure(raw)
	if err != nil {
		return nil, nil, err
	}
	c.Conn, c.secured, c.source = secured, secured, secured
	secured.buffered = &readBuffer{c: c, from: secured.Conn}
	return c, c, nil
}

// AuthType implements credentials.AuthInfo.
func (*flow) AuthType() string { return "millstream" }

func flowOf(ctx context.Context) *flow {
	p, _ := peer.FromContext(ctx)
	return p.AuthInfo.(*flow)
}

// beginStream runs on the reading goroutine for each call, right after its HEADERS. It rejects none: gRPC would keep the timer of the
// call's deadline, which may be years away.
func beginStream(ctx context.Context, info *tap.Info) (context.Context, error) {
	c := flowOf(ctx)
	if c.secured != nil {
		c.secured.countCall()
	}
	s := &callMemory{c: c, id: c.newStream, method: info.FullMethodName, changed: make(chan struct{}, 1), aborted: make(chan struct{})}
	s.inputEnded = c.in.frame.endsStream()
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.ended = c.closed; !s.ended {
		c.streams[s.id] = s
	}
	return context.WithValue(ctx, memoryKey{}, s), nil
}

// Read implements net.Conn. It returns no more than the rest of one frame, so gRPC has handled each frame before the next is looked at.
func (c *flow) Read(b []byte) (n int, err error) {
	if c.preface > 0 {
		n, err = c.source.Read(b[:min(len(b), c.preface)])
		c.preface -= n
		return n, err
	}
	for len(c.unread) == 0 && c.in.left == 0 {
		if err := c.readHeader(); err != nil {
			return 0, err
		}
	}
	if len(c.unread) > 0 {
		n = copy(b, c.unread)
		c.unread = c.unread[n:]
		return n, nil
	}
	n, err = c.readSource(b[:min(len(b), c.in.left)])
	c.mu.Lock()
	defer c.mu.Unlock()
	c.in.scan(b[:n], c.received)
	return n, err
}

// readHeader reads a part of the next frame's header. Once that is complete, it is put into unread.
func (c *flow) readHeader() error {
	if c.resetting.Load() > 0 && c.injectReset() {
		return nil
	}
	n, err := c.readSource(c.header[c.have:])
	if c.have += n; c.have < frameHeaderBytes {
		return err
	}
	f := parseFrame(&c.header)
	if f.kind == frameHeaders {
		c.newStream = f.stream
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if f.kind == frameData {
		if err := c.awaitRoom(f); err != nil {
			return err
		}
	}
	c.in.scan(c.header[:], c.received)
	c.have, c.unread = 0, c.header[:]
	return nil
}

// readSource returns no error if reset has interrupted the read.
func (c *flow) readSource(b []byte) (int, error) {
	n, err := c.source.Read(b)
	if e, ok := errors.AsType[net.Error](err); ok && e.Timeout() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.woken {
			return n, c.SetReadDeadline(time.Time{})
		}
	}
	return n, err
}

// received takes a piece of a frame from the client. The caller holds the lock.
func (c *flow) received(f frame, piece []byte, last bool) {
	s := c.streams[f.stream]
	switch {
	case s == nil:
	case f.kind == frameData, f.kind == frameHeaders:
		if f.kind == frameHeaders {
			piece = nil
		}
		s.receivedData(piece, last && f.endsStream())
	case f.kind == frameReset && last && len(s.unwritten) > 0 && c.writing.Load() != 0:
		c.canceled = append(c.canceled, s) // gRPC keeps its messages until the write returns
	case f.kind == frameReset && last:
		s.end()
	case f.kind == frameWindowUpdate && last && s.responses != nil:
		s.responses.MarkReading()
	}
}

// Write implements net.Conn.
func (c *flow) Write(b []byte) (int, error) {
	if c.resetting.Load() > 0 {
		b = c.withRetriableResets(b)
	}
	c.writing.Store(time.Now().UnixNano())
	n, err := c.Conn.Write(b)
	c.writing.Store(0)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out.scan(b[:n], c.written)
	for _, s := range c.canceled {
		s.end()
	}
	c.canceled = nil
	return n, err
}

// written takes a piece of a frame that the socket has taken. The caller holds the lock.
func (c *flow) written(f frame, piece []byte, last bool) {
	switch s := c.streams[f.stream]; {
	case s == nil:
	case last && (f.kind == frameReset || f.endsStream()):
		s.end()
	case f.kind == frameData:
		s.wroteData(piece)
	}
}

// blocked reports whether the socket holds up a write.
func (c *flow) blocked() bool {
	began := c.writing.Load()
	return began != 0 && time.Since(time.Unix(0, began)) >= blockedAfter
}

// probeBlockedWrites returns a count of the bytes that a slow client takes while a write is blocked. Other bytes may be those of other
// streams, and would hide a stream that is not read.
func (c *flow) probeBlockedWrites() func() int64 {
	var before, moved int64
	return func() int64 {
		now := c.socket.Acknowledged()
		if before > 0 && c.blocked() {
			moved += max(0, now-before)
		}
		before = now
		return moved
	}
}

// Close implements net.Conn.
func (c *flow) Close() error {
	c.mu.Lock()
	c.closed = true
	for _, s := range c.streams {
		s.end()
	}
	c.d.buffers.give(c.account, c.buffer)
	c.buffer = 0
	c.mu.Unlock()
	notify(c.roomChanged)
	return c.Conn.Close()
}

// disconnect closes the connection, and discards what the socket holds.
func (c *flow) disconnect() {
	c.socket.DiscardOnClose()
	_ = c.Close() // it may be closed already
}

// scheduleReview has the streams reviewed soon. The caller holds the lock.
func (c *flow) scheduleReview() {
	if c.reviewing {
		return
	}
	c.reviewing = true
	time.AfterFunc(min(reviewDelay, c.d.o.StallTimeout/4), func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.reviewing = false
		for _, s := range c.streams {
			s.review()
		}
	})
}

// reset ends a stream whose client does not read it, and frees what gRPC has queued. Returning from the handler would not: the status
// waits behind the messages. gRPC has no call for this, but resets a stream on which the client violates the protocol. So it is given
// an invalid frame for that stream, and the error code of its RST_STREAM is replaced.
func (c *flow) reset(s *callMemory) {
	if c.blocked() {
		c.disconnect()
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if s.ended {
		return
	}
	s.resetTimer = time.AfterFunc(resetTimeout, c.disconnect)
	c.resets, c.woken = append(c.resets, s.id), true
	c.resetting.Add(1)
	_ = c.SetReadDeadline(time.Now()) // if this fails, the connection is closed
}

// injectReset puts a WINDOW_UPDATE without an increment into unread, and reports whether a stream was due for one.
func (c *flow) injectReset() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for len(c.resets) > 0 {
		id := c.resets[0]
		if c.resets = c.resets[1:]; c.streams[id] != nil {
			c.unread = append(binary.BigEndian.AppendUint32([]byte{0, 0, 4, frameWindowUpdate, 0}, id), 0, 0, 0, 0)
			return true
		}
	}
	return false
}

// withRetriableResets returns a copy of b in which the resets that the gateway has caused say REFUSED_STREAM. That is the only code
// that gRPC clients report as UNAVAILABLE, and retry.
func (c *flow) withRetriableResets(b []byte) []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	b = slices.Clone(b)
	ahead := c.out
	ahead.scan(b, func(f frame, piece []byte, last bool) {
		if s := c.streams[f.stream]; f.kind == frameReset && last && s != nil && s.resetTimer != nil {
			piece[len(piece)-1] = codeRefusedStream
		}
	})
	return b
}

// notify puts a value into a channel with room for one, unless it has one.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
