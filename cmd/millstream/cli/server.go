package cli

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/goccy/go-yaml"
	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
)

func (s *shell) serverCommand() *urfave.Command {
	return &urfave.Command{
		Name: "server", Usage: "run one node",
		Description: "Options go before the environment (MILLSTREAM_KAFKA_LISTEN and so on), that goes before\n" +
			"the file, and that before the defaults. A termination signal stops the node cleanly.\n" +
			"Each listener may have its own TLS settings, or none: --kafka-tls-cert, --grpc-tls-key, --nats-tls-client-ca,\n" +
			"--http-tls-off and so on.",
		Flags:  settingFlags(),
		Action: s.server,
		Subcommands: []*urfave.Command{
			{Name: "check-config", Usage: "say whether the configuration holds", Flags: settingFlags(),
				Action: s.checkConfig},
			{Name: "print-config", Usage: "print the configuration as a file, without secrets", Action: s.printConfig,
				Flags: append(settingFlags(), &urfave.BoolFlag{
					Name: "origins", Usage: "also where each value comes from",
				}, &urfave.BoolFlag{
					Name: "redacted", Hidden: true, // secrets are always left out
				})},
		},
	}
}

func (s *shell) server(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	all, err := s.loadSettings(c)
	if err != nil {
		return err
	}
	config, err := s.configured(all)
	if err != nil {
		return err
	}
	return s.serve(c.Context, config, func(m *cluster.Member) {
		if config.guessed {
			fmt.Fprintf(s.Stdout, "Kafka's clients are told to come to %s; --kafka-advertise HOST:PORT names another address.\n", m.KafkaAddr())
		}
		if config.secured != nil {
			s.welcome(s.Stdout, config.secured, m, config.member.Security)
		}
	})
}

// configured is typed, with the file of SQL that the settings name, and with the connectors of this program.
func (s *shell) configured(all []origin) (*serverConfig, error) {
	config, err := typed(all)
	if err != nil {
		return nil, err
	}
	config.member.Connect = s.connectors(config.connect)
	config.member.ObjectStore.URL, config.member.ObjectStore.Drivers = config.objectStoreURL, s.objectDrivers(config.s3)
	config.member.Backup, config.member.Program = config.backup, describeProgram(all)
	s.proxyKeys(&config.member.Security.OAuth)
	if err := config.member.Validate(); err != nil {
		return nil, usage("the configuration does not hold").because("%s", strings.Join(settingFaults(err, all), "; "))
	}
	return config, s.headless(config.member.SQL, config.sqlFile)
}

// serve runs a member until ctx ends or the member does.
func (s *shell) serve(ctx context.Context, config *serverConfig, ready func(*cluster.Member)) error {
	config.member.Logger = s.logger(config)
	s.limitMemory(&config.member)
	if err := config.secured.prepare(); err != nil {
		return err
	}
	m, err := cluster.Start(ctx, config.member)
	if err != nil {
		return notStarted(ctx, err)
	}
	ready(m)
	config.secured.tend(ctx, m, config.member.Logger)
	config.member.Logger.Info("node stops", "node", uint64(m.ID()))
	if err := m.Close(); err != nil {
		return fail(exitFailure, "the node did not stop cleanly").because("%v", err)
	}
	if err := m.Err(); err != nil {
		return fail(exitFailure, "the node has ended").because("%v", err)
	}
	return nil
}

func (s *shell) logger(c *serverConfig) *slog.Logger {
	o := &slog.HandlerOptions{Level: c.logLevel}
	if c.logFormat == "text" {
		return slog.New(slog.NewTextHandler(s.Stderr, o))
	}
	return slog.New(slog.NewJSONHandler(s.Stderr, o))
}

// notStarted tells why a member did not start.
func notStarted(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	f := fail(exitFailure, "the node did not start").because("%v", err)
	if addressTaken(err) {
		f.code = exitConflict
		f = f.hint("free the port, or name another address: dev has --kafka, --grpc, --nats, --nats-websocket, --postgres and --http, " +
			"server --kafka-listen, --grpc-listen, --nats-listen, --nats-websocket-listen, --postgres-listen, --http-listen and --link-listen")
	}
	return f
}

func (s *shell) checkConfig(c *urfave.Context) error {
	all, err := s.loadSettings(c)
	if err == nil {
		_, err = s.configured(all)
	}
	if err == nil {
		fmt.Fprintln(s.Stdout, "the configuration holds")
	}
	return err
}

// printConfig prints a file that would give the same configuration, once the secrets are put in.
func (s *shell) printConfig(c *urfave.Context) error {
	all, err := s.loadSettings(c)
	if err != nil {
		return err
	}
	var above []string // the keys that the last line stands below
	for _, o := range all {
		if o.rare() && o.from == defaultLayer {
			continue
		}
		path := strings.Split(o.key, ".")
		depth := len(path) - 1
		for i := range depth {
			if i >= len(above) || !slices.Equal(path[:i+1], above[:i+1]) {
				fmt.Fprintf(s.Stdout, "%s%s:\n", strings.Repeat("  ", i), path[i])
			}
		}
		above = path[:depth]
		if o.secret() {
			o.given = redacted
		}
		line := path[depth] + ": " + yamlScalar(o.given)
		if o.followsMemory() { // in a file, the default would be a fixed size
			line = "# " + line + " (unless it is set, it follows the node's memory)"
		}
		line = strings.Repeat("  ", depth) + line
		if c.Bool("origins") {
			line = fmt.Sprintf("%-44s # %s", line, o.from)
		}
		fmt.Fprintln(s.Stdout, line)
	}
	return nil
}

// yamlScalar writes a value so that it reads back as the same text; numbers and booleans stay bare.
func yamlScalar(v string) string {
	if v == "true" || v == "false" || v != "" && strings.Trim(v, "0123456789") == "" {
		return v
	}
	b, err := yaml.Marshal(v)
	if err != nil || strings.Contains(v, "\n") { // a block of lines would need the indentation of its key
		return fmt.Sprintf("%q", v)
	}
	return strings.TrimSpace(string(b))
}
