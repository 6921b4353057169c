//go:build node || integration

package stored

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/connectors/postgres"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/tests/integration"
)

// The commits of the releases whose archives have every feature at once.
const (
	release2 = "4b05a995" // 0.2.0
	release3 = "6a023fc3" // 0.3.0
)

// Goal: all that users stored with 0.2.0 opens and continues. Method: the checks of every format on one directory with all
// features, closed cleanly and killed. Then the node restarts, with authentication.
func TestStoredRelease(t *testing.T) {
	t.Parallel()
	checkArchives(t, release2+"-node")
}

// Goal: the same in a cluster of three. Method: the same, and the checks ask different nodes.
func TestStoredReleaseCluster(t *testing.T) {
	integration.Only(t)
	checkArchives(t, release2+"-cluster")
}

// Goal: all that users stored with 0.3.0 opens and continues, as far as Go alone can show. Method: that of TestStoredRelease, with
// the checks of goOnSinceRelease2.
func TestStoredRelease3(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	checkArchives(t, release3+"-node")
}

// Goal and method: those of TestStoredRelease3, in a cluster of three.
func TestStoredRelease3Cluster(t *testing.T) {
	integration.Only(t)
	t.Parallel()
	checkArchives(t, release3+"-cluster")
}

func checkArchives(t *testing.T, name string) {
	for _, archive := range []string{name, name + "-killed"} { // one after the other: the addresses of a cluster are fixed
		t.Run(archive, func(t *testing.T) {
			d := unpackRelease(t, archive)
			d.keepsTasks = archive != name
			checkRelease(t, d)
		})
	}
}

// releaseData is the data directories of one node or three, which a release has written or which are restored from its backup.
type releaseData struct {
	Written
	dir             string
	three, restored bool
	// keepsTasks has the next close leave the tasks of a cluster running, for the restart. That is slow, so one archive of a release does it.
	keepsTasks bool
}

func unpackRelease(t *testing.T, archive string) *releaseData {
	d := &releaseData{dir: filepath.Join(t.TempDir(), "data"), three: strings.Contains(archive, "cluster")}
	var err error
	if d.Written, err = Unpack("testdata/"+archive+".tar.zst", d.dir); err != nil {
		t.Fatal(err)
	}
	return d
}

// config has all that the features of a release need. The variables that the connector of Captured refers to are missing, so its task
// fails without connecting anywhere.
func (d *releaseData) config(t *testing.T) cluster.Config {
	c := longRetention(d.dir)
	if d.restored {
		c.OffsetsRetention = 0 // the default is enough, because it counts from the restore
	}
	c.Kafka, c.GRPC, c.ObjectStore.URL = "127.0.0.1:0", "127.0.0.1:0", filepath.Join(d.dir, ObjectsDir)
	c.Schemas, c.SQL, c.Connect = languages.All(), &statements.Config{}, d.fileConnectors(t)
	c.Connect.Plugins = append(c.Connect.Plugins, new(Shop).Plugin(), postgres.Source())
	return c
}

// usingLinks is held while a cluster runs on the fixed addresses.
var usingLinks sync.Mutex

// with starts the nodes, has check look at them, and closes them cleanly.
func (d *releaseData) with(t *testing.T, c cluster.Config, check func(ctx context.Context, first, middle, last *cluster.Member)) {
	if d.three {
		usingLinks.Lock()
		defer usingLinks.Unlock()
	}
	ctx, cancel := context.WithTimeout(t.Context(), 90*time.Second)
	defer cancel()
	nodes, err := StartNodes(ctx, c, d.three)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := nodes.Close(); err != nil {
			t.Error(err)
		}
	}()
	check(ctx, nodes[0], nodes[len(nodes)/2], nodes[len(nodes)-1])
	if d.three && !d.keepsTasks {
		endTasks(t, ctx, nodes[0])
	}
	d.keepsTasks = false
}

// endTasks ends all queries, connectors and applications of workers. When the nodes of a cluster close together, their tasks move
// to the last one, which then has no quorum and waits 15 seconds for them.
func endTasks(t *testing.T, ctx context.Context, m *cluster.Member) {
	_, err := m.SQL().Execute(ctx, statements.Request{Text: "TERMINATE ALL"})
	connectors, unlisted := m.Connect().List(ctx, caller.Who{}, false, false)
	for _, c := range connectors {
		err = errors.Join(err, m.Connect().Stop(ctx, caller.Who{}, c.Name))
	}
	if err := errors.Join(err, unlisted); err != nil {
		t.Fatal(err)
	}
	await(t, ctx, func() error {
		apps, err := m.Client().Apps(ctx)
		for _, a := range apps {
			if a.Workers != nil {
				_, failed := m.Client().RemoveApp(ctx, a.Name, false)
				err = errors.Join(err, failed)
			}
			if a.Job == nil { // the tasks of a job are not on the nodes
				err = errors.Join(err, fmt.Errorf("%s still runs", a.Name))
			}
		}
		return err
	})
}

