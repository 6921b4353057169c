//go:build integration

package connect

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/harness"
)

func newSQLNode(t *testing.T) viewsPipeline {
	address := harness.FreeAddress(t)
	w := newWorld(t, "--postgres-listen", address, "--backup-url", "file://"+t.TempDir(), "--link-listen", harness.FreeAddress(t))
	return viewsPipeline{&pipeline{world: w, t: t}, address}
}

// setRows gives 20 keys the value n. Its new producer knows all partitions.
func (p viewsPipeline) setRows(topic string, n int, at time.Time) {
	var all []*kgo.Record
	for key := range 20 {
		all = append(all, &kgo.Record{Topic: topic, Key: fmt.Append(nil, "k", key), Value: fmt.Appendf(nil, `{"n":%d}`, n), Timestamp: at})
	}
	succeed(p.t, p.client(p.t, kgo.RecordPartitioner(kgo.StickyKeyPartitioner(nil))).ProduceSync(p.t.Context(), all...).FirstErr())
}

func (p viewsPipeline) keepTombstones(topic string) {
	_, err := p.admin.AlterTopicConfigs(p.t.Context(), []kadm.AlterConfig{{Name: "delete.retention.ms", Value: new("1000000000000")}}, topic)
	succeed(p.t, err)
}

// resume follows the advice in the warning of a read.
func (r *statusReader) resume(read string) {
	r.t.Helper()
	_, advice, _ := strings.Cut(r.ask(read), "RESUME ")
	id, _, _ := strings.Cut(advice, " ")
	r.gets("RESUME "+id, "")
}

// Goal: a table that is declared after its topic grew is in the order of writing, and the remedy ends the warning about tombstones.
// Method: rows that are two days old are written again with the same or an earlier timestamp. One topic is restored from a backup.
func TestCapturedOrderOfDeclaredTable(t *testing.T) {
	p, then := newSQLNode(t), time.Now().Add(-48*time.Hour)
	for topic, second := range map[string]time.Time{"equal": then, "earlier": then.Add(-time.Second)} {
		_, err := p.admin.CreateTopic(t.Context(), 3, 1, map[string]*string{"cleanup.policy": new("compact")}, topic)
		succeed(t, err)
		p.setRows(topic, 1, then)
		if p.growTopic(topic, 4); topic == "equal" {
			restoreTopic.save(p.world, topic)()
		}
		p.node.Stop()
		p.start()
		r, table, view := newStatusReader(p), "SELECT sum(n) FROM "+topic, "SELECT * FROM sum_"+topic
		p.run("CREATE TABLE " + topic + " (k text PRIMARY KEY, n int) WITH (KEY_FORMAT = 'KAFKA')")
		r.isTold("CREATE MATERIALIZED VIEW sum_"+topic+" AS "+table, "gained partitions")
		p.run("FLUSH")
		r.isTold(table, "WARNING", "tombstone")
		r.isTold(view, "WARNING", "tombstone")
		p.keepTombstones(topic)
		r.resume(view)
		p.setRows(topic, 2, second)
		p.run("FLUSH")
		r.gets(table, "[40]")
		r.gets(view, "[40]")
	}
}

// Goal: a key that two partitioners have placed is warned of, until it is written again. Method: the older write has the later
// timestamp, and is where Java's partitioner puts it.
func TestCapturedOrderOfMixedPartitioners(t *testing.T) {
	p := newSQLNode(t)
	const table, view = "SELECT sum(n) FROM t", "SELECT * FROM v"
	p.run("CREATE TABLE t (k text PRIMARY KEY, n int) WITH (KEY_FORMAT = 'KAFKA', PARTITIONS = 2)")
	p.keepTombstones("t")
	p.run("CREATE MATERIALIZED VIEW v AS " + table)
	p.setRows("t", 1, time.Now())
	for partition := range int32(2) {
		later := &kgo.Record{Topic: "t", Partition: partition, Key: []byte("k0"), Value: []byte(`{"n":5}`), Timestamp: time.UnixMilli(1)}
		succeed(t, p.client(t, kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(t.Context(), later).FirstErr())
	}
	_, err := p.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "message.timestamp.type", Value: new("LogAppendTime")}}, "t")
	succeed(t, err)
	p.run("FLUSH")
	r := newStatusReader(p)
	r.isTold(table, "WARNING", "guess")
	r.isTold(view, "WARNING", "guess")
	r.resume(view)
	p.setRows("t", 2, time.Now())
	p.run("FLUSH")
	r.gets(table, "[40]")
	r.gets(view, "[40]")
}

// Goal: growth orders the table of a ksql query, whose timestamps are event times. Method: they go back after its topic has grown.
func TestCapturedOrderOfQueryTable(t *testing.T) {
	p := newSQLNode(t)
	ksql := func(text string) {
		if status, answer := p.call("POST", "/ksql", map[string]string{"ksql": text}); status != 200 {
			t.Fatalf("%s", answer)
		}
	}
	ksql(`CREATE TABLE t (k VARCHAR PRIMARY KEY, n INT) WITH (PARTITIONS = 1); CREATE TABLE c WITH (PARTITIONS = 3) AS SELECT * FROM t;`)
	p.keepTombstones("c")
	p.run("CREATE MATERIALIZED VIEW early AS SELECT sum(n) FROM c")
	p.setRows("t", 1, time.Now())
	p.run("FLUSH")
	p.growTopic("c", 4)
	p.node.Stop()
	p.start()
	p.setRows("t", 2, time.Now().Add(-time.Hour))
	p.run("CREATE MATERIALIZED VIEW late AS SELECT sum(n) FROM c")
	ksql(`CREATE TABLE raw (k VARCHAR PRIMARY KEY, n INT) WITH (KAFKA_TOPIC = 'c');
		CREATE TABLE direct AS SELECT n, count(*) AS keys FROM c GROUP BY n;`)
	p.run("FLUSH")
	r := newStatusReader(p)
	for _, read := range []string{"* FROM early", "* FROM late", "sum(n) FROM raw", "sum(n * keys) FROM direct"} {
		r.gets("SELECT "+read, "[40]")
	}
}

