package router

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	// A body takes some times its size once it is decoded. One of a known size is charged before it is read, and may wait for that. Any
	// other is charged as it arrives. It cannot wait then, so it is charged less.
	knownCopies, arrivingCopies = 3, 2
	// progressBytes of a body earn its client the time for the next.
	progressBytes = 4 << 10
	// multiplexedWait is how long a body of HTTP/2 may wait for memory. It holds up the other bodies of its connection meanwhile.
	multiplexedWait = time.Second
	// slowBody is the duration of a body after which the call's timeout begins again.
	slowBody = time.Second
)

// ErrTooLarge is the error of ReadBody for a body that exceeds its limit.
var ErrTooLarge = errors.New("the body is too large")

// bodyMemory is what a request's body holds.
type bodyMemory struct {
	// Only the reading goroutine uses these.
	streamed, prepaid bool
	began, extended   time.Time // zero before the first read
	progress          int       // bytes since extended

	mu      sync.Mutex
	account *budget.Account
	decoded *budget.Account // see HoldDecoded
	held    int64           // bytes of the body, which are charged several times
	watch   *budget.Watch   // nil while the client may pause
	stall   error

	submitted int64         // the part of held that waits for the node, not for the client
	released  chan struct{} // of a streamed body: holds a value after a Release
}

// MarkStreamed marks the body as streamed: its client may pause between records. Call it before reading.
func (c *Call) MarkStreamed() { c.body.streamed, c.body.released = true, make(chan struct{}, 1) }

// ReadBody reads from the body, and charges the node's memory for requests until Release or the end of the call. most is the limit on
// the bytes that are not released. Errors: ErrTooLarge, ErrBusy, fault.RequestTimedOut, those of the connection.
func (c *Call) ReadBody(b []byte, most int64) (int, error) {
	if c.ContentLength > most {
		return 0, ErrTooLarge
	}
	m := &c.body
	if m.began.IsZero() {
		if err := c.admitBody(); err != nil {
			return 0, err
		}
	}
	if !m.streamed && m.progress >= progressBytes && time.Since(m.extended) >= c.transfer.m.limits.BodyPatience/10 {
		c.extendRead()
	}
	watch := c.watchBody()
	watch.Resume()
	n, err := c.Body.Read(b)
	watch.Pause()
	watch.Moved(n)
	m.progress += n
	held, busy := c.hold(n)
	switch {
	case held > most:
		return 0, ErrTooLarge
	case busy != nil:
		return 0, busy
	case err != nil:
		err = c.endBody(err)
	}
	return n, err
}

// admitBody opens the account, and takes the memory for a body of a known size.
func (c *Call) admitBody() error {
	m, t := &c.body, c.transfer
	pool, cost := t.m.limits.Requests, knownCopies*c.ContentLength
	account := pool.Account(t.client)
	if m.streamed || cost > budget.Allowance && !t.conn.keepsUp.Load() { // such a client may stall
		account = pool.Restricted(t.client)
	}
	m.mu.Lock()
	m.account = account
	m.mu.Unlock()
	if !m.streamed {
		t.mu.Lock()
		t.body = account
		t.mu.Unlock()
	}
	m.began, m.extended, m.prepaid = time.Now(), time.Now(), cost > 0 && !m.streamed
	if !m.prepaid || account.TakeNow(cost) {
		return nil
	}
	patience := t.m.limits.BodyPatience
	if c.ProtoMajor > 1 {
		patience = min(patience, multiplexedWait)
	}
	c.extendRead()
	_, ok := account.TakeBy(c.noDeadline.Context().Done(), m.began.Add(patience), cost)
	if c.extendRead(); !ok {
		c.Writer.Header().Set("Retry-After", "1")
		return ErrBusy
	}
	return nil
}

// extendRead gives the client time for the next part of its body. Errors are as in startTimeout.
func (c *Call) extendRead() {
	m, now, patience := &c.body, time.Now(), c.transfer.m.limits.BodyPatience
	m.extended, m.progress = now, 0
	_ = c.transfer.control.SetReadDeadline(now.Add(patience))
	if !c.set.Streaming { // HTTP/2 would reset the stream
		_ = c.transfer.SetWriteDeadline(now.Add(patience + c.set.Timeout + c.set.WriteGrace))
	}
}

