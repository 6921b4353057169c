//go:build integration

package connect

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// compare runs the command, and returns its exit code and "RESULT: DETAIL" for each table.
func (p viewsPipeline) compare(tables ...string) (code int, results map[string]string) {
	p.t.Helper()
	words := []string{"connect", "compare", p.source["name"], "--http", p.http, "--output", "json"}
	for _, table := range tables {
		words = append(words, p.space+"."+table)
	}
	ctx, cancel := context.WithTimeout(p.t.Context(), timeLimit)
	defer cancel()
	var complaints strings.Builder
	cmd := exec.CommandContext(ctx, p.binary, words...)
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	var all []report.Comparison
	if json.Unmarshal(out, &all) != nil {
		p.t.Fatalf("%v: %s%s", err, out, &complaints)
	}
	results = map[string]string{}
	for _, c := range all {
		results[strings.TrimPrefix(c.Table, p.space+".")] = c.Result + ": " + c.Detail
	}
	return cmd.ProcessState.ExitCode(), results
}

// compares requires an exit code, and that the result of each table matches "PREFIX" or "PREFIX*PART".
func (p viewsPipeline) compares(code int, want map[string]string) {
	p.t.Helper()
	var tables []string
	for table := range want {
		tables = append(tables, table)
	}
	got, results := p.compare(tables...)
	for table, pattern := range want {
		if prefix, part, _ := strings.Cut(pattern, "*"); !strings.HasPrefix(results[table], prefix) || !strings.Contains(results[table], part) {
			p.t.Fatalf("%s: got %q, want %q", table, results[table], pattern)
		}
	}
	if got != code {
		p.t.Fatalf("exit code %d, want %d: %q", got, code, results)
	}
}

// unlogged runs statements that capture never sees. PostgreSQL logs all, so there the connector's offset is moved past them.
func (p viewsPipeline) unlogged(sql string) {
	p.t.Helper()
	if !p.postgres {
		p.from.Exec(p.t, "SET sql_log_bin = 0;"+sql)
		return
	}
	name := p.source["name"]
	p.run("FLUSH")
	p.connect("stop", name)
	await(p.t, func() bool { return p.status(name).Connector.State == report.Stopped }, "the stop")
	p.from.Exec(p.t, sql)
	at := p.from.Rows(p.t, "SELECT pg_current_wal_flush_lsn() - '0/0', system_identifier FROM pg_control_system()")[0]
	skip := report.Offset{Partition: map[string]any{"where": "log"}, Offset: map[string]any{"at": at[0] + ".0.0", "note": at[1]}}
	if status, answer := p.call("PATCH", "/connectors/"+name+"/offsets", report.Offsets{Offsets: []report.Offset{skip}}); status/100 != 2 {
		p.t.Fatalf("%s", answer)
	}
	p.connect("resume", name)
}

func (w *world) spillFolder() string { return filepath.Join(w.files, "..", "data", "comparisons") }

// numberedRows inserts the rows 1 to n into a table (id, n).
func numberedRows(table string, n int) string {
	var rows []string
	for id := 1; id <= n; id++ {
		rows = append(rows, fmt.Sprintf("(%d, 0)", id))
	}
	return "INSERT INTO " + table + " (id, n) VALUES " + strings.Join(rows, ", ") + ";"
}

func (s system) keylessTable(name string) string {
	create := "CREATE TABLE " + name + " (id int, n int);"
	if s.postgres {
		create += "ALTER TABLE " + name + " REPLICA IDENTITY FULL;"
	}
	return create
}

