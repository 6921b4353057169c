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
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

// What a connection may ask before it is let in. It holds no credit of the member then: these bound it instead.
const (
	maxLoginFrame    = 64 << 10 // bytes; a token with many claims fits
	maxLoginElements = 16       // tagged fields of a request
	maxLoginRequests = 12       // clients need six, and more where they try mechanisms or versions
)

// checkLoginsEvery is how long a login that is over may keep a connection that asks for nothing, or waits in a long poll.
const checkLoginsEvery = time.Second

// login is how far a connection has come with its entrance. All but principal is the reader's.
type login struct {
	principal atomic.Pointer[caller.Principal] // nil: nobody has logged in
	origin    listener.Origin

	admitted  bool
	plainText bool  // it has not spoken TLS where it must, and stays only to be told so
	unnamed   error // why its certificate has logged nobody in
	requests  int   // of those that a login may take

	exchange listener.SASLSession // the login by SASL that is under way
	bare     bool                 // its messages come without a header
	bySASL   bool                 // one has succeeded: the next is for the same user
}

// turnedAway ends a connection at the entrance. Without a reason that has been told already, by the lobby or the logins.
type turnedAway struct {
	why listener.Reason
	err error
}

// Error is as error's.
func (t turnedAway) Error() string { return t.err.Error() }

// enter does what comes before the first request: TLS, and the login by a certificate.
func (c *conn) enter() error {
	e := c.s.o.Security
	if e.TLS == nil {
		return nil
	}
	// A door that closes ends the handshake by the deadline of the socket.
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
	case fault.CodeOf(err) == fault.AuthenticationFailed: // it may have a password too
		c.login.unnamed = err
	case err != nil:
		return turnedAway{err: err}
	case p != nil:
		return c.admit(p)
	}
	return nil
}

// admit lets the connection in as p, which is nil where nobody is asked.
func (c *conn) admit(p *caller.Principal) error {
	if err := listener.Admit(c.nc); err != nil {
		return turnedAway{err: err}
	}
	c.login.principal.Store(p)
	c.login.admitted, c.login.requests = true, 0
	return nil
}

func ofSASL(key int16) bool { return key == keySaslHandshake || key == keySaslAuthenticate }

// mayAsk says why a request of a key ends the connection, if it does.
func (c *conn) mayAsk(key int16) error {
	l := &c.login
	sasl := ofSASL(key)
	if l.admitted && l.exchange == nil && !sasl {
		return c.checkLogin()
	}
	if l.admitted && c.s.o.Security.Authenticator == nil {
		return nil
	}
	if l.requests++; l.requests > maxLoginRequests {
		return turnedAway{listener.NoLogin, fmt.Errorf("%d requests and no login", l.requests)}
	}
	switch {
	case sasl || key == keyApiVersions:
		if !l.plainText {
			listener.Progress(c.nc)
		}
		return nil
	case l.unnamed != nil:
		return turnedAway{listener.NoLogin, fmt.Errorf("api key %d before a login; its certificate: %w", key, l.unnamed)}
	}
	return turnedAway{listener.NoLogin, fmt.Errorf("api key %d before a login: set security.protocol and sasl.mechanism", key)}
}

// checkLogin says whether the login of the connection is over. Any goroutine may call it.
func (c *conn) checkLogin() error {
	p := c.login.principal.Load()
	if p == nil {
		return nil
	}
	if err := c.s.o.Security.Authenticator.Check(p); err != nil {
		c.s.o.Logger.Info("kafka login is over", "remote", c.remote, "user", p.Name, "err", err)
		return turnedAway{err: err}
	}
	return nil
}

// checkLogins ends the connections whose login is over, until ctx ends.
func (s *server) checkLogins(ctx context.Context) {
	tick := time.NewTicker(checkLoginsEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		s.each(func(c *conn) {
			if c.checkLogin() != nil {
				c.kill(CauseLogin)
			}
		})
	}
}

// noLogin says why no login can succeed on this connection, nil where one can.
func (c *conn) noLogin() error {
	switch {
	case c.login.plainText:
		return fault.New(fault.AuthenticationFailed, "this port speaks TLS only").WithHint("set security.protocol to SASL_SSL or SSL")
	case c.s.o.Security.Authenticator != nil:
		return nil
	case c.secure != nil:
		return fault.New(fault.AuthenticationFailed, "this member asks for no login").WithHint("set security.protocol to SSL")
	}
	return fault.New(fault.AuthenticationFailed, "this member asks for no login").WithHint("set security.protocol to PLAINTEXT")
}

// step hands a message of the client to the login that is under way, and lets the connection in where that is through. It blocks
// the reader: nothing may be asked meanwhile.
func (c *conn) step(k *call, message []byte) (answer []byte, p *caller.Principal, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), listener.LoginTimeout)
	defer cancel()
	c.watch(k, cancel)
	l := &c.login
	answer, p, err = l.exchange.Step(ctx, kept(message))
	if err != nil || p == nil {
		return answer, nil, err
	}
	if before := l.principal.Load(); l.bySASL && before.Name != p.Name {
		c.s.o.Logger.Info("kafka login for another user refused", "remote", c.remote, "user", before.Name)
		return nil, nil, fault.New(fault.AuthenticationFailed, "this connection is of user %q and cannot become another's", before.Name).
			WithHint("open a new connection")
	}
	l.exchange, l.bare, l.bySASL = nil, false, true
	return answer, p, c.admit(p)
}

// sayGoodbye tells a client of TLS that nothing was cut off, so that it reports a closed connection and no fault of TLS.
func sayGoodbye(secure *tls.Conn) {
	if secure != nil {
		_ = secure.CloseWrite() // at once where the socket is closed, else within five seconds
	}
}
