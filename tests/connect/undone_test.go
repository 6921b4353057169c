//go:build integration

package connect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/harness"
)

// Goal: a change of PostgreSQL's catalog that is undone between two reads warns only of the tables that it concerns. Method: all
// happens while the connector is paused.
func TestCapturedUndoneChanges(t *testing.T) {
	p := newViewsPipeline(t, postgres, `CREATE SCHEMA away; CREATE TYPE mood AS ENUM ('a'); CREATE TABLE quiet (id int PRIMARY KEY);
		CREATE TABLE moved (id int PRIMARY KEY); CREATE TABLE labelled (id int PRIMARY KEY, m mood); INSERT INTO quiet VALUES (1);
		CREATE TABLE parted (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE leaf PARTITION OF parted DEFAULT;
		CREATE PUBLICATION whole FOR TABLES IN SCHEMA public WITH (publish_via_partition_root)`, "publication.name=whole")
	for _, c := range [][2]string{
		{"moved", "ALTER TABLE moved SET SCHEMA away; INSERT INTO away.moved VALUES (1); ALTER TABLE away.moved SET SCHEMA public"},
		{"labelled", "ALTER TYPE mood RENAME VALUE 'a' TO 'b'; ALTER TYPE mood RENAME VALUE 'b' TO 'a'"},
		{"parted", "ALTER TABLE parted DETACH PARTITION leaf; INSERT INTO leaf VALUES (1); ALTER TABLE parted ATTACH PARTITION leaf DEFAULT"},
		{"quiet", "ALTER PUBLICATION whole SET (publish = 'insert'); ALTER PUBLICATION whole SET (publish = 'insert,update,delete,truncate')"},
		{"quiet", "ALTER PUBLICATION whole DROP TABLES IN SCHEMA public; ALTER PUBLICATION whole ADD TABLES IN SCHEMA public"},
	} {
		p.run("FLUSH")
		p.checkTable(c[0])
		p.setState("pause", report.Paused)
		p.from.Exec(t, c[1])
		p.setState("resume", report.Running)
		p.repair(c[0], "differs", report.Snapshot{})
	}
	p.from.Exec(t, "VACUUM (FULL, FREEZE) pg_publication, pg_publication_namespace, pg_depend")
	p.from.Exec(t, "CREATE TABLE away.t (id int PRIMARY KEY); ALTER PUBLICATION whole ADD TABLE away.t; GRANT SELECT ON quiet TO PUBLIC")
	p.run("FLUSH")
	p.checkTable("quiet")
}

// repair requires a warning about a table, which a request ends.
func (p viewsPipeline) repair(table, says string, remedy report.Snapshot) {
	p.t.Helper()
	p.run("FLUSH")
	newStatusReader(p).isTold("SELECT id FROM "+table, "WARNING", says)
	remedy.Table = table
	p.snapshot(remedy)
	p.run("FLUSH")
	if query := "SELECT id FROM " + table; !remedy.Dismiss {
		p.awaitEqual(query, query)
	}
	if said := newStatusReader(p).ask("SELECT id FROM " + table); strings.Contains(said, "WARNING") {
		p.t.Errorf("%s after the remedy: %s", table, said)
	}
}

// Goal: settings that shape records warn when they change, and others do not. Method: one after the other.
func TestCapturedChangedSettings(t *testing.T) {
	p := newViewsPipeline(t, postgres, plainTable+";"+twoRows+"; CREATE TABLE u (id int PRIMARY KEY)", "")
	set := func(more string) {
		p.run("FLUSH")
		if status, answer := p.call("PUT", "/connectors/"+p.source["name"]+"/config", p.source.with(more)); status/100 != 2 {
			t.Fatalf("%s", answer)
		}
		p.run("FLUSH")
	}
	set("heartbeat.interval.ms=1000 unwrap=false")
	p.checkTable("t")
	for _, more := range []string{`column.mask.with.3.chars=.*\.v`, ""} {
		set(more)
		p.repair("t", `column "v"`, report.Snapshot{})
		p.checkTable("u")
	}
	for _, more := range []string{"binary.handling.mode=hex", "transforms=e transforms.e.type=Expr transforms.e.filter=true"} {
		set(more)
		p.repair("t", "other transforms", report.Snapshot{Truncate: true})
	}
	set("topic.prefix=other")
	newStatusReader(p).isTold("SELECT id FROM t", "WARNING", "outdated rows")
}

