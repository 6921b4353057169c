package browser

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/tests/harness"
)

var _ = addSights("nodes", nil,
	sight{"node", "nodes/1", func(b *tab) { b.sees(".metrics", "iB of ") }},
	sight{"node-memory", "nodes/1/memory", func(b *tab) { b.sees("td", "responses") }},
	sight{"node-settings", "nodes/1/settings", nil},
	sight{"node-defaults", "nodes/1/defaults", func(b *tab) { b.sees("td", "log.retention.ms") }},
	sight{"balancer", "balancer", nil},
	sight{"no-backups", "backups", func(b *tab) { b.sees(".caution", "--backup-url") }},
)

// Goal: a node is inspected, drained and made active from another's console, also while a third is down. Method: three nodes. A
// topic from before the others joined gives the balancer a plan, and holds up the drain until it is deleted.
func TestAdminNodes(t *testing.T) {
	config := cluster.Config{Link: "127.0.0.1:0", ClusterSecret: "what only the nodes know", Program: cluster.Program{Version: markup}}
	browser, first := startBrowser(t), startNode(t, config)
	check(t, first.Client().AlterBalancer(t.Context(), client.BalancerChange{Mode: client.BalancerPaused}))
	first.succeeds(first.Client().CreateTopic(t.Context(), client.NewTopic{Name: "uneven", Partitions: 6, Replicas: 1}))
	config.Join, config.Program.Version = []string{first.LinkAddr().String()}, "0.3.0"
	second, third := startNode(t, config), startNode(t, config)
	harness.Await(t, patience, func() bool {
		state, err := first.Client().ClusterState(t.Context())
		return err == nil && !slices.ContainsFunc(state.Members, func(m client.MemberState) bool { return !m.Votes })
	}, "all nodes vote")
	first.topics(6, "orders")
	b := openTab(browser, t, second.HTTPAddr())
	b.expect("status of 50")
	b.visit("balancer")
	b.sees("td", "to even out replicas")
	b.sees(".caution", "it is paused")
	b.pictureBothWidths("balancer-plan")
	b.press("Edit settings")
	b.fill("Move rate", "64")
	b.finish("Save")
	b.sees("dd", "64.0 MiB/s")

	b.visit("nodes/1/settings")
	b.fill("Find a setting", "link.secret")
	b.sees("td", "REDACTED")
	b.press("Overview")
	b.sees("dd", markup)
	b.await(`/CPU[\d.]+ %Memory[\d.]+ .iBFree on disk[\d.]+ .iB of/.test(document.querySelector('.metrics').textContent)`)
	b.press("Drain")
	b.finish("Drain")
	b.sees("[role=status]", "still leads 6 partitions")
	b.pictureBothWidths("draining")
	check(t, second.Client().DeleteTopic(t.Context(), "uneven"))
	b.sees("h2", "Drained")
	b.press("Undo drain")
	b.finish("Undo drain")
	b.sees("h2", "Active again")

	check(t, third.Close())
	b.visit("nodes")
	b.sees("td", "down")
	b.pictureBothWidths("node-down")
	b.press("Node 3")
	b.sees(".caution", "has not reported")
	b.visit("nodes/2")
	b.sees("dd", "No: ")
	b.visit("backups")
	b.sees(".caution", "Node 3 has not reported")
	b.visit("balancer")
	b.press("Resume")
	b.finish("Resume")
	b.sees(".caution", "node ")
}

// pictureBothWidths pictures a state that the shop of TestLooks cannot have.
func (b *tab) pictureBothWidths(name string) {
	b.t.Helper()
	b.picture(name, 390, "dark")
	b.picture(name, 1440, "light")
}

// Goal: the page shows the schedule, starts backups, and reports their failures and progress. Method: a file takes the place of the
// location for one backup; the last one is throttled.
func TestAdminBackups(t *testing.T) {
	location := filepath.Join(t.TempDir(), "backups")
	config := backup.Config{URL: location, Interval: time.Hour, Retention: backup.Retention{Keep: 24}}
	browser, s := startBrowser(t), startNode(t, cluster.Config{Backup: config})
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("backups")
	listed := func(n string) {
		b.await("document.querySelectorAll('[aria-label=Backups] tbody tr').length == %s && !document.querySelector('progress')", n)
	}
	listed("1")
	b.sees(".metrics", "every 60 minNext backupin ")
	check(t, errors.Join(os.Rename(location, location+"-away"), os.WriteFile(location, nil, 0o600)))
	b.press("Back up now")
	b.finish("Start")
	b.sees(".title", "failed")
	b.sees("[aria-label=Failures] td", "is a file")
	check(t, errors.Join(os.Remove(location), os.Rename(location+"-away", location)))
	b.press("Back up now")
	b.finish("Start")
	listed("2")
	s.succeeds(cluster.BackupStore{URL: location}.Verify(t.Context(), "", nil))

	for _, topic := range []string{"orders", "gifts"} { // more than the rate limit lets through at once
		s.write(topic, "k", strings.Repeat("x", 900_000))
	}
	s.post("/api/v1/backups/start", `{"rate":1}`)
	b.sees("h2", "Running on node 1")
	b.pictureBothWidths("backups")
}
