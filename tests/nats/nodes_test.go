//go:build integration

package nats

import (
	"errors"
	"flag"
	"os"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

func TestMain(m *testing.M) {
	code := m.Run()
	harness.Remove()
	os.Exit(code)
}

// nodes is one node or a cluster of three, each with a fixed data directory and NATS address.
type nodes struct {
	addresses []string
	dirs      []string
	servers   []*harness.Server
	try       func(i int) (*harness.Server, error)
}

func newNodes(t *testing.T, n int) *nodes {
	m := &nodes{servers: make([]*harness.Server, n)}
	for range n {
		m.addresses = append(m.addresses, harness.FreeAddress(t))
	}
	if n == 1 {
		m.dirs = []string{dataDir(t)}
		m.try = func(int) (*harness.Server, error) {
			return harness.TryServer(t, m.dirs[0], "--nats-listen", m.addresses[0])
		}
		return m
	}
	c := harness.NewCluster(t)
	c.NATS, m.dirs = [3]string(m.addresses), c.Dirs[:]
	m.try = func(i int) (*harness.Server, error) { return c.TryMember(i, c.Dirs[i]) }
	return m
}

var dataIn = flag.String("data-in", "", "the folder for the data of single nodes; some tests of the suite need an fsync under 1 ms")

func dataDir(t *testing.T) string {
	dir, err := os.MkdirTemp(*dataIn, "millstream-nats-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

func (m *nodes) start(i int) (err error) {
	m.servers[i], err = m.try(i)
	return err
}

// found starts all nodes concurrently: no node of a cluster becomes ready alone.
func (m *nodes) found() error {
	var starting sync.WaitGroup
	errs := make([]error, len(m.servers))
	for i := range errs {
		starting.Go(func() { errs[i] = m.start(i) })
	}
	starting.Wait()
	return errors.Join(errs...)
}
