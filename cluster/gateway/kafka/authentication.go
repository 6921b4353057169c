package kafka

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

// Limits on a connection before it is authenticated. It holds none of the node's memory budget yet, so these bound it instead.
const (
	maxLoginFrame    = 64 << 10 // bytes; a token with many claims fits
	maxLoginElements = 16       // tagged fields of a request
	maxAuthRequests  = 12       // clients need six, and more if they try mechanisms or versions
)

// authCheckInterval is how long expired or revoked credentials can keep a connection that is idle or waiting in a long poll.
const authCheckInterval = time.Second

// login is the authentication state of a connection. The reader goroutine owns all fields but principal.
type login struct {
	principal atomic.Pointer[caller.Principal] // nil: not authenticated
	origin    listener.Origin

	admitted  bool
	plainText bool  // plaintext on a TLS listener; kept open only to report that
	certErr   error // why the client certificate identified no user
	requests  int   // counted against maxAuthRequests

	exchange listener.SASLSession // the SASL exchange in progress
	bare     bool                 // its messages have no Kafka header
	bySASL   bool                 // SASL has succeeded: re-authentication must keep the user
}

// turnedAway is an error that closes a connection during authentication. why is zero if the listener or the authenticator has
// already reported the reason.
type turnedAway struct {
	why listener.Reason
	err error
}

// Error implements error.
func (t turnedAway) Error() string { return t.err.Error() }

// enter does what precedes the first request: the TLS handshake, and authentication by client certificate.
func (c *conn) enter() error {
	e := c.s.o.Security
	if e.TLS == nil {
		return nil
	}
	// A closing listener interrupts the handshake through the socket's deadline.
	secure, head, err := e.Secure(context.Background(), c.nc)
	if errors.Is(err, listener.ErrPlainText) {
		c.login.plainText = true
		c.in.src = io.MultiReader(bytes.NewReader(head), c.nc)
		return nil
	}
	if err != nil {
		return turnedAway{err: err}
	}
	state := secure.ConnectionState()
	c.secure, c.in.src, c.login.origin.TLS = secure, secure, &state
	if e.Authenticator == nil {
		return c.admit(nil)
	}
	p, err := e.Authenticator.Certificate(c.login.origin)
	switch {
	case fault.CodeOf(err) == fault.AuthenticationFailed: // the client may still authenticate with SASL
		c.login.certErr = err
	case err != nil:
		return turnedAway{err: err}
	case p != nil:
		return c.admit(p)
	}
	return nil
}

// admit marks the connection as authenticated as p, which is nil if the node requires no authentication.
func (c *conn) admit(p *caller.Principal) error {
	if err := listener.AdmitAs(c.nc, p); err != nil {
		return turnedAway{err: err}
	}
	if before := c.login.principal.Swap(p); p != nil && (before == nil || before.Name != p.Name) {
		for _, a := range c.accounts {
			a.Rename(budget.ClientName(p.Name, ""))
		}
	}
	c.login.admitted, c.login.requests = true, 0
	return nil
}

func ofSASL(key int16) bool { return key == keySaslHandshake || key == keySaslAuthenticate }

// mayAsk returns an error if a request with this API key must close the connection in its authentication state.
func (c *conn) mayAsk(key int16) error {
	l := &c.login
	sasl := ofSASL(key)
	if l.admitted && l.exchange == nil && !sasl {
		return c.checkCredentials()
	}
	if l.admitted && c.s.o.Security.Authenticator == nil {
		return nil
	}
	l.requests++
	if l.requests > maxAuthRequests {
		return turnedAway{listener.Unauthenticated, fmt.Errorf("%d requests without authentication", l.requests)}
	}
	switch {
	case sasl || key == keyApiVersions:
		if !l.plainText {
			listener.Progress(c.nc)
		}
		return nil
	case l.certErr != nil:
		return turnedAway{listener.Unauthenticated, fmt.Errorf("api key %d before authentication; its certificate: %w", key, l.certErr)}
	}
	return turnedAway{listener.Unauthenticated, fmt.Errorf("api key %d before authentication: set security.protocol and sasl.mechanism", key)}
}

// checkCredentials returns an error if the connection's credentials have expired or were revoked. Any goroutine may call it.
func (c *conn) checkCredentials() error {
	p := c.login.principal.Load()
	if p == nil {
		return nil
	}
	if err := c.s.o.Security.Authenticator.Check(p); err != nil {
		c.s.o.Logger.Info("kafka authentication is no longer valid", "remote", c.remote, "user", p.Name, "err", err)
		return turnedAway{err: err}
	}
	return nil
}

// checkLogins periodically closes the connections whose credentials are no longer valid, until ctx ends.
func (s *server) checkLogins(ctx context.Context) {
	tick := time.NewTicker(authCheckInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		s.each(func(c *conn) {
			if c.checkCredentials() != nil {
				c.kill(CauseLogin)
			}
		})
	}
}

// authImpossible returns the reason why authentication cannot succeed on this connection, or nil if it can.
func (c *conn) authImpossible() error {
	switch {
	case c.login.plainText:
		return fault.New(fault.AuthenticationFailed, "this port speaks TLS only").WithHint("set security.protocol to SASL_SSL or SSL")
	case c.s.o.Security.Authenticator != nil:
		return nil
	case c.secure != nil:
		return fault.New(fault.AuthenticationFailed, "this node requires no authentication").WithHint("set security.protocol to SSL")
	}
	return fault.New(fault.AuthenticationFailed, "this node requires no authentication").WithHint("set security.protocol to PLAINTEXT")
}

// step passes a client message to the SASL exchange in progress, and admits the connection when the exchange completes. It blocks
// the reader, so that no request is served meanwhile.
func (c *conn) step(k *call, message []byte) (answer []byte, p *caller.Principal, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), listener.AuthTimeout)
	defer cancel()
	c.watch(k, cancel)
	l := &c.login
	answer, p, err = l.exchange.Step(ctx, kept(message))
	if err != nil || p == nil {
		return answer, nil, err
	}
	if before := l.principal.Load(); l.bySASL && before.Name != p.Name {
		c.s.o.Logger.Info("kafka re-authentication as another user rejected", "remote", c.remote, "user", before.Name)
		return nil, nil, fault.New(fault.AuthenticationFailed, "this connection is of user %q and cannot become another's", before.Name).
			WithHint("open a new connection")
	}
	l.exchange, l.bare, l.bySASL = nil, false, true
	return answer, p, c.admit(p)
}

// sayGoodbye sends TLS's close_notify, so that the client reports a closed connection rather than a TLS error.
func sayGoodbye(secure *tls.Conn) {
	if secure != nil {
		_ = secure.CloseWrite() // returns at once if the socket is closed, otherwise within five seconds
	}
}
