//go:build integration

package connect

import (
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

const (
	saveDatabase    = "rm -rf saved && cp -a data saved"
	restoreDatabase = "rm -rf data && mv saved data"
)

// crashDatabase runs a shell command in the server's folder before it starts again.
func (p viewsPipeline) crashDatabase(command string) {
	if !p.postgres {
		p.from.Exec(p.t, "FLUSH ENGINE LOGS")
	}
	p.from.Stop()
	p.from.Run(p.t, "sh", "-c", command)
	p.from.Again(p.t)
}

// whileStopped stops the source, which has caught up before and afterwards.
func (p viewsPipeline) whileStopped(do func()) {
	p.run("FLUSH")
	p.stopAt(p.source["name"], "log")
	do()
	p.connect("resume", p.source["name"])
	p.run("FLUSH")
}

// overtake takes the log of a restored database past the offset.
func (p viewsPipeline) overtake() {
	p.from.Exec(p.t, "CREATE TABLE other (id int, n int);"+strings.Repeat(numberedRows("other", 2000), 10))
}

// skipLogged moves the offset past one transaction, as a first snapshot does.
func (p viewsPipeline) skipLogged(sql string) {
	if p.postgres {
		p.unlogged(sql)
		return
	}
	p.whileStopped(func() {
		_, note := p.stopAt(p.source["name"], "log")
		kind, _, _ := strings.Cut(note, " ")
		gtid := p.from.Rows(p.t, sql+"; SELECT @@gtid_binlog_pos")[0][0]
		sequence := gtid[strings.LastIndex(gtid, "-")+1:]
		p.setOffset(p.source["name"], offsetOf("log", sequence+".0.0", kind+" "+gtid), "")
	})
}

func (p viewsPipeline) forgetLastRead() {
	p.setOffset(p.source["name"], report.Offsets{Offsets: []report.Offset{{Partition: map[string]any{"where": "table//%2F~last-read"}}}}, "")
}

const twoTables = `CREATE TABLE t (id int PRIMARY KEY, n int); CREATE TABLE u (id int PRIMARY KEY, n int);
	INSERT INTO t VALUES (1, 0); INSERT INTO u VALUES (1, 0);`

// Goal: a database that went back is noticed at once, even if its log contradicts nothing. Method: it loses a row that only a snapshot
// has read, and one whose transaction is not stored.
func TestComparedAfterRewind(t *testing.T) {
	const says = "a comparison has found"
	for _, s := range onBoth {
		t.Run(s.name+"/snapshot", func(t *testing.T) {
			p := newViewsPipeline(t, s, twoTables, `table.include.list=.*\.[tu]`)
			p.whileStopped(func() { p.crashDatabase(saveDatabase) })
			p.skipLogged("INSERT INTO t VALUES (2, 0)")
			p.snapshot(report.Snapshot{Table: "t"})
			p.whileStopped(func() {
				p.crashDatabase(restoreDatabase)
				p.overtake()
			})
			p.checkTable("u")
			p.repair("t", says, report.Snapshot{})
		})
		t.Run(s.name+"/offset", func(t *testing.T) {
			p := newViewsPipeline(t, s, twoTables, `table.include.list=.*\.[tu]`)
			p.whileStopped(func() { p.crashDatabase(saveDatabase) })
			p.from.Exec(t, "INSERT INTO t VALUES (2, 0)")
			p.whileStopped(func() {
				p.crashDatabase(restoreDatabase)
				p.overtake()
				p.forgetLastRead()
			})
			p.checkTable("u")
			p.repair("t", says, report.Snapshot{})
			p.awaitNoTrouble()
		})
	}
}

// Goal: restarts with proof cost no comparison, and the warning of one without lasts exactly until its comparison. Method: the node and
// the database crash. Then the proof is deleted, and the node is killed during a slow comparison.
func TestComparedAfterRestart(t *testing.T) {
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			p := newViewsPipeline(t, s, "CREATE TABLE t (id int PRIMARY KEY, n int);"+numberedRows("t", 500), "compare.rows.per.second=1")
			name := p.source["name"]
			p.run("FLUSH")
			p.node.Kill()
			p.start()
			p.from.Exec(t, "UPDATE t SET n = 1 WHERE id = 1")
			updated := time.Now().Unix()
			await(t, func() bool { return time.Now().Unix() > updated }, "the next second, which is the unit of MariaDB's log")
			p.whileStopped(func() { p.crashDatabase("true") })
			p.checkTable("t")

			p.stopAt(name, "log")
			p.forgetLastRead()
			p.connect("resume", name)
			p.awaitTrouble("not yet verified")
			p.from.Exec(t, "UPDATE t SET n = 2 WHERE id = 1")
			p.awaitEqual("SELECT * FROM t", "SELECT * FROM t")
			p.node.Kill()
			p.start()
			p.awaitTrouble("not yet verified")
			p.run("FLUSH")
			newStatusReader(p).isTold("SELECT count(*) FROM t", "WARNING", "not yet verified")
			p.replace(p.source)
			await(t, func() bool {
				all := p.status(name).Comparisons
				return len(all) == 1 && all[0].Result == "equal"
			}, "the comparison")
			p.awaitNoTrouble()
		})
	}
}
