package login

import (
	"context"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	plain       = "PLAIN"
	oauthBearer = "OAUTHBEARER"

	maxMessageBytes = 64 << 10
)

// Mechanisms implements listener.Authenticator. It leaves out the mechanisms for which no user has a password.
func (s *Service) Mechanisms(o listener.Origin) []string {
	var offered []string
	t := s.options.Table()
	for _, m := range scramMechanisms {
		if s.admin != nil || t == nil || len(s.shapesOf(t.Access).inUse[m]) > 0 {
			offered = append(offered, m.String())
		}
	}
	if o.Private() && len(offered) > 0 {
		offered = append(offered, plain)
	}
	if o.Private() && s.keys != nil {
		offered = append(offered, oauthBearer)
	}
	return offered
}

// Begin implements listener.Authenticator.
func (s *Service) Begin(o listener.Origin, mechanism string) (listener.SASLSession, error) {
	a := s.attempt(o, mechanism)
	if offered := s.Mechanisms(o); !slices.Contains(offered, mechanism) {
		return nil, a.refuse(a.notOffered(offered))
	}
	for _, m := range scramMechanisms {
		if mechanism == m.String() {
			return &exchange{attempt: a, next: (&scram{attempt: a, mechanism: m}).first}, nil
		}
	}
	if mechanism == plain {
		return &exchange{attempt: a, next: a.plain}, nil
	}
	return &exchange{attempt: a, next: a.bearer}, nil
}

func (a *attempt) notOffered(offered []string) error {
	known := []string{plain, oauthBearer, access.ScramSHA256.String(), access.ScramSHA512.String(), "GSSAPI"}
	switch {
	case !slices.Contains(known, a.method):
		a.method = "unknown" // input from an unauthenticated client stays out of the audit log
	case !a.origin.Private() && (a.method == plain || a.method == oauthBearer):
		return notPrivate(fault.UnsupportedSASLMechanism, a.method)
	}
	err := fault.New(fault.UnsupportedSASLMechanism, "the mechanism of SASL (%s) is not offered here", a.method)
	if len(offered) == 0 {
		return err.WithHint("no user has a password: connect with TLS, and authenticate with a certificate or a token")
	}
	return err.WithHint("take one of %s", strings.Join(offered, ", "))
}

// step takes one message of a client.
type step func(ctx context.Context, message string) (outcome, error)

// outcome has either the authenticated principal or the next step.
type outcome struct {
	answer []byte
	who    *caller.Principal
	next   step
}

// exchange makes sure that no step runs twice, so a proof gets one attempt.
type exchange struct {
	*attempt
	next step
}

// Step implements listener.SASLSession.
func (e *exchange) Step(ctx context.Context, message []byte) ([]byte, *caller.Principal, error) {
	now := e.next
	e.next = nil
	switch {
	case now == nil:
		return nil, nil, fault.New(fault.IllegalSASLState, "this authentication has ended, and takes no more messages")
	case len(message) > maxMessageBytes:
		return nil, nil, e.malformed(ctx, "it is too long")
	}
	out, err := now(ctx, string(message))
	e.next = out.next
	return out.answer, out.who, err
}

// malformed never quotes the message: a client that is set up for another mechanism has its password there.
func (a *attempt) malformed(ctx context.Context, why string) error {
	a.why = ""
	return a.fail(ctx, fault.New(fault.AuthenticationFailed, "authentication failed: the message is not one of %s: %s", a.method, why))
}

var errOtherIdentity = fault.New(fault.AuthenticationFailed, "authentication failed: nobody may act as another user").
	WithHint("leave the authorization id out")

// plain is RFC 4616.
func (a *attempt) plain(ctx context.Context, message string) (outcome, error) {
	parts := strings.SplitN(message, "\x00", 4)
	if len(parts) != 3 {
		return outcome{}, a.malformed(ctx, "it has not three parts")
	}
	if parts[0] != "" && parts[0] != parts[1] {
		return outcome{}, a.fail(ctx, errOtherIdentity)
	}
	who, err := a.password(ctx, parts[1], parts[2])
	return outcome{who: who}, err
}

// cutHeader parses the GS2 header (RFC 5801) that SCRAM and OAUTHBEARER begin with. as is the authorization id, if there is one.
// "y" means a client that supports channel binding and sees that it is not offered.
func cutHeader(message string) (as, rest string, ok bool) {
	parts := strings.SplitN(message, ",", 3)
	if len(parts) != 3 || parts[0] != "n" && parts[0] != "y" {
		return "", "", false
	}
	if parts[1] == "" {
		return "", parts[2], true
	}
	as, ok = cutName(parts[1], "a=")
	return as, parts[2], ok
}

var unescapeName = strings.NewReplacer("=2C", ",", "=3D", "=")

// cutName reads an attribute that is a name, in which commas and equals signs are escaped.
func cutName(attribute, prefix string) (name string, ok bool) {
	escaped, ok := strings.CutPrefix(attribute, prefix)
	if !ok || strings.Count(escaped, "=") != strings.Count(escaped, "=2C")+strings.Count(escaped, "=3D") {
		return "", false
	}
	return unescapeName.Replace(escaped), true
}
