package main

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	natsserver "github.com/nats-io/nats-server/v2/server"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/server"
	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cmd/millstream/cli"
	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
)

// What an acknowledgement stands for. Only servers with the same are compared.
const (
	fsync     = "fsync"      // the record is on the disk
	pageCache = "page-cache" // the record is in the memory of the machine's kernel
)

// peer is one server, by one door.
type peer struct {
	name       string
	what       string
	durability string
	ordered    bool
	missing    string                                      // why it cannot be started
	start      func(data string) (*harness.Process, error) // nil for Apache Kafka, which is kept, and in the set replicated
	door       func(*harness.Process) load.Door
}

func (p peer) skipped() string {
	if p.missing != "" {
		return "left out: " + p.missing
	}
	return "acknowledges with the durability " + p.durability
}

// The names of those that have bars.
const (
	millKafka   = "millstream-kafka"
	millGRPC    = "millstream-grpc"
	millNATS    = "millstream-nats"
	kfakeSync   = "kfake-sync"
	redisAlways = "redis-always"
	millLoose   = "millstream-kafka-interval"
	redisSecond = "redis-everysec"
	jsAlways    = "jetstream-sync-always"
	jsDefault   = "jetstream-default"
)

// natsVersion is the client's, as go.mod has it.
const natsVersion = "v1.56.0"

func (c settings) servers() []peer {
	if c.set == replicatedSet {
		return c.replicatedPeers()
	}
	kafka := func(p *harness.Process) load.Door { return load.Kafka{Brokers: []string{p.Kafka}} }
	loose := func(p *harness.Process) load.Door {
		return load.Kafka{Brokers: []string{p.Kafka}, Configs: map[string]string{"flush.policy": "interval"}}
	}
	grpc := func(p *harness.Process) load.Door { return load.GRPC{Address: p.GRPC} }
	jetstream := func(p *harness.Process) load.Door { return load.NATS{Address: p.Kafka, Replicas: 1} }
	nats := func(p *harness.Process) load.Door { return load.NATS{Address: p.NATS, Replicas: 1} }
	redis := func(p *harness.Process) load.Door { return redisStreams{p.Kafka} }
	member := func(data string) (*harness.Process, error) {
		return harness.Start(harness.NodeCommand(c.binary, data, "--log-level", "info"))
	}
	noRedis := ""
	if _, err := exec.LookPath("redis-server"); err != nil {
		noRedis = "redis-server is not in the path"
	}
	return append([]peer{
		{millKafka, "a node by its Kafka listener, driven by franz-go", fsync, true, "", member, kafka},
		{millGRPC, "a node by its gRPC listener, driven by Millstream's client", fsync, true, "", member, grpc},
		{millNATS, "a node by its NATS listener, driven by nats.go as JetStream is", fsync, true, "", member, nats},
		{kfakeSync, "franz-go's kfake with SyncWrites, driven by franz-go", fsync, true, "", c.role("kfake"), kafka},
		{redisAlways, "Redis streams, appendfsync always, pipelines on two connections a producer", fsync, false, noRedis,
			startRedis("always"), redis},
		{jsAlways, "JetStream R1 on files, sync always, asynchronous publishes", fsync, true, "",
			c.role("jetstream", "always"), jetstream},
		{millLoose, "a node's topics with flush.policy=interval, driven by franz-go", pageCache, true, "", member, loose},
		{redisSecond, "Redis streams, appendfsync everysec, pipelines on two connections a producer", pageCache, false, noRedis,
			startRedis("everysec"), redis},
		{jsDefault, "JetStream R1 on files, as it comes (sync every 2 minutes)", pageCache, true, "",
			c.role("jetstream", "default"), jetstream},
	}, apachePeers()...)
}

// role starts this program as one of its servers.
func (c settings) role(words ...string) func(string) (*harness.Process, error) {
	return func(data string) (*harness.Process, error) {
		return harness.Start(append(append([]string{c.self}, words...), data))
	}
}

// launch starts a server on a fresh directory. end ends both.
func (c settings) launch(start func(string) (*harness.Process, error)) (p *harness.Process, end func(), err error) {
	data, remove, err := c.children.directory(c.Dir)
	if err != nil {
		return nil, nil, err
	}
	kill, err := c.children.begin(func() (_ func(), err error) {
		p, err = start(data)
		return p.Kill, err
	})
	if err != nil {
		remove()
		return nil, nil, err
	}
	return p, func() { kill(); remove() }, nil
}

