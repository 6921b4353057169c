package postgres

import (
	"context"
	"slices"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// methodOption lets a client choose how it authenticates. The protocol leaves that to the server, which must not choose by the
// user: that would tell which users exist.
const methodOption = "millstream.auth"

// The values of methodOption.
const (
	byScram    = "scram"
	byPassword = "password" // for users who have only a SCRAM-SHA-512 credential
	byToken    = "token"    // in place of the password
)

const scramMechanism = "SCRAM-SHA-256"

func (c *conn) authenticate(ctx context.Context, origin listener.Origin, method string) (*caller.Principal, error) {
	authenticator := c.server.Security.Authenticator
	if method == "" {
		if p, err := authenticator.Certificate(origin); err == nil && p != nil && p.Name == origin.User {
			return p, nil
		}
		method = defaultMethod(authenticator.Mechanisms(origin))
	}
	switch {
	case method == byScram:
		return c.scram(ctx, origin)
	case method != byPassword && method != byToken:
		return nil, errorf(invalidAuthorization, "%s is %s, %s or %s", methodOption, byScram, byPassword, byToken)
	case !origin.Private():
		return nil, errorf(invalidAuthorization, "a %s is sent as it is, and so needs TLS", method)
	}
	var secret pgproto3.PasswordMessage
	if err := c.challenge(&pgproto3.AuthenticationCleartextPassword{}, &secret); err != nil {
		return nil, err
	}
	if method == byToken {
		return authenticator.Token(ctx, origin, secret.Password)
	}
	return authenticator.Password(ctx, origin, origin.User, secret.Password)
}

// defaultMethod is SCRAM, unless nobody could authenticate with it.
func defaultMethod(mechanisms []string) string {
	switch {
	case slices.Contains(mechanisms, scramMechanism):
	case slices.Contains(mechanisms, "PLAIN"):
		return byPassword
	case slices.Contains(mechanisms, "OAUTHBEARER"):
		return byToken
	}
	return byScram
}

func (c *conn) scram(ctx context.Context, origin listener.Origin) (*caller.Principal, error) {
	exchange, err := c.server.Security.Authenticator.Begin(origin, scramMechanism)
	if err != nil {
		return nil, err
	}
	var first pgproto3.SASLInitialResponse
	if err := c.challenge(&pgproto3.AuthenticationSASL{AuthMechanisms: []string{scramMechanism}}, &first); err != nil {
		return nil, err
	}
	if first.AuthMechanism != scramMechanism {
		return nil, fatal(CauseMalformed, protocolViolation, "the only SASL mechanism is %s", scramMechanism)
	}
	for next := (pgproto3.SASLResponse{Data: first.Data}); ; {
		response, p, err := exchange.Step(ctx, next.Data)
		if err != nil {
			return nil, err
		}
		if p != nil {
			c.send(&pgproto3.AuthenticationSASLFinal{Data: response})
			return p, nil
		}
		if err := c.challenge(&pgproto3.AuthenticationSASLContinue{Data: response}, &next); err != nil {
			return nil, err
		}
	}
}

// challenge sends an authentication request, and reads the client's response.
func (c *conn) challenge(request pgproto3.BackendMessage, response pgproto3.FrontendMessage) error {
	c.send(request)
	c.flush()
	kind, size, err := c.readHeader(maxAuthenticationBytes)
	switch {
	case err != nil:
		return err
	case kind == 'X':
		return errClientClosed
	case kind != 'p':
		c.server.Security.Reject(c.remote, listener.Unauthenticated, nil)
		return errorf(protocolViolation, "the client must authenticate first")
	}
	body, err := c.read(size)
	if err != nil {
		return err
	}
	return decode(response, body)
}
