package bank

import (
	"flag"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology/actor/call"
)

var (
	crashes = flag.Int("bank-crashes", 4, "how many processes a run kills")
	seed    = flag.Uint64("bank-seed", 1, "of the transfers and the victims")
)

// Partitions is the default partition count of the cluster.
const Partitions = 6

// Cluster is three nodes, whose GRPC and Kafka addresses stay the same across restarts.
type Cluster = harness.Cluster

// Runner is the processes that run the accounts outside the nodes.
type Runner interface {
	// Crash kills one of them with SIGKILL, and starts it again.
	Crash(*rand.Rand)
}

// Fault is a negative control: a mistake that a run must report.
type Fault int

// The faults. A run with one is short, and kills nothing.
const (
	NoFault         Fault = iota
	FreshRequestIDs       // the callers give each retry a new request id
)

// Scenario says where the accounts run.
type Scenario struct {
	// Node returns a program that embeds node i and the accounts; nil: `millstream server`.
	Node func(c *Cluster, i int) *exec.Cmd
	// Start starts the accounts outside the nodes, if they run there. Nodes and the Runner then crash in turn.
	Start func(*testing.T, *Cluster) Runner
	Fault Fault
}

// Run runs a scenario on three nodes, and returns the violations that the checker finds.
func Run(t *testing.T, s Scenario) []string {
	c := harness.NewCluster(t)
	c.Options = []string{"--topics-default-partitions", strconv.Itoa(Partitions)}
	for i := range c.GRPC {
		c.GRPC[i] = harness.FreeAddress(t)
	}
	if s.Node != nil {
		c.Program = func(i int, _ string) *exec.Cmd { return s.Node(c, i) }
	}
	c.Found()
	d := newDriver(t, c.Brokers(), s.Fault)
	d.http = func() string { return c.Servers[0].HTTP() }
	var callers []call.Caller
	for i := range c.GRPC {
		client, err := remote.Dial(t.Context(), strings.Join(slices.Concat(c.GRPC[i:], c.GRPC[:i]), ","))
		d.must(err)
		t.Cleanup(func() { _ = client.Close() })
		callers = append(callers, client)
	}
	nodesKilled := 0
	kinds := []func(*rand.Rand){func(r *rand.Rand) {
		victim := r.IntN(len(c.Servers))
		c.Servers[victim].Kill()
		if nodesKilled++; nodesKilled%2 == 1 { // the others take over; otherwise it may be back before they do
			d.awaitProgress()
		}
		c.Start(victim)
	}}
	if s.Start != nil {
		kinds = append(kinds, s.Start(t, c).Crash)
	}
	return check(d.run(callers, kinds...))
}
