package link

import (
	"context"
	"fmt"
	"math"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// Sizes of a framed lane, in bytes.
const (
	// laneWindow limits the bytes sent and not yet delivered: no batch starts above it. TCP's buffers grow many times larger, and
	// data queued there can be neither dropped nor superseded.
	laneWindow = 2 << 20
	// takenAfter is how many bytes a receiver delivers before it acknowledges them.
	takenAfter = laneWindow / 2

	recordBytes = 16 << 10                   // the maximum payload of a TLS record
	corkBytes   = DefaultBatchBytes + 64<<10 // a full batch with the overhead of TLS

	socketBuffer = 256 << 10 // below TLS
	smallBuffer  = 2 << 10   // above TLS, which buffers the record anyway; also for directions without batches
	smallDirect  = 512
	plainBuffer  = 64 << 10 // without TLS, where a copy is cheaper than a system call up to plainDirect
	plainDirect  = 32 << 10
)

// laneConn is one end of a lane that has its own TCP connection.
type laneConn struct {
	socket *socket
	tls    net.Conn // above socket; nil without a secret
	in     frameReader

	writing sync.Mutex
	header  [frameHeaderBytes]byte
	pieces  [][]byte
	vector  net.Buffers // the pieces, which writev consumes
}

func newLaneConn(s *socket, tls net.Conn) *laneConn {
	c := &laneConn{socket: s, tls: tls}
	c.in.from = c.top()
	c.in.resize(smallBuffer, smallDirect)
	return c
}

func (c *laneConn) top() net.Conn {
	if c.tls != nil {
		return c.tls
	}
	return c.socket
}

// expectBatches allocates the large read buffers, which a peer gets only after a valid greeting.
func (c *laneConn) expectBatches() {
	if c.tls != nil {
		c.socket.buffer = make([]byte, socketBuffer)
	} else {
		c.in.resize(plainBuffer, plainDirect)
	}
}

// close never blocks, and is idempotent.
func (c *laneConn) close() {
	_ = c.socket.Close() // first, because TLS would block on sending its close alert
	if c.tls != nil {
		_ = c.tls.Close() // removes the connection from Secrets
	}
}

// write sends a frame that is not a batch.
func (c *laneConn) write(kind frameKind, payload []byte) error {
	b := append(appendFrameHeader(make([]byte, 0, frameHeaderBytes+len(payload)), kind, len(payload)), payload...)
	c.writing.Lock()
	defer c.writing.Unlock()
	_, err := c.top().Write(b)
	return err
}

func (c *laneConn) writeGreeting(g *Greeting) error {
	b, err := proto.Marshal(g)
	if err != nil {
		return fmt.Errorf("encode a greeting: %w", err)
	}
	return c.write(frameGreeting, b)
}

// readGreeting reads the rest of a frame as a greeting.
func (c *laneConn) readGreeting() (*Greeting, error) {
	b, err := c.in.waitToRedial()
	if err != nil {
		return nil, err
	}
	g := new(Greeting)
	if err := proto.Unmarshal(b, g); err != nil {
		return nil, fmt.Errorf("read a greeting: %w", err)
	}
	return g, nil
}

// keepAlive sends keep-alive frames until ctx ends or a write fails.
func (c *laneConn) keepAlive(ctx context.Context, every time.Duration) error {
	ticker := time.NewTicker(every)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		if err := c.write(frameAlive, nil); err != nil {
			return err
		}
	}
}

// writeBatch sends a batch of size bytes, and keeps nothing of it.
func (c *laneConn) writeBatch(batch mem.BufferSlice, size int) error {
	if size > math.MaxInt32-takenAfter {
		return fmt.Errorf("a batch of %d bytes does not fit a frame", size)
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	c.pieces = append(c.pieces, appendFrameHeader(c.header[:0], frameBatch, size))
	for _, b := range batch {
		c.pieces = append(c.pieces, b.ReadOnlyData())
	}
	var err error
	if c.tls != nil {
		err = c.writeRecords()
	} else {
		c.vector = c.pieces
		_, err = c.vector.WriteTo(c.socket.Conn)
	}
	c.pieces, c.vector = emptied(c.pieces), nil
	return err
}

// sendBuffers holds the buffers for sending a batch over TLS. They are pooled, because most lanes are idle.
type sendBuffers struct {
	record [recordBytes]byte
	cork   [corkBytes]byte
}

var sendPool = sync.Pool{New: func() any { return new(sendBuffers) }}

// writeRecords sends the pieces as full TLS records, in one system call.
func (c *laneConn) writeRecords() error {
	buffers := sendPool.Get().(*sendBuffers)
	defer sendPool.Put(buffers)
	c.socket.cork(buffers.cork[:])
	err := c.encrypt(buffers.record[:0])
	if flushed := c.socket.uncork(); err == nil {
		err = flushed
	}
	return err
}

// encrypt writes the pieces to TLS. Only a record that spans several pieces is copied first.
func (c *laneConn) encrypt(record []byte) (err error) {
	for _, p := range c.pieces {
		for len(p) > 0 && err == nil {
			n := len(p) - len(p)%recordBytes
			if len(record) == 0 && n > 0 {
				_, err = c.tls.Write(p[:n])
			} else {
				n = min(len(p), recordBytes-len(record))
				if record = append(record, p[:n]...); len(record) == recordBytes {
					_, err = c.tls.Write(record)
					record = record[:0]
				}
			}
			p = p[n:]
		}
	}
	if len(record) > 0 && err == nil {
		_, err = c.tls.Write(record)
	}
	return err
}
