//go:build integration

package connect

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kadm"
)

// tableWarnings returns the warnings that a reader of a table gets.
func (p viewsPipeline) tableWarnings(table string) (all string) {
	p.t.Helper()
	config, err := pgconn.ParseConfig("postgres://test@" + p.address + "/millstream?sslmode=disable")
	if err != nil {
		p.t.Fatal(err)
	}
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if n.Severity == "WARNING" {
			all += n.Message + "\n"
		}
	}
	conn, err := pgconn.ConnectConfig(p.t.Context(), config)
	if err != nil {
		p.t.Fatal(err)
	}
	defer func() { _ = conn.Close(p.t.Context()) }()
	if err := conn.Exec(p.t.Context(), "SELECT id FROM "+table).Close(); err != nil {
		p.t.Fatal(err)
	}
	return all
}

// Goal: after FLUSH the topics have every commit and every new table, and unlogged changes are warnings, which a paused connector
// keeps over a restart. Method: the catalog is never polled, a transform renames the topics, and nothing else waits.
func TestCapturedBarrier(t *testing.T) {
	for _, s := range onAll {
		t.Run(s.name, func(t *testing.T) {
			p := newViewsPipeline(t, s, plainTable, `table.poll.interval.ms=3600000 transforms=r transforms.r.type=RegexRouter `+
				`transforms.r.regex=.*\.(\w+) transforms.r.replacement=routed-$1`)
			session := p.from.Session(t)
			for i := range 10 {
				if s.postgres && i == 5 {
					session.Rows(t, "SET synchronous_commit = off")
				}
				session.Rows(t, fmt.Sprintf("INSERT INTO t VALUES (%d, 'a')", i))
				began := time.Now()
				p.run("FLUSH")
				if t.Log(time.Since(began)); p.count("routed-t") != i+1 {
					t.Fatalf("insert %d is missing", i)
				}
			}
			if said := p.tableWarnings("t"); said != "" {
				t.Error(said)
			}
			session.Rows(t, "CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (1); ALTER TABLE t ADD n int DEFAULT 1")
			p.run("FLUSH")
			if said := p.tableWarnings("t"); p.count("routed-u") != 1 || !strings.Contains(said, "default") || p.tableWarnings("u") != "" {
				t.Errorf("%d records, and the warnings %q", p.count("routed-u"), said)
			}
			p.call("PUT", "/connectors/"+p.source["name"]+"/pause", nil)
			await(t, func() bool { return p.status(p.source["name"]).Connector.State == "PAUSED" }, "the pause")
			p.node.Kill()
			p.start()
			if said := p.tableWarnings("t"); !strings.Contains(said, "default") || !strings.Contains(said, "paused") {
				t.Errorf("the warnings are %q", said)
			}
			if _, err := p.try("FLUSH t"); err == nil || !strings.Contains(err.Error(), p.source["name"]) {
				t.Errorf("FLUSH gives %v", err)
			}
		})
	}
}

// Goal: settings that make a topic differ from its table warn its readers, but do not degrade the connector. Method: a delete under
// each setting; the last ones lose nothing.
func TestCapturedOmissions(t *testing.T) {
	const unwrap = "transforms=u transforms.u.type=Unwrap transforms.u.delete.tombstone.handling.mode="
	for _, c := range [][2]string{
		{"skipped.operations=d", "skipped.operations"}, {"snapshot.mode=never", "without a snapshot"}, {unwrap + "drop", "has dropped"},
		{unwrap + "rewrite", "has dropped"}, {unwrap + "delete-to-tombstone", ""}, {"skipped.operations=t", ""},
	} {
		t.Run(c[0], func(t *testing.T) {
			t.Parallel()
			p := newViewsPipeline(t, postgres, plainTable+";"+twoRows, c[0])
			p.run("FLUSH")
			p.from.Exec(t, "DELETE FROM t WHERE id = 1")
			p.run("FLUSH")
			if said := p.tableWarnings("t"); !strings.Contains(said, c[1]) || c[1] == "" && said != "" || p.trouble(p.source) != nil {
				t.Errorf("the reader gets %q, and the status has %q", said, p.trouble(p.source))
			}
		})
	}
}

// Goal: FLUSH reaches a connector from every node, also while its task moves. Method: three nodes, and then the task's node is killed.
func TestCapturedBarrierInCluster(t *testing.T) {
	w, nodes := newTrio(t)
	p := w.newPipeline(t, postgres, postgres.database(t))
	p.from.Exec(t, "CREATE TABLE t (id serial PRIMARY KEY)")
	p.create(t, p.source)
	inserted := 0
	flushAtEach := func() {
		for name, node := range nodes {
			p.from.Exec(t, "INSERT INTO t DEFAULT VALUES")
			w.http, w.kafka, inserted = node.HTTP(), node.Kafka(), inserted+1
			w.admin = kadm.NewClient(w.client(t))
			status, answer := w.call("POST", "/ksql", map[string]string{"ksql": "FLUSH;"})
			if n := w.count(p.to.Name + ".public.t"); status != http.StatusOK || n != inserted {
				t.Fatalf("%s has %d of %d records: %d %s", name, n, inserted, status, answer)
			}
		}
	}
	flushAtEach()
	victim := w.status(p.source["name"]).Tasks[0].WorkerID
	nodes[victim].Kill()
	delete(nodes, victim)
	flushAtEach()
}
