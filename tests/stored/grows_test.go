//go:build node || integration

package stored

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: a data directory of a single node becomes part of a cluster of three while it serves, and all of it is there for the
// clients of each node. Method: two new nodes join the node of an archive.
func TestStoredGrows(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "data")
	w, err := Unpack("testdata/bf5240a.tar.zst", dir)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	start := func(dir string, join ...string) *cluster.Member {
		t.Helper()
		return clustertest.Start(t, cluster.Config{
			DataDir: dir, BucketBytes: 1 << 20, OffsetsRetention: 100 * 365 * 24 * time.Hour, Link: "127.0.0.1:0", Join: join,
		})
	}
	one := start(dir)
	for range 2 {
		m := start(t.TempDir(), one.LinkAddr().String())
		if m.ClusterID() != one.ClusterID() || m.ID() == one.ID() {
			t.Fatalf("node %d of cluster %s joined node %d of %s", m.ID(), m.ClusterID(), one.ID(), one.ClusterID())
		}
		holds(t, ctx, m, w)
		for i := range w.Topics {
			w.Topics[i].writeOn(t, ctx, m)
		}
	}
	holds(t, ctx, one, w)
}