// watchBody returns the watch of a body that holds memory, or nil.
func (c *Call) watchBody() *budget.Watch {
	m := &c.body
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.watch == nil && m.awaitsClient() {
		m.watch = m.account.Watch(budget.StallTimeout, c.cutOffSender)
		if conn := c.transfer.conn; conn.Conn != nil {
			m.watch.Receiving(conn.socket)
		}
		m.watch.Begin()
	}
	return m.watch
}

func (c *Call) cutOffSender(stall budget.Stall) {
	c.body.mu.Lock()
	c.body.stall = stall
	c.body.mu.Unlock()
	t := c.transfer
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.report(stall.Held, stall)
		_ = t.control.SetReadDeadline(time.Unix(1, 0)) // if this fails, the connection is closed already
	}
}

// endBody takes the error that has ended the body, and returns the one for the route.
func (c *Call) endBody(err error) error {
	m := &c.body
	m.mu.Lock()
	watched, stall, held := m.watch != nil, m.stall, m.account.Held()
	m.endWatch()
	m.mu.Unlock()
	switch {
	case err == io.EOF:
		if watched {
			c.transfer.conn.keepsUp.Store(true)
		}
		if !c.set.Streaming && c.stream == nil && time.Since(m.began) >= slowBody {
			c.startTimeout()
		}
	case stall != nil:
		return fault.New(fault.RequestTimedOut, "the body has not arrived: %v", stall).WithHint("retry, and check the network")
	case errors.Is(err, os.ErrDeadlineExceeded) && !m.streamed:
		c.transfer.report(held, errors.New("the client has not sent the rest of the body in time"))
	}
	return err
}

// hold counts bytes that have arrived, and returns how many the request holds. Without room it waits for the request's own submitted
// records. Waiting for other requests could deadlock.
func (c *Call) hold(bytes int) (held int64, err error) {
	m := &c.body
	m.mu.Lock()
	defer m.mu.Unlock()
	for !m.prepaid && !m.account.TryTake(arrivingCopies*int64(bytes)) {
		if m.submitted == 0 {
			return m.held, ErrBusy
		}
		m.mu.Unlock()
		select {
		case <-m.released:
		case <-c.Context().Done():
			err = context.Cause(c.Context())
		}
		m.mu.Lock()
		if err != nil {
			return m.held, err
		}
	}
	m.held += int64(bytes)
	return m.held, nil
}

// HoldDecoded charges what decoding the body allocates beyond a few times its size. Errors: ErrBusy, fault.RecordListTooLarge.
func (c *Call) HoldDecoded(bytes int) error {
	m := &c.body
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.decoded == nil { // the body has arrived, so this need not be restricted
		m.decoded = c.transfer.m.limits.Requests.Account(c.transfer.client)
	}
	extra := int64(bytes) - m.held
	switch most := c.transfer.m.limits.Requests.ClientLimit(); {
	case extra <= 0 || m.decoded.TryTake(extra):
		return nil
	case m.account.Held()+extra > most:
		return fault.New(fault.RecordListTooLarge, "the body has too many records for this node's memory").WithHint("send fewer at a time")
	}
	return ErrBusy
}

// Submit notes that bytes of a streamed body are a whole record, for which the route will call Release whatever the client does.
func (c *Call) Submit(bytes int) {
	m := &c.body
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.submitted += int64(bytes); !m.awaitsClient() {
		m.endWatch()
	}
}

// Release returns the memory for submitted bytes. It is safe for concurrent use.
func (c *Call) Release(bytes int) {
	m := &c.body
	m.mu.Lock()
	defer m.mu.Unlock()
	n := min(int64(bytes), m.submitted) // a record may be acknowledged after the call has ended
	m.held, m.submitted = m.held-n, m.submitted-n
	m.account.Give(arrivingCopies * n)
	select {
	case m.released <- struct{}{}:
	default:
	}
}

// ReleaseAll returns the memory for all that has been read.
func (c *Call) ReleaseAll() {
	m := &c.body
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held, m.submitted = 0, 0
	m.account.Release()
	m.decoded.Release()
	m.endWatch()
}

// awaitsClient reports whether much is held that only the rest of the body can free.
func (m *bodyMemory) awaitsClient() bool {
	return m.account.Held()-arrivingCopies*m.submitted > budget.Allowance
}

func (m *bodyMemory) endWatch() {
	m.watch.End()
	m.watch = nil
}
