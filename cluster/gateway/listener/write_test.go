package listener

import (
	"bytes"
	"crypto/tls"
	"io"
	"net"
	"testing"
)

// socket keeps what is written, and has nothing to read.
type socket struct {
	net.Conn
	written bytes.Buffer
}

func (s *socket) Write(p []byte) (int, error) { return s.written.Write(p) }
func (s *socket) Read([]byte) (int, error)    { return 0, io.EOF }

// around is a wrapper that cannot write itself.
type around struct {
	net.Conn
	inner net.Conn
}

func (a around) NetConn() net.Conn { return a.inner }

// Goal: buffers reach the socket below any wrappers, and never pass by TLS. Method: wrappers with and without TLS between them; the
// handshake fails, since nobody answers.
func TestWriteBuffersUnwraps(t *testing.T) {
	for _, secure := range []bool{false, true} {
		s := &socket{}
		var c net.Conn = s
		if secure {
			c = tls.Server(s, &tls.Config{})
		}
		_, err := WriteBuffers(around{inner: around{inner: c}}, &net.Buffers{[]byte("plain "), []byte("text")})
		if plain := s.written.String() == "plain text"; plain == secure || (err != nil) != secure {
			t.Errorf("TLS %t: the socket got %q; %v", secure, s.written.String(), err)
		}
	}
}
