package http

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// plaintextResponse is the response to a plaintext client at a TLS listener.
const plaintextResponse = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 68\r\n\r\n" +
	"this listener speaks TLS only; ask for https:// in place of http://\n"

// How much is read from such a client, and for how long, so that closing does not reset the connection before the response
// arrives.
const (
	plainBytes = 64 << 10
	plainTime  = time.Second
)

// tlsListener is a listener whose connections have completed the TLS handshake. Package net/http could do the handshake, but would
// not report failures.
type tlsListener struct {
	net.Listener
	security listener.Security
	ctx      context.Context
	end      context.CancelFunc
	ready    chan accepted
	wg       sync.WaitGroup
}

type accepted struct {
	conn net.Conn
	err  error
}

// shakeHands accepts the connections of l, each of which has a listener.Session.
func shakeHands(l net.Listener, e listener.Security) *tlsListener {
	h := &tlsListener{Listener: l, security: e, ready: make(chan accepted)}
	h.ctx, h.end = context.WithCancel(context.Background())
	h.wg.Go(func() {
		for h.ctx.Err() == nil {
			c, err := l.Accept()
			if err != nil {
				h.deliver(accepted{err: err}) // the server backs off, or closes this listener
				continue
			}
			h.wg.Go(func() {
				if ready := h.handshake(c); ready == nil || !h.deliver(accepted{conn: ready}) {
					_ = c.Close()
				}
			})
		}
	})
	return h
}

func (h *tlsListener) deliver(a accepted) bool {
	select {
	case h.ready <- a:
		return true
	case <-h.ctx.Done():
		return false
	}
}

// handshake does the handshake and begins the session. It returns the connection for the server, or nil if it is rejected.
func (h *tlsListener) handshake(c net.Conn) net.Conn {
	v := listener.SessionOf(c)
	if h.security.TLS == nil {
		if v.Begin(nil) != nil {
			return nil
		}
		return c
	}
	secure, _, err := h.security.Secure(h.ctx, c, "h2", "http/1.1")
	if errors.Is(err, listener.ErrPlainText) {
		_ = c.SetDeadline(time.Now().Add(plainTime)) // whatever fails here, the connection is closed next
		_, _ = io.WriteString(c, plaintextResponse)
		_, _ = io.CopyN(io.Discard, c, plainBytes)
	}
	if err != nil || v.Begin(new(secure.ConnectionState())) != nil {
		return nil
	}
	return secure
}

// Accept implements net.Listener.
func (h *tlsListener) Accept() (net.Conn, error) {
	select {
	case a := <-h.ready:
		return a.conn, a.err
	case <-h.ctx.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It aborts running handshakes and waits for them.
func (h *tlsListener) Close() error {
	h.end()
	err := h.Listener.Close()
	h.wg.Wait()
	return err
}
