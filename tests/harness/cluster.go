package harness

import (
	"os/exec"
	"testing"
)

// Cluster is a cluster of three nodes, each with a fixed data directory and fixed ports.
type Cluster struct {
	Layout
	t       testing.TB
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
	layout, err := newLayout(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return &Cluster{Layout: layout, t: t}
}

// Found bootstraps the cluster. The nodes are ready when all of them have a metadata replica.
func (c *Cluster) Found() {
	c.t.Helper()
	c.Start(0, 1, 2)
}

// Start starts nodes concurrently, including those that were killed or stopped: a cluster bootstraps only when all are up.
func (c *Cluster) Start(which ...int) {
	c.t.Helper()
	err := startTogether(which, func(i int) (err error) {
		c.Servers[i], err = c.TryMember(i, c.Dirs[i])
		return err
	})
	if err != nil {
		c.t.Fatal(err)
	}
}

// TryMember runs a node with the addresses of the numbered one on any directory.
func (c *Cluster) TryMember(i int, dir string) (*Server, error) {
	if c.Program != nil {
		return TryProgram(c.t, c.Program(i, dir))
	}
	return TryProgram(c.t, command(c.t, c.Through[i], dir, c.optionsOf(i)))
}

// Stop shuts the nodes down cleanly, one after the other.
func (c *Cluster) Stop() {
	for _, s := range c.Servers {
		s.Stop()
	}
}

// FreeAddress returns an unused address, by the rules of FreeAddresses.
func FreeAddress(t testing.TB) string {
	t.Helper()
	free, err := FreeAddresses(1)
	if err != nil {
		t.Fatal(err)
	}
	return free[0]
}
