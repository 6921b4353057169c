package link

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// socket buffers I/O below TLS, which would otherwise make a system call per record. It also tracks how long a read has been
// blocked. It is unbuffered until it is given buffers.
type socket struct {
	net.Conn
	made    time.Time
	waiting atomic.Int64 // when the read in progress began, in nanoseconds after made; 0: there is none

	buffer []byte // nil: reads are not buffered
	unread []byte // of buffer

	mu     sync.Mutex // TLS writes alerts while it reads
	corked []byte     // nil: writes are not buffered
}

func newSocket(conn net.Conn) *socket { return &socket{Conn: conn, made: time.Now()} }

// Read implements net.Conn.
func (s *socket) Read(b []byte) (int, error) {
	if s.buffer == nil {
		return s.receive(b)
	}
	if len(s.unread) == 0 {
		n, err := s.receive(s.buffer)
		if n == 0 {
			return 0, err
		}
		s.unread = s.buffer[:n]
	}
	n := copy(b, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

func (s *socket) receive(b []byte) (int, error) {
	s.waiting.Store(int64(time.Since(s.made)) + 1)
	defer s.waiting.Store(0)
	return s.Conn.Read(b)
}

// Write implements net.Conn.
func (s *socket) Write(b []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.corked == nil {
		return s.Conn.Write(b)
	}
	if len(s.corked)+len(b) > cap(s.corked) {
		if _, err := s.Conn.Write(s.corked); err != nil {
			return 0, err
		}
		s.corked = s.corked[:0]
	}
	s.corked = append(s.corked, b...)
	return len(b), nil
}

// cork collects writes in a buffer, which is sent when it is full and by uncork.
func (s *socket) cork(buffer []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.corked = buffer[:0]
}

func (s *socket) uncork() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, err := s.Conn.Write(s.corked)
	s.corked = nil
	return err
}

// watch returns an error when one read has been blocked for quiet plus grace, and nil when ctx ends. A stalled lane does not
// read, so it never counts as silent. The grace is counted in steps, so that a pause of this process counts as only one; a
// deadline would blame the peer for bytes that already wait in the socket.
func (s *socket) watch(ctx context.Context, quiet, grace time.Duration) error {
	const steps = 3
	timer := time.NewTimer(quiet)
	defer timer.Stop()
	var last int64
	for step := 0; ; {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		}
		switch since := s.waiting.Load(); {
		case since == 0:
			timer.Reset(quiet)
		case since != last:
			last, step = since, 0
			timer.Reset(quiet - (time.Since(s.made) - time.Duration(since)))
		case step == steps:
			return fmt.Errorf("it has sent nothing for %s: its process is paused, or the network is cut", quiet+grace)
		default:
			step++
			timer.Reset(grace / steps)
		}
	}
}
