package browser

import (
	"cmp"
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// fromTutorial returns the first group of each match in docs/start/tutorial.md.
func fromTutorial(t *testing.T, pattern string) (found []string) {
	page, err := os.ReadFile(filepath.Join(harness.Root(), "docs/start/tutorial.md"))
	check(t, err)
	for _, match := range regexp.MustCompile("(?s)"+pattern).FindAllSubmatch(page, -1) {
		found = append(found, string(match[1]))
	}
	if len(found) == 0 {
		t.Fatalf("the tutorial has nothing like %s", pattern)
	}
	return found
}

// enterCapture fills in the tutorial's connector, for a database at a port.
func (b *tab) enterCapture(db *servers.Database, port string) {
	b.press("Connectors")
	b.press("New connector")
	b.press("postgres-cdc")
	b.press("More settings")
	own := map[string]string{
		"database.port": port, "database.user": db.User, "database.password": servers.DatabasePassword, "database.dbname": db.Name,
	}
	for line := range strings.Lines(fromTutorial(b.t, "connect create - <<'EOF'\n(.*?)EOF")[0]) {
		switch name, value, _ := strings.Cut(strings.TrimSpace(line), ": "); name {
		case "connector.class":
		case "unwrap":
			b.choose(name, value)
		default:
			b.fill(name, cmp.Or(own[name], value))
		}
	}
}

func (b *tab) deleteCapture() {
	b.expect("status of 404")
	b.visit("connectors/shop")
	b.press("Delete")
	b.fill("Type", "shop")
	b.press("Delete connector")
	b.sees(".empty", "No connector to show")
}

func joinedRows(t *testing.T, db *servers.Database, query string) string {
	var rows []string
	for _, row := range db.Rows(t, query) {
		rows = append(rows, strings.Join(row, " "))
	}
	return strings.Join(rows, "|")
}

// Goal: the tutorial's shop is built on an empty server with the console alone, and has the right numbers. Method: the settings and
// statements of the page are typed in; after each change of the database, the live results must equal PostgreSQL's and the page's.
func TestTutorialInTheConsole(t *testing.T) {
	db, changes := servers.Postgres(t), fromTutorial(t, "psql shop <<'EOF'\n(.*?)EOF")
	db.Exec(t, changes[0])
	leftovers := func() {
		t.Helper()
		const query = "SELECT slot_name FROM pg_replication_slots WHERE database = current_database() UNION SELECT pubname FROM pg_publication"
		if left := joinedRows(t, db, query); left != "" {
			t.Errorf("the database has %s", left)
		}
	}
	browser, server := startBrowser(t), harness.StartServer(t, t.TempDir())
	b := openTab(browser, t, server.HTTP())
	b.enterCapture(db, db.Port)
	b.fill("database.password", "a wrong password")
	b.press("Validate")
	b.sees(".setting .error", "password")
	b.fill("database.password", servers.DatabasePassword)
	b.press("Preview")
	b.sees(".preview td", `{"id":1,"sku":"coffee","quantity":2,"total":19.00}`)
	leftovers()
	b.press("Create")
	b.sees("[aria-label=Snapshot] tbody", "public.productsdone3public.ordersdone4")

	b.press("SQL")
	b.sees(".sql-list", "orderscaptured table")
	b.runSQL(strings.Join(fromTutorial(t, "(CREATE MATERIALIZED VIEW .*?;)"), "\n") + "\nSHOW VIEWS")
	b.sees(".sql-step td", "reorders")
	inventory := fromTutorial(t, "psql shop -c '(.*?)'")[0]
	reorders := "SELECT sku, ceil((20 - remaining) / 6.0) FROM (" + inventory + ") i WHERE remaining < 5 ORDER BY sku"
	for i, printed := range fromTutorial(t, "sku     remaining  revenue\n(.*?)\n(?:\n|```)") {
		b.runSQL("SELECT * FROM inventory EMIT CHANGES")
		b.resultIs(joinedRows(t, db, inventory))
		if i > 0 {
			db.Exec(t, changes[i])
		}
		b.resultIs(joinedRows(t, db, inventory))
		b.resultIs(strings.Join(strings.Fields(strings.ReplaceAll(printed, "\n", "|")), " "))
		b.runSQL("SELECT * FROM reorders EMIT CHANGES")
		b.resultIs(joinedRows(t, db, reorders))
	}
	b.visit("connectors/shop/log")
	b.sees(".log", "snapshot read")
	b.deleteCapture()
	leftovers()
}

// stallingProxy forwards connections to a port of this machine, and holds each back after its first megabyte until resume is called.
func stallingProxy(t *testing.T, to string) (port string, resume func()) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	stalled, resume := context.WithCancel(t.Context())
	var running sync.WaitGroup
	forward := func(client net.Conn) { // the connector reports any error
		defer func() { _ = client.Close() }()
		server, err := net.Dial("tcp", "127.0.0.1:"+to)
		if err != nil {
			return
		}
		running.Go(func() { _, _ = io.Copy(server, client); _ = server.Close() })
		if _, err := io.CopyN(client, server, 1<<20); err == nil {
			<-stalled.Done()
			_, _ = io.Copy(client, server)
		}
	}
	running.Go(func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			running.Go(func() { forward(client) })
		}
	})
	t.Cleanup(func() { check(t, l.Close()); running.Wait() })
	return strconv.Itoa(l.Addr().(*net.TCPAddr).Port), resume
}

// Goal: a snapshot shows its progress while it runs, and its exact rows afterwards. Method: PostgreSQL behind a proxy that stalls.
func TestSnapshotProgress(t *testing.T) {
	db := servers.Postgres(t)
	db.Exec(t, `CREATE TABLE orders (id int PRIMARY KEY, note text); CREATE TABLE products (id int PRIMARY KEY);
		INSERT INTO orders SELECT n, repeat('x', 100) FROM generate_series(1, 20000) n; INSERT INTO products VALUES (1); ANALYZE orders`)
	port, resume := stallingProxy(t, db.Port)
	browser, server := startBrowser(t), harness.StartServer(t, t.TempDir())
	b := openTab(browser, t, server.HTTP())
	b.enterCapture(db, port)
	b.press("Create")
	b.sees("[aria-label=Snapshot]", "of about 20,000public.productswaiting")
	b.await("(share => share > 0.3 && share < 0.6)(document.querySelector('progress').value)")
	resume()
	b.sees("[aria-label=Snapshot]", "public.ordersdone20,000public.productsdone1")
	b.press("Read a table again")
	b.fill("Table", "public.products")
	b.press("Start the snapshot")
	b.sees(".card", "1 of 1 table read")
	b.deleteCapture()
}
