package nats

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

const (
	// The sizes of the first pending chunk, and of those after it.
	firstChunkBytes = 2 << 10
	chunkBytes      = 32 << 10
	// chunksAtOnce go into one system call.
	chunksAtOnce = 32
	// wakeBytes is the amount of pending output at which the writer starts without a Wake.
	wakeBytes = 256 << 10
	// backpressureBytes is the pending output, beyond the write in progress, at which backpressure is applied to senders that can wait.
	backpressureBytes = 2 << 20
)

// chunk is a piece of pending output. Chunks are pooled, so an idle connection holds none.
type chunk struct {
	bytes []byte
	next  *chunk
	from  *sync.Pool
}

var firstChunks, chunks sync.Pool

func borrow(from *sync.Pool, size int) *chunk {
	if k, ok := from.Get().(*chunk); ok {
		return k
	}
	return &chunk{bytes: make([]byte, 0, size), from: from}
}

// output is the pending output of a connection. It implements router.Output.
type output struct {
	c     *conn
	woken chan struct{}
	watch *budget.Watch
	began atomic.Int64 // when the write in progress began, in Unix nanoseconds; 0: there is none

	mu         sync.Mutex
	head, tail *chunk // the writer has not taken them yet
	queued     int    // bytes in them
	messages   int    // likewise
	held       int64  // size of all chunks, including those being written; part of the server's pending
	written    int64  // bytes so far
	account    *budget.Account
	charged    int64
	rooms      []func() // called before the next write
	drained    []func() // called after it
	headers    bool     // the client supports headers
	finished   bool     // nothing more is added
	abandoned  bool     // nothing more is written either

	pieces, unwritten net.Buffers // of the writer
	joined            bool        // TLS or WebSocket: each write is one chunk of coalesced messages
}

// Deliver implements router.Output.
func (o *output) Deliver(id string, m nats.Message) bool {
	var line [256]byte
	o.mu.Lock()
	if o.finished {
		o.mu.Unlock()
		return false
	}
	if !o.headers {
		m.Header = nil
	}
	before := o.held
	put(o, nats.AppendMessageLine(line[:0], id, &m))
	put(o, m.Header)
	put(o, m.Payload)
	put(o, nats.LineEnd)
	o.messages++
	return o.settle(before)
}

// say appends a protocol line. It is written after the next Wake.
func (o *output) say(line string) {
	o.mu.Lock()
	if o.finished {
		o.mu.Unlock()
		return
	}
	before := o.held
	put(o, line)
	o.settle(before)
}

func (o *output) refuse(r nats.Refusal) { o.say(string(nats.AppendError(nil, r))) }

// put appends bytes to the pending output. The caller holds the lock, and calls settle.
func put[T string | []byte](o *output, b T) {
	o.queued += len(b)
	for len(b) > 0 {
		if o.tail == nil {
			o.head = borrow(&firstChunks, firstChunkBytes)
			o.tail, o.held = o.head, o.held+firstChunkBytes
		} else if len(o.tail.bytes) == cap(o.tail.bytes) {
			o.tail.next = borrow(&chunks, chunkBytes)
			o.tail, o.held = o.tail.next, o.held+chunkBytes
		}
		n := min(len(b), cap(o.tail.bytes)-len(o.tail.bytes))
		o.tail.bytes, b = append(o.tail.bytes, b[:n]...), b[n:]
	}
}

// settle accounts for new chunks, releases the lock, and enforces the limits. It reports whether the connection stays open.
func (o *output) settle(before int64) bool {
	if o.held == before {
		o.mu.Unlock()
		return true
	}
	s, held, queued := o.c.s, o.held, o.queued
	all := s.pending.Add(held - before)
	o.charge()
	o.mu.Unlock()
	if held > s.o.PendingBytes {
		o.c.dropSlow(errPending)
		return false
	}
	if o.keepsOthersWaiting(held) {
		o.c.dropSlow(errBacklog)
		return false
	}
	if queued >= wakeBytes {
		o.Wake()
	}
	if all > s.o.MemberPendingBytes {
		s.shed()
	}
	return true
}

