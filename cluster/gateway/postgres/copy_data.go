package postgres

import (
	"bytes"
	"context"
	"errors"
	"io"
	"math"
	"os"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// copyData reads the bodies of a client's CopyData messages as one stream, which CopyDone ends. No message is held as a whole, so a
// message may have any size.
type copyData struct {
	conn  *conn
	ctx   context.Context // of the statement
	write *pendingWrite
	left  int // bytes of the current message
	done  bool

	stopInterrupt func() bool
	interrupted   chan struct{}
}

// openCopyData takes the connection's input from the watch of a running statement, until close.
func (c *conn) openCopyData(ctx context.Context, w *pendingWrite) *copyData {
	c.stopWatch()
	d := &copyData{conn: c, ctx: ctx, write: w, interrupted: make(chan struct{})}
	d.stopInterrupt = context.AfterFunc(ctx, func() {
		_ = c.socket.SetReadDeadline(longAgo)
		close(d.interrupted)
	})
	return d
}

// close returns the input to the watch. It reads nothing, so that a failed statement frees its spool without waiting for the client.
func (d *copyData) close() {
	if !d.stopInterrupt() {
		<-d.interrupted
	}
	d.conn.startWatch()
}

// skipMessage drops the rest of the message in which a statement has failed. The connection ignores the further ones.
func (d *copyData) skipMessage() {
	for d.left > 0 {
		skipped, err := d.conn.read(min(d.left, readBufferBytes))
		if err != nil {
			d.conn.end(err)
			return
		}
		d.left -= len(skipped)
	}
}

// Read implements io.Reader.
func (d *copyData) Read(p []byte) (n int, err error) {
	for d.left == 0 && !d.done && err == nil {
		err = d.nextMessage()
	}
	if d.left > 0 && err == nil {
		n, err = d.readBody(p[:min(len(p), d.left)])
	}
	switch _, ends := errors.AsType[*disconnect](err); {
	case d.ctx.Err() != nil:
		return 0, context.Cause(d.ctx)
	case ends:
		d.conn.end(err)
	case d.done:
		err = io.EOF
	}
	return n, err
}

func (d *copyData) readBody(p []byte) (int, error) {
	c := d.conn
	if c.in.Buffered() == 0 {
		if _ = c.setReadTimeout(0); d.ctx.Err() != nil { // the new deadline may have replaced the interrupt
			return 0, context.Cause(d.ctx)
		}
		c.memory.reading.Begin()
		defer c.memory.reading.End()
	}
	n, err := c.in.Read(p)
	d.left -= n
	d.write.sentBytes += n
	c.server.Observer.Received(n)
	c.charge(listener.Use{Produced: n, Deferred: true})
	return n, readError(err)
}

func (d *copyData) nextMessage() error {
	c := d.conn
	if err := c.throttle(d.ctx, producing); err != nil {
		return err
	}
	if err := d.await(headerBytes); err != nil {
		return err
	}
	kind, size, err := c.readHeader(math.MaxInt32)
	if err != nil {
		return err
	}
	switch d.left = size; {
	case kind == 'd':
	case kind == 'f':
		return d.failure()
	case kind == 'X':
		return errClientClosed
	case size > 0 || kind != 'c' && kind != 'H' && kind != 'S':
		return fatal(CauseMalformed, protocolViolation, "a message of type %q has arrived during COPY FROM, before CopyDone", kind)
	}
	d.done = kind == 'c' // drivers send Flush and Sync before they know that the statement is a COPY
	return nil
}

// await waits until n bytes are buffered. A program that produces the data may pause, so the limit is that of an open cursor.
func (d *copyData) await(n int) error {
	c := d.conn
	if c.in.Buffered() >= n {
		return nil
	}
	if _ = c.setReadTimeout(c.server.CursorTimeout); d.ctx.Err() != nil { // as in readBody
		return context.Cause(d.ctx)
	}
	_, err := c.in.Peek(n)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fatal(CauseTimeout, idleSessionTimeout, "COPY FROM has had no data for %s, and has written nothing", c.server.CursorTimeout)
	}
	return readError(err)
}

// failure returns the error for a CopyFail, with the start of the client's reason.
func (d *copyData) failure() error {
	const maxReasonBytes = 1000
	size := min(d.left, maxReasonBytes)
	if err := d.await(size); err != nil {
		return err
	}
	body, err := d.conn.read(size)
	if d.left -= len(body); err != nil {
		return err
	}
	return errorf(queryCanceled, "COPY from stdin failed: %s", bytes.TrimSuffix(body, []byte{0}))
}
