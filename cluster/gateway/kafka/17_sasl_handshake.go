package kafka

// SaslHandshake, versions 0 and 1 (KIP-43).
//
// It selects the SASL mechanism. After v0 the SASL messages follow without a Kafka header, each prefixed by its size, and a
// failure can only be signalled by closing the connection. After v1 they come in SaslAuthenticate requests (KIP-152). An
// unsupported mechanism leaves the connection open, because some clients try their next mechanism on it.
//
// If authentication cannot succeed (the client did not use TLS, or the node requires no authentication), the user must see the
// reason, but this response has no message field. So SCRAM, whose first message holds no secret, may continue to
// SaslAuthenticate, which has one. Other mechanisms would send their password, so they are rejected here, with the reason in
// place of the list of mechanisms, which clients print.

import (
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

const saslHandshakeFramed int16 = 1

func (c *conn) saslHandshake(k *call, body []byte) error {
	req := kmsg.NewPtrSASLHandshakeRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrSASLHandshakeResponse()
	k.answer = func(o *output) { o.message(r) }
	if why := c.authImpossible(); why != nil {
		if k.version >= saslHandshakeFramed && strings.HasPrefix(req.Mechanism, "SCRAM-SHA-") {
			r.SupportedMechanisms = []string{req.Mechanism}
		} else {
			r.ErrorCode, r.SupportedMechanisms = fault.UnsupportedSASLMechanism.Kafka(), []string{"none: " + why.Error()}
		}
		return nil
	}
	l, logins := &c.login, c.s.o.Security.Authenticator
	r.SupportedMechanisms = logins.Mechanisms(l.origin)
	if l.exchange != nil {
		r.ErrorCode = fault.IllegalSASLState.Kafka()
		c.last = turnedAway{listener.Unreadable, errors.New("a second SaslHandshake during authentication")}
		return nil
	}
	exchange, err := logins.Begin(l.origin, req.Mechanism)
	switch fault.CodeOf(err) {
	case fault.None:
		l.exchange, l.bare = exchange, k.version < saslHandshakeFramed
	case fault.UnsupportedSASLMechanism:
		r.ErrorCode = kafkaCode(err)
	default:
		return turnedAway{err: err}
	}
	return nil
}

// bareMessage handles a SASL message without a Kafka header, which follows a version 0 handshake.
func (c *conn) bareMessage(f *frame, size int) error {
	k := c.newCall(keySaslAuthenticate, 0, size)
	defer k.done()
	if err := c.mayAsk(k.key); err != nil {
		return err
	}
	message := f.body(size)
	if f.err != nil {
		return f.err
	}
	answer, _, err := c.step(k, message)
	if err != nil {
		return turnedAway{err: err}
	}
	k.bare, k.answer = true, func(o *output) { o.head = append(o.head, answer...) }
	return c.enqueue(k)
}
