package cli

import (
	"errors"
	"log/slog"
	"maps"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/worker/schemaconvert"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/topology/connect/transform/expression"
)

func (s *shell) devCommand() *urfave.Command {
	return &urfave.Command{
		Name: "dev", Usage: "everything in one command: a node to try things on",
		Description: "Topics are made on first use. Without --data everything is gone when the command ends.",
		Flags: append([]urfave.Flag{
			&urfave.BoolFlag{Name: "demo", Usage: "show a topology at work on a book"},
			&urfave.IntFlag{Name: "nodes", Value: 1, Usage: "run a cluster of `N` nodes, each a process that you can kill: 1, or 3 and more"},
			&urfave.StringFlag{Name: "data", Usage: "keep the log in `DIR`"},
			&urfave.StringFlag{Name: "sql-file", Aliases: []string{"f"}, Usage: sqlFileHelp},
			&urfave.StringFlag{Name: "kafka", Value: defaultBrokers,
				Usage: "`ADDRESS` of the Kafka listener; a free port is taken if the default one is in use"},
			&urfave.StringFlag{Name: "grpc", Value: defaultGRPC,
				Usage: "`ADDRESS` of the gRPC listener, or nothing; a free port as with kafka"},
			&urfave.StringFlag{Name: "nats", Aliases: []string{"nats-listen"}, Value: defaultNATS,
				Usage: "`ADDRESS` of the NATS listener, or nothing; it stays closed if the default one is in use"},
			&urfave.StringFlag{Name: "nats-websocket", Aliases: []string{"nats-websocket-listen"},
				Usage: "serve NATS clients over WebSocket on `ADDRESS`, such as 127.0.0.1:9222"},
			&urfave.StringFlag{Name: "nats-websocket-origins", Usage: "let the web pages of these `ORIGINS` connect to it, with commas"},
			&urfave.StringFlag{Name: "postgres", Aliases: []string{"postgres-listen"}, Value: defaultPostgres,
				Usage: "`ADDRESS` of the PostgreSQL listener, or nothing; a free port as with kafka"},
			&urfave.StringFlag{Name: "http", Value: defaultHTTP,
				Usage: "`ADDRESS` of the console, the HTTP API, SQL, connectors, schemas, metrics and health, or nothing; a free port as with kafka"},
			&urfave.BoolFlag{Name: "insecure",
				Usage: "allow an address beyond loopback: anybody may then read and write"},
			&urfave.BoolFlag{Name: "secure", Usage: "ask for TLS and a login, as a server does with this option"},
			&urfave.StringFlag{Name: "backup-url", Usage: "let millstream backup write to `URL`"},
			&urfave.BoolFlag{Name: "verbose", Usage: "also log what changes inside"},
		}, append(devConnectFlags(), devObjectStoreFlags()...)...),
		Action: s.dev,
	}
}

func (s *shell) dev(c *urfave.Context) error {
	if err := noArguments(c); err != nil {
		return err
	}
	if err := checkNodes(c); err != nil {
		return err
	}
	given, reach, err := devConnectSettings(c)
	if err != nil {
		return err
	}
	givenS3, s3, err := s.s3Options(c)
	if err != nil {
		return err
	}
	objects, removeObjects := devObjectStore(c)
	defer removeObjects()
	if c.Int("nodes") > 1 {
		maps.Copy(given, givenS3)
		given[objectStoreKey], given[backupURLKey], given[takeOverKey] = objects, c.String("backup-url"), c.String(takeOverFlag)
		given[originsKey] = c.String("nats-websocket-origins")
		return s.devNodes(c, given)
	}
	begin := time.Now()
	config := s.devConfig(c)
	config.Connect = s.connectors(reach)
	config.ObjectStore = cluster.ObjectStore{URL: objects, Drivers: s.objectDrivers(s3)}
	if config.ObjectStore.TakeOver, err = parseTakeOver(c.String(takeOverFlag)); err != nil {
		return usage("invalid --%s", takeOverFlag).because("%v", err)
	}
	config.Backup.URL, config.Program = c.String("backup-url"), describeProgram(nil)
	if err := s.headless(config.SQL, c.String("sql-file")); err != nil {
		return err
	}
	d, remove, err := secureDev(c, &config)
	defer remove()
	if err != nil {
		return err
	}
	m, err := s.startDev(c, config)
	if err != nil {
		return err
	}
	s.greet(m, config, time.Since(begin))
	if d != nil {
		s.welcome(s.Stderr, d, m, config.Security)
	}
	switch {
	case c.Bool("demo"):
		err = s.demo(c.Context, m)
	case d != nil:
		s.notef("Ctrl-C ends it.")
		d.tend(c.Context, m, config.Logger)
	default:
		s.suggest(m, "Try in another terminal:",
			"millstream produce lines         # every line you type is a record",
			"millstream consume lines", "millstream topic ls")
		<-c.Context.Done()
	}
	s.notef("\nstopping …")
	if closeErr := m.Close(); closeErr != nil {
		err = errors.Join(err, fail(exitFailure, "the node did not stop cleanly").because("%v", closeErr))
	}
	return err
}