// Goal: each kind of unlogged change is found, warns all readers across a kill, and ends with its remedy. Method: a table for each kind.
func TestComparedFindsUnloggedChanges(t *testing.T) {
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			setup := s.keylessTable("keyless") + numberedRows("keyless", 3) + numberedRows("keyless", 3)
			for _, name := range []string{"inserted", "updated", "deleted", "same"} {
				setup += "CREATE TABLE " + name + " (id int PRIMARY KEY, n int);" + numberedRows(name, 3)
			}
			p := newViewsPipeline(t, s, setup+"CREATE TABLE vacant (id int PRIMARY KEY)", "compare.interval.ms=0")
			if code, results := p.compare(); code != 0 || len(results) != 6 || results["keyless"] != "equal: 6 rows" {
				t.Fatalf("%d %q", code, results)
			}
			p.run("CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM deleted")
			p.create(t, p.sink.with("topics.regex=total"))
			p.unlogged(`INSERT INTO inserted VALUES (4, 0); UPDATE updated SET n = 1 WHERE id = 2; DELETE FROM deleted WHERE id = 3;
				INSERT INTO keyless VALUES (1, 0); DELETE FROM keyless WHERE id = 2`)
			p.compares(1, map[string]string{
				"inserted": "differs*1 missing, 0 surplus, 0 different", "updated": "differs*0 missing, 0 surplus, 1 different",
				"deleted": "differs*0 missing, 1 surplus, 0 different", "keyless": "differs*1 missing, 2 surplus", "same": "equal",
			})
			before := p.status(p.source["name"]).Comparisons
			await(t, func() bool { // the status shows a result a moment before it is stored
				offsets := string(p.connect("offsets", p.source["name"], "--output", "json"))
				return !slices.ContainsFunc(before, func(c report.Comparison) bool {
					return !strings.Contains(offsets, fmt.Sprint(c.Time.UnixMilli()))
				})
			}, "the stored results")
			p.node.Kill()
			succeed(t, os.MkdirAll(p.spillFolder(), 0o700))
			succeed(t, os.WriteFile(filepath.Join(p.spillFolder(), "of-a-killed-pass"), nil, 0o600))
			p.start()
			if left, _ := os.ReadDir(p.spillFolder()); len(left) > 0 {
				t.Errorf("the start has left %v", left)
			}
			p.run("FLUSH")
			if after := p.status(p.source["name"]).Comparisons; !slices.Equal(before, after) {
				t.Errorf("before the kill %v, after it %v", before, after)
			}
			if text := string(p.connect("describe", p.source["name"])); !strings.Contains(text, "1 different") {
				t.Error(text)
			}
			const says = "a comparison has found"
			p.awaitTrouble("deleted", says)
			newStatusReader(p).isTold("SELECT * FROM total", "WARNING", says)
			newStatusReader(p).isTold("SHOW QUERIES", says)
			if said := fmt.Sprint(p.status(p.sink["name"]).Warnings); !strings.Contains(said, says) {
				t.Errorf("the sink's warnings: %s", said)
			}
			p.checkTable("same")
			p.repair("inserted", says, report.Snapshot{})
			p.repair("deleted", says, report.Snapshot{Truncate: true})
			p.repair("updated", says, report.Snapshot{Dismiss: true})
			p.snapshot(report.Snapshot{Table: "keyless"})
			p.compares(1, map[string]string{"inserted": "equal", "deleted": "equal", "keyless": "equal", "updated": "differs*--dismiss"})
			p.awaitNoTrouble()
			p.unlogged("UPDATE updated SET n = 2 - id WHERE id <= 2") // one difference in place of the dismissed one
			p.compares(1, map[string]string{"updated": "differs*1 different"})
			p.awaitTrouble("updated", says)
			p.from.Exec(t, "UPDATE updated SET n = 5")
			p.compares(0, map[string]string{"updated": "equal"})
			p.awaitNoTrouble()
		})
	}
}

// write changes the rows of table t up to id 400, and rows beyond 1000, until stop is called.
func (p viewsPipeline) write() (stop func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	session, r := p.from.Session(p.t), rand.New(rand.NewPCG(1, 2))
	var writer sync.WaitGroup
	writer.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond) // so that capture keeps up on a busy machine
		defer tick.Stop()
		for ; ctx.Err() == nil; <-tick.C {
			id, other := 1+r.IntN(400), 1001+r.IntN(200)
			if _, err := session.Try(fmt.Sprintf(`UPDATE t SET n = n + 1 WHERE id = %d; DELETE FROM t WHERE id IN (%d, -%[2]d);
				INSERT INTO t (id, n) VALUES (%[2]d, 0); UPDATE t SET id = -id WHERE id = %d; DELETE FROM t WHERE id = %d`,
				id, other, other, 1001+r.IntN(200))); err != nil {
				p.t.Error(err)
				return
			}
		}
	})
	stop = func() { cancel(); writer.Wait() }
	p.t.Cleanup(stop)
	return stop
}

