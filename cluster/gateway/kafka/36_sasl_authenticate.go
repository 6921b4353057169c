package kafka

// SaslAuthenticate, versions 0 to 2 (KIP-152).
//
// It carries one SASL message. v1 returns the session lifetime, 0 for unlimited; before it expires, the client re-authenticates
// on the same connection as the same user (KIP-368) · v2 flexible.
//
// A failure is returned with its message, and the connection is closed. Clients treat every error code here as fatal, so a
// transient failure, such as a node that is starting, gets no response: after a close they reconnect.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/fault"
)

func (c *conn) saslAuthenticate(k *call, body []byte) error {
	req := kmsg.NewPtrSASLAuthenticateRequest()
	if err := k.decode(body, req); err != nil {
		return err
	}
	r := kmsg.NewPtrSASLAuthenticateResponse()
	r.SASLAuthBytes = []byte{}
	k.answer = func(o *output) { o.message(r) }
	if why := c.authImpossible(); why != nil {
		r.ErrorCode, r.ErrorMessage = kafkaCode(why), kafkaMessage(why)
		return nil
	}
	if c.login.exchange == nil {
		err := fault.New(fault.IllegalSASLState, "SaslAuthenticate without a SaslHandshake before it")
		r.ErrorCode, r.ErrorMessage = kafkaCode(err), kafkaMessage(err)
		c.last = turnedAway{listener.Unreadable, err}
		return nil
	}
	answer, p, err := c.step(k, req.SASLAuthBytes)
	switch fault.CodeOf(err) {
	case fault.None:
		r.SASLAuthBytes = append(r.SASLAuthBytes, answer...)
	case fault.AuthenticationFailed, fault.IllegalSASLState:
		r.ErrorCode, r.ErrorMessage = kafkaCode(err), kafkaMessage(err)
		c.last = turnedAway{err: err}
		return nil
	default:
		return turnedAway{err: err}
	}
	if p != nil && !p.Expires.IsZero() {
		r.SessionLifetimeMillis = max(p.Expires.Sub(c.s.o.Now()).Milliseconds(), 1)
	}
	return nil
}