func (s *shell) devConfig(c *urfave.Context) cluster.Config {
	level := slog.LevelWarn
	if c.Bool("verbose") {
		level = slog.LevelDebug
	}
	return cluster.Config{
		DataDir: c.String("data"), Kafka: c.String("kafka"), GRPC: c.String("grpc"), HTTP: c.String("http"),
		NATS: c.String("nats"), NATSOptional: !c.IsSet("nats"), Postgres: c.String("postgres"),
		NATSWebSocket: c.String("nats-websocket"), NATSWebSocketOrigins: splitList(c.String("nats-websocket-origins")),
		Insecure: c.Bool("insecure"), AutoCreateTopics: true, Schemas: languages.All(), SQL: allSQL(), Filter: expression.Filter,
		Decode: schemaconvert.Decoder,
		Logger: slog.New(slog.NewTextHandler(s.Stderr, &slog.HandlerOptions{Level: level})),
	}
}

// secureDev does for dev what --secure asks for; d is nil without it. remove takes away what is not to be kept.
func secureDev(c *urfave.Context, config *cluster.Config) (d *secured, remove func(), err error) {
	dir, remove := "", func() {}
	if !c.Bool("secure") {
		return nil, remove, nil
	}
	if config.DataDir == "" {
		if dir, err = os.MkdirTemp("", "millstream-"); err != nil {
			return nil, remove, fail(exitFailure, "there is no room for the keys").because("%v", err)
		}
		remove = func() { _ = os.RemoveAll(dir) } // it is among temporary files
	}
	if d, err = planSecure(config, dir); err == nil {
		err = d.prepare()
	}
	return d, remove, err
}

// startDev starts the member; when nobody asked for a certain port and the default one is taken, it takes a
// free one.
func (s *shell) startDev(c *urfave.Context, config cluster.Config) (*cluster.Member, error) {
	if err := config.Validate(); err != nil {
		return nil, usage("these options do not hold").because("%v", err)
	}
	s.limitMemory(&config)
	m, err := cluster.Start(c.Context, config)
	for err != nil {
		taken := addressOf(err)
		switch {
		case taken == config.Kafka && !c.IsSet("kafka"):
			config.Kafka = freePort
		case taken == config.GRPC && !c.IsSet("grpc"):
			config.GRPC = freePort
		case taken == config.HTTP && !c.IsSet("http"):
			config.HTTP = freePort
		case taken == config.Postgres && !c.IsSet("postgres"):
			config.Postgres = freePort
		default:
			return nil, notStarted(c.Context, err)
		}
		s.notef("%s is in use: taking a free port", taken)
		m, err = cluster.Start(c.Context, config)
	}
	if config.NATS != "" && m.NATSAddr() == "" {
		s.noteNoNATS(config.NATS)
	}
	return m, nil
}

func (s *shell) noteNoNATS(address string) {
	s.notef("%s is in use: no NATS listener there; --nats %s takes a free port", address, freePort)
}