// Goal: writes cause no warning, and hide no difference, when a table takes several chunks. Method: periodic comparisons
// follow each other while a writer runs. The negative control is three unlogged changes, which nobody asks about.
func TestComparedUnderLoad(t *testing.T) {
	for _, s := range []system{postgres, mariadb, mysql} {
		t.Run(s.name, func(t *testing.T) {
			p := newViewsPipeline(t, s, "CREATE TABLE t (id int PRIMARY KEY, n int);"+numberedRows("t", 1000),
				"compare.interval.ms=1 compare.rows.per.second=20000 topic.creation.default.partitions=2")
			p.run("FLUSH")
			stop := p.write()
			var last report.Comparison
			next := func() string {
				await(t, func() bool {
					all := p.status(p.source["name"]).Comparisons
					return len(all) == 1 && all[0].Time.After(last.Time)
				}, "another comparison")
				last = p.status(p.source["name"]).Comparisons[0]
				return last.Result
			}
			for round := range 3 {
				if next() != "equal" {
					t.Fatalf("round %d: %v", round, last)
				}
				_, err := p.admin.CreatePartitions(t.Context(), 1, p.to.Name+"."+p.space+".t")
				succeed(t, err)
			}
			p.awaitNoTrouble()
			stop()
			p.unlogged("UPDATE t SET n = 1 WHERE id = 500; DELETE FROM t WHERE id = 600; INSERT INTO t VALUES (0, 0)")
			p.write()
			p.awaitTrouble("a comparison has found")
			p.compares(1, map[string]string{"t": "differs*1 missing, 1 surplus, 1 different"})
		})
	}
}

// Goal: ordinary histories are equal, and a table that cannot be compared says why, without a warning. Method: a connector for each
// kind of setting, over a table with a truncation, DDL, an unchanged large value and a delete.
func TestComparedWithoutFalseWarnings(t *testing.T) {
	const unwrap = "transforms=u transforms.u.type=io.debezium.transforms.ExtractNewRecordState "
	for _, c := range []struct{ name, more, want string }{
		{"large values", "reselect.unavailable.values=false topic.creation.default.partitions=3", "equal: 2 rows"},
		{"avro", "key.converter=avro value.converter=avro reselect.unavailable.values=false", "equal: 2 rows"},
		{"protobuf", `key.converter=protobuf value.converter=protobuf column.mask.with.3.chars=.*\.v`, "equal: 2 rows"},
		{"routed", `transforms=r transforms.r.type=RegexRouter transforms.r.regex=.*\.(\w+) transforms.r.replacement=$1`, "equal"},
		{"filter", "transforms=e transforms.e.type=Expr transforms.e.filter=value?.after?.id!=2", "cannot*drop"},
		{"varying", unwrap + "transforms.u.add.fields=op,lsn skipped.operations=t", "cannot*depend on"},
		{"skipped", "skipped.operations=d", "cannot*skipped.operations"},
		{"no snapshot", "snapshot.mode=no_data", "cannot*snapshot.mode"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := newViewsPipeline(t, postgres, `CREATE TABLE t (id int PRIMARY KEY, n int, gone int DEFAULT 7, v text DEFAULT repeat('x', 9000));
				ALTER TABLE t ALTER v SET STORAGE EXTERNAL;`+numberedRows("t", 9), c.more+" compare.interval.ms=1")
			p.run("FLUSH")
			for _, sql := range []string{
				"TRUNCATE t", numberedRows("t", 3), "UPDATE t SET n = 1 WHERE id = 1", "ALTER TABLE t DROP gone, ADD added int",
				"DELETE FROM t WHERE id = 3",
			} {
				p.from.Exec(t, sql)
				p.run("FLUSH")
			}
			p.compares(map[bool]int{true: 7}[strings.HasPrefix(c.want, "cannot")], map[string]string{"t": c.want})
			if said := fmt.Sprint(p.trouble(p.source)); strings.Contains(said, "comparison") {
				t.Error(said)
			}
		})
	}
}

