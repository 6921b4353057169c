package cli

import (
	"errors"
	"net/http"
	"strings"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// natsFlag is the flag with the NATS address of a benchmark.
const natsFlag = "nats"

// nats creates the NATS driver of a benchmark, which works with any JetStream server. It blocks until the server responds, for a
// few seconds at most.
func (b *bench) nats(writes bool) (benchDoor, error) {
	c := b.c
	if writes {
		if c.Int("partitions") != 1 || c.String("acks") != "all" || c.String("compression") != "none" {
			return nil, usage("--partitions, --acks and --compression do not apply to NATS").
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
	d := load.NATS{Address: where, Timeout: c.Duration("timeout"), Connect: w.nats()}
	if err := d.Ping(); err != nil {
		return nil, w.natsUnreachable(err)
	}
	return d, nil
}

// nats returns the TLS and authentication options for a NATS listener.
func (w way) nats() (opts []nats.Option) {
	if w.tls != nil {
		opts = append(opts, nats.Secure(w.tls))
	} else if w.user != "" || w.token != "" { // never send a plaintext password to other servers that this one advertises
		opts = append(opts, nats.IgnoreDiscoveredServers())
	}
	if w.token != "" {
		opts = append(opts, nats.Token(w.token))
	}
	if w.user != "" {
		opts = append(opts, nats.UserInfo(w.user, w.password))
	}
	return opts
}

// natsUnreachable explains why connecting to a NATS listener failed. A NATS server announces by itself that it requires TLS.
func (w way) natsUnreachable(err error) *failure {
	why := oneLine(err.Error())
	switch untrusted := w.untrustedCertificate(err); {
	case untrusted != nil:
		return untrusted
	case errors.Is(err, nats.ErrSecureConnWanted):
		return w.lacksTLS()
	case errors.Is(err, nats.ErrAuthorization):
		return w.loginRefused(why)
	case strings.Contains(why, "remote error: tls"):
		return w.certificateRefused(why)
	}
	return fail(exitUnreachable, "no node answers at "+w.addr).because("%s", why).
		hint("start one with `millstream dev`, or name another with --%s", natsFlag)
}

// natsAddress returns the address of the flag or the context. It falls back to the default address only if nothing names a
// cluster, so that the wrong cluster is not benchmarked by accident.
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
		return "", usage("the address of the NATS listener is missing").because("a context or a variable names a cluster, but not that listener").
			hint("--%s ADDRESS", natsFlag)
	}
	return defaultNATS, nil
}

// natsRefused is like refused, for an error from the NATS listener.
func natsRefused(what string, err error) *failure {
	f := refused(what, err)
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		f.code = exitNotFound
	case errors.Is(err, nats.ErrPermissionViolation), errors.Is(err, nats.ErrAuthorization), isForbidden(err):
		f.code = exitDenied
	case errors.Is(err, jetstream.ErrAsyncPublishTimeout), errors.Is(err, jetstream.ErrNoStreamResponse),
		errors.Is(err, nats.ErrNoServers), errors.Is(err, nats.ErrDisconnected), errors.Is(err, nats.ErrNoResponders):
		f.code = exitUnreachable
	}
	return f
}

func isForbidden(err error) bool {
	refusal, ok := errors.AsType[*jetstream.APIError](err)
	return ok && refusal.Code == http.StatusForbidden
}
