package sql_test

import (
	standard "database/sql"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/connectors/sql"
	"github.com/millstream-io/millstream/cluster/connectors/sql/mysql"
	"github.com/millstream-io/millstream/cluster/connectors/sql/postgresql"
	"github.com/millstream-io/millstream/cluster/connectors/sql/sqlite"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

var (
	dialects     = []sql.Dialect{postgresql.Dialect(), mysql.Dialect(), sqlite.Dialect()}
	source, sink = sql.Source(dialects...), sql.Sink(dialects...)
)

// database is an empty one of any kind. Its statements quote names with ".
type database struct {
	t         *testing.T
	kind, url string
	dir       string // of the connectors' files
	query     func(string) [][]string
	server    *servers.Database
}

func onEach(t *testing.T, test func(*testing.T, *database)) {
	t.Parallel()
	for _, kind := range []string{"postgres", "mariadb", "sqlite"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			test(t, newDatabase(t, kind))
		})
	}
}

func newDatabase(t *testing.T, kind string) *database {
	d := &database{t: t, kind: kind, dir: t.TempDir()}
	if kind == "sqlite" {
		db, err := standard.Open("sqlite", filepath.Join(d.dir, "a b%.db")+"?_pragma=synchronous(0)&_pragma=journal_mode(WAL)")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = db.Close() })
		d.url, d.query = "jdbc:sqlite:a b%.db", func(text string) [][]string {
			rows, err := servers.Query(db, text)
			if err != nil {
				t.Fatalf("%s: %v", text, err)
			}
			return rows
		}
		return d
	}
	start := servers.Postgres
	if kind == "mariadb" {
		start = servers.MariaDB
	}
	db := start(t)
	s := db.Session(t)
	d.server = db
	d.url, d.query = db.URL(), func(text string) [][]string { t.Helper(); return s.Rows(t, text) }
	d.query(d.pick("SET timezone = 'UTC'", "SET sql_mode = 'ANSI_QUOTES', time_zone = '+00:00', NAMES utf8mb4", ""))
	return d
}

func (d *database) pick(postgres, mariadb, sqlite string) string {
	return map[string]string{"postgres": postgres, "mariadb": mariadb, "sqlite": sqlite}[d.kind]
}

// has compares a response, as cells with commas and rows with semicolons between them.
func (d *database) has(query, want string) {
	d.t.Helper()
	var rows []string
	for _, row := range d.query(query) {
		rows = append(rows, strings.Join(row, ","))
	}
	if got := strings.Join(rows, "; "); got != want {
		d.t.Errorf("%s:\n got %s\nwant %s", query, got, want)
	}
}

func (d *database) task(p connect.Plugin, c connect.Config) connect.Task {
	d.t.Helper()
	all := connect.Config{"connection.url": d.url}
	maps.Copy(all, c)
	task := connecttest.Task(d.t, p, all)
	task.Files = func() (*os.Root, error) { return os.OpenRoot(d.dir) }
	return task
}

func says(t *testing.T, got any, want string) {
	t.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		t.Errorf("got %v, want %q in it", got, want)
	}
}
