//go:build integration

package real

import (
	"fmt"
	"os"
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

// Goal: a cluster of 0.2.0 becomes one of this build node by node, and a node can go back. Meanwhile producers, a group,
// transactions, two SQL aggregates and a connector continue, and nothing is lost or counted twice. Method: the two real binaries
// under load; after each step everything must make progress, and every node must answer queries that other builds serve. At the
// end the table and the sink's files are compared with a batch computation over the topic; the control lacks one sale.
func TestUpgradeFromRelease(t *testing.T) {
	earlier, this := harness.EarlierBinary(t, release), harness.Binary(t)
	u := startReleaseUpgrade(t, earlier)
	stopLoad := load(t, u.Brokers(), 0, &u.acked, kgo.MaxBufferedRecords(20))
	defer stopLoad()
	leave := u.group.consume(t, u.Brokers(), "readers")
	defer leave()
	stopSales := u.sales.sell()
	defer stopSales()
	u.awaitProgress()
	for _, step := range []struct {
		node  int
		build string
	}{{0, this}, {0, earlier}, {0, this}, {1, this}, {2, this}} {
		u.stop(step.node)
		u.awaitLog()
		u.incarnations, u.builds[step.node] = append(u.incarnations, u.Servers[step.node]), step.build
		u.Start(step.node)
		u.awaitProgress()
	}
	stopSales()
	stopLoad()

	harness.Await(t, limit, func() bool { return u.group.caughtUp(&u.acked) }, "the group to read everything")
	if faults := append(check(t, u.Brokers(), &u.acked), u.group.missing(&u.acked)...); len(faults) > 0 {
		t.Errorf("%d faults, the first ones %v", len(faults), faults[:min(5, len(faults))])
	}
	sales := u.sales.committed()
	harness.Await(t, limit, func() bool { return slices.Equal(u.totals(0), totalsOf(sales)) }, "the table %q", totalsOf(sales))
	harness.Await(t, limit, func() bool { return slices.Equal(u.copied(), sales) }, "each of %d sales once in the sink's files", len(sales))
	harness.Await(t, limit, func() bool {
		out, _ := sqlUser{u.Servers[2], t}.command("sql", "--output", "json", "-e", "SELECT sum(count) FROM seconds").Output()
		return string(out) == fmt.Sprintf(`{"sum":%d}`+"\n", len(sales))
	}, "each of %d sales once in the windows", len(sales))
	if slices.Equal(u.totals(1), totalsOf(sales[1:])) {
		t.Error("the control passes")
	}
	leave()
	for i := range u.Servers {
		u.stop(i)
	}
	t.Logf("%d records and %d sales acknowledged", u.acked.len(), len(sales))
}

// releaseUpgrade is an upgrade of real binaries, with a stream of sales that SQL sums up and a connector copies.
type releaseUpgrade struct {
	*upgrade
	files string
	sales *seller
}

func startReleaseUpgrade(t *testing.T, build string) *releaseUpgrade {
	u := &releaseUpgrade{files: t.TempDir()}
	u.upgrade = &upgrade{Cluster: harness.NewCluster(t), t: t, builds: [3]string{build, build, build}, group: newReading()}
	u.Program = func(i int, dir string) *exec.Cmd {
		return exec.Command(u.builds[i], "server", "--data", dir, "--join", strings.Join(u.Link[:], ","), "--link-listen", u.Link[i],
			"--kafka-listen", u.Kafka[i], "--http-listen", "127.0.0.1:0", "--grpc-listen", "127.0.0.1:0", "--nats-listen", "127.0.0.1:0",
			"--connect-files", u.files)
	}
	u.Found()
	u.sales = newSeller(t, u.Brokers)
	t.Cleanup(u.showLogs)
	createWith(t, u.Brokers(), 3)
	user := sqlUser{u.Servers[0], t}
	user.sql(`CREATE STREAM sales (k INT, n BIGINT) WITH (PARTITIONS = 3);
		CREATE TABLE totals AS SELECT k, count(*), sum(n) FROM sales GROUP BY k;
		CREATE TABLE seconds AS SELECT k, count(*) FROM sales WINDOW TUMBLING (SIZE 1 SECOND, GRACE PERIOD 10 MINUTES) GROUP BY k`)
	create := exec.Command(build, "connect", "create", "-", "--name", "copy", "--http", user.HTTP())
	create.Stdin = strings.NewReader("connector.class=file-sink\ntopics=sales\nfile=sales-${partition}.txt\ntasks.max=3\n")
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("create the connector: %v\n%s", err, out)
	}
	return u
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
	out, _ := sqlUser{u.Servers[node], u.t}.command("sql", "--output", "json", "-e", "SELECT * FROM totals").Output()
	return slices.Sorted(strings.FieldsSeq(string(out)))
}

// copied are the sorted lines of the sink's files.
func (u *releaseUpgrade) copied() (lines []string) {
	names, _ := filepath.Glob(filepath.Join(u.files, "sales-*.txt"))
	for _, name := range names {
		text, _ := os.ReadFile(name) // what is not read is missing from the comparison
		lines = append(lines, strings.Fields(string(text))...)
	}
	slices.Sort(lines)
	return lines
}
