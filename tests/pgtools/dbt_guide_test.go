//go:build integration

package pgtools

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: docs/start/dbt.md works as printed, its models follow the captured database, and their tests can fail. Method: type its blocks.
// Before the clean-up, change rows in PostgreSQL and compare the models with those that dbt builds there. The control is a row that fails
// a test.
func TestGuideToDbt(t *testing.T) {
	g := newGuide(t)
	steps, cleanUp, found := strings.Cut(g.page, "\n## 4. Clean up")
	if shown := g.follow(steps); !found || shown != 2 {
		t.Fatalf("the page has %d results before its clean-up", shown)
	}

	g.postgres.psql(t, "-c", `INSERT INTO app.customers SELECT n, 'c' || n, (ARRAY['GB', 'GH', 'JP'])[n % 3 + 1]
			FROM generate_series(10, 59) n;
		INSERT INTO app.orders SELECT n, 10 + n % 45, (ARRAY['paid', 'open'])[n % 2 + 1], n % 97 / 4.0, date '2026-03-01' + n % 40
			FROM generate_series(10, 999) n`)
	g.node.psql(t, "-c", "FLUSH")
	g.postgres.psql(t, "-c", `UPDATE app.orders SET status = 'refunded' WHERE id % 7 = 0;
		UPDATE app.orders SET customer_id = 58, id = -id WHERE id % 11 = 0;
		UPDATE app.customers SET country = 'NL' WHERE id % 4 = 0;
		DELETE FROM app.customers WHERE id % 9 = 0`)
	g.shell("dbt build --target postgres")
	g.compareModels("c58|GH")

	const topics = "millstream topic ls | grep -o 'sql-analytics_customer_value[-a-z0-9]*'" // it reads no seed, so it keeps its state
	before := g.shell(topics)
	g.postgres.psql(t, "-c", "INSERT INTO app.customers VALUES (99, 'Ines', 'XX')")
	out := g.shell("! dbt build --no-use-colors")
	if !strings.Contains(out, "FAIL 1 relationships_customer_value_country") || !strings.Contains(out, " ERROR=1 ") {
		t.Errorf("one test must find the unknown country:\n%s", out)
	}
	if after := g.shell(topics); after != before {
		t.Errorf("the view was built again: its topics were %q, and are %q", before, after)
	}
	g.compareModels("Ines|XX")

	g.follow(cleanUp)
	if slots := g.server.Rows(t, "SELECT slot_name FROM pg_replication_slots"); len(slots) > 0 {
		t.Errorf("the clean-up has left the replication slots %q", slots)
	}
}

// guide is the terminal of someone who follows the page.
type guide struct {
	t              *testing.T
	page           string // with the ports of this run
	server         *servers.Database
	node, postgres server
	env            []string
	earlier        string // the lines that stay in effect
}

func newGuide(t *testing.T) *guide {
	const example = "cmd/examples/dbt"
	dbt, checkout, bin, address := installed(t, "python/dbt", "bin/dbt"), t.TempDir(), t.TempDir(), harness.FreeAddress(t)
	g := &guide{t: t, server: servers.Postgres(t), earlier: "cd '" + checkout + "'\n"}
	t.Cleanup(func() { g.server.Exec(t, "DROP DATABASE IF EXISTS store WITH (FORCE)") }) // a failed run must not fail the next
	node := harness.StartServer(t, t.TempDir(), "--postgres-listen", address)
	store := *g.server
	store.Name = "store"
	g.node, g.postgres = server("postgres://analyst@"+address+"/store?sslmode=disable"), serverOf(&store)

	_, port, _ := strings.Cut(address, ":")
	ports := strings.NewReplacer("15432", port, "5432", g.server.Port, "open-sesame", servers.DatabasePassword)
	g.page = ports.Replace(harness.Page(t, "docs/start/dbt.md"))
	ok(t, os.CopyFS(filepath.Join(checkout, example), os.DirFS(filepath.Join(harness.Root(), example))))
	const profiles = example + "/profiles.yml"
	ok(t, os.WriteFile(filepath.Join(checkout, profiles), []byte(ports.Replace(harness.Page(t, profiles))), 0o600))

	for name, program := range map[string]string{"millstream": harness.Binary(t), "psql": servers.PostgresProgram(t, "psql"), "dbt": dbt} {
		ok(t, os.Symlink(program, filepath.Join(bin, name)))
	}
	g.env = []string{
		"PATH=" + bin + ":" + os.Getenv("PATH"), "MILLSTREAM_ADDR=" + node.GRPC(), "MILLSTREAM_HTTP_LISTEN=" + node.HTTP(),
		"DBT_VERSION_CHECK=false", "DO_NOT_TRACK=1",
	}
	return g
}

var fencedBlock = regexp.MustCompile("(?ms)^```(sh|text)\n(.*?)^```$")

// follow types the commands of a part of the page, and returns how many of the results that it shows were checked.
func (g *guide) follow(part string) (shown int) {
	var printed string
	for _, block := range fencedBlock.FindAllStringSubmatch(part, -1) {
		switch language, text := block[1], block[2]; {
		case language == "text":
			if shown++; !strings.HasSuffix(printed, text) {
				g.t.Fatalf("the page shows\n%sand the commands print\n%s", text, printed)
			}
		case text != "millstream dev\n":
			printed = g.shell(text)
		}
	}
	return shown
}

func (g *guide) shell(script string) string {
	g.t.Helper()
	out := run(g.t, g.env, "bash", "-e", "-c", g.earlier+script)
	for line := range strings.Lines(script) {
		if strings.HasPrefix(line, "export ") || strings.HasPrefix(line, "cd ") {
			g.earlier += line
		}
	}
	return out
}

// compareModels brings the models up to date on both servers, without dbt, and compares their rows.
func (g *guide) compareModels(known string) {
	g.t.Helper()
	rows := func(s server) string {
		return s.psql(g.t, "-qAc", "REFRESH MATERIALIZED VIEW analytics.customer_value",
			"-c", "REFRESH MATERIALIZED VIEW analytics.region_revenue", "-c", "SELECT * FROM analytics.customer_value ORDER BY 1",
			"-c", "SELECT * FROM analytics.region_revenue ORDER BY 1", "-c", "SELECT * FROM analytics.best_customers ORDER BY 1")
	}
	if problem := difference(rows(g.node), rows(g.postgres), known); problem != "" {
		g.t.Error(problem)
	}
}
