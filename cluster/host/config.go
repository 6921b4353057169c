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

// Config is what a Host works with. Only Address is needed.
type Config struct {
	// Address is where the cluster speaks the Kafka protocol: "host:port", or several with commas between them.
	Address string
	// TLS, where it is not nil, is used for the connections to the cluster.
	TLS *tls.Config
	// TLSFiles switches TLS on too, and adds to it whom to trust and a certificate to log in with.
	TLSFiles TLSFiles
	// SASL is how the host logs in to the cluster. Zero: it does not.
	SASL SASL

	// Dir keeps the rows of tasks, and the id by which this copy is known again after a restart. No two copies may share one.
	// "" takes the first one that is not in use below millstream/<name> in the user's cache directory, where name is that of
	// the application for Run, and that of the program for Open.
	Dir string
	// StateBytes is the memory of all state databases together. 0 means 256 MiB.
	StateBytes int64
	// StateCleanupDelay is how long the rows of a task stay in Dir once it lives at another copy. 0 means 10 minutes.
	StateCleanupDelay time.Duration

	// Listen is where this copy answers the queries of the others, "host:port". Whoever reaches it can read all stores: it has
	// neither authentication nor encryption. "" opens no listener.
	Listen string
	// Advertise is where the others reach Listen. "" means Listen itself, with this machine's name where that has no host.
	Advertise string

	// Workers is how many tasks may run user code at the same time. The share of the tasks that this copy gets goes by it.
	// 0 means GOMAXPROCS.
	Workers int
	// Replicas is how many replicas the topics get that the host makes. 0 leaves that to the cluster.
	Replicas int
	// OnlyKnownTopics makes no topic because a topology names it. Changelogs and repartition topics are still made.
	OnlyKnownTopics bool
	// SessionTimeout is how long the others wait for a copy that has died or is cut off, before they take its tasks. Clusters
	// take no less than 6 s unless they are told to. 0 means 10 s.
	SessionTimeout time.Duration
	// CommitInterval is how often a task commits what it has finished. 0 means 100 ms.
	CommitInterval time.Duration

	// Logger takes what the host has to say. Nil is silent.
	Logger *slog.Logger
	// NoReports keeps figures and log lines in this process. Otherwise a Millstream cluster gets them with the heartbeats, also
	// without a Logger, for `millstream app logs` and /metrics/cluster. Apache Kafka never gets any.
	NoReports bool

	// For tests only.
	cutOff   func() bool   // from the coordinators of its groups
	patience time.Duration // see assignor.Config
}

// maxWorkers is what hosts take each other's word for.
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

// Validate reports every fault of a configuration, with the name of its field. Error: fault.InvalidConfig.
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
	check(c.Advertise == "" || isAddress(c.Advertise), "Advertise", "%q is not host:port", c.Advertise)
	check(c.Advertise == "" || c.Listen != "", "Advertise", "nothing listens there without Listen")
	check(c.SASL.objection() == "", "SASL", "%s", c.SASL.objection())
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
