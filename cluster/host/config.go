package host

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/host/assignor"
	"github.com/millstream-io/millstream/proto/fault"
)

// Config configures a Host. Only Address is required.
type Config struct {
	// Address is the cluster's Kafka bootstrap servers: "host:port", or several separated by commas.
	Address string
	// TLS, if not nil, is used for the connections to the cluster.
	TLS *tls.Config
	// TLSFiles also enables TLS, and adds trusted CAs and a client certificate for mTLS.
	TLSFiles TLSFiles
	// SASL is how the host authenticates to the cluster. The zero value disables SASL.
	SASL SASL

	// Dir holds the state stores of tasks, and the id that identifies this copy of the program across restarts. Each copy needs
	// its own directory. "" takes the first unused one below millstream/<name> in the user's cache directory, where name is the
	// application's for Run, and the program's for Open.
	Dir string
	// StateBytes is the total memory of all state stores. 0 means 256 MiB.
	StateBytes int64
	// StateCleanupDelay is how long a task's state stays in Dir after the task has moved to another copy. 0 means 10 minutes.
	StateCleanupDelay time.Duration

	// Listen is the "host:port" on which this copy serves interactive queries from the other copies. It has neither
	// authentication nor encryption, so anyone who can reach it can read all state stores. "" opens no listener.
	Listen string
	// Advertise is the address at which other copies reach Listen. "" means Listen itself, with this machine's name if Listen has
	// no host.
	Advertise string
	// HTTP is the "host:port" on which this copy serves Prometheus metrics at /metrics, and health checks at /healthz and /readyz. It has
	// neither authentication nor encryption, and shows no record. "" opens no listener.
	HTTP string

	// Workers is how many tasks may run user code at the same time. It also weights this copy's share of the tasks. 0 means
	// GOMAXPROCS.
	Workers int
	// Replicas is the replication factor of the topics that the host creates. 0 uses the cluster's default.
	Replicas int
	// OnlyKnownTopics stops the host from creating the topics that a topology names. Changelogs and repartition topics are still
	// created.
	OnlyKnownTopics bool
	// SessionTimeout is how long the other copies wait for one that has died or is unreachable before they take over its tasks.
	// By default, clusters accept no less than 6 s. 0 means 10 s.
	SessionTimeout time.Duration
	// CommitInterval is how often a task commits its offsets and state (a checkpoint, in Flink's terms). 0 means 100 ms.
	CommitInterval time.Duration

	// Logger receives the host's log. Nil discards it.
	Logger *slog.Logger
	// NoReports hides the job from a Millstream cluster, which then sees only a consumer group. Otherwise the cluster gets the job's
	// status, metrics and log lines, even without a Logger, and can query and pause it. Nothing of this is ever sent to Apache Kafka.
	NoReports bool

	// For tests only.
	cutOff   func() bool   // simulates a lost connection to the group coordinators
	patience time.Duration // see assignor.Config
}

// maxWorkers is the highest worker count that hosts accept from each other.
const maxWorkers = 1 << 16

func (c Config) withDefaults() Config {
	c.Workers = cmp.Or(c.Workers, runtime.GOMAXPROCS(0))
	c.SessionTimeout = cmp.Or(c.SessionTimeout, 10*time.Second)
	c.CommitInterval = cmp.Or(c.CommitInterval, 100*time.Millisecond)
	c.StateCleanupDelay = cmp.Or(c.StateCleanupDelay, 10*time.Minute)
	c.patience = cmp.Or(c.patience, 5*time.Second)
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c
}

// Validate reports every invalid field of a configuration, by name. Error: fault.InvalidConfig.
func (c Config) Validate() error {
	c = c.withDefaults()
	var faults []error
	check := func(sound bool, field, format string, args ...any) {
		if !sound {
			faults = append(faults, fault.New(fault.InvalidConfig, "host.Config.%s: %s", field, fmt.Sprintf(format, args...)))
		}
	}
	for _, seed := range c.seeds() {
		check(isAddress(seed), "Address", "%q is not host:port, as in \"localhost:9092\"", seed)
	}
	check(c.Listen == "" || isAddress(c.Listen), "Listen", "%q is not host:port", c.Listen)
	check(c.HTTP == "" || isAddress(c.HTTP), "HTTP", "%q is not host:port", c.HTTP)
	check(c.Advertise == "" || isAddress(c.Advertise), "Advertise", "%q is not host:port", c.Advertise)
	check(c.Advertise == "" || c.Listen != "", "Advertise", "nothing listens there without Listen")
	check(c.SASL.problem() == "", "SASL", "%s", c.SASL.problem())
	check(c.TLSFiles.Cert != "" || c.TLSFiles.Key == "", "TLSFiles", "it has a Key and no Cert")
	check(c.Workers > 0 && c.Workers <= maxWorkers, "Workers", "%d is not in 1..%d", c.Workers, maxWorkers)
	check(c.Replicas >= 0 && c.Replicas < 1<<15, "Replicas", "%d is not in 0..32767", c.Replicas)
	check(c.SessionTimeout >= assignor.MinSession && c.SessionTimeout <= time.Hour, "SessionTimeout", "%s is not in %s..1h",
		c.SessionTimeout, assignor.MinSession)
	check(c.CommitInterval > 0, "CommitInterval", "%s is negative", c.CommitInterval)
	check(c.StateBytes >= 0, "StateBytes", "%d is negative", c.StateBytes)
	check(c.StateCleanupDelay >= time.Second, "StateCleanupDelay", "%s is less than a second", c.StateCleanupDelay)
	return errors.Join(faults...)
}

func (c Config) seeds() []string {
	seeds := strings.Split(c.Address, ",")
	for i := range seeds {
		seeds[i] = strings.TrimSpace(seeds[i])
	}
	return seeds
}

func isAddress(s string) bool {
	_, port, err := net.SplitHostPort(s)
	return err == nil && port != "" && !strings.ContainsAny(s, "/?#@ ")
}
