package postgres

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

const (
	readBufferBytes = 8 << 10
	headerBytes     = 5 // the type of a message, and its length
	messageCopies   = 2 // the bytes of a message, and what they are decoded to
)

// longAgo is a deadline that interrupts a read or a write.
var longAgo = time.Unix(1, 0)

// receive reads the next message, which is valid until the next read. pgproto3.Backend is not used, because it allocates a
// message's buffer before the node's budget could be asked.
func (c *conn) receive() (pgproto3.FrontendMessage, error) {
	if err := c.awaitMessage(); err != nil {
		return nil, err
	}
	kind, size, err := c.readHeader(maxMessageBytes)
	if err != nil {
		return nil, err
	}
	message := newMessage(kind)
	if message == nil {
		return nil, fatal(CauseMalformed, protocolViolation, "messages of type %q are not supported", kind)
	}
	if size > readBufferBytes {
		if _, ok := c.memory.message.Take(c.ctx.Done(), messageCopies*int64(size)); !ok {
			return nil, context.Cause(c.ctx)
		}
	}
	body, err := c.read(size)
	if err != nil {
		return nil, err
	}
	return message, decode(message, body)
}

func newMessage(kind byte) pgproto3.FrontendMessage {
	switch kind {
	case 'Q':
		return &pgproto3.Query{}
	case 'P':
		return &pgproto3.Parse{}
	case 'B':
		return &pgproto3.Bind{}
	case 'D':
		return &pgproto3.Describe{}
	case 'E':
		return &pgproto3.Execute{}
	case 'C':
		return &pgproto3.Close{}
	case 'H':
		return &pgproto3.Flush{}
	case 'S':
		return &pgproto3.Sync{}
	case 'X':
		return &pgproto3.Terminate{}
	case 'd', 'c', 'f': // they may follow a refused COPY FROM, and are ignored
		return &pgproto3.CopyData{}
	}
	return nil
}

func decode(message pgproto3.FrontendMessage, body []byte) error {
	if err := message.Decode(body); err != nil {
		return fatal(CauseMalformed, protocolViolation, "a message is malformed: %v", err)
	}
	return nil
}

// awaitMessage waits for as long as the connection may be idle.
func (c *conn) awaitMessage() error {
	if c.in.Buffered() > 0 {
		return context.Cause(c.ctx)
	}
	timeout, code, limit := c.settings.current.idleTimeout, idleSessionTimeout, "idle_session_timeout"
	if c.tx.explicit {
		timeout, code, limit = c.settings.current.idleInTransactionTimeout, idleInTransactionTimeout, "idle_in_transaction_session_timeout"
	}
	if c.hasSuspendedQuery() && (timeout == 0 || timeout > c.server.CursorTimeout) {
		timeout, limit = c.server.CursorTimeout, "the limit while a cursor is open"
	}
	if err := c.setReadTimeout(timeout); err != nil {
		return err
	}
	_, err := c.in.Peek(1)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return fatal(CauseTimeout, code, "the connection was idle for %s, which is %s", timeout, limit)
	}
	return readError(err)
}

// setReadTimeout takes 0 for none. It fails if the connection has ended, since it may have replaced the deadline that end has set.
func (c *conn) setReadTimeout(timeout time.Duration) error {
	var deadline time.Time
	if timeout > 0 {
		deadline = time.Now().Add(timeout)
	}
	_ = c.socket.SetReadDeadline(deadline)
	return context.Cause(c.ctx)
}

// readHeader returns the type of a message, and the size of its body.
func (c *conn) readHeader(limit int) (kind byte, size int, err error) {
	header, err := c.read(headerBytes)
	if err != nil {
		return 0, 0, err
	}
	size, err = bodySize(header[1:], limit)
	return header[0], size, err
}

func bodySize(length []byte, limit int) (int, error) {
	size := int64(binary.BigEndian.Uint32(length)) - 4 // the length counts itself
	if size < 0 || size > int64(limit) {
		return 0, fatal(CauseMalformed, protocolViolation, "a message has %d bytes, and the limit is %d", size, limit)
	}
	return int(size), nil
}

// read returns the next bytes, which are valid until the next read.
func (c *conn) read(size int) (b []byte, err error) {
	if c.started && size > c.in.Buffered() {
		if err := c.setReadTimeout(0); err != nil {
			return nil, err
		}
		c.memory.reading.Begin()
		defer c.memory.reading.End()
	}
	if size > readBufferBytes {
		b = make([]byte, size)
		size, err = io.ReadFull(c.in, b)
	} else {
		b, err = c.in.Peek(size)
		size, _ = c.in.Discard(len(b))
	}
	c.server.Observer.Received(size)
	return b, readError(err)
}

func readError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fatal(CauseTimeout, protocolViolation, "a message has not arrived in time")
	}
	return errClientClosed
}
