//go:build integration

package connect

import (
	"database/sql"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"

	_ "modernc.org/sqlite"

	"github.com/millstream-io/millstream/tests/servers"
)

// target is a database that sql-sink writes to.
type target struct {
	kind, url string
	rows      func(query string) ([][]string, error)
}

// targets are an empty database of each kind. name is that of SQLite's file.
func (w *world) targets(t *testing.T, name string) []target {
	t.Helper()
	postgres, mariadb := servers.Postgres(t), servers.MariaDB(t)
	file, err := sql.Open("sqlite", "file:"+filepath.Join(w.files, name)+"?mode=ro")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return []target{
		{"postgres", postgres.URL(), postgres.Session(t).Try},
		{"mariadb", mariadb.URL(), mariadb.Session(t).Try},
		{"sqlite", "sqlite:" + name, func(query string) ([][]string, error) { return servers.Query(file, query) }},
	}
}

// A table's rows get into a topic at least once. Records without a key, which nothing but the offsets can tell apart, get into a table
// of each database exactly once.
var _ = scenario("sql", func(t *testing.T, w *world) {
	const perStep = 20
	targets, from := w.targets(t, "sql.db"), servers.Postgres(t)
	session := from.Session(t)
	session.Rows(t, "CREATE TABLE numbers (n int PRIMARY KEY)")
	send, flush := w.feed(t, "sql-out")
	connectors := []settings{{
		"name": "sql-source", "connector.class": "sql-source", "connection.url": from.URL(), "table.whitelist": "numbers",
		"topic.prefix": "sql-", "poll.interval.ms": "50", "batch.max.rows": "100",
		"transforms": "n", "transforms.n.type": "ExtractField$Value", "transforms.n.field": "n",
	}}
	for _, to := range targets {
		connectors = append(connectors, settings{
			"name": "sql-" + to.kind, "connector.class": "sql-sink", "connection.url": to.url, "topics": "sql-out",
			"table.name.format": "numbers", "tasks.max": "2",
		})
	}
	sent := 0
	w.underKills(t, func(int) {
		session.Rows(t, fmt.Sprintf("INSERT INTO numbers SELECT generate_series(%d, %d)", sent, sent+perStep-1))
		for range perStep {
			send(fmt.Append(nil, sent), fmt.Appendf(nil, `{"n":%d}`, sent))
			sent++
		}
	}, connectors...)
	flush()
	atLeastOnce(t, sent, func() []int { return w.numbers(t, "sql-numbers", sent) })
	for _, to := range targets {
		exactlyOnce(t, sent, func() []int { return to.numbers("SELECT n FROM numbers") })
	}
})

func (to target) numbers(query string) (all []int) {
	rows, _ := to.rows(query) // the table may be still to come
	for _, row := range rows {
		n, err := strconv.Atoi(row[0])
		if err != nil {
			n = -1
		}
		all = append(all, n)
	}
	return all
}
