package grpc

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	// freeEarlyBytes is what a connection may have of early bytes without a reservation, apart from one more frame.
	freeEarlyBytes = 16 << 10
	// earlyStep is the unit in which room for more is reserved.
	earlyStep = 64 << 10
	// sharedWait is how long a connection may wait for room while it owes the rest of an admitted request.
	sharedWait = time.Second

	smallBuffer = 4 << 10
)

// portion is a part of the pool for requests, for bytes that are read before they are admitted. All portions together are a quarter of
// the pool. More could keep out the very requests that they belong to.
type portion struct {
	limit int64 // 0: none
	used  atomic.Int64
}

func (p *portion) take(a *budget.Account, n int64) bool {
	if p.used.Add(n) > p.limit && p.limit > 0 {
		p.used.Add(-n)
		return false
	}
	a.Force(n)
	return true
}

func (p *portion) give(a *budget.Account, n int64) {
	p.used.Add(-n)
	a.Give(n)
}

// awaitRoom blocks until a DATA frame may be read. The caller holds the lock, which is released meanwhile.
//
// Not reading the socket is backpressure for a connection with one busy stream. But an admitted request of another stream can only
// arrive if the socket is read, so then the streams with early bytes are refused soon.
func (c *flow) awaitRoom(f frame) error {
	if c.hasRoom(f) {
		return nil
	}
	tick := time.NewTicker(min(sharedWait, c.d.o.StallTimeout))
	defer tick.Stop()
	for began, due := time.Now(), false; !c.hasRoom(f); {
		waited := time.Since(began)
		switch {
		case c.closed, waited >= 2*c.d.o.StallTimeout: // the client does not read the refusals
			return net.ErrClosed
		case due && (waited >= c.d.o.StallTimeout || c.owesRequest()):
			c.refuseEarly()
		}
		c.mu.Unlock()
		select {
		case <-c.roomChanged:
			due = false
		case <-tick.C:
			due = true
		}
		c.mu.Lock()
	}
	return nil
}

func (c *flow) hasRoom(f frame) bool {
	if s := c.streams[f.stream]; s == nil || s.incomplete() || c.early < freeEarlyBytes+c.reserved {
		return true // gRPC drops the frames of a stream that has ended
	}
	if !c.d.early.take(c.account, earlyStep) {
		return false
	}
	c.reserved += earlyStep
	return true
}

func (c *flow) owesRequest() bool {
	for _, s := range c.streams {
		if s.incomplete() {
			return true
		}
	}
	return false
}

func (c *flow) refuseEarly() {
	for _, s := range c.streams {
		if s.early() > 0 {
			s.abort(errRequestsFull)
		}
	}
}

var errRequestsFull = fault.New(fault.ThrottlingQuotaExceeded, "the node's memory for requests is full").
	WithHint("retry in a moment, with fewer or smaller requests at a time")

// addEarly changes the number of early bytes, and returns room that is no longer needed. The caller holds the lock.
func (c *flow) addEarly(n int64) {
	if c.early += n; n >= 0 {
		return
	}
	if spare := min(c.reserved, (c.reserved+freeEarlyBytes-c.early)/earlyStep*earlyStep); spare > 0 {
		c.reserved -= spare
		c.d.early.give(c.account, spare)
	}
	notify(c.roomChanged)
}

var largeBuffers = sync.Pool{New: func() any { return new([ioBuffer]byte) }}

// readBuffer is a buffered reader that has a large buffer only while bytes keep arriving, so that idle connections cost little. Errors
// do not persist.
type readBuffer struct {
	c      *flow
	from   io.Reader
	small  [smallBuffer]byte
	large  *[ioBuffer]byte
	unread []byte
	more   bool // the last read has filled its buffer
}

// Read implements io.Reader.
func (r *readBuffer) Read(b []byte) (n int, err error) {
	if len(r.unread) == 0 {
		into := r.buffer()
		direct := len(b) >= len(into)
		if direct {
			into = b
		}
		n, err = r.from.Read(into)
		if r.more = n == len(into); direct || n == 0 {
			return n, err
		}
		r.unread = into[:n] // an error recurs with the next read
	}
	n = copy(b, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// buffer returns the buffer for the next read.
func (r *readBuffer) buffer() []byte {
	if c := r.c; r.more != (r.large != nil) {
		c.mu.Lock()
		if !r.more {
			largeBuffers.Put(r.large)
			c.d.buffers.give(c.account, c.buffer)
			r.large, r.unread, c.buffer = nil, nil, 0
		} else if !c.closed && c.d.buffers.take(c.account, ioBuffer) {
			r.large, c.buffer = largeBuffers.Get().(*[ioBuffer]byte), ioBuffer
		}
		c.mu.Unlock()
	}
	if r.large != nil {
		return r.large[:]
	}
	return r.small[:]
}
