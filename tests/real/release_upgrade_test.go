//go:build integration

package real

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/tests/harness"
)

// release is the commit of 0.2.0, the first release with clusters.
const release = "4b05a995"

// Goal: a cluster of a release becomes one of this build node by node, and a node can go back. Meanwhile producers, a group,
// transactions, two SQL aggregates and a connector continue, and nothing is lost or counted twice. Without a hold, the upgrade finishes
// by itself. Method: the two real binaries under load; after each step everything must make progress, and every node must answer
// queries that other builds serve. At the end the table and the sink's files are compared with a batch computation over the topic; the
// control lacks one sale.
func TestUpgradeFromRelease(t *testing.T) {
	harness.SinceRelease(t, "0.2.0", func(t *testing.T, r harness.Release) {
		t.Parallel()
		earlier, this, files := harness.EarlierBinary(t, r.Commit), harness.Binary(t), t.TempDir()
		u := startReleaseUpgrade(t, earlier, files, "--connect-files", files)
		u.upgradeNode(0, this)
		u.upgradeNode(0, earlier)
		u.upgradeNode(0, this)
		u.upgradeNode(1, this)
		u.user(1).expectUpgrade("status", "under way")
		u.upgradeNode(2, this)
		u.user(2).expectUpgrade("status", "finished")
		u.checkResults()
	})
}

// releaseUpgrade is an upgrade of real binaries under load, with a stream of sales that SQL sums up and a connector copies.
type releaseUpgrade struct {
	*upgrade
	files                      string
	sales                      *seller
	stopLoad, stopSales, leave func()
}

// serverOf runs a build as a node, on free ports unless the options name others.
func serverOf(build, dir string, options []string) *exec.Cmd {
	const free = "127.0.0.1:0"
	return exec.Command(build, append([]string{
		"server", "--data", dir, "--kafka-listen", free, "--http-listen", free, "--grpc-listen", free, "--nats-listen", free,
	}, options...)...)
}

// startReleaseUpgrade starts three nodes of a build, and the load. The options must let connectors write to the folder files.
func startReleaseUpgrade(t *testing.T, build, files string, options ...string) *releaseUpgrade {
	u := &releaseUpgrade{files: files}
	u.upgrade = &upgrade{Cluster: harness.NewCluster(t), t: t, builds: [3]string{build, build, build}, group: newReading()}
	u.Program = func(i int, dir string) *exec.Cmd {
		own := []string{"--join", strings.Join(u.Link[:], ","), "--link-listen", u.Link[i], "--kafka-listen", u.Kafka[i]}
		return serverOf(u.builds[i], dir, append(own, options...))
	}
	u.Found()
	u.sales = newSeller(t, u.Brokers)
	t.Cleanup(u.showLogs)
	createWith(t, u.Brokers(), 3)
	u.user(0).sql(`CREATE STREAM sales (k INT, n BIGINT) WITH (PARTITIONS = 3);
		CREATE TABLE totals AS SELECT k, count(*), sum(n) FROM sales GROUP BY k;
		CREATE TABLE seconds AS SELECT k, count(*) FROM sales WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 10 MINUTES) GROUP BY k`)
	create := exec.Command(build, "connect", "create", "-", "--name", "copy", "--http", u.Servers[0].HTTP())
	create.Stdin = strings.NewReader("connector.class=file-sink\ntopics=sales\nfile=sales-${partition}.txt\ntasks.max=3\n")
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("create the connector: %v\n%s", err, out)
	}
	u.stopLoad = load(t, u.Brokers(), 0, &u.acked, kgo.MaxBufferedRecords(20))
	u.leave = u.group.consume(t, u.Brokers(), "readers")
	u.stopSales = u.sales.sell()
	t.Cleanup(func() { u.stopSales(); u.stopLoad(); u.leave() })
	u.awaitProgress()
	return u
}

func (u *releaseUpgrade) user(node int) sqlUser { return sqlUser{u.Servers[node], u.t} }

// upgradeNode stops a node, sees the others continue, and starts it as a build, which may also be the earlier one.
func (u *releaseUpgrade) upgradeNode(node int, build string) {
	u.t.Helper()
	u.stop(node)
	u.startAs(node, build)
}

func (u *releaseUpgrade) startAs(node int, build string) {
	u.t.Helper()
	u.awaitLog()
	u.incarnations, u.builds[node] = append(u.incarnations, u.Servers[node]), build
	u.Start(node)
	u.awaitProgress()
}

// checkResults ends the load, compares what it has produced with a batch computation, and stops the nodes.
func (u *releaseUpgrade) checkResults() {
	t := u.t
	t.Helper()
	u.stopSales()
	u.stopLoad()
	harness.Await(t, limit, func() bool { return u.group.caughtUp(&u.acked) }, "the group to read everything")
	if faults := append(check(t, u.Brokers(), &u.acked), u.group.missing(&u.acked)...); len(faults) > 0 {
		t.Errorf("%d faults, the first ones %v", len(faults), faults[:min(5, len(faults))])
	}
	sales := u.sales.committed()
	harness.Await(t, limit, func() bool { return slices.Equal(u.totals(0), totalsOf(sales)) }, "the table %q", totalsOf(sales))
	harness.Await(t, limit, func() bool { return slices.Equal(u.copied(), sales) }, "each of %d sales once in the sink's files", len(sales))
	harness.Await(t, limit, func() bool {
		out, _ := u.user(2).command("sql", "--output", "json", "-e", "SELECT sum(count) FROM seconds").Output()
		return string(out) == fmt.Sprintf(`{"sum":%d}`+"\n", len(sales))
	}, "each of %d sales once in the windows", len(sales))
	if slices.Equal(u.totals(1), totalsOf(sales[1:])) {
		t.Error("the control passes")
	}
	u.leave()
	for i := range u.Servers {
		u.stop(i)
	}
	t.Logf("%d records and %d sales acknowledged", u.acked.len(), len(sales))
}

// awaitProgress waits until more sales are committed, the sink has them, and every node returns a table that has counted them.
func (u *releaseUpgrade) awaitProgress() {
	u.t.Helper()
	u.awaitLog()
	want := u.sales.sold.Load() + 20
	harness.Await(u.t, limit, func() bool { return int64(len(u.copied())) >= want }, "%d sales in the sink's files", want)
	for i := range u.Servers {
		harness.Await(u.t, limit, func() bool {
			var counted int64
			for _, row := range u.totals(i) {
				var k, count int64
				_, _ = fmt.Sscanf(row, `{"k":%d,"count":%d`, &k, &count) // another row counts nothing
				counted += count
			}
			return counted >= want
		}, "node %d to tell of %d sales", i, want)
	}
}

// totals are the sorted rows of the table as one node returns them; none while its tasks move.
func (u *releaseUpgrade) totals(node int) []string {
	out, _ := u.user(node).command("sql", "--output", "json", "-e", "SELECT * FROM totals").Output()
	return slices.Sorted(strings.FieldsSeq(string(out)))
}

// copied are the sorted lines of the sink's files.
func (u *releaseUpgrade) copied() []string { return linesOf(filepath.Join(u.files, "sales-*.txt")) }