// Goal: topics that a row's content has chosen are warned of after a start-over, even if they get no further record, and when a row
// moves. Method: a topic for each value.
func TestCapturedRoutedByContent(t *testing.T) {
	p := newViewsPipeline(t, postgres, plainTable+"; INSERT INTO t VALUES (1, 'a'), (2, 'b')",
		"transforms=e transforms.e.type=Expr transforms.e.topic=value?.after?.v")
	r := newStatusReader(p)
	p.run("FLUSH")
	for _, name := range []string{"a", "b"} {
		p.run(fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY) WITH (KAFKA_TOPIC = '%[1]s', FORMAT = 'DEBEZIUM')", name))
	}
	r.gets("SELECT id FROM b", "[2]")
	p.connect("stop", p.source["name"])
	p.from.Exec(t, "DELETE FROM t WHERE id = 2")
	for _, topic := range []string{"a", "b"} { // another producer has the last record
		succeed(t, p.client(t).ProduceSync(t.Context(), &kgo.Record{Topic: topic, Key: []byte(`{"id":9}`)}).FirstErr())
	}
	p.startOver(p.source["name"])
	p.run("FLUSH")
	r.isTold("SELECT id FROM b", "WARNING", "started over")
	for i, says := range []string{"started over", "several topics"} {
		r.isTold("SELECT id FROM a", "WARNING", says)
		p.snapshot(report.Snapshot{Table: "t", Dismiss: true})
		p.run("FLUSH")
		r.gets("SELECT id FROM a", "[1]")
		p.from.Exec(t, fmt.Sprintf("UPDATE t SET v = 'c%d'", i))
		p.run("FLUSH")
	}
	r.gets("SELECT id FROM a", "[1]")
	r.gets("SELECT id FROM b", "[2]")
}

// Goal: a topic beyond those that a table remembers is warned of, also after a restart and under new settings. Method: 65 values.
func TestCapturedRoutedToManyTopics(t *testing.T) {
	p := newViewsPipeline(t, postgres, plainTable+"; INSERT INTO t SELECT n, 'r' || n FROM generate_series(1, 65) n",
		"transforms=e transforms.e.type=Expr transforms.e.topic=value?.after?.v")
	p.run("FLUSH")
	for _, name := range []string{"r1", "r65"} {
		p.run(fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY) WITH (KAFKA_TOPIC = '%[1]s', FORMAT = 'DEBEZIUM')", name))
	}
	newStatusReader(p).isTold("SELECT id FROM r65", "WARNING", "64 topics")
	p.node.Stop()
	p.start()
	r := newStatusReader(p)
	r.getsFlushed("SELECT id FROM r1", "[1]")
	r.isTold("SELECT id FROM r65", "WARNING", "64 topics")
	p.replace(p.source.with("transforms=e transforms.e.type=Expr transforms.e.topic='one'"))
	p.run("FLUSH")
	r.isTold("SELECT id FROM r65", "WARNING", "other settings")
}

// Goal: only virtual columns that depend on more than their row warn. Method: a table for each expression.
func TestCapturedVirtualColumns(t *testing.T) {
	for s, expressions := range map[*system][]string{&mysql: {"hour(at)"}, &mariadb: {"hour(at)", "current_date", "current_user"}} {
		t.Run(s.name, func(t *testing.T) {
			const create = "CREATE TABLE t%d (id int PRIMARY KEY, at timestamp NULL, v text AS (%s));"
			setup := fmt.Sprintf(create, 9, "concat('it''s @now()', if(id IN (1, 2), abs(id), 0), 'x')")
			for i, e := range expressions {
				setup += fmt.Sprintf(create, i, e)
			}
			p := newViewsPipeline(t, *s, setup, "")
			for i := range expressions {
				p.repair(fmt.Sprint("t", i), "virtual column", report.Snapshot{Dismiss: true})
			}
			p.checkTable("t9")
		})
	}
}

