package mem

import (
	"container/heap"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/millstream-io/millstream/actors/link"
)

// windowBytes limits the bytes in flight on a lane, roughly as over TCP.
const windowBytes = 1 << 20

// conn is a connection from one node to another.
type conn struct {
	n     *Network
	w     direction
	lanes [link.Lanes]*lane
	wg    sync.WaitGroup // of the lanes

	once sync.Once
	done chan struct{}
	why  error
}

func (c *conn) end(why error) {
	c.once.Do(func() {
		c.why = why
		close(c.done)
	})
}

// leave notifies the other node that the lanes have ended.
func (c *conn) leave() {
	for _, l := range c.lanes {
		if l != nil {
			l.visit.End(c.why)
		}
	}
}

// Send implements link.Conn.
func (c *conn) Send(l link.Lane, batch mem.BufferSlice) error {
	b := batch.Materialize()
	f := c.n.draw(c.w, l, isLetter(b))
	for range f.copies {
		if err := c.lanes[l].put(b, f); err != nil {
			return err
		}
	}
	return nil
}

// isLetter reports whether a batch, which has one message here, is a remote actor message: those are field 4 of peerv1.Batch.
func isLetter(batch []byte) bool {
	field, _, _ := protowire.ConsumeTag(batch)
	return field == 4
}

// Done implements link.Conn.
func (c *conn) Done() <-chan struct{} { return c.done }

// Err implements link.Conn.
func (c *conn) Err() error {
	select {
	case <-c.done:
		return c.why
	default:
		return nil
	}
}

// Close implements link.Conn.
func (c *conn) Close() {
	c.end(errors.New("it has closed the connection"))
	c.wg.Wait()
}

// lane delivers messages from one node to the other at their scheduled times.
type lane struct {
	c     *conn
	visit *link.InboundLane
	id    link.Lane
	ready chan struct{} // signalled after a put
	room  chan struct{} // signalled after a take

	mu    sync.Mutex
	sent  schedule
	bytes int
	last  time.Time // the arrival time of the latest in-order message
	count int
}

func newLane(c *conn, id link.Lane, v *link.InboundLane) *lane {
	return &lane{c: c, id: id, visit: v, ready: make(chan struct{}, 1), room: make(chan struct{}, 1)}
}

// put schedules a message. It blocks while the window is full.
func (l *lane) put(b []byte, f fate) error {
	for !l.add(b, f) {
		select {
		case <-l.room:
		case <-l.c.done:
			return l.c.why
		}
	}
	signal(l.ready)
	return nil
}

func (l *lane) add(b []byte, f fate) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes > 0 && l.bytes+len(b) > windowBytes {
		return false
	}
	l.bytes += len(b)
	at := time.Now().Add(f.late)
	if at.Before(l.last) {
		at = l.last
	}
	l.last = at
	l.count++
	heap.Push(&l.sent, scheduled{b, at.Add(f.behind), l.count})
	return true
}

// next takes the next message that is due, or returns how long to wait for it.
func (l *lane) next() (b []byte, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.sent) == 0 {
		return nil, time.Hour
	}
	if wait := time.Until(l.sent[0].at); wait > 0 {
		return nil, wait
	}
	return heap.Pop(&l.sent).(scheduled).b, 0
}

// run delivers until either side ends the connection.
func (l *lane) run() {
	defer func() { l.visit.End(l.c.why) }()
	for l.c.Err() == nil {
		b, wait := l.next()
		if b == nil {
			if !l.idle(wait) {
				return
			}
			continue
		}
		err := l.visit.Take(mem.BufferSlice{mem.SliceBuffer(b)})
		l.mu.Lock()
		l.bytes -= len(b)
		l.mu.Unlock()
		signal(l.room)
		if err != nil {
			l.c.end(err)
			return
		}
	}
}

// idle waits for work. It returns false if the connection has ended.
func (l *lane) idle(wait time.Duration) bool {
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-l.ready:
	case <-timer.C:
	case <-l.visit.Done():
		l.c.end(l.visit.Err())
		return false
	case <-l.c.done:
		return false
	}
	return true
}

func signal(ready chan struct{}) {
	select {
	case ready <- struct{}{}:
	default:
	}
}

// scheduled is a message in flight.
type scheduled struct {
	b     []byte
	at    time.Time
	count int // orders messages with the same arrival time
}

// schedule is a heap.Interface.
type schedule []scheduled

func (t schedule) Len() int      { return len(t) }
func (t schedule) Swap(i, j int) { t[i], t[j] = t[j], t[i] }
func (t schedule) Less(i, j int) bool {
	if t[i].at.Equal(t[j].at) {
		return t[i].count < t[j].count
	}
	return t[i].at.Before(t[j].at)
}

// Push implements heap.Interface.
func (t *schedule) Push(x any) { *t = append(*t, x.(scheduled)) }

// Pop implements heap.Interface.
func (t *schedule) Pop() any {
	old := *t
	last := old[len(old)-1]
	old[len(old)-1] = scheduled{}
	*t = old[:len(old)-1]
	return last
}
