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

// Cluster is three members that are one cluster, each on its directory and its ports for good.
type Cluster struct {
	t       testing.TB
	Dirs    [3]string
	Link    [3]string // where each listens for the others
	Kafka   [3]string
	NATS    [3]string   // empty unless the test names addresses
	Options []string    // that all members get beside those
	Through [3][]string // the program that runs a member, with its words before those of the member; none: it runs by itself
	Servers [3]*Server

	// Program embeds the numbered member, as TryProgram wants it; nil: it is `millstream server`.
	Program func(i int, dir string) *exec.Cmd
}

// StartCluster starts three members and waits until all of them keep the metadata. They are killed when the test ends.
func StartCluster(t testing.TB) *Cluster {
	t.Helper()
	c := NewCluster(t)
	c.Found()
	return c
}

// NewCluster finds directories and ports for three members, and starts none: the test may change what it says.
func NewCluster(t testing.TB) *Cluster {
	t.Helper()
	c, dir := &Cluster{t: t}, t.TempDir()
	for i := range c.Servers {
		c.Dirs[i], c.Link[i], c.Kafka[i] = filepath.Join(dir, fmt.Sprint(i)), FreeAddress(t), FreeAddress(t)
	}
	return c
}

// Found is the first start of all members. They are ready when all of them keep the metadata.
func (c *Cluster) Found() {
	c.t.Helper()
	c.Start(0, 1, 2)
}

// Start starts members side by side, also those that were killed or stopped: a cluster is founded when all of them are there.
func (c *Cluster) Start(which ...int) {
	c.t.Helper()
	var starting sync.WaitGroup
	errs := make([]error, len(which))
	for n, i := range which {
		starting.Go(func() { c.Servers[i], errs[n] = c.TryMember(i, c.Dirs[i]) })
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil { // the first may only have waited for the one that tells why
		c.t.Fatal(err)
	}
}

// TryMember runs a member with the addresses of the numbered one on any directory.
func (c *Cluster) TryMember(i int, dir string) (*Server, error) {
	if c.Program != nil {
		return TryProgram(c.t, c.Program(i, dir))
	}
	options := append([]string{
		"--join", strings.Join(c.Link[:], ","), "--link-listen", c.Link[i], "--kafka-listen", c.Kafka[i],
	}, c.Options...)
	if c.NATS[i] != "" {
		options = append(options, "--nats-listen", c.NATS[i])
	}
	return TryProgram(c.t, command(c.t, c.Through[i], dir, options))
}

// Stop asks each member to end in good order, one after the other.
func (c *Cluster) Stop() {
	for _, s := range c.Servers {
		s.Stop()
	}
}

// Brokers are the addresses of the Kafka doors, with commas between them.
func (c *Cluster) Brokers() string { return strings.Join(c.Kafka[:], ",") }

// Ports are tried in turn, from one that differs between processes: one that was given out is free until its member listens.
const lowestPort, ports = 20_000, 12_000

var (
	firstPort  = rand.Int64N(ports)
	portsTried atomic.Int64
)

// FreeAddress is one that nobody listens on. Its port is below those that systems give to outgoing connections: one of these
// could have it while a member is down.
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