// Goal: an upgrade warns of exactly the tables whose topics 0.3.0 has left different. Method: a table for each cause, and two with
// ordinary histories.
func TestStoredByReleaseIsVerified(t *testing.T) {
	release := *releasedBinary
	if release == "" {
		release = harness.EarlierProgram(t, "6a023fc3", "./cmd/millstream-full")
	}
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			address := harness.FreeAddress(t)
			p := viewsPipeline{newWorldOf(t, release, "--postgres-listen", address).newPipeline(t, s, s.database(t)), address}
			tables := []string{"rekeyed", "dropped", "restarted", "plain", "share1", "share2", "zlast"}
			for _, name := range tables {
				p.from.Exec(t, fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, n int); INSERT INTO %[1]s VALUES (1, 1), (2, 2), (3, 3)", name))
			}
			written := func(n int) {
				await(t, func() bool { return p.count(p.to.Name+"."+p.space+".zlast") == n }, "%d records", n)
			}
			p.create(t, p.source.with(`topic.creation.default.partitions=3 heartbeat.interval.ms=10 transforms=r transforms.r.type=RegexRouter `+
				`transforms.r.regex=(.*share)\d transforms.r.replacement=$1`))
			written(3)
			p.setState("pause", report.Paused) // stop returns while the task may still read the log
			p.connect("stop", p.source["name"])
			p.from.Exec(t, "DELETE FROM restarted WHERE id = 1")
			p.startOver(p.source["name"])
			written(6)
			p.from.Exec(t, s.dropKey("rekeyed")+`, ADD PRIMARY KEY (id, n); ALTER TABLE dropped DROP n; TRUNCATE share1; TRUNCATE plain;
				INSERT INTO plain VALUES (4, 4), (5, 5), (6, 6); ALTER TABLE zlast ADD m int; DELETE FROM plain WHERE id = 4; UPDATE zlast SET n = 0`)
			written(9)
			p.node.Stop()
			p.from.Exec(t, "UPDATE zlast SET m = 1 WHERE id = 1")
			p.binary = harness.Binary(t)
			p.start()
			p.run("FLUSH")
			p.checkTable("plain")
			p.checkTable("zlast")
			newStatusReader(p).isTold(`SELECT id FROM "`+p.to.Name+"."+p.space+`.share"`, "WARNING", "earlier release")
			for _, name := range tables[:3] {
				p.repair(name, "earlier release", report.Snapshot{Truncate: true})
			}
		})
	}
}

// Goal: an XA transaction that spans the snapshot warns, and one that spans only a restart does not. Method: a restart before each commit.
func TestCapturedPreparedBeforeSnapshot(t *testing.T) {
	const prepare = "XA START 'span','b',7; %s; XA END 'span','b',7; XA PREPARE 'span','b',7"
	p := newViewsPipeline(t, mariadb, plainTable+";"+fmt.Sprintf(prepare, twoRows), "")
	commit := func() {
		p.run("FLUSH")
		p.setState("pause", report.Paused)
		p.from.Exec(t, "XA COMMIT 'span','b',7")
		p.setState("resume", report.Running)
		p.run("FLUSH")
	}
	commit()
	p.repair("t", "XA", report.Snapshot{})
	await(t, func() bool {
		_, offsets := p.call("GET", "/connectors/"+p.source["name"]+"/offsets", nil)
		return !strings.Contains(string(offsets), "view_at")
	}, "the end of the older transactions")
	p.from.Exec(t, fmt.Sprintf(prepare, "DELETE FROM t WHERE id = 1"))
	commit()
	p.checkTable("t")
}