// with runs one server on a fresh directory for use.
func (c settings) with(start func(string) (*harness.Process, error), use func(*harness.Process) error) error {
	p, end, err := c.launch(start)
	if err != nil {
		return err
	}
	defer end()
	return use(p)
}

// serve has a peer without topics at hand for use.
func (c settings) serve(s peer, use func(drive.Server) error) error {
	if s.isApache() {
		return c.apache.serve(s, use)
	}
	if c.set == replicatedSet {
		if s.name == baseline {
			c.binary, c.profileAs = c.baseline, ""
		}
		return c.serveNodes(use)
	}
	return c.with(s.start, func(p *harness.Process) error {
		return use(drive.Server{Door: s.door(p), Pid: p.Pid(), Ordered: s.ordered})
	})
}

// startUp starts a server on an empty directory, and tells how long it takes until it serves and how large it is then.
func (c settings) startUp(s peer) (figures map[string]float64, err error) {
	started := func(pid int, ready time.Duration) error {
		resident, err := measure.ResidentMemory(pid)
		figures = map[string]float64{"ready_ms": ready.Seconds() * 1000, "server_rss_mb": float64(resident) / (1 << 20)}
		return err
	}
	if s.isApache() {
		err = c.startApache(started)
	} else {
		err = c.with(s.start, func(p *harness.Process) error { return started(p.Pid(), p.Ready) })
	}
	return figures, err
}

// roles are the servers that this program can be; the last word is the data directory, or for a client the address.
var roles = map[string]func(words []string) error{
	"server": func([]string) error {
		code := cli.Main(cli.Process{
			Args: os.Args, Environ: os.Environ(), Stdin: os.Stdin, Stdout: os.Stdout, Stderr: os.Stderr,
		})
		if code != 0 {
			return fmt.Errorf("the node ended with %d", code)
		}
		return nil
	},
	"kfake":       func(words []string) error { return server.Kfake(words[0], os.Stdout) },
	"jetstream":   func(words []string) error { return serveJetStream(words[0] == "always", words[1]) },
	"three":       func(words []string) error { return serveThree(words[0] == "nats", words[1]) },
	"jetstream3":  func(words []string) error { return serveJetStreamThree(words[0]) },
	"transformer": func(words []string) error { return serveTopology(words[0], transformer) },
	"word-count":  func(words []string) error { return serveTopology(words[0], wordCount) },
	"word-loop":   func(words []string) error { return loopOverWords(words[0]) },
}

// serveJetStream runs a NATS server with JetStream until it is killed.
func serveJetStream(syncAlways bool, dir string) error {
	s, err := natsserver.NewServer(&natsserver.Options{
		Host: "127.0.0.1", Port: natsserver.RANDOM_PORT, JetStream: true, StoreDir: dir, SyncAlways: syncAlways,
		NoLog: true, NoSigs: true, MaxPayload: 8 << 20,
	})
	if err != nil {
		return err
	}
	s.Start()
	if !s.ReadyForConnections(10 * time.Second) {
		return fmt.Errorf("no NATS server after 10 s")
	}
	fmt.Println(s.Addr())
	s.WaitForShutdown()
	return nil
}

// serveTopology runs a member with its Kafka door until it is killed, and on it, from the signal SIGUSR1
// on, a topology.
func serveTopology(dir string, build func() (*topology.Topology, error)) error {
	begin := make(chan os.Signal, 1)
	signal.Notify(begin, syscall.SIGUSR1)
	m, err := cluster.Start(context.Background(), cluster.Config{
		DataDir: dir, Kafka: "127.0.0.1:0", Logger: slog.New(slog.NewJSONHandler(os.Stderr, nil)),
	})
	if err != nil {
		return err
	}
	defer m.Close()
	<-begin
	t, err := build()
	if err != nil {
		return err
	}
	return m.Run(context.Background(), t)
}

// startRedis runs redis-server with the append-only file. It is not rewritten meanwhile, and there are no
// snapshots.
func startRedis(appendfsync string) func(string) (*harness.Process, error) {
	return func(data string) (*harness.Process, error) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		port := l.Addr().(*net.TCPAddr).Port
		if err := l.Close(); err != nil {
			return nil, err
		}
		command := []string{
			"redis-server", "--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--dir", data, "--save", "",
			"--appendonly", "yes", "--appendfsync", appendfsync, "--auto-aof-rewrite-percentage", "0",
			"--daemonize", "no",
		}
		return harness.StartSaying(command, func(line string) (harness.Addresses, bool) {
			address := net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
			return harness.Addresses{Kafka: address}, strings.Contains(line, "Ready to accept connections")
		})
	}
}
