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

// First bytes of what a side sends when it speaks TLS. HTTP/2 begins with "P" and with a frame of settings, which is
// short.
const (
	tlsAlert = 0x15
	tlsHello = 0x16
	// Kafka's clients begin with the size of their first request, which is far below 16 MiB.
	kafkaSize = 0
)

// refusal is an alert of TLS, "access denied". Both kinds of clients understand it.
var refusal = []byte{tlsAlert, 3, 3, 0, 2, 2, 49}

// lastWords is how long a refused side has to read why: a connection that is closed while it sends loses them.
const lastWords = 200 * time.Millisecond

var (
	errTheyHave = errors.New("the other side has a cluster secret and this member has none")
	errKafka    = errors.New("it speaks the protocol of Kafka, and this port is for members: give clients another one")
	errWeHave   = errors.New("this member has a cluster secret and the other side does not speak TLS")
)

// makeCredentials decides how connections begin: with TLS where there is a secret.
func (t *transport) makeCredentials() (err error) {
	d := &doorway{insecure.NewCredentials(), !t.o.secured(), func(from string, why error) { t.refusals(from, why) }, nil}
	if t.framing > 0 {
		d.lane = t.serveLane
	}
	if t.creds = d; d.plain {
		return nil
	}
	if t.secrets = t.o.Secrets; t.secrets == nil {
		if t.secrets, err = NewSecrets(t.o.Secret); err != nil {
			return err
		}
	}
	server := t.secrets.config()
	if t.framing > 0 {
		server.NextProtos = []string{laneProtocol} // gRPC adds its own
	}
	d.TransportCredentials = &proving{credentials.NewTLS(t.secrets.config()), credentials.NewTLS(server), t.secrets}
	return nil
}

// proving is TLS whose connections end with the secret that they were proved by.
type proving struct {
	credentials.TransportCredentials // of the side that dials
	server                           credentials.TransportCredentials
	s                                *Secrets
}

// Clone implements credentials.TransportCredentials.
func (p *proving) Clone() credentials.TransportCredentials {
	return &proving{p.TransportCredentials.Clone(), p.server.Clone(), p.s}
}

// ServerHandshake implements credentials.TransportCredentials.
func (p *proving) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := &proved{Conn: conn, s: p.s}
	return c.begun(p.server.ServerHandshake(c))
}

// ClientHandshake implements credentials.TransportCredentials.
func (p *proving) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	c := &proved{Conn: conn, s: p.s}
	return c.begun(p.TransportCredentials.ClientHandshake(ctx, authority, c))
}

// begun takes the result of the handshake.
func (c *proved) begun(through net.Conn, info credentials.AuthInfo, err error) (net.Conn, credentials.AuthInfo, error) {
	if err != nil {
		return nil, nil, err
	}
	shown, _ := info.(credentials.TLSInfo) // without it there is no key, and that is refused
	if err := c.keep(shown.State); err != nil {
		_ = c.Close()
		return nil, nil, err
	}
	return through, info, nil
}

// doorway says in plain words why a connection does not begin, on both sides. gRPC keeps that for itself. It also
// takes framed lanes out of the connections that come in.
type doorway struct {
	credentials.TransportCredentials
	plain   bool
	refused func(from string, why error)
	lane    func(*laneConn) // serves a framed lane to its end; nil: there are none
}

// Clone implements credentials.TransportCredentials.
func (d *doorway) Clone() credentials.TransportCredentials {
	return &doorway{d.TransportCredentials.Clone(), d.plain, d.refused, d.lane}
}

// ServerHandshake implements credentials.TransportCredentials.
func (d *doorway) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	first := make([]byte, 1)
	if _, err := io.ReadFull(conn, first); err != nil {
		return nil, nil, err // somebody looked whether the port is open
	}
	seen := newSocket(&opened{Conn: conn, first: first})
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
		turnAway(conn)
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
	if !errors.Is(err, net.ErrClosed) && !errors.Is(err, io.EOF) { // else a side has closed, for reasons of its own
		d.refused(conn.RemoteAddr().String(), explain(err))
	}
	return nil, nil, err
}

// dispatch serves a framed lane within gRPC's handshake: so that deadline holds for the greeting, and Stop waits for the lane.
func (d *doorway) dispatch(s *socket, tls net.Conn) (net.Conn, credentials.AuthInfo, error) {
	d.lane(newLaneConn(s, tls))
	return nil, nil, credentials.ErrConnDispatched
}

// turnAway says no in a way that both kinds of clients understand, and leaves them time to read it.
func turnAway(conn net.Conn) {
	if _, err := conn.Write(refusal); err != nil {
		return
	}
	if err := conn.SetReadDeadline(time.Now().Add(lastWords)); err == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(conn, 64<<10)) // until the other side has closed
	}
}

// ClientHandshake implements credentials.TransportCredentials.
func (d *doorway) ClientHandshake(ctx context.Context, authority string, conn net.Conn) (
	net.Conn, credentials.AuthInfo, error,
) {
	if d.plain {
		conn = &answered{Conn: conn}
	}
	through, info, err := d.TransportCredentials.ClientHandshake(ctx, authority, conn)
	if err != nil {
		return nil, nil, explain(err)
	}
	return through, info, nil
}

const noTLS = "begin TLS with the cluster secret"

// explain says what an error of TLS means here.
func explain(err error) error {
	var alert *net.OpError
	switch {
	case errors.Is(err, errOtherSecret), errors.Is(err, errTheyHave), errors.Is(err, errWeHave):
		return fmt.Errorf("%w: give all members the same", err)
	case errors.As(err, &alert) && alert.Op == "remote error":
		return fmt.Errorf("the other side does not take this member's cluster secret: give all members the same: %w", err)
	}
	return fmt.Errorf(noTLS+": %w", err)
}

// opened is a connection whose first byte was read.
type opened struct {
	net.Conn
	first []byte
}

// Read implements net.Conn.
func (o *opened) Read(b []byte) (int, error) {
	if len(o.first) > 0 && len(b) > 0 {
		b[0] = o.first[0]
		o.first = nil
		return 1, nil
	}
	return o.Conn.Read(b)
}

// answered is a connection without TLS that notices when the other side wants it.
type answered struct {
	net.Conn
	looked bool
}

// Read implements net.Conn.
func (a *answered) Read(b []byte) (int, error) {
	n, err := a.Conn.Read(b)
	if !a.looked && n > 0 {
		a.looked = true
		if b[0] == tlsAlert {
			return 0, errTheyHave
		}
	}
	return n, err
}