// Goal: MySQL's snapshot waits for a prepared XA transaction. Method: it commits once the lock is requested.
func TestCapturedPreparedOnMySQL(t *testing.T) {
	p := newViewsPipeline(t, mysql, plainTable+"; XA START 'span'; "+twoRows+"; XA END 'span'; XA PREPARE 'span'", "")
	session := p.from.Session(t)
	await(t, func() bool {
		rows, _ := session.Try("SELECT 1 FROM information_schema.processlist WHERE info LIKE 'LOCK TABLES%' AND state LIKE 'Waiting%'")
		return len(rows) > 0
	}, "the lock to wait")
	p.from.Exec(t, "XA COMMIT 'span'")
	p.run("FLUSH")
	p.checkTable("t")
}

// Goal: an upgrade is quiet for large values and a busy table, needs no lock, and warns of the topic of an earlier prefix. Method: a
// table with that history. On MySQL a transaction stays open on it.
func TestStoredByReleaseWithNewPrefix(t *testing.T) {
	release := *releasedBinary
	if release == "" {
		release = harness.EarlierProgram(t, "6a023fc3", "./cmd/millstream-full")
	}
	for _, s := range []system{postgres, mysql} {
		t.Run(s.name, func(t *testing.T) {
			address := harness.FreeAddress(t)
			p := viewsPipeline{newWorldOf(t, release, "--postgres-listen", address).newPipeline(t, s, s.database(t)), address}
			p.from.Exec(t, "CREATE TABLE t (id int PRIMARY KEY, n int, v text)")
			if s.name == postgres.name {
				p.from.Exec(t, "ALTER TABLE t ALTER v SET STORAGE EXTERNAL")
			}
			p.from.Exec(t, "INSERT INTO t VALUES (1, 1, repeat('x', 9000)), (2, 2, '')")
			old := "old." + p.space + ".t"
			p.create(t, p.source.with("topic.prefix=old"))
			await(t, func() bool { return p.count(old) == 2 }, "the snapshot")
			p.connect("stop", p.source["name"])
			p.call("PUT", "/connectors/"+p.source["name"]+"/config", p.source)
			p.startOver(p.source["name"])
			await(t, func() bool { return p.count(p.to.Name+"."+p.space+".t") == 2 }, "the second snapshot")
			p.from.Exec(t, "UPDATE t SET n = 0")
			await(t, func() bool { return p.count(p.to.Name+"."+p.space+".t") == 4 }, "the updates")
			p.node.Stop()
			open, busy := p.from.Session(t), p.from.Session(t)
			if s.name == mysql.name {
				_, err := open.Try("BEGIN; INSERT INTO t VALUES (3, 3, '')")
				succeed(t, err)
			}
			p.binary = harness.Binary(t)
			p.start()
			await(t, func() bool {
				_, err := busy.Try("UPDATE t SET n = n + 1 WHERE id = 2")
				_, offsets := p.call("GET", "/connectors/"+p.source["name"]+"/offsets", nil)
				return err == nil && strings.Contains(string(offsets), "shaping") && !strings.Contains(string(offsets), "unverified")
			}, "the comparison")
			p.run("FLUSH")
			r := newStatusReader(p)
			r.gets(`SELECT id FROM "`+p.to.Name+"."+p.space+`.t" WHERE id = 1`, "[1]")
			forwarded := p.records(t, old, 2)[0]
			forwarded.Topic, forwarded.Value = "forwarded", []byte(`{"total":1}`) // as a program writes it
			_, err := p.admin.CreateTopic(t.Context(), 1, -1, nil, forwarded.Topic)
			succeed(t, err)
			succeed(t, p.client(t).ProduceSync(t.Context(), forwarded).FirstErr())
			r.gets("SELECT count(*) FROM forwarded", "[1]")
			r.isTold(`SELECT count(*) FROM "`+old+`"`, "WARNING", "no longer captures")
			p.run("CREATE TABLE kept (id int PRIMARY KEY) WITH (KAFKA_TOPIC = '" + old + "', FORMAT = 'DEBEZIUM')")
			r.gets("SELECT id FROM kept WHERE id = 1", "[1]")
		})
	}
}
