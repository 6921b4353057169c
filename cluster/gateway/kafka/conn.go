package kafka

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// queueCalls is the number of requests of one connection that may be in flight.
const queueCalls = 256

// conn is one connection. Its reader runs in run, its writer in write.
type conn struct {
	s      *server
	nc     net.Conn  // the socket, also below TLS
	secure *tls.Conn // nil: plain text. It is set before the writer starts.
	socket *listener.Socket
	in     *input
	remote string
	credit *budget.Bytes
	queue  chan *call
	login  login
	held   atomic.Pointer[time.Time] // until when a quota lets nothing be read; nil: it may be

	accounts         [accountCount]*budget.Account
	reading, writing *budget.Watch
	receiving        bool  // the reader has begun to watch the frame that it is at
	produceBytes     int64 // of the Produce requests that have arrived whole
	fetches          fetchHistory

	stopping atomic.Bool   // no further request is read
	stop     chan struct{} // closed with stopping
	dead     chan struct{} // closed when nothing will be written any more
	stopOnce sync.Once
	deadOnce sync.Once

	mu    sync.Mutex
	cause Cause
	waits map[*call]func() // long polls that can be given up

	unanswered atomic.Int64
	active     atomic.Int64           // when it was last in use, in nanoseconds since 1970
	clientID   atomic.Pointer[string] // the newest, so that equal ones share their bytes
	serving    *call                  // the request that the reader is at
	session    *fetchSession          // nil: it has none
	last       error                  // why that one is the last that is answered

	shareSessions map[shareKey]*shareSession
	shareBytes    int64 // of those sessions
}

func newConn(s *server, nc net.Conn) *conn {
	c := &conn{
		s: s, nc: nc, socket: listener.NewSocket(nc), in: newInput(nc), remote: nc.RemoteAddr().String(),
		credit: budget.New(s.o.ConnectionBytes),
		queue:  make(chan *call, queueCalls),
		stop:   make(chan struct{}), dead: make(chan struct{}),
		waits: map[*call]func(){}, shareSessions: map[shareKey]*shareSession{},
	}
	c.login.origin = listener.Origin{Door: "kafka", Remote: c.remote}
	c.login.admitted = !s.o.Security.Enabled()
	c.openAccounts()
	return c
}

// run serves the connection until it ends, and returns when its writer has ended too.
func (c *conn) run() {
	if err := c.enter(); err != nil {
		c.kill(causeOf(c.unlessStopping(err)))
		return
	}
	c.in.src = watchedReader{c.in.src, c.reading}
	written := make(chan struct{})
	go func() {
		defer close(written)
		c.write()
	}()
	err := c.read()
	c.endSession()
	c.report(err)
	c.endReading(causeOf(err))
	c.endShareSessions()
	close(c.queue)
	<-written
	sayGoodbye(c.secure)
	c.kill(CauseClient)
}

// read takes requests until the connection ends; nil means that it was told to.
func (c *conn) read() (err error) {
	defer func() {
		if p := recover(); p != nil {
			must(c.serving != nil, "panic before the first request: %v", p)
			err = c.panicked(c.serving.key, p)
			c.serving.free() // a port that panicked may never say done
		}
	}()
	defer c.endReceiving()
	for !c.stopping.Load() {
		size, err := c.nextFrame()
		if err != nil {
			return c.unlessStopping(err)
		}
		if !c.hold() || !c.limitPipeline() {
			return nil
		}
		f := &frame{in: c.in, left: size}
		if c.login.bare {
			err = c.bareMessage(f, size)
		} else {
			err = c.request(f, size)
		}
		if err = cmp.Or(err, c.last); err != nil {
			return c.unlessStopping(err)
		}
	}
	return nil
}

func (c *conn) unlessStopping(err error) error {
	if c.stopping.Load() {
		return nil
	}
	return err
}

// panicked turns a recovered panic into the end of this connection.
func (c *conn) panicked(key int16, p any) error {
	c.s.o.Observer.Panicked(key)
	c.s.o.Logger.Error("kafka request panicked", "remote", c.remote, "key", key,
		"err", fmt.Sprint(p), "stack", string(debug.Stack()))
	c.kill(CausePanic)
	return errPanicked
}

var errPanicked = errors.New("handler panicked")

// nextFrame waits for a request, as long as the connection may be idle, and returns the size of what follows.
func (c *conn) nextFrame() (int, error) {
	c.endReceiving()
	c.touch()
	for c.in.buffered() == 0 {
		idle := time.Since(time.Unix(0, c.active.Load()))
		c.readDeadline(time.Now().Add(c.s.o.IdleTimeout - idle))
		_, err := c.in.peek(1)
		if errors.Is(err, os.ErrDeadlineExceeded) && c.busy() {
			continue
		}
		if err != nil {
			return 0, err
		}
	}
	if c.in.buffered() < 4 {
		c.beginReceiving()
	}
	b, err := c.in.peek(4)
	if err != nil {
		return 0, err
	}
	size := int(int32(uint32(b[0])<<24 | uint32(b[1])<<16 | uint32(b[2])<<8 | uint32(b[3])))
	least, most := c.frameSizes()
	if speaks := greeting(b); size > most && speaks != "" {
		return 0, speaks
	}
	c.in.discard(4)
	if size < least || size > most {
		return 0, malformed("frame of %d bytes, at least %d and at most %d are taken", size, least, most)
	}
	if c.in.buffered() < size {
		c.beginReceiving()
	}
	return size, nil
}

