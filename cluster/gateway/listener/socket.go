package listener

import (
	"net"
	"sync/atomic"
	"syscall"
)

const (
	// stepBytes is how much is written at a time where the kernel does not report progress.
	stepBytes = 64 << 10
	// unsentBytes bounds what waits in the kernel for a client's receive window. Without a bound that is up to 4 MiB for each client that
	// does not read, which no budget sees and a container's memory limit counts.
	unsentBytes = 128 << 10
)

// Socket tells how far a client has come, below TLS and inside a blocked write. A write returns only when a third of the kernel's send
// buffer is free, which hides a slow reader for minutes. The counts are 0 where the kernel has none: on other systems than Linux, and
// for connections that are not TCP. It is safe for concurrent use.
type Socket struct {
	limited  *conn // nil if the connection did not come from Limit
	tcp      *net.TCPConn
	raw      syscall.RawConn // nil: there are no counts
	measured atomic.Bool     // Acknowledged is known to work
}

// NewSocket finds the socket below any wrappers of c, and bounds the unsent bytes in its send buffer.
func NewSocket(c net.Conn) *Socket {
	s := &Socket{limited: connOf(c)}
	for {
		wrapper, wraps := c.(interface{ NetConn() net.Conn })
		if !wraps {
			break
		}
		c = wrapper.NetConn()
	}
	if tcp, ok := c.(*net.TCPConn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			s.tcp, s.raw = tcp, raw
			s.control(limitUnsent)
		}
	}
	return s
}

// control calls the kernel, unless the socket is closed or is none.
func (s *Socket) control(call func(fd int) int64) (n int64) {
	if s.raw != nil {
		_ = s.raw.Control(func(fd uintptr) { n = call(int(fd)) })
	}
	return n
}

// Acknowledged is how many bytes the client's machine has taken. It costs a system call, as do the other counts.
func (s *Socket) Acknowledged() int64 { return s.control(bytesAcknowledged) }

// Received is how many bytes have arrived, whether or not they were read.
func (s *Socket) Received() int64 { return s.control(bytesReceived) }

// Unacknowledged is how many written bytes the client's machine has not taken yet.
func (s *Socket) Unacknowledged() int64 { return s.control(bytesUnacknowledged) }

// Drained reports whether the client's machine is known to have taken all that was written.
func (s *Socket) Drained() bool { return s.Acknowledged() > 0 && s.Unacknowledged() == 0 }

// AwaitsTurn reports whether a read that was large, or has filled its buffer, waits for its turn. The node then holds the client up.
func (s *Socket) AwaitsTurn() bool { return s.limited != nil && s.limited.heldUp.Load() }

// DiscardOnClose makes Close free what the client has not taken. The kernel would keep it for minutes.
func (s *Socket) DiscardOnClose() {
	if s.tcp != nil {
		_ = s.tcp.SetLinger(0) // fails only if the socket is closed
	}
}

// Write passes pieces of size bytes in all to write, and may change the list. Where Acknowledged does not show the progress of a large
// write, it passes them in steps, and reports each to moved.
func (s *Socket) Write(pieces net.Buffers, size int, write func(net.Buffers) error, moved func(bytes int)) error {
	if size <= stepBytes || s.measured.Load() {
		return write(pieces)
	}
	if s.Acknowledged() > 0 {
		s.measured.Store(true)
		return write(pieces)
	}
	var step net.Buffers
	for len(pieces) > 0 {
		n := 0
		for step = step[:0]; len(pieces) > 0 && n < stepBytes; {
			part := pieces[0][:min(len(pieces[0]), stepBytes-n)]
			step, n = append(step, part), n+len(part)
			if pieces[0] = pieces[0][len(part):]; len(pieces[0]) == 0 {
				pieces = pieces[1:]
			}
		}
		if err := write(step); err != nil {
			return err
		}
		moved(n)
	}
	return nil
}
