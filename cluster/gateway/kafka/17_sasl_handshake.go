package kafka

// SaslHandshake, versions 0 and 1.
//
// It names the mechanism of a login. After v0 the messages follow bare, each behind its size, and a refusal can only be told
// by closing · after v1 they come in SaslAuthenticate. A mechanism that is not offered leaves the connection open: some
// clients try their next one on it.
//
// Where no login can succeed (the client has left TLS out, or the member asks nobody), the reason must reach a person, and this
// answer has no message. So SCRAM, which begins with nothing secret, may go on to a SaslAuthenticate that has one. Others
// would send their password: they are refused here, with the reason in place of the mechanisms, which clients print.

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
	if why := c.noLogin(); why != nil {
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
		c.last = turnedAway{listener.Unreadable, errors.New("a second SaslHandshake within a login")}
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

// bareMessage takes a message of a login that began with version 0.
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
