package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/tests/harness"
)

// timeLimit bounds a run, in addition to the measured time.
const timeLimit = 3 * time.Minute

// settings say how long each load lasts, and how many users the node has.
type settings struct {
	measure.Settings
	warmUp, seconds time.Duration
	users           int
	valueBytes      int

	binary string
	keys   *keys
}

// subject is a way to run a node.
type subject struct {
	name       string
	tls, rules bool
}

const open, withRules, withTLS, withBoth = "produce/open", "produce/rules", "produce/tls", "produce/tls+rules"

var subjects = []subject{{open, false, false}, {withRules, false, true}, {withTLS, true, false}, {withBoth, true, true}}

func main() {
	c := settings{warmUp: time.Second}
	c.Register(flag.CommandLine)
	flag.DurationVar(&c.seconds, "for", 5*time.Second, "how long each load is measured; each authentication method gets half of it")
	flag.IntVar(&c.users, "users", 1000, "users, with 50 ACLs each")
	flag.IntVar(&c.valueBytes, "size", 1000, "bytes of a record")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.warmUp, c.seconds, c.users, c.valueBytes = time.Millisecond, 20*time.Millisecond, 4, 100
	}
	dir, remove, err := harness.Scratch("", &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	if c.keys, err = newKeys(dir); err != nil {
		return err
	}
	title := fmt.Sprintf("TLS, authentication and ACLs of %d users on Kafka's protocol, fsync before acknowledge", c.users)
	out := measure.NewResults(w, title, c.Dir)
	for n := range c.Repetitions {
		for i := range subjects {
			s := subjects[(i+n)%len(subjects)]
			if err := c.measure(out, s, n); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}
	out.Table()
	out.Ratio("rate_per_s", withRules, open, "≥ 0.99")
	out.Ratio("server_cpu_s_per_m", withRules, open, "≤ 1.01")
	for _, figure := range []string{"rate_per_s", "server_cpu_s_per_m", "consume_per_s", "consume_cpu_s_per_m"} {
		out.Ratio(figure, withTLS, open, "")
		out.Ratio(figure, withBoth, withTLS, "")
	}
	for _, authMethod := range c.authMethods() {
		out.Bar("logins_per_s", "login/"+authMethod.name, "")
	}
	return nil
}

// measure runs the load on a fresh node, and then the authentication methods if that node has TLS and users.
func (c settings) measure(out *measure.Results, s subject, n int) error {
	data, err := os.MkdirTemp(c.Dir, "security-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(data) }()
	p, err := harness.Start(harness.NodeCommand(c.binary, data, c.keys.options(s)...))
	if err != nil {
		return err
	}
	defer p.Kill() // its directory goes with it
	ctx, cancel := context.WithTimeout(context.Background(), c.warmUp+5*c.seconds+timeLimit)
	defer cancel()
	var connect []kgo.Opt
	if s.tls {
		connect = append(connect, kgo.DialTLSConfig(c.keys.trust))
	}
	if s.rules {
		if err := c.populate(ctx, p.Kafka, connect); err != nil {
			return err
		}
		connect = append(connect, kgo.SASL(scram256(userName(0))))
	}
	door := load.Kafka{Brokers: []string{p.Kafka}, Connect: connect}
	figures, err := drive.Produce(ctx, drive.Server{Door: door, Pid: p.Pid(), Ordered: true},
		drive.Load{Producers: 1, ValueBytes: c.valueBytes, WarmUp: c.warmUp, For: c.seconds})
	if lost, ok := errors.AsType[*drive.Invalid](err); ok {
		figures["INVALID"] = 1
		out.Note("%s: %v", s.name, lost)
	} else if err != nil {
		return err
	}
	if out.Add(s.name, n, figures); !s.tls || !s.rules {
		return nil
	}
	for _, authMethod := range c.authMethods() {
		if figures, err = c.logIn(ctx, p, authMethod); err != nil {
			return fmt.Errorf("%s: %w", authMethod.name, err)
		}
		out.Add("login/"+authMethod.name, n, figures)
	}
	return nil
}
