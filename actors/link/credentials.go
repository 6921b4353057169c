package link

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// The first byte of a TLS connection, in each direction. HTTP/2 differs: it begins with "P", or with a short settings frame.
const (
	tlsAlert = 0x15
	tlsHello = 0x16
	// A Kafka client begins with the size of its first request, which is far below 16 MiB.
	kafkaSize = 0
)

// deniedAlert is the TLS alert "access denied". Both TLS and plaintext clients recognize it.
var deniedAlert = []byte{tlsAlert, 3, 3, 0, 2, 2, 49}

// rejectLinger is how long a rejected peer has to read the reason. Closing while the peer still sends would reset the connection and
// lose it.
const rejectLinger = 200 * time.Millisecond

var (
	errTheyHave = errors.New("the other side has a cluster secret and this node has none")
	errKafka    = errors.New("it speaks the protocol of Kafka, and this port is for nodes: give clients another one")
	errWeHave   = errors.New("this node has a cluster secret and the other side does not speak TLS")
)

// makeCredentials sets up the handshake: TLS if there is a cluster secret.
func (t *transport) makeCredentials() (err error) {
	d := &handshaker{insecure.NewCredentials(), !t.o.secured(), func(from string, why error) { t.refusals(from, why) }, nil}
	if t.framing > 0 {
		d.lane = t.serveLane
	}
	t.creds = d
	if d.plain {
		return nil
	}
	t.secrets = t.o.Secrets
	if t.secrets == nil {
		if t.secrets, err = NewSecrets(t.o.Secret); err != nil {
			return err
		}
	}
	server := t.secrets.config()
	if t.framing > 0 {
		server.NextProtos = []string{laneProtocol} // gRPC adds its own
	}
	d.TransportCredentials = &secretTLS{credentials.NewTLS(t.secrets.config()), credentials.NewTLS(server), t.secrets}
	return nil
}

// secretTLS is TLS whose connections are closed when the secret that authenticated them is removed.
type secretTLS struct {
	credentials.TransportCredentials // for the dialer
	server                           credentials.TransportCredentials
	s                                *Secrets
}

// Clone implements credentials.TransportCredentials.
func (p *secretTLS) Clone() credentials.TransportCredentials {
	return &secretTLS{p.TransportCredentials.Clone(), p.server.Clone(), p.s}
}

// ServerHandshake implements credentials.TransportCredentials.
func (p *secretTLS) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := &secretConn{Conn: conn, s: p.s}
	return c.begun(p.server.ServerHandshake(c))
}

// ClientHandshake implements credentials.TransportCredentials.
func (p *secretTLS) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := &secretConn{Conn: conn, s: p.s}
	return c.begun(p.TransportCredentials.ClientHandshake(ctx, authority, c))
}

// begun handles the result of the handshake.
func (c *secretConn) begun(through net.Conn, info credentials.AuthInfo, err error) (net.Conn, credentials.AuthInfo, error) {
	if err != nil {
		return nil, nil, err
	}
	shown, _ := info.(credentials.TLSInfo) // without TLS info there is no key, which is rejected
	if err := c.keep(shown.State); err != nil {
		_ = c.Close()
		return nil, nil, err
	}
	return through, info, nil
}

// handshaker wraps the handshake to explain failures on both sides, which gRPC would hide. It also separates framed lanes from
// inbound gRPC connections.
type handshaker struct {
	credentials.TransportCredentials
	plain   bool
	refused func(from string, why error)
	lane    func(*laneConn) // serves a framed lane until it ends; nil: framing is off
}

// Clone implements credentials.TransportCredentials.
func (d *handshaker) Clone() credentials.TransportCredentials {
	return &handshaker{d.TransportCredentials.Clone(), d.plain, d.refused, d.lane}
}

// ServerHandshake implements credentials.TransportCredentials.
func (d *handshaker) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, err // a port probe
	}
	seen := newSocket(&peekedConn{Conn: conn, first: first})
	var err error
	switch speaksTLS := first[0] == tlsHello; {
	case first[0] == kafkaSize:
		d.refused(conn.RemoteAddr().String(), errKafka)
		return nil, nil, errKafka
	case d.plain && speaksTLS:
		err = errTheyHave
	case !d.plain && !speaksTLS:
		err = errWeHave
	case d.lane != nil && frameKind(first[0]) == frameGreeting:
		return d.dispatch(seen, nil)
	}
	if err != nil {
		reject(conn)
	} else {
		var info credentials.AuthInfo
		var through net.Conn
		if through, info, err = d.TransportCredentials.ServerHandshake(seen); err == nil {
			if shown, _ := info.(credentials.TLSInfo); shown.State.NegotiatedProtocol == laneProtocol {
				return d.dispatch(seen, through)
			}
			return through, info, nil
		}
	}
	if !errors.Is(err, net.ErrClosed) && !errors.Is(err, io.EOF) { // otherwise one side simply closed
		d.refused(conn.RemoteAddr().String(), explain(err))
	}
	return nil, nil, err
}

// dispatch serves a framed lane inside gRPC's handshake, so that the handshake deadline covers the greeting and Stop waits for
// the lane.
func (d *handshaker) dispatch(s *socket, tls net.Conn) (net.Conn, credentials.AuthInfo, error) {
	d.lane(newLaneConn(s, tls))
	return nil, nil, credentials.ErrConnDispatched
}

// reject sends the rejection alert, and gives the peer time to read it.
func reject(conn net.Conn) {
	if _, err := conn.Write(deniedAlert); err != nil {
		return
	}
	if err := conn.SetReadDeadline(time.Now().Add(rejectLinger)); err == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(conn, 64<<10)) // until the other side has closed
	}
}

// ClientHandshake implements credentials.TransportCredentials.
func (d *handshaker) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (
	net.Conn, credentials.AuthInfo, error,
) {
	if d.plain {
		conn = &plaintextConn{Conn: conn}
	}
	through, info, err := d.TransportCredentials.ClientHandshake(ctx, authority, conn)
	if err != nil {
		return nil, nil, explain(err)
	}
	return through, info, nil
}

const noTLS = "begin TLS with the cluster secret"

// explain translates a TLS error into its cause on a link.
func explain(err error) error {
	var alert *net.OpError
	switch {
	case errors.Is(err, errOtherSecret), errors.Is(err, errTheyHave), errors.Is(err, errWeHave):
		return fmt.Errorf("%w: give all nodes the same secret", err)
	case errors.As(err, &alert) && alert.Op == "remote error":
		return fmt.Errorf("the other side does not accept this node's cluster secret: give all nodes the same secret: %w", err)
	}
	return fmt.Errorf(noTLS+": %w", err)
}

// peekedConn is a connection whose first byte has been peeked.
type peekedConn struct {
	net.Conn
	first []byte
}

// Read implements net.Conn.
func (o *peekedConn) Read(b []byte) (int, error) {
	if len(o.first) > 0 && len(b) > 0 {
		b[0] = o.first[0]
		o.first = nil
		return 1, nil
	}
	return o.Conn.Read(b)
}

// plaintextConn is a plaintext connection that detects when the peer requires TLS.
type plaintextConn struct {
	net.Conn
	looked bool
}

// Read implements net.Conn.
func (a *plaintextConn) Read(b []byte) (int, error) {
	n, err := a.Conn.Read(b)
	if !a.looked && n > 0 {
		a.looked = true
		if b[0] == tlsAlert {
			return 0, errTheyHave
		}
	}
	return n, err
}