// freePort is an address of which the port is chosen by the system.
const freePort = "127.0.0.1:0"

func addressTaken(err error) bool { return errors.Is(err, syscall.EADDRINUSE) }

// addressOf is the address that was taken, or empty where that was not the reason.
func addressOf(err error) string {
	var op *net.OpError
	if addressTaken(err) && errors.As(err, &op) && op.Addr != nil {
		return op.Addr.String()
	}
	return ""
}

func (s *shell) greet(m *cluster.Member, config cluster.Config, took time.Duration) {
	kept := "gone when this ends; --data DIR keeps it"
	if config.DataDir != "" {
		kept = "kept"
	}
	s.notef("Millstream: one node, ready in %s", took.Round(time.Millisecond))
	s.notef("  Kafka  %s", m.KafkaAddr())
	if addr := m.GRPCAddr(); addr != "" {
		s.notef("  gRPC   %s", addr)
	}
	if addr := m.NATSAddr(); addr != "" {
		s.notef("  NATS   %s", addr)
	}
	if addr := m.NATSWebSocketAddr(); addr != "" {
		s.notef("  NATS   %s%s", strings.Replace(scheme(config.Security.TLS.Cert != ""), "http", "ws", 1), addr)
	}
	if addr := m.HTTPAddr(); addr != "" {
		s.notef("  HTTP   %s%s/metrics  /healthz  /readyz  /api/v1/topics  /subjects (schemas)  /query (SQL)  /connectors",
			scheme(config.Security.TLS.Cert != ""), addr)
	}
	if addr := m.PostgresAddr(); addr != "" {
		s.notef("  SQL    %s", psqlCommand(addr, config.Security.AdminPassword != ""))
	}
	if config.Connect != nil {
		s.noteConnectFiles("files  ", config.Connect.Files)
	}
	s.noteObjectStore("tiered ", config.ObjectStore.URL)
	s.notef("  data   %s (%s)\n", m.DataDir(), kept)
	s.noteConsole(m.HTTPAddr(), config.Security.TLS.Cert != "")
}

// psqlCommand returns the command that connects to a PostgreSQL listener.
func psqlCommand(address string, asAdmin bool) string {
	host, port, _ := net.SplitHostPort(address)
	command := "psql -h " + host + " -p " + port
	if asAdmin {
		command += " -U admin"
	}
	return command
}

// noteConsole says where a browser finds the console, if the HTTP door is open.
func (s *shell) noteConsole(address string, tls bool) {
	if address != "" {
		s.notef("See it at work in a browser:  %s%s/\n", scheme(tls), address)
	}
}

// suggest prints commands as they can be typed here: with the addresses of the member's doors if they are not the usual
// ones, and with `go run` if this process was started so. Without a gRPC door it leaves out what needs one.
func (s *shell) suggest(m *cluster.Member, title string, commands ...string) {
	s.notef("%s", title)
	for _, c := range commands {
		c = strings.ReplaceAll(c, defaultBrokers, m.KafkaAddr())
		if words, ok := strings.CutPrefix(c, "millstream "); ok {
			c = programName(s.Args[0]) + " " + words
			switch m.GRPCAddr() {
			case defaultGRPC:
			case "":
				continue
			default:
				c = grpcDoor.variable + "=" + m.GRPCAddr() + " " + c
			}
		}
		s.notef("  %s", c)
	}
	if m.GRPCAddr() == "" {
		s.notef("  (the commands of %s need the gRPC listener, which --grpc \"\" has closed)", programName(s.Args[0]))
	}
	s.notef("Ctrl-C ends it.")
}

// programName is how the program was called; what `go run` builds lives in a temporary directory that nobody
// types.
func programName(arg0 string) string {
	if strings.Contains(arg0, "go-build") {
		return "go run ./cmd/millstream"
	}
	if strings.HasPrefix(arg0, ".") {
		return arg0
	}
	if i := strings.LastIndexByte(arg0, os.PathSeparator); i >= 0 {
		return arg0[i+1:]
	}
	return arg0
}