// Wake implements router.Output.
func (o *output) Wake() {
	select {
	case o.woken <- struct{}{}:
	default:
	}
}

// Crowded implements router.Output. room is called when the writer takes the pending output, so that more is ready by the time
// that is written. While memory is short, one chunk is much, and room is called only when it is written.
func (o *output) Crowded(room func()) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case o.finished || len(o.rooms)+len(o.drained) >= router.MaxRooms:
		return false
	case o.held >= chunkBytes && o.c.s.o.Responses.Contended():
		o.drained = append(o.drained, room)
		o.Wake() // all of it may be in the write in progress
	case o.queued >= backpressureBytes:
		o.rooms = append(o.rooms, room)
	default:
		return false
	}
	return true
}

func (o *output) takeHeaders(takes bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.headers = takes
}

func (o *output) holds() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.held
}

// blockedFor is how long the write in progress has taken so far.
func (o *output) blockedFor() time.Duration {
	if began := o.began.Load(); began != 0 {
		return max(0, time.Since(time.Unix(0, began)))
	}
	return 0
}

// finish makes the writer stop once it has written the pending output.
func (o *output) finish() {
	o.mu.Lock()
	o.finished = true
	o.mu.Unlock()
	o.Wake()
}

// abandon discards the pending output. The memory counts as free at once, or other connections would be closed because of it.
func (o *output) abandon() {
	o.mu.Lock()
	o.c.s.pending.Add(-o.held)
	o.head, o.tail, o.queued, o.messages, o.held, o.finished, o.abandoned = nil, nil, 0, 0, 0, true, true
	o.charge()
	o.mu.Unlock()
	o.Wake()
}

// write is the writer's goroutine.
func (o *output) write() {
	for finished := false; !finished; {
		<-o.woken
		o.mu.Lock()
		head, queued, messages, rooms, drained := o.head, o.queued, o.messages, o.rooms, o.drained
		o.head, o.tail, o.queued, o.messages, o.rooms, o.drained, finished = nil, nil, 0, 0, nil, nil, o.finished
		o.mu.Unlock()
		for _, room := range rooms {
			room()
		}
		if err := o.writeAll(head); err != nil {
			o.c.kill(CauseClient, nil)
		} else if queued > 0 {
			o.c.s.o.Observer.Sent(messages, queued)
		}
		for _, room := range drained {
			room()
		}
	}
}

// writeAll writes a list of chunks, as one transfer of the watch.
func (o *output) writeAll(head *chunk) (err error) {
	o.watch.Begin()
	defer o.watch.End()
	if frames := o.c.frames; frames != nil {
		err = frames.sendPong()
	}
	for head != nil && err == nil {
		head, err = o.writeSome(head)
	}
	return err
}

func (o *output) send(pieces net.Buffers) error {
	o.unwritten = pieces // a field, since WriteTo would move a variable to the heap
	_, err := o.unwritten.WriteTo(o.c.nc)
	return err
}

// writeSome writes the first chunks of a list, returns them to the pool, and returns the rest.
func (o *output) writeSome(head *chunk) (rest *chunk, err error) {
	most := chunksAtOnce
	if o.joined {
		most = 1
	}
	size := 0
	for rest = head; rest != nil && len(o.pieces) < most; rest = rest.next {
		o.pieces, size = append(o.pieces, rest.bytes), size+len(rest.bytes)
	}
	o.began.Store(time.Now().UnixNano())
	err = o.c.kernel.Write(o.pieces, size, o.send, o.watch.Moved)
	o.began.Store(0)
	clear(o.pieces)
	o.pieces = o.pieces[:0]
	var freed int64
	for head != rest {
		k := head
		head, freed = k.next, freed+int64(cap(k.bytes))
		k.bytes, k.next = k.bytes[:0], nil
		k.from.Put(k)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.abandoned {
		o.held -= freed
		o.written += int64(size)
		o.c.s.pending.Add(-freed)
		o.charge()
	}
	return rest, err
}
