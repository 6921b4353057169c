package kafka

import (
	"bufio"
	"net"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// flushBytes is how many bytes of answers are collected for one write.
const flushBytes = 256 << 10

// writer is the writing end of a connection.
type writer struct {
	c    *conn
	out  *output   // nil while nothing is encoded
	done []written // answers in out

	review *time.Timer // see ready
}

type written struct {
	k     *call
	bytes int
}

// write sends answers in the order of the requests until the queue ends. Once the connection is dead it
// only frees.
func (c *conn) write() {
	w := &writer{c: c, review: time.NewTimer(budget.Grace)}
	defer w.review.Stop()
	for k := range c.queue {
		if k.deferred != nil {
			w.start(k)
		}
		if !w.ready(k) || !w.encode(k) {
			w.drop(k)
			continue
		}
		if w.out.size() >= flushBytes || len(c.queue) == 0 {
			w.flush()
		}
	}
	w.flush()
}

// start runs a deferred call, after writing the responses before it.
func (w *writer) start(k *call) {
	defer func() {
		if p := recover(); p != nil {
			_ = w.c.panicked(k.key, p)
			k.free() // a port that panicked may never say done
		}
		k.done()
	}()
	if w.flush(); !w.c.isDead() {
		k.deferred()
	}
}

// ready waits for the call to be finished. What has been encoded before is sent first, if there is
// anything to wait for.
//
// The client chooses how long a Fetch or a JoinGroup waits. Meanwhile the call keeps its memory, as do the calls after it, and no transfer
// is watched. So its wait ends early if others need that memory.
func (w *writer) ready(k *call) bool {
	select {
	case <-k.ready:
		return !w.c.isDead()
	default:
		w.flush()
	}
	w.review.Reset(budget.Grace - w.c.s.o.Now().Sub(k.began))
	for {
		select {
		case <-k.ready:
			return !w.c.isDead()
		case <-w.c.dead:
			return false
		case <-w.review.C:
			if w.c.holdsNeededMemory() {
				w.c.endWait(k)
			}
			w.review.Reset(budget.Grace / 2)
		}
	}
}

// encode appends the call's answer. A panic costs the connection.
func (w *writer) encode(k *call) (ok bool) {
	defer func() {
		if p := recover(); p != nil {
			w.c.panicked(k.key, p)
			ok = false
		}
	}()
	throttleMs := int32(0)
	if k.meter != nil {
		throttleMs = w.throttle(k)
	}
	size := w.build(k, throttleMs)
	if isListing(k.key) && size > k.reserved() && !k.tryReserve(size-k.reserved()) {
		// Its size is known only now. It is dropped while it waits for memory, and then built again.
		w.out.head = w.out.head[:len(w.out.head)-size]
		if w.flush(); k.awaitReserve(w.c.dead, size-k.reserved()) != nil {
			return false
		}
		size = w.build(k, throttleMs)
	}
	if k.meter != nil {
		k.spend() // the next answer tells what that comes to
	}
	w.done = append(w.done, written{k, size})
	return true
}

// build appends the call's answer, and returns its size in bytes.
func (w *writer) build(k *call, throttleMs int32) int {
	if isListing(k.key) {
		w.c.s.listings <- struct{}{}
		defer func() { <-w.c.s.listings }()
	}
	if w.out == nil {
		w.out = outputs.Get().(*output)
	}
	began := k.meter.start()
	start, spliced := w.out.begin(k, throttleMs)
	k.answer(w.out)
	k.meter.stop(began)
	return w.out.end(start, spliced)
}

// flush writes everything that was encoded, and frees it.
func (w *writer) flush() {
	if w.out == nil {
		return
	}
	if len(w.done) > 0 {
		w.writeOut()
	}
	w.out.reset()
	outputs.Put(w.out)
	w.out = nil
}

func (w *writer) writeOut() {
	c := w.c
	c.writing.Begin()
	err := c.socket.Write(w.out.buffers(), w.out.size(), c.send, c.writing.Moved)
	c.writing.End()
	if err != nil {
		c.s.o.Logger.Debug("kafka answer not written", "remote", c.remote, "err", err)
		c.kill(CauseClient)
	}
	c.touch()
	for _, d := range w.done {
		if err == nil {
			c.s.o.Observer.Answered(d.k.key, d.k.version, d.k.inBytes, d.bytes, time.Since(d.k.began))
		}
		c.unanswered.Add(-1)
		d.k.free()
	}
	clear(w.done)
	w.done = w.done[:0]
}

// recordBytes is the most that one record of TLS holds.
const recordBytes = 16 << 10

// joiners are shared, so that a connection has none while it is silent.
var joiners = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, recordBytes) }}

// send writes pieces, and may change the list. TLS makes a record and a system call of each write, so small pieces are joined
// for it; large ones are not copied.
func (c *conn) send(pieces net.Buffers) error {
	if c.secure == nil {
		_, err := listener.WriteBuffers(c.nc, &pieces)
		return err
	}
	joiner := joiners.Get().(*bufio.Writer)
	defer joiners.Put(joiner)
	defer joiner.Reset(nil)
	joiner.Reset(c.secure)
	for _, piece := range pieces {
		_, _ = joiner.Write(piece) // Flush tells
	}
	return joiner.Flush()
}

// drop frees a call whose answer will not be written.
func (w *writer) drop(k *call) {
	w.c.unanswered.Add(-1)
	k.abandon()
}
