//go:build node || integration

package stored

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// Goal: a registry that an earlier build wrote has its schemas and settings, takes more without being adopted, and gives no id again.
// Method: both archives, against what was listed then; the id 5 was deleted for good.
func TestStoredSchemas(t *testing.T) {
	for _, archive := range []string{"b7a1385-schemas", "b7a1385-schemas-killed"} {
		dir, ctx := filepath.Join(t.TempDir(), "data"), t.Context()
		w, err := Unpack("testdata/"+archive+".tar.zst", dir)
		if err != nil {
			t.Fatal(err)
		}
		m := clustertest.Start(t, cluster.Config{DataDir: dir, Schemas: languages.All()})
		registryGoesOn(t, ctx, m, w)
		if err := m.Close(); err != nil {
			t.Errorf("%s: %v", archive, err)
		}
	}
}

func registryGoesOn(t *testing.T, ctx context.Context, m *cluster.Member, w Written) {
	t.Helper()
	r := m.Schemas()
	all, _ := r.Versions(ctx, "", schema.AlsoDeleted)
	asNoted(t, all, w.Registered)
	level, _ := r.Level(ctx, "a")
	mode, _ := r.Mode(ctx, "j")
	next, err := r.Register(ctx, "new", schema.Schema{Text: `"long"`})
	if got := fmt.Sprintln(len(all), level, mode, next.ID, err); got != "4 FULL READONLY 6 <nil>\n" {
		t.Errorf("the registry has %s", got)
	}
}
