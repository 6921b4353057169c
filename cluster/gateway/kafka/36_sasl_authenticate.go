package kafka

// SaslAuthenticate, versions 0 to 2.
//
// One message of a login. v1 tells how long the login holds, 0 for ever; before that is over the client logs in again on the
// same connection, as the same user (KIP-368) · v2 flexible.
//
// A refusal is answered with its message, and the connection ends. Clients give up at any error code here, so what may pass, such
// as a member that starts, has no answer: they connect again after a close.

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
	if why := c.noLogin(); why != nil {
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
