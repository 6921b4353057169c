package cli

import (
	"errors"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// natsFlag names the NATS door of a bench. Contexts do not know that door.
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
	d := load.NATS{Address: where, Timeout: c.Duration("timeout")}
	if err := d.Ping(); err != nil {
		return nil, fail(exitUnreachable, "no member answers at "+where).because("%s", oneLine(err.Error())).
			hint("start one with `millstream dev`, or name another with --%s", natsFlag)
	}
	return d, nil
}

// natsAddress is the option, or the usual address where nothing names a cluster: nobody measures another one by accident.
func (s *shell) natsAddress(option string) (string, error) {
	if option != "" {
		return option, checkAddresses(natsFlag, option)
	}
	c, err := s.readContexts()
	if err != nil {
		return "", err
	}
	if s.named(c) != "" || s.env(kafkaDoor.variable) != "" || s.env(grpcDoor.variable) != "" {
		return "", usage("the address of the NATS door is missing").because("a context or a variable names a cluster, but not that door").
			hint("--%s ADDRESS", natsFlag)
	}
	return defaultNATS, nil
}

// natsRefused is refused for an error that came through the NATS door.
func natsRefused(what string, err error) *failure {
	f := refused(what, err)
	switch {
	case errors.Is(err, jetstream.ErrStreamNotFound):
		f.code = exitNotFound
	case errors.Is(err, jetstream.ErrAsyncPublishTimeout), errors.Is(err, jetstream.ErrNoStreamResponse),
		errors.Is(err, nats.ErrNoServers), errors.Is(err, nats.ErrDisconnected), errors.Is(err, nats.ErrNoResponders):
		f.code = exitUnreachable
	}
	return f
}