func checkRelease(t *testing.T, d *releaseData) {
	c, w := d.config(t), &d.Written
	// Each replica compacts by itself, so the leader of a cluster may still have a record that another has dropped.
	mayRemain := map[string]Thinned{"1": w.Thinned[0], "old": {Topic: w.Transacted.Compacted, Values: []string{"new"}}}
	if d.three && !d.restored {
		w.Thinned, w.Transacted.Compacted = w.Thinned[1:], ""
	}
	compacted := func(ctx context.Context, m *cluster.Member) {
		for oldest, topic := range mayRemain {
			got, err := topic.read(ctx, m.Client())
			if err != nil || !slices.Equal(got, topic.Values) && !slices.Equal(got, append([]string{oldest}, topic.Values...)) {
				t.Errorf("%s has %q, want %q (%v)", topic.Topic, got, topic.Values, err)
			}
		}
	}
	sinceRelease2, nextQuery := w.Captured != nil, "CSAS_LATER_5"
	if sinceRelease2 {
		nextQuery = "CSAS_LATER_14" // after those of the views
	}
	d.with(t, c, func(ctx context.Context, first, middle, last *cluster.Member) {
		compacted(ctx, first)
		if d.restored {
			resumeRestored(t, ctx, last, *w)
		}
		holdsAndGoesOn(t, ctx, first, w)
		sqlGoesOn(t, ctx, middle, nextQuery)
		connectorsGoOn(t, ctx, last, c.Connect.Files, *w)
		registryGoesOn(t, ctx, last, *w)
		if sinceRelease2 {
			d.goOnSinceRelease2(t, ctx, first, middle, last)
		}
	})
	c.NATS, c.Kafka, c.Security = "", "", cluster.Security{AdminPassword: "of this test alone"}
	d.with(t, c, func(ctx context.Context, first, middle, last *cluster.Member) {
		compacted(ctx, first)
		holds(t, ctx, last, *w)
		goOn(t, ctx, last, w)
		usersLogIn(t, ctx, middle, *w)
		if sinceRelease2 {
			w.Journals[GoJournal].holdsAfterRestart(t, ctx, last)
		}
	})
}

// goOnSinceRelease2 checks the features that came after 0.2.0. The checks run at the same time, because most of them wait.
func (d *releaseData) goOnSinceRelease2(t *testing.T, ctx context.Context, first, middle, last *cluster.Member) {
	var checks sync.WaitGroup
	defer checks.Wait()
	for name, check := range map[string]func(*testing.T){
		"actors":         func(t *testing.T) { actorsGoOn(t, ctx, first) },
		"balancer":       func(t *testing.T) { balancerHolds(t, ctx, middle) },
		"capture":        func(t *testing.T) { captureGoesOn(t, ctx, last) },
		"captured views": func(t *testing.T) { d.Captured.holds(t, ctx, middle) },
		"consumer group": func(t *testing.T) { d.Consumed.resumes(t, ctx, last) },
		"dead letters":   func(t *testing.T) { sharesGoOn(t, ctx, first) },
		"handover":       func(t *testing.T) { handoverGoesOn(t, ctx, middle) },
		"job":            func(t *testing.T) { jobIsListed(t, ctx, last) },
		"journal":        func(t *testing.T) { d.Journals[GoJournal].goesOnInGo(t, ctx, middle) },
		"settings": func(t *testing.T) {
			settingsHold(t, ctx, last, d.Written, "handover", "senders", "share.workers", "workers")
		},
		"share group": func(t *testing.T) { d.Shared.redelivers(t, ctx, middle) },
		"tiered":      func(t *testing.T) { tieringGoesOn(t, ctx, last, &d.Written) },
		"views":       func(t *testing.T) { viewsGoOn(t, ctx, first) },
		"workers":     func(t *testing.T) { workersGoOn(t, ctx, last) },
	} {
		checks.Go(func() { t.Run(name, check) })
	}
}
