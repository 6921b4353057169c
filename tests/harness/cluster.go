package harness

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Cluster is a cluster of three nodes, each with a fixed data directory and fixed ports.
type Cluster struct {
	t       testing.TB
	Dirs    [3]string
	Link    [3]string // where each listens for the others
	Kafka   [3]string
	NATS    [3]string   // empty unless the test names addresses
	GRPC    [3]string   // likewise; otherwise a restart changes the address
	Options []string    // additional options for all nodes
	Through [3][]string // a wrapper command that precedes the node's command line; empty: none
	Servers [3]*Server

	// Program returns a program that embeds node i, as TryProgram expects it; nil: `millstream server`.
	Program func(i int, dir string) *exec.Cmd
}

// StartCluster starts three nodes and waits until all of them have a metadata replica. They are killed when the test ends.
func StartCluster(t testing.TB) *Cluster {
	t.Helper()
	c := NewCluster(t)
	c.Found()
	return c
}

// NewCluster allocates directories and ports for three nodes, and starts none: the test may change its fields first.
func NewCluster(t testing.TB) *Cluster {
	t.Helper()
	c, dir := &Cluster{t: t}, t.TempDir()
	for i := range c.Servers {
		c.Dirs[i], c.Link[i], c.Kafka[i] = filepath.Join(dir, fmt.Sprint(i)), FreeAddress(t), FreeAddress(t)
	}
	return c
}

// Found bootstraps the cluster. The nodes are ready when all of them have a metadata replica.
func (c *Cluster) Found() {
	c.t.Helper()
	c.Start(0, 1, 2)
}

// Start starts nodes concurrently, including those that were killed or stopped: a cluster bootstraps only when all are up.
func (c *Cluster) Start(which ...int) {
	c.t.Helper()
	var starting sync.WaitGroup
	errs := make([]error, len(which))
	for n, i := range which {
		starting.Go(func() { c.Servers[i], errs[n] = c.TryMember(i, c.Dirs[i]) })
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil { // the first error may only be a consequence of another
		c.t.Fatal(err)
	}
}

// TryMember runs a node with the addresses of the numbered one on any directory.
func (c *Cluster) TryMember(i int, dir string) (*Server, error) {
	if c.Program != nil {
		return TryProgram(c.t, c.Program(i, dir))
	}
	options := append([]string{
		"--join", strings.Join(c.Link[:], ","), "--link-listen", c.Link[i], "--kafka-listen", c.Kafka[i],
	}, c.Options...)
	if c.GRPC[i] != "" {
		options = append(options, "--grpc-listen", c.GRPC[i])
	}
	if c.NATS[i] != "" {
		options = append(options, "--nats-listen", c.NATS[i])
	}
	return TryProgram(c.t, command(c.t, c.Through[i], dir, options))
}

// Stop shuts the nodes down cleanly, one after the other.
func (c *Cluster) Stop() {
	for _, s := range c.Servers {
		s.Stop()
	}
}

// Brokers are the addresses of the Kafka listeners, with commas between them.
func (c *Cluster) Brokers() string { return strings.Join(c.Kafka[:], ",") }

// Ports are tried in sequence, from a start that differs between processes: an allocated port stays free until its node listens.
const lowestPort, ports = 20_000, 12_000

var (
	firstPort  = rand.Int64N(ports)
	portsTried atomic.Int64
)

// FreeAddress returns an unused address. Its port is below the ephemeral range, so that no outgoing connection takes it while a
// node is down.
func FreeAddress(t testing.TB) string {
	t.Helper()
	var err error
	for range 1000 {
		var l net.Listener
		if l, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", lowestPort+(firstPort+portsTried.Add(1))%ports)); err == nil {
			defer l.Close()
			return l.Addr().String()
		}
	}
	t.Fatal(err)
	return ""
}
