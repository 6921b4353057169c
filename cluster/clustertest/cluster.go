package clustertest

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/harness"
)

// StartThree runs a new cluster of three nodes until the test ends. See Founders for what it does with c.
func StartThree(t testing.TB, c cluster.Config) []*cluster.Member {
	t.Helper()
	return StartEach(t, Founders(t, c, 3)...)
}

// Founders returns the configurations of n nodes that found a cluster together: copies of c with their own DataDir and Link, and with
// Join. Directories and link addresses outlast a node, so StartEach with a closed node's configuration restarts it.
func Founders(t testing.TB, c cluster.Config, n int) []cluster.Config {
	t.Helper()
	links := make([]string, n)
	for i := range links {
		links[i] = harness.FreeAddress(t)
	}
	configs := make([]cluster.Config, n)
	for i, link := range links {
		configs[i] = c
		configs[i].DataDir = t.TempDir()
		configs[i].Link = link
		configs[i].Join = links
	}
	return configs
}

// StartEach runs a node for each configuration until the test ends, and returns them in that order when all are ready.
func StartEach(t testing.TB, configs ...cluster.Config) []*cluster.Member {
	t.Helper()
	nodes, err := Launch(configs...)
	if err != nil {
		t.Fatalf("start a node: %v", err)
	}
	t.Cleanup(func() {
		if err := Close(nodes...); err != nil {
			t.Errorf("close a node: %v", err)
		}
	})
	return slices.Clone(nodes) // the test may put a restarted node into it
}

// Launch is StartEach outside a test: the caller closes the nodes. After an error none is running.
//
// The nodes start concurrently, because a founder is not ready before the others answer. For the same reason, the first failure ends
// the other starts.
func Launch(configs ...cluster.Config) ([]*cluster.Member, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	nodes := make([]*cluster.Member, len(configs))
	errs := make([]error, len(configs))
	var starting sync.WaitGroup
	for i, c := range configs {
		starting.Go(func() {
			if nodes[i], errs[i] = cluster.Start(ctx, c); errs[i] != nil {
				cancel()
			}
		})
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, errors.Join(err, Close(nodes...))
	}
	return nodes, nil
}

// Close closes nodes concurrently, and skips nil ones. One after the other, each would first hand its partitions to the next.
func Close(nodes ...*cluster.Member) error {
	errs := make([]error, len(nodes))
	var closing sync.WaitGroup
	for i, m := range nodes {
		if m != nil {
			closing.Go(func() { errs[i] = m.Close() })
		}
	}
	closing.Wait()
	return errors.Join(errs...)
}
