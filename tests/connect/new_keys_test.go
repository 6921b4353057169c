//go:build integration

package connect

import (
	"fmt"
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

const (
	keyedTable = "CREATE TABLE t (id int PRIMARY KEY, n int NOT NULL, v varchar(9) NOT NULL);"
	keyedRows  = "INSERT INTO t VALUES (1, 3, 'a'), (2, 4, 'b')"
)

// dropKey begins an ALTER TABLE that drops the primary key.
func (s system) dropKey(table string) string {
	if s.postgres {
		return fmt.Sprintf("ALTER TABLE %s DROP CONSTRAINT %[1]s_pkey", table)
	}
	return "ALTER TABLE " + table + " DROP PRIMARY KEY"
}

func newKeyCases(s system) []copyCase {
	drop, first, keyless := s.dropKey("t"), keyedTable+keyedRows, ""
	if s.postgres {
		keyless = ", REPLICA IDENTITY FULL"
	}
	wider := drop + ", ADD PRIMARY KEY (id, n)"
	const second = "; INSERT INTO t VALUES (1, 7, 'c')"
	all := []copyCase{
		{name: "wider", first: first, then: wider + second},
		{name: "wider with a schema", first: first, then: wider + second, source: "key.converter=avro value.converter=avro"},
		{name: "narrower", first: first + ";" + wider, then: drop + ", ADD PRIMARY KEY (id); UPDATE t SET n = 9; DELETE FROM t WHERE id = 2"},
		{name: "other columns", first: first, then: drop + ", ADD PRIMARY KEY (v)" + second + "; UPDATE t SET id = 5 WHERE v = 'a'"},
		{name: "a new column", first: first, then: drop + ", ADD k int NOT NULL DEFAULT 1, ADD PRIMARY KEY (id, k); UPDATE t SET k = 2"},
		{name: "dropped", first: first, then: drop + keyless + second + second},
		{name: "added", first: first + ";" + drop + keyless, then: "ALTER TABLE t ADD PRIMARY KEY (n)" + second + "; DELETE FROM t WHERE n = 3"},
		{name: "wider than the user's table", both: keyedTable, first: keyedRows, then: wider + second,
			says: []string{`"t"`, "primary key is (id)", "(id, n)"}, repair: wider},
		{name: "dropped but for the user's table", both: keyedTable, first: keyedRows, then: drop + keyless + second,
			says: []string{`"t"`, "is none"}, repair: drop},
		{name: "narrower than the user's table", ofCopy: keyedTable + wider, first: first,
			then: "UPDATE t SET n = 9; DELETE FROM t WHERE id = 2"},
		{name: "with unwrap", first: first, then: wider, source: "unwrap=true", says: []string{"key has changed"}, snapshot: true,
			repair: "DELETE FROM t;" + wider},
	}
	if s.postgres {
		all = append(all, copyCase{name: "replica identity", both: keyedTable, first: keyedRows, source: "publication.autocreate.mode=all_tables",
			then: `CREATE UNIQUE INDEX by_v ON t (v) INCLUDE (n); ALTER TABLE t REPLICA IDENTITY USING INDEX by_v;
				UPDATE t SET id = 8 WHERE id = 1; DELETE FROM t WHERE id = 2`})
	}
	return all
}

// Goal: a copy follows a new key, or the status names the table and a remedy that works. Method: as TestCopies.
func TestCopiesOfNewKeys(t *testing.T) {
	w := newWorld(t)
	for _, s := range onBoth {
		for _, c := range newKeyCases(s) {
			t.Run(s.name+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				c.sink = truncates
				c.run(w.newPipeline(t, s, s.database(t)))
			})
		}
	}
}

// Goal: without any setting for it, the sink's own table gets each new key, also one from message.key.columns. Method: the database
// shows the key of the copy.
func TestCopiesTakeNewKeys(t *testing.T) {
	w := newWorld(t)
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			p := w.newPipeline(t, s, s.database(t))
			p.from.Exec(t, keyedTable+keyedRows)
			delete(p.sink, "topics.regex")
			p.sink["topics"] = p.to.Name + "." + p.space + ".t"
			awaitKey := func(want string) {
				await(t, func() bool {
					return want == fmt.Sprint(p.to.Rows(t, "SELECT column_name FROM information_schema.key_column_usage WHERE table_name = 't' "+
						"AND table_schema IN ('public', '"+p.to.Name+"') ORDER BY 1"))
				}, "the key %s", want)
				p.awaitEqual("t")
			}
			p.begin()
			awaitKey("[[id]]")
			p.from.Exec(t, s.dropKey("t")+", ADD PRIMARY KEY (id, n); INSERT INTO t VALUES (1, 7, 'c')")
			awaitKey("[[id] [n]]")
			p.call("PUT", "/connectors/"+p.source["name"]+"/config", p.source.with("message.key.columns="+p.space+".t:v"))
			awaitKey("[[v]]")
			p.awaitNoTrouble()
		})
	}
}

