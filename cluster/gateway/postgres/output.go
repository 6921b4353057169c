package postgres

import (
	"encoding/binary"
	"errors"
	"os"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
)

const (
	// writeBufferBytes is the output at which a response is written before it is complete.
	writeBufferBytes = 32 << 10
	// idleBufferBytes is the largest buffer that is kept between requests.
	idleBufferBytes = 8 << 10
)

// send buffers a message.
func (c *conn) send(message pgproto3.BackendMessage) {
	out, err := message.Encode(c.out)
	if err != nil {
		c.end(fatal(CauseMalformed, programLimitExceeded, "the response does not fit the protocol: %v", err))
		return
	}
	c.out = out
}

// flush writes the buffered messages. A failure ends the connection.
func (c *conn) flush() {
	m := &c.memory
	if cap(c.out) > 2*writeBufferBytes {
		m.output.Force(int64(cap(c.out)))
		defer m.output.Release()
	}
	if !c.started { // there is no watch yet
		_ = c.socket.SetWriteDeadline(time.Now().Add(startupTimeout))
	}
	m.writing.Begin()
	defer m.writing.End()
	for rest := c.out; len(rest) > 0; {
		if c.ctx.Err() != nil {
			c.out = rest // it precedes the last error
			return
		}
		n, err := c.stream.Write(rest[:min(len(rest), 2*writeBufferBytes)])
		c.server.Observer.Sent(n)
		m.writing.Moved(n)
		rest = rest[n:]
		if errors.Is(err, os.ErrDeadlineExceeded) {
			c.end(&disconnect{cause: CauseSlow})
		} else if err != nil {
			c.end(errClientClosed)
		}
	}
	if c.out = c.out[:0]; cap(c.out) > 2*writeBufferBytes {
		c.out = nil
	}
}

// endMessage fills in the length of the message that begins at b[start].
func endMessage(b []byte, start int) []byte {
	binary.BigEndian.PutUint32(b[start+1:], uint32(len(b)-start-1))
	return b
}