// Goal: deleted records and other tables' records cause no warning, and hide no difference in the rows that remain. Method: one
// topic is trimmed, and two tables share another. The keys of the table labels are not sorted by their index.
func TestComparedTrimmedAndShared(t *testing.T) {
	p := newViewsPipeline(t, mariadb, `CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE share1 LIKE t; CREATE TABLE share2 LIKE t;
		INSERT INTO share1 VALUES (1, 1); INSERT INTO share2 VALUES (2, 2); CREATE TABLE labels (id enum('b', 'a') PRIMARY KEY);
		INSERT INTO labels VALUES ('a'), ('b');`+numberedRows("t", 3), `topic.creation.default.partitions=1 compare.rows.per.second=2 `+
		`transforms=r transforms.r.type=RegexRouter transforms.r.regex=(.*share)\d transforms.r.replacement=$1`)
	p.compares(0, map[string]string{"t": "equal: 3 rows", "share1": "equal", "share2": "equal", "labels": "equal: 2 rows"})
	var trim kadm.Offsets
	trim.AddOffset(p.to.Name+"."+p.space+".t", 0, 1, -1)
	_, err := p.admin.DeleteRecords(t.Context(), trim)
	succeed(t, err)
	p.from.Exec(t, "INSERT INTO share2 VALUES (1, 2)")
	p.compares(7, map[string]string{"t": "cannot*retention", "share1": "cannot*shares its topic", "share2": "equal"})
	p.awaitNoTrouble()
	p.unlogged("UPDATE t SET n = 1 WHERE id = 3; DELETE FROM share2 WHERE id = 2")
	p.compares(1, map[string]string{"t": "differs*1 different", "share2": "differs*1 surplus"})
}

// Goal: a transaction that is in the log and not visible causes no warning, and hides no difference in another table. Method: an XA
// transaction stays prepared until the comparison has looked for such transactions twice.
func TestComparedWhilePrepared(t *testing.T) {
	p := newViewsPipeline(t, mariadb, "CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE u LIKE t;"+numberedRows("t", 3), "")
	p.run("FLUSH")
	await(t, func() bool {
		_, offsets := p.call("GET", "/connectors/"+p.source["name"]+"/offsets", nil)
		return !strings.Contains(string(offsets), "view_at")
	}, "the end of the older transactions")
	p.from.Exec(t, "XA START 'open'; UPDATE t SET n = 1 WHERE id = 1; XA END 'open'; XA PREPARE 'open'")
	p.unlogged(numberedRows("u", 1))
	p.compares(1, map[string]string{"u": "differs*1 missing"})
	looks := func() (n int) {
		_, _ = fmt.Sscan(p.from.Rows(t, "SHOW GLOBAL STATUS LIKE 'Com_xa_recover'")[0][1], &n)
		return n
	}
	before := looks()
	p.call("POST", "/connectors/"+p.source["name"]+"/compare", report.Compare{Tables: []string{p.space + ".t"}})
	await(t, func() bool { return looks() >= before+2 }, "the comparison to wait")
	p.from.Exec(t, "XA COMMIT 'open'")
	var last report.Comparison
	await(t, func() bool {
		last = p.status(p.source["name"]).Comparisons[0]
		return !last.Pending
	}, "the result")
	if last.Result != "equal" {
		t.Error(last)
	}
}