// Goal: an index forgets the rows that a restore takes back, also if their offsets are used again. Method: read before and after each.
func TestCapturedIndexAfterRestore(t *testing.T) {
	for _, back := range []setback{restoreTopic, restoreData, olderCopy} {
		t.Run(back.name, func(t *testing.T) {
			p := newSQLNode(t)
			p.run("CREATE TABLE t (k int PRIMARY KEY, n int) WITH (PARTITIONS = 1)")
			p.run("INSERT INTO t VALUES (1, 1)")
			goBack := back.save(p.world, "t")
			p.run("INSERT INTO t VALUES (1, 10), (2, 10)")
			newStatusReader(p).isTold("SELECT sum(n) FROM t", "[20]")
			goBack()
			p.run("INSERT INTO t VALUES (3, 100), (4, 100), (5, 100)")
			newStatusReader(p).isTold("SELECT sum(n) FROM t", "[301]")
		})
	}
}

// Goal: an index and the sink of a view follow a table whose keys ignore case. Method: a scan, a look-up and the sink's table after a
// respelled key, growth, truncations, snapshots and a kill. Nothing may warn.
func TestCapturedIndexAndSink(t *testing.T) {
	p := newViewsPipeline(t, mariadb, `CREATE TABLE t (k varchar(9) COLLATE utf8mb4_general_ci PRIMARY KEY, n int);
		INSERT INTO t VALUES ('ann', 1), ('bob', 2)`, "topic.creation.default.partitions=3")
	p.run("CREATE MATERIALIZED VIEW v AS SELECT n, count(*) AS c FROM t GROUP BY n")
	p.to.Exec(t, "CREATE TABLE v (n int PRIMARY KEY, c bigint)")
	p.create(t, p.sink.with("topics.regex=v insert.mode=upsert pk.mode=record_key pk.fields=n delete.enabled=true"))
	for i, event := range []func(){
		func() {},
		func() { p.from.Exec(t, "UPDATE t SET k = upper(k), n = n + 2") },
		func() { p.growTable("t", 4); p.from.Exec(t, "UPDATE t SET k = 'Ann', n = 5 WHERE k = 'ann'") },
		func() { p.from.Exec(t, "TRUNCATE t; INSERT INTO t VALUES ('anN', 6), ('cy', 7)") },
		func() { p.snapshot(report.Snapshot{Table: "t"}) },
		func() { p.snapshot(report.Snapshot{Table: "t", Truncate: true}) },
		func() { p.from.Exec(t, "TRUNCATE t; INSERT INTO t VALUES ('di', 8)"); p.node.Kill(); p.start() },
	} {
		t.Log("event", i)
		event()
		p.run("FLUSH")
		for _, read := range []string{"SELECT sum(n) FROM t", "SELECT coalesce(sum(n), 0) FROM t WHERE k = 'aNn'"} {
			newStatusReader(p).gets(read, fmt.Sprint(p.from.Rows(t, read)[0]))
		}
		await(t, func() bool {
			return rowsDiffer(p.from.Rows(t, "SELECT n FROM t"), p.to.Rows(t, "SELECT n FROM v")) == ""
		}, "the sink")
	}
}

// Goal: readers are warned of a truncation that is not in the topic, until its rows have gone. Method: each setting that leaves it out,
// a snapshot that cannot help, and then the remedy.
func TestCapturedUnwrappedTruncation(t *testing.T) {
	for _, more := range []string{
		"unwrap=true", "skipped.operations=t", "transforms=u transforms.u.type=Unwrap transforms.u.drop.truncations=true",
	} {
		t.Run(more[:6], func(t *testing.T) {
			t.Parallel()
			p := newViewsPipeline(t, postgres, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1), (2)", more)
			p.run("CREATE MATERIALIZED VIEW total AS SELECT sum(id) FROM t")
			p.run("FLUSH")
			p.from.Exec(t, "TRUNCATE t; INSERT INTO t VALUES (4)")
			r := newStatusReader(p)
			for range 3 {
				p.run("FLUSH")
				r.isTold("SELECT * FROM total", "WARNING", "differs")
				r.isTold("SELECT sum(id) FROM t", "WARNING", "differs")
				p.snapshot(report.Snapshot{Table: "t", Truncate: true})
			}
			p.run("FLUSH")
			if more == "skipped.operations=t" { // the other remedy
				p.run("DROP MATERIALIZED VIEW total")
				_, err := p.admin.DeleteTopic(t.Context(), p.source["topic.prefix"]+".public.t")
				succeed(t, err)
				p.snapshot(report.Snapshot{Table: "t", Truncate: true})
				p.run("FLUSH")
				r.gets("SELECT sum(id) FROM t", "[4]")
				return
			}
			p.call("PUT", "/connectors/"+p.source["name"]+"/config", p.source)
			p.run("FLUSH")
			p.snapshot(report.Snapshot{Table: "t", Truncate: true})
			p.run("FLUSH")
			r.gets("SELECT * FROM total", "[4]")
			r.gets("SELECT sum(id) FROM t", "[4]")
		})
	}
}
