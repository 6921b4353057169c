//go:build node || integration

package host

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
)

// Goal: a job waits for a server that is down, also with a Run that begins meanwhile, and finds it at another address; a host can be
// closed without it. Method: only the address of the seed stays, as behind a load balancer.
func TestServerComesBackElsewhere(t *testing.T) {
	s := newScene(t)
	if s.member == nil {
		t.Skip("the broker is not this test's")
	}
	var server atomic.Value
	server.Store(s.address)
	c := Config{Address: s.forward(&server)}
	early, late, closed := s.start(c, s.wordCount()), s.open(c), s.open(c)
	s.send(20)
	s.counted(early)

	s.must(s.member.Close())
	second, ended := &program{late, s.run(late.Run, s.wordCount())}, make(chan error, 1)
	go func() { ended <- closed.Run(s.ctx, s.wordCount()) }()
	s.must(closed.Close())
	if err := <-ended; !errors.Is(err, ErrClosed) {
		t.Errorf("closed without a server: %v", err)
	}

	s.serve()
	server.Store(s.address)
	s.connect()
	s.send(20)
	s.runs(early, 2)
	s.runs(second, 2)
	s.counted(second)
}

// forward listens, and passes each connection on to where the server is then.
func (s *scene) forward(server *atomic.Value) (address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	var work sync.WaitGroup
	pass := func(to, from net.Conn) {
		_, _ = io.Copy(to, from)
		_ = to.Close()
	}
	work.Go(func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			out, err := net.Dial("tcp", server.Load().(string))
			if err != nil {
				_ = in.Close()
				continue
			}
			work.Go(func() { pass(out, in) })
			work.Go(func() { pass(in, out) })
		}
	})
	s.Cleanup(func() {
		_ = l.Close()
		work.Wait()
	})
	return l.Addr().String()
}
