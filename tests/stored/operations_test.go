//go:build node || integration

package stored

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a node that was recovered from a cluster of three keeps the settings of its balancer, gives no id of a removed node again, and
// gives its topic three replicas when nodes join. Method: the archive, and two new nodes.
func TestStoredOperations(t *testing.T) {
	t.Parallel()
	archives, _ := filepath.Glob("testdata/*-operations-killed.tar.zst")
	if len(archives) == 0 {
		t.Fatal("no archive")
	}
	c := longRetention(filepath.Join(t.TempDir(), "data"))
	if _, err := Unpack(archives[0], c.DataDir); err != nil {
		t.Fatal(err)
	}
	c.Link = harness.FreeAddress(t)
	nodes := Nodes{clustertest.Start(t, c)}
	defer func() { _ = nodes.Close() }() // together; the cleanups report errors
	for range 2 {
		nodes = append(nodes, clustertest.Start(t, cluster.Config{DataDir: t.TempDir(), Link: "127.0.0.1:0", Join: []string{c.Link}}))
	}
	balancerHolds(t, t.Context(), nodes[0])
	if nodes[1].ID() <= 3 {
		t.Errorf("the first new node is %d", nodes[1].ID())
	}
	if err := nodes[0].Client().AlterBalancer(t.Context(), client.BalancerChange{MoveRate: -1}); err != nil {
		t.Fatal(err)
	}
	harness.Await(t, time.Minute, func() bool {
		topic, err := nodes[0].Client().Topic(t.Context(), "recovered")
		return err == nil && len(topic.Partitions[0].Replicas) == 3
	}, "three replicas")
}

func balancerHolds(t *testing.T, ctx context.Context, m *cluster.Member) {
	b, err := m.Client().Balancer(ctx)
	if err != nil || b.Mode != client.BalancerPaused || b.MoveRate != 12345 || b.ReplaceAfter != time.Hour {
		t.Errorf("the balancer is %+v, %v", b, err)
	}
}
