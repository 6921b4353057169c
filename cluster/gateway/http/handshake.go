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

// toPlainClients answers a client without TLS at a door with it.
const toPlainClients = "HTTP/1.0 400 Bad Request\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: 64\r\n\r\n" +
	"this door speaks TLS only; ask for https:// in place of http://\n"

// What is read of such a client, and for how long, so that closing does not take the answer away.
const (
	plainBytes = 64 << 10
	plainTime  = time.Second
)

// handshakes is a listener whose connections have their TLS behind them. Package net/http would do that by itself, but tell
// nobody of those that fail.
type handshakes struct {
	net.Listener
	entrance listener.Security
	life     context.Context
	end      context.CancelFunc
	ready    chan accepted
	wg       sync.WaitGroup
}

type accepted struct {
	conn net.Conn
	err  error
}

// shakeHands takes the connections of l, which have a visit each.
func shakeHands(l net.Listener, e listener.Security) *handshakes {
	h := &handshakes{Listener: l, entrance: e, ready: make(chan accepted)}
	h.life, h.end = context.WithCancel(context.Background())
	h.wg.Go(func() {
		for h.life.Err() == nil {
			c, err := l.Accept()
			if err != nil {
				h.hand(accepted{err: err}) // the server pauses, or closes this
				continue
			}
			h.wg.Go(func() {
				if ready := h.greet(c); ready == nil || !h.hand(accepted{conn: ready}) {
					_ = c.Close()
				}
			})
		}
	})
	return h
}

func (h *handshakes) hand(a accepted) bool {
	select {
	case h.ready <- a:
		return true
	case <-h.life.Done():
		return false
	}
}

// greet returns what the server reads of a connection; nil: it is turned away.
func (h *handshakes) greet(c net.Conn) net.Conn {
	v := listener.SessionOf(c)
	if h.entrance.TLS == nil {
		if v.Begin(nil) != nil {
			return nil
		}
		return c
	}
	secure, _, err := h.entrance.Secure(h.life, c, "h2", "http/1.1")
	if errors.Is(err, listener.ErrPlainText) {
		_ = c.SetDeadline(time.Now().Add(plainTime)) // whatever fails here, the connection is closed next
		_, _ = io.WriteString(c, toPlainClients)
		_, _ = io.CopyN(io.Discard, c, plainBytes)
	}
	if err != nil || v.Begin(new(secure.ConnectionState())) != nil {
		return nil
	}
	return secure
}

// Accept implements net.Listener.
func (h *handshakes) Accept() (net.Conn, error) {
	select {
	case a := <-h.ready:
		return a.conn, a.err
	case <-h.life.Done():
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. It waits for the handshakes, which it cuts short.
func (h *handshakes) Close() error {
	h.end()
	err := h.Listener.Close()
	h.wg.Wait()
	return err
}
