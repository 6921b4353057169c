package cli

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/proto/fault"
)

// kafka makes the Kafka door of a bench: it measures any server of the protocol.
// It blocks until the server answers, at most a few seconds, so that a wrong address is told at once.
func (b *bench) kafka(writes bool) (benchDoor, error) {
	if b.s.mechanism = strings.ToLower(b.c.String("mechanism")); !slices.Contains(mechanisms, b.s.mechanism) {
		return nil, usage("--mechanism %q is unknown", b.c.String("mechanism")).hint("%s", strings.Join(mechanisms, ", "))
	}
	w, err := b.s.wayTo(b.c.String(kafkaDoor.flag), kafkaDoor)
	if err != nil {
		return nil, err
	}
	writing, err := b.writerOptions(writes)
	if err != nil {
		return nil, err
	}
	brokers := w.kafka(b.s.mechanism)
	ctx, cancel := context.WithTimeout(b.c.Context, dialTimeout+time.Second)
	defer cancel()
	if err := brokers.Ping(ctx); err != nil {
		if b.c.Context.Err() != nil {
			return nil, b.c.Context.Err()
		}
		return nil, w.kafkaUnanswered(b.c.Context, err)
	}
	return load.Kafka(brokers, writing...), nil
}

const plainMechanism = "plain"

// mechanisms are those of SASL for a password; the first is the default.
var mechanisms = []string{"scram-sha-512", "scram-sha-256", plainMechanism}

// kafka is the way in at a Kafka door.
func (w way) kafka(mechanism string) load.Brokers {
	dialer := &net.Dialer{Timeout: dialTimeout}
	b := load.Brokers{Seeds: strings.Split(w.addr, ","), Dial: dialer.DialContext}
	if w.tls != nil {
		b.Dial = (&tls.Dialer{NetDialer: dialer, Config: w.tls}).DialContext
	} else if w.token != "" || w.user != "" && mechanism == plainMechanism {
		b.Dial = dialLoopback
	}
	switch password := (scram.Auth{User: w.user, Pass: w.password}); {
	case w.token != "":
		b.Login = oauth.Auth{Token: w.token}.AsMechanism()
	case w.user == "":
	case mechanism == plainMechanism:
		b.Login = plain.Auth{User: w.user, Pass: w.password}.AsMechanism()
	case mechanism == mechanisms[0]:
		b.Login = password.AsSha512Mechanism()
	default:
		b.Login = password.AsSha256Mechanism()
	}
	return b
}

// dialLoopback keeps a secret in plain text on this machine, whichever addresses a server names for its brokers.
func dialLoopback(ctx context.Context, network, addr string) (net.Conn, error) {
	if !onLoopback(addr) {
		return nil, fmt.Errorf("no password or token is sent to %s without TLS", addr)
	}
	return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, network, addr)
}

// kafkaUnanswered says why the first request to a Kafka door has failed.
func (w way) kafkaUnanswered(ctx context.Context, err error) *failure {
	why := oneLine(err.Error())
	if errors.Is(err, fault.UnsupportedSASLMechanism) || errors.Is(err, fault.IllegalSASLState) {
		return w.loginRefused(why).hint("another --mechanism, or no login where the server asks for none")
	}
	if errors.Is(err, fault.AuthenticationFailed) {
		return w.loginRefused(why)
	}
	if f := w.atOdds(ctx); f != nil {
		return f
	}
	if w.user == "" && w.token == "" && w.answersKafka(ctx) { // such a door hangs up on who has not logged in
		return w.loginRefused("it answers the first question of Kafka's protocol, and hangs up at the second")
	}
	if errors.Is(err, io.EOF) {
		why = "it closed the connection: is that a Kafka door?"
	}
	return fail(exitUnreachable, "no member answers at "+w.addr).because("%s", why).
		hint("start one with `millstream dev`, or name another with --%s", kafkaDoor.flag)
}
