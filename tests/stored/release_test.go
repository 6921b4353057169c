package stored

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/tests/integration"
)

// release is the commit of 0.2.0. Its archives have every feature at once.
const release = "4b05a995"

// Goal: all that users stored with 0.2.0 opens and continues. Method: the checks of every format on one directory with all
// features, closed cleanly and killed. Then the node restarts, with authentication.
func TestStoredRelease(t *testing.T) {
	t.Parallel()
	checkArchives(t, release+"-node")
}

// Goal: the same in a cluster of three. Method: the same, and the checks ask different nodes.
func TestStoredReleaseCluster(t *testing.T) {
	integration.Only(t)
	checkArchives(t, release+"-cluster")
}

func checkArchives(t *testing.T, name string) {
	for _, archive := range []string{name, name + "-killed"} { // one after the other: the addresses of a cluster are fixed
		t.Run(archive, func(t *testing.T) { checkRelease(t, archive) })
	}
}

func checkRelease(t *testing.T, archive string) {
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	c := longRetention(filepath.Join(t.TempDir(), "data"))
	w, err := Unpack("testdata/"+archive+".tar.zst", c.DataDir)
	if err != nil {
		t.Fatal(err)
	}
	c.Schemas, c.SQL, c.Connect = languages.All(), &statements.Config{}, w.fileConnectors(t)
	// Each replica compacts by itself, so the leader of a cluster may still have a record that another has dropped.
	three := strings.Contains(archive, "cluster")
	mayRemain := map[string]Thinned{"1": w.Thinned[0], "old": {Topic: w.Transacted.Compacted, Values: []string{"new"}}}
	if three {
		w.Thinned, w.Transacted.Compacted = w.Thinned[1:], ""
	}
	with := func(c cluster.Config, check func(first, middle, last *cluster.Member)) {
		nodes, err := StartNodes(ctx, c, three)
		if err != nil {
			t.Fatal(err)
		}
		defer func() {
			if err := nodes.Close(); err != nil {
				t.Error(err)
			}
		}()
		for oldest, topic := range mayRemain {
			got, err := topic.read(ctx, nodes[0].Client())
			if err != nil || !slices.Equal(got, topic.Values) && !slices.Equal(got, append([]string{oldest}, topic.Values...)) {
				t.Errorf("%s has %q, want %q (%v)", topic.Topic, got, topic.Values, err)
			}
		}
		check(nodes[0], nodes[len(nodes)/2], nodes[len(nodes)-1])
	}
	with(c, func(first, middle, last *cluster.Member) {
		holdsAndGoesOn(t, ctx, first, &w)
		sqlGoesOn(t, ctx, middle)
		connectorsGoOn(t, ctx, last, c.Connect.Files, w)
		registryGoesOn(t, ctx, last, w)
	})
	c.NATS, c.GRPC, c.Security = "", "127.0.0.1:0", cluster.Security{AdminPassword: "of this test alone"}
	with(c, func(_, middle, last *cluster.Member) {
		holds(t, ctx, last, w)
		goOn(t, ctx, last, &w)
		usersLogIn(t, ctx, middle, w)
	})
}
