//go:build integration

package real

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: beside nodes of 0.3.0, FLUSH covers their tasks, readers learn the states of their connectors or that those are unknown, and a
// deletion through either build is recorded. Method: two nodes of the release run the connectors, and the third is upgraded.
func TestUpgradeFromReleaseKeepsReadersWarned(t *testing.T) {
	earlier, files, c := harness.EarlierBinary(t, "6a023fc3"), t.TempDir(), harness.NewCluster(t)
	builds := [3]string{earlier, earlier, earlier}
	c.Program = func(i int, dir string) *exec.Cmd {
		return serverOf(builds[i], dir, []string{
			"--join", strings.Join(c.Link[:], ","), "--link-listen", c.Link[i], "--kafka-listen", c.Kafka[i], "--connect-files", files,
		})
	}
	c.Found()
	if err := os.WriteFile(filepath.Join(files, "empty.db"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	ask := func(node int, text string) string {
		out, _ := sqlUser{c.Servers[node], t}.command("sql", "--output", "json", "-e", text).CombinedOutput()
		return string(out)
	}
	says := func(node int, text, part string) {
		t.Helper()
		var got strings.Builder
		harness.Await(t, limit, func() bool {
			got.Reset()
			got.WriteString(ask(node, text))
			return strings.Contains(got.String(), part)
		}, "%s to give %q: %s", text, part, &got)
	}
	old := sqlUser{c.Servers[1], t}
	// A connector's name decides which node its task prefers. These prefer node 3, so neither moves to the upgraded node 1.
	// The names are also their topic prefixes, so no other topic may begin with them.
	connectors := []string{"d", "e"}
	old.sql("CREATE STREAM d (id INT) WITH (PARTITIONS = 1); CREATE STREAM e (id INT) WITH (PARTITIONS = 1)")
	c.Servers[0].Stop()
	for _, name := range connectors {
		old.sql(fmt.Sprintf(`CREATE SOURCE CONNECTOR %s WITH ('connector.class' = 'sql-source', 'connection.url' = 'sqlite:empty.db',
			'query' = 'SELECT 1 AS id', 'incrementing.column.name' = 'id', 'topic.prefix' = '%[1]s')`, name))
		says(1, "SELECT * FROM "+name, `{"id":1}`)
	}
	builds[0] = harness.Binary(t)
	c.Start(0)
	says(0, "SELECT * FROM d", "its state is unknown")
	says(0, "FLUSH d", "cannot flush")

	old.sql(`CREATE STREAM sales (k INT) WITH (PARTITIONS = 3); CREATE TABLE counts AS SELECT k, count(*) AS n FROM sales GROUP BY k;
		CREATE MATERIALIZED VIEW total AS SELECT sum(n) AS n FROM counts`)
	for round := 1; round <= 5; round++ {
		old.sql("INSERT INTO sales VALUES (1), (2), (3), (4)")
		if got := ask(0, "FLUSH total; SELECT n FROM total"); !strings.Contains(got, fmt.Sprintf(`{"n":%d}`, 4*round)) {
			t.Fatalf("round %d: %s", round, got)
		}
	}
	says(0, "SET 'read.on.warning' = 'error'; SELECT n FROM total", `{"n":20}`)

	for node, name := range connectors {
		runBuild(t, earlier, "connect", "pause", name, "--http", old.HTTP())
		says(0, "SELECT * FROM "+name, "is paused")
		sqlUser{c.Servers[node], t}.sql("DROP CONNECTOR " + name)
		says(0, "SELECT * FROM "+name, "was deleted")
	}
	c.Servers[0].Stop()
	builds[0] = earlier
	c.Start(0)
	says(0, "SELECT n FROM total", `{"n":20}`)
	c.Stop()
}
