package actorapi

import (
	"net/url"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/calls"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// A subject is prefix, a verb, and for all verbs but verbTypes the actor's address.
const (
	prefix    = "$ACTOR."
	verbCall  = "CALL"
	verbSend  = "SEND"
	verbState = "STATE"
	verbTypes = "TYPES"
)

const headerTimeout = "Millstream-Timeout"

// request is a parsed message. Its Message is valid as long as the bytes of that message.
type request struct {
	call.Request
	verb    string
	timeout time.Duration
}

func parseRequest(m *nats.Message) (r request, err error) {
	if r.verb, r.To, err = parseSubject(string(m.Subject)); err != nil {
		return request{}, err
	}
	hasMessage := r.verb == verbCall || r.verb == verbSend
	// The method is in the subject, because a node of release 0.3.0 would ignore a header.
	if actorType, method, _ := strings.Cut(r.To.Type, ":"); hasMessage && method != "" {
		r.To.Type, r.Method = actorType, method
	}
	headers, ok := nats.ParseHeader(m.Header, nil)
	if !ok && len(m.Header) > 0 {
		return request{}, fault.New(fault.InvalidRequest, "the headers are malformed")
	}
	var timeout string
	for _, h := range headers {
		switch {
		case strings.EqualFold(h.Key, nats.HeaderMsgID):
			r.RequestID = string(h.Value)
		case strings.EqualFold(h.Key, headerTimeout):
			timeout = string(h.Value)
		}
	}
	if err := call.CheckRequestID(r.RequestID); err != nil {
		return request{}, err
	}
	if r.RequestID == "" && hasMessage {
		r.RequestID = call.NewRequestID()
	}
	r.Message = m.Payload
	r.timeout, err = calls.ParseTimeout(timeout)
	return r, err
}

// parseSubject decodes the percent-encoded names in a subject. The id is all that follows the type, so its dots need no encoding.
func parseSubject(subject string) (verb string, to call.Address, _ error) {
	tokens := strings.SplitN(strings.TrimPrefix(subject, prefix), ".", 4)
	switch verb = tokens[0]; {
	case verb == verbTypes && len(tokens) <= 2:
	case (verb == verbCall || verb == verbSend || verb == verbState) && len(tokens) == 4:
	default:
		return "", to, fault.New(fault.InvalidRequest, "the subject is not a request for an actor").
			WithHint("use $ACTOR.CALL.app.type.id, the same with SEND or STATE, or $ACTOR.TYPES")
	}
	names := []*string{&to.App, &to.Type, &to.ID}
	for i, token := range tokens[1:] {
		name, err := url.PathUnescape(token)
		if err != nil || !nats.ValidSubject(token) {
			return "", call.Address{}, fault.New(fault.InvalidRequest, "the subject has a wildcard, an empty token or an invalid escape").
				WithHint("percent-encode such characters, as in a URL: %%2A, %%3E, %%2E, %%25")
		}
		*names[i] = name
	}
	return verb, to, nil
}