// Goal: only a table whose index yields the order of its key is read in chunks. Method: the statements in the server's log.
func TestComparedInChunksOnlyByIndex(t *testing.T) {
	chunked := map[string]bool{
		"PRIMARY KEY (b, a)": true, "PRIMARY KEY (a DESC, b DESC)": true, "UNIQUE (a, b)": true,
		"PRIMARY KEY (a, b(3))": false, "PRIMARY KEY (a, b DESC)": false, "UNIQUE (b, a)": false,
	}
	keys, setup := slices.Sorted(maps.Keys(chunked)), ""
	for i, key := range keys {
		setup += fmt.Sprintf("CREATE TABLE t%d (a int NOT NULL, b varchar(9) NOT NULL, %s); INSERT INTO t%[1]d VALUES (1, 'x');", i, key)
	}
	for _, s := range []system{mariadb, mysql} {
		t.Run(s.name, func(t *testing.T) {
			p := newViewsPipeline(t, s, setup, "")
			p.run("FLUSH")
			p.from.Exec(t, "SET GLOBAL log_output = 'TABLE'; SET GLOBAL general_log = 1")
			defer p.from.Exec(t, "SET GLOBAL general_log = 0; TRUNCATE mysql.general_log") // the server is shared
			if code, results := p.compare(); code != 0 {
				t.Fatal(results)
			}
			for i, key := range keys {
				sorted := p.from.Rows(t, fmt.Sprintf("SELECT 1 FROM mysql.general_log WHERE argument LIKE 'SELECT `a`%%`t%d` ORDER BY%%'", i))
				if len(sorted) > 0 != chunked[key] {
					t.Errorf("%s: %d sorted chunks", key, len(sorted))
				}
			}
		})
	}
}

// Goal: with a synchronous standby, a commit that waits for it causes no warning, and other tables' writers and a large table's pass hide
// no difference. Method: the standby is missing, and a pass would take an hour.
func TestComparedBesideOthers(t *testing.T) {
	p := newViewsPipeline(t, postgres, `CREATE TABLE t (id int PRIMARY KEY, n int) PARTITION BY LIST (id);
		CREATE TABLE leaf PARTITION OF t DEFAULT; CREATE TABLE u (id int PRIMARY KEY, n int);
		CREATE TABLE large (id int PRIMARY KEY, n int) WITH (autovacuum_enabled = off);
		INSERT INTO large SELECT generate_series(1, 36000), 0; UPDATE pg_class SET reltuples = 1e6 WHERE relname = 'large';`+
		numberedRows("t", 3)+numberedRows("u", 3), "compare.rows.per.second=10")
	p.unlogged("UPDATE u SET n = 1 WHERE id = 1")
	p.run("FLUSH")
	configure := func(changes ...string) {
		for _, change := range changes {
			p.from.Exec(t, "ALTER SYSTEM "+change)
		}
		p.from.Exec(t, "SELECT pg_reload_conf()")
	}
	configure("SET synchronous_commit = local", "SET synchronous_standby_names = missing")
	defer configure("RESET synchronous_commit", "RESET synchronous_standby_names") // the server is shared
	request := func(table string) {
		p.call("POST", "/connectors/"+p.source["name"]+"/compare", report.Compare{Tables: []string{p.space + "." + table}})
	}
	backends := func(where string) [][]string {
		return p.from.Rows(t, "SELECT query_start FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND "+where)
	}
	request("large")
	await(t, func() bool { return len(backends(`query LIKE '%"large"%LIMIT 10'`)) > 0 }, "the large table's pass")
	session := p.from.Session(t)
	var writer sync.WaitGroup
	writing, stop := context.WithCancel(t.Context())
	writer.Go(func() {
		for err := error(nil); err == nil && writing.Err() == nil; { // until the server has reloaded its settings
			_, err = session.Try("SET synchronous_commit = on; UPDATE leaf SET n = n + 1 WHERE id = 1")
		}
	})
	release := sync.OnceFunc(func() {
		stop()
		configure("RESET synchronous_standby_names")
		writer.Wait()
	})
	defer release()
	await(t, func() bool { return len(backends("wait_event = 'SyncRep'")) > 0 }, "the commit to wait")
	p.compares(1, map[string]string{"u": "differs*1 different"})

	looks := map[string]bool{}
	since := p.from.Rows(t, "SELECT now()")[0][0]
	request("t")
	await(t, func() bool {
		for _, row := range backends("query LIKE '%FROM pg_locks%' AND query_start > '" + since + "'") {
			looks[row[0]] = true
		}
		return len(looks) >= 2
	}, "the comparison to wait")
	release()
	p.compares(0, map[string]string{"t": "equal"})
}