// beginReceiving is called for a frame that has not arrived whole. Its progress is watched in place of a deadline.
func (c *conn) beginReceiving() {
	if !c.receiving {
		c.receiving = true
		c.readDeadline(time.Time{})
		c.reading.Begin()
	}
}

func (c *conn) endReceiving() {
	if c.receiving {
		c.receiving = false
		c.reading.End()
	}
}

// frameSizes bounds the next frame, in bytes.
func (c *conn) frameSizes() (least, most int) {
	switch {
	case c.login.bare:
		return 0, maxLoginFrame
	case !c.login.admitted:
		return minRequest, maxLoginFrame
	}
	return minRequest, c.s.o.MaxFrameBytes
}

// touch notes that the connection is in use.
func (c *conn) touch() { c.active.Store(time.Now().UnixNano()) }

// busy reports whether a connection whose time is up is not idle after all: it waits for us, or was
// answered since.
func (c *conn) busy() bool {
	if c.stopping.Load() {
		return false
	}
	if c.unanswered.Load() > 0 {
		c.touch()
	}
	return time.Since(time.Unix(0, c.active.Load())) < c.s.o.IdleTimeout
}

// readDeadline bounds the next reads. A connection that is stopping keeps the deadline in the past that
// stops it.
func (c *conn) readDeadline(at time.Time) {
	_ = c.nc.SetReadDeadline(at) // if this fails, so does the next read
	if c.stopping.Load() {
		c.nc.SetReadDeadline(time.Unix(1, 0))
	}
}

// stopReading makes the reader end, which then ends the rest. It does not block and does not call the port.
func (c *conn) stopReading(cause Cause) {
	c.stopOnce.Do(func() {
		c.mu.Lock()
		c.cause = cause
		c.stopping.Store(true)
		c.mu.Unlock()
		close(c.stop)
		c.nc.SetReadDeadline(time.Unix(1, 0))
	})
}

// endReading makes the reader end, and gives long polls up, so that the writer gets through.
func (c *conn) endReading(cause Cause) {
	c.stopReading(cause)
	for _, cancel := range c.takeWaits() {
		cancel()
	}
}

// kill ends the connection at once.
func (c *conn) kill(cause Cause) {
	c.endReading(cause)
	c.deadOnce.Do(func() {
		close(c.dead)
		listener.Abort(c.nc)
	})
}

func (c *conn) isDead() bool {
	select {
	case <-c.dead:
		return true
	default:
		return false
	}
}

// ended is why the connection ended.
func (c *conn) ended() Cause {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.cause
}

// watch remembers how the long poll of k is given up. The reader calls it before its own k.done, so that
// the last done, which forgets it, comes later.
func (c *conn) watch(k *call, cancel func()) {
	if cancel == nil {
		return
	}
	c.mu.Lock()
	stopping := c.stopping.Load()
	if !stopping {
		c.waits[k] = cancel
	}
	c.mu.Unlock()
	if stopping {
		cancel()
	}
}

func (c *conn) unwatch(k *call) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.waits, k)
}

// endWait makes k respond now, if it is a long poll.
func (c *conn) endWait(k *call) {
	c.mu.Lock()
	cancel := c.waits[k]
	delete(c.waits, k)
	c.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

func (c *conn) takeWaits() (cancels []func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for k, cancel := range c.waits {
		cancels = append(cancels, cancel)
		delete(c.waits, k)
	}
	return cancels
}

// who is the origin of a request. Equal client ids share their bytes.
func (c *conn) who(clientID []byte) broker.Who {
	id := c.clientID.Load()
	if id == nil || *id != string(clientID) {
		id = new(string(clientID))
		c.clientID.Store(id)
	}
	return broker.Who{ClientID: *id, Remote: c.remote, Principal: c.login.principal.Load()}
}

// report logs why the reader ended, where that is worth a line. Anybody can fail at the entrance, as often as they like:
// that goes to Rejected, which bounds its lines.
func (c *conn) report(err error) {
	turned, isTurned := errors.AsType[turnedAway](err)
	switch e := c.s.o.Security; {
	case err == nil, errors.Is(err, io.EOF), errors.Is(err, errPanicked), errors.Is(err, net.ErrClosed):
	case c.login.plainText, isTurned && turned.why == "": // it has been told of
	case isTurned:
		e.Reject(c.remote, turned.why, turned.err)
	case errors.Is(err, speaksTLS):
		e.Reject(c.remote, listener.SpeaksTLS, errSpeaksTLS)
	case !c.login.admitted:
		if errors.Is(err, errMalformed) {
			e.Reject(c.remote, listener.Unreadable, err)
		}
	case errors.As(err, new(otherProtocol)):
		c.s.o.Logger.Info("not a kafka client", "remote", c.remote, "err", err)
	case errors.Is(err, errMalformed), errors.Is(err, io.ErrUnexpectedEOF):
		c.s.o.Logger.Warn("kafka connection ended", "remote", c.remote, "err", err)
	default:
		c.s.o.Logger.Info("kafka connection ended", "remote", c.remote, "err", err)
	}
}

func causeOf(err error) Cause {
	switch {
	case err == nil:
		return CauseDrain
	case errors.As(err, new(turnedAway)):
		return CauseLogin
	case errors.Is(err, errMalformed):
		return CauseMalformed
	case errors.Is(err, os.ErrDeadlineExceeded):
		return CauseTimeout
	case errors.Is(err, errPanicked):
		return CausePanic
	default:
		return CauseClient
	}
}
