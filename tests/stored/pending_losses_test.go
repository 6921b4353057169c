//go:build node || integration

package stored

import (
	"os"
	"testing"
	"testing/fstest"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: a node records the losses that an earlier build has left in its file. Method: a sample with a pending loss, and an accepted
// one of the metadata. Package repair checks that the sample is written back unchanged.
func TestStoredPendingLosses(t *testing.T) {
	dir, sample := t.TempDir(), fileLines(t, "testdata/pending-losses-1.json")[0]
	if err := os.CopyFS(dir, fstest.MapFS{"recovery/losses.json": {Data: []byte(sample)}}); err != nil {
		t.Fatal(err)
	}
	m := clustertest.Start(t, cluster.Config{DataDir: dir})
	got, err := m.Client().ReviewLosses(t.Context())
	if len(got) != 2 || got[0].Number != 1 || got[0].Offsets != "10 to 19" || got[1].Topic != "__cluster_metadata" {
		t.Errorf("the losses are %+v: %v", got, err)
	}
}
