//go:build integration && linux

package matrix

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

var onlyRows = flag.String("rows", "", "only these rows, with commas")

// world is a cluster with all rows, and the systems around it.
type world struct {
	t      *testing.T
	ctx    context.Context
	random *rand.Rand
	dir    string

	store                *seaweedfs.FaultProxy
	objects              *seaweedfs.Server
	tieredURL, backupURL string
	source, target       *servers.Database // on two servers

	commandLine string
	binary      string // for new nodes and programs
	commit      string // of that binary, if it is a release
	admin       *user
	cells       []*cell
	cache       statusCache
	machines    int
	isPair      bool // two events happen

	mu           sync.Mutex
	nodes        []*node
	turn         int
	adminAt      *node             // the only node that the admin uses, if any
	applications map[string]string // see programs.Orders
	logs         []processLog
}

type processLog struct {
	name string
	*harness.Server
}

// startWorld returns when every row is fed, and has a right result. With a commit, the cluster runs that release.
func startWorld(t *testing.T, seed uint64, commit string) *world {
	prepareNamespaces(t)
	ctx, cancel := context.WithCancel(context.Background())
	w := &world{t: t, ctx: ctx, random: rand.New(rand.NewPCG(seed, 1)), dir: t.TempDir(), commit: commit, applications: map[string]string{}}
	w.admin, w.commandLine, w.binary = w.newUser("admin", adminPassword), binaryOf(t, ""), binaryOf(t, commit)
	w.objects, w.source, w.target = seaweedfs.Shared(t), servers.Postgres(t), servers.NewestPostgres(t)
	w.store = w.objects.Proxy(t)
	w.tieredURL, w.backupURL = w.store.NewURL(), w.store.NewURL()
	check(t, os.Mkdir(w.files(), 0o755))
	t.Cleanup(w.dropSlots)
	w.start(w.addNode(), w.addNode(), w.addNode())
	t.Cleanup(func() {
		cancel()
		_ = forAll(w.cells, func(c *cell) error { c.stop(); return nil })
		w.saveLogs()
	})
	for _, r := range rows {
		isChosen := *onlyRows == "" || slices.Contains(strings.Split(*onlyRows, ","), r.name)
		if isChosen && (commit == "" || !r.isLater) {
			w.cells = append(w.cells, w.newCell(r))
		}
	}
	check(t, w.grant(w.cells))
	w.each(func(c *cell) error { return inOrder(c.addUser, c.createInputs, c.create, c.start) })
	w.each(func(c *cell) error { return c.judge() })
	return w
}

func (w *world) files() string { return filepath.Join(w.dir, "files") }

// each runs a function for all rows at the same time.
func (w *world) each(do func(*cell) error) {
	w.t.Helper()
	check(w.t, forAll(w.cells, func(c *cell) error {
		if err := do(c); err != nil {
			return fmt.Errorf("%s: %w", c.row.name, err)
		}
		return nil
	}))
}

// grant gives rows their ACLs.
func (w *world) grant(cells []*cell) error {
	var rules []access.Rule
	for _, c := range cells {
		rules = slices.Concat(rules, c.place.acls(), harness.Rules(c.place.name, access.Cluster, access.ClusterName, access.Create))
	}
	admin, err := w.admin.kafka()
	if err != nil {
		return err
	}
	defer admin.Close()
	return retry(w.ctx, func() error { return harness.AddRules(w.ctx, admin, rules) })
}

// dropSlots makes room on the server that all worlds share.
func (w *world) dropSlots() {
	w.source.Again(w.t)
	w.source.Exec(w.t, "SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active")
}

func (w *world) keepLog(name string, s *harness.Server) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.logs = append(w.logs, processLog{name, s})
}

// saveLogs writes the log of every process to the folder that -artifacts keeps.
func (w *world) saveLogs() {
	for i, l := range w.logs {
		if err := os.WriteFile(filepath.Join(w.t.ArtifactDir(), fmt.Sprintf("%s.%d.log", l.name, i)), []byte(l.Log()), 0o600); err != nil {
			w.t.Error(err)
		}
	}
}

// awaitLoad waits until each row has sent more items, or has tried to. The limit is for each item, since a busy machine takes long.
func (w *world) awaitLoad(items int64) {
	w.t.Helper()
	w.each(func(c *cell) error {
		before, _ := c.place.counts()
		for goal := before + 1; goal <= before+items; goal++ {
			err := retry(w.ctx, func() error {
				if sent, _ := c.place.counts(); sent < goal && len(c.complaints()) == 0 {
					return fmt.Errorf("it has sent only %d of %d items", sent-before, items)
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}
