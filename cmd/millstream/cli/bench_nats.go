package cli

import (
	"errors"
	"strings"

	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// natsFlag names the NATS door of a bench.
const natsFlag = "nats"

// nats makes the NATS door of a bench: it measures any server with JetStream. It blocks until the server answers, at most a few
// seconds.
func (b *bench) nats(writes bool) (benchDoor, error) {
	c := b.c
	if writes {
		if c.Int("partitions") != 1 || c.String("acks") != "all" || c.String("compression") != "none" {
			return nil, usage("--partitions, --acks and --compression do not go with the NATS door").
				because("a stream has one partition, and takes messages one by one").hint("leave them out")
		}
		b.Acks, b.Compression = c.String("acks"), c.String("compression")
	}
	where, err := b.s.natsAddress(c.String(natsFlag))
	if err != nil {
		return nil, err
	}
	w, err := b.s.wayTo(where, natsDoor)
	if err != nil {
		return nil, err
	}
	d := load.NATS{
		Servers: strings.Split(where, ","), TLS: w.tls, Login: nats.Credentials{User: w.user, Password: w.password, Token: w.token},
		DialTimeout: dialTimeout, Timeout: c.Duration("timeout"),
	}
	if err := d.Ping(c.Context); err != nil {
		if c.Err() != nil {
			return nil, c.Err()
		}
		return nil, w.natsUnanswered(err)
	}
	return d, nil
}

// natsUnanswered says why no connection to a NATS door was made. That door says by itself that it speaks TLS.
func (w way) natsUnanswered(err error) *failure {
	why := oneLine(err.Error())
	switch untrusted := w.distrusted(err); {
	case untrusted != nil:
		return untrusted
	case errors.Is(err, load.ErrNoTLS):
		return w.lacksTLS()
	case errors.Is(err, fault.AuthenticationFailed):
		return w.loginRefused(why)
	case fault.CodeOf(err).Denied():
		return refused("the NATS door cannot be used", err)
	case strings.Contains(why, "remote error: tls"):
		return w.certificateRefused(why)
	}
	return fail(exitUnreachable, "no member answers at "+w.addr).because("%s", why).
		hint("start one with `millstream dev`, or name another with --%s", natsFlag)
}

// natsAddress is the option, the context's, or the usual address where nothing names a cluster: nobody measures another one by accident.
func (s *shell) natsAddress(option string) (string, error) {
	if option != "" {
		return option, checkAddresses(natsFlag, option)
	}
	c, err := s.readContexts()
	if err != nil {
		return "", err
	}
	elsewhere := s.env(kafkaDoor.variable) != "" || s.env(grpcDoor.variable) != ""
	if known := c.Contexts[s.named(c)].NATS; known != "" && (s.context != "" || !elsewhere) {
		return known, nil
	}
	if s.named(c) != "" || elsewhere {
		return "", usage("the address of the NATS door is missing").because("a context or a variable names a cluster, but not that door").
			hint("--%s ADDRESS", natsFlag)
	}
	return defaultNATS, nil
}