// Goal: a rejected change that later changes supersede needs no user. Method: as TestCopies.
func TestCopiesOfSupersededChanges(t *testing.T) {
	const checked = "CREATE TABLE t (id int PRIMARY KEY, v varchar(2) CHECK (v <> 'no'))"
	w := newWorld(t)
	for _, c := range []copyCase{
		{name: "an unavailable value", systems: onPostgres, both: "CREATE TABLE t (id int PRIMARY KEY, body text NOT NULL)",
			first: "INSERT INTO t SELECT g, " + fmt.Sprintf(longText, 400) + " FROM generate_series(1, 20) g",
			then:  "BEGIN; UPDATE t SET id = -id; DELETE FROM t; INSERT INTO t VALUES (5, 'x'); COMMIT"},
		{name: "a later update", systems: onBoth, first: plainTable + ";" + twoRows, ofCopy: checked,
			then: "UPDATE t SET v = 'no'; UPDATE t SET v = 'long'; UPDATE t SET v = 'ok'"},
		{name: "a truncation", systems: onBoth, first: plainTable + ";" + twoRows, ofCopy: checked, sink: truncates,
			then: "UPDATE t SET v = 'no'; TRUNCATE t; INSERT INTO t VALUES (3, 'c'), (4, 'd'), (5, 'e')"},
	} {
		for _, s := range c.systems {
			t.Run(s.name+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				c.run(w.newPipeline(t, s, s.database(t)))
			})
		}
	}
}

// Goal: a change that waits holds up only its table, and the command in the status dead-letters only that change. Method: a constraint,
// a missing parent and a truncation, each followed by changes of its table and of another.
func TestCopiesSkipOneChange(t *testing.T) {
	w := newWorld(t)
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			p := w.newPipeline(t, s, s.database(t))
			p.from.Exec(t, "CREATE TABLE t (id int PRIMARY KEY, o int); CREATE TABLE u (id int PRIMARY KEY); INSERT INTO u VALUES (9)")
			p.to.Exec(t, fmt.Sprintf(family, "")+"; INSERT INTO zorders VALUES (1)")
			p.begin()
			p.awaitEqual("u")
			for i, c := range [][2]string{
				{"INSERT INTO t VALUES (-1, NULL)", "null"}, {"INSERT INTO t VALUES (-2, 7)", "foreign key"}, {"TRUNCATE t", "truncated"},
			} {
				p.from.Exec(t, fmt.Sprintf("%s; INSERT INTO t VALUES (%d1, 1), (%[2]d2, 1), (%[2]d3, 1); INSERT INTO u VALUES (%[2]d)", c[0], i))
				p.awaitTrouble(`"t"`, c[1], "connect skip")
				p.awaitEqual("u")
				if rows := p.to.Rows(t, "SELECT id FROM t"); len(rows) != 3*i {
					t.Fatalf("later changes have overtaken: %v", rows)
				}
				words := regexp.MustCompile("`millstream connect skip ([^`]+)`").FindStringSubmatch(fmt.Sprint(p.trouble(p.sink)))[1]
				if out, err := exec.Command(w.binary, strings.Fields("connect skip --http "+w.http+" "+words)...).CombinedOutput(); err != nil {
					t.Fatalf("%v: %s", err, out)
				}
				p.awaitEqual(fmt.Sprintf("id FROM t WHERE id > %d", 10*i))
			}
			w.records(t, "connect-"+p.sink["name"]+"-dead-letter", 3)
			if status, _ := p.call("POST", "/connectors/"+p.source["name"]+"/skip", report.Skip{Topic: "t"}); status != http.StatusBadRequest {
				t.Errorf("a source answers %d", status)
			}
		})
	}
}

// Goal: a cascade does not overtake a change that waits. Method: a row that moves to another parent is rejected, and its former parent
// is deleted. In the wrong order, that would delete the row's child.
func TestCopiesKeepCascadesInOrder(t *testing.T) {
	copyCase{
		both:  fmt.Sprintf(family, "ON DELETE CASCADE") + "; CREATE TABLE leaf (id int PRIMARY KEY REFERENCES t ON DELETE CASCADE)",
		first: orders(1, 1) + "; INSERT INTO leaf VALUES (1)", ofCopy: "ALTER TABLE t ADD CONSTRAINT low CHECK (o < 2)",
		then: "INSERT INTO zorders VALUES (2); UPDATE t SET o = 2; DELETE FROM zorders WHERE id = 1", compared: "* FROM t, leaf, zorders",
		says: []string{`"zorders"`, "behind"}, repair: "ALTER TABLE t DROP CONSTRAINT low",
	}.run(newWorld(t).newPipeline(t, postgres, postgres.database(t)))
}

// Goal: a cascade by a foreign key that is gone when the log is read names the table. Method: the key is dropped, or added and dropped,
// while the connector is stopped.
func TestCopiesOfDroppedCascades(t *testing.T) {
	const add = "ALTER TABLE t ADD CONSTRAINT fk FOREIGN KEY (o) REFERENCES zorders (id) ON DELETE CASCADE;"
	w := newWorld(t)
	for name, c := range map[string][2]string{"stored": {add, ""}, "logged": {"", add}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := w.newPipeline(t, mariadb, mariadb.database(t))
			p.from.Exec(t, "CREATE TABLE zorders (id int PRIMARY KEY); CREATE TABLE t (id int PRIMARY KEY, o int);"+c[0]+orders(1, 2))
			p.begin()
			p.awaitEqual("t", "zorders")
			p.call("PUT", "/connectors/"+p.source["name"]+"/stop", nil)
			await(t, func() bool { return p.status(p.source["name"]).Connector.State == report.Stopped }, "the stop")
			p.from.Exec(t, c[1]+"DELETE FROM zorders WHERE id = 1; ALTER TABLE t DROP FOREIGN KEY fk")
			p.call("PUT", "/connectors/"+p.source["name"]+"/resume", nil)
			p.awaitTrouble(p.space+".t", "cascaded")
		})
	}
}
