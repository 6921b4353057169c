//go:build integration

package connect

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/tests/servers"
)

var (
	copySeed  = flag.Uint64("seed", 1, "of TestRandomCopy")
	copySteps = flag.Int("steps", 300, "how many changes TestRandomCopy makes")
)

// workload makes random changes. Those that a constraint refuses are part of it.
type workload struct {
	*rand.Rand
	system

	session        *servers.Session
	types          []typed
	added          int // columns of the table grown
	tried, refused int
	keyless        bool // the table rekeyed
}

var copiedTables = []string{"parents", "children", "parts", "docs", "kinds", "heap", "a, b, c FROM rekeyed"}

func (l *workload) schema() string {
	var columns []string
	for i, k := range l.types {
		columns = append(columns, fmt.Sprintf("c%d %s", i, k.name))
	}
	common := `CREATE TABLE parents (id int PRIMARY KEY, code int UNIQUE, n int CHECK (n >= 0));
		CREATE TABLE children (id int PRIMARY KEY, parent int NOT NULL, n int, FOREIGN KEY (parent) REFERENCES parents (id));
		CREATE TABLE kinds (id int PRIMARY KEY, ` + strings.Join(columns, ", ") + `);
		CREATE TABLE heap (a int, b varchar(9));`
	if !l.postgres {
		return common + `CREATE TABLE docs (id int PRIMARY KEY, n int, body longtext);
			CREATE TABLE parts (id int PRIMARY KEY, n int) PARTITION BY RANGE (id) (PARTITION low VALUES LESS THAN (10),
				PARTITION high VALUES LESS THAN MAXVALUE)`
	}
	return `CREATE TYPE mood AS ENUM ('ok', 'so, so'); CREATE TYPE pair AS (a int, b text); CREATE DOMAIN price AS numeric(9,3);` + common +
		`ALTER TABLE heap REPLICA IDENTITY FULL; CREATE TABLE docs (id int PRIMARY KEY, n int, body text, vector float8[]);
		CREATE TABLE parts (id int PRIMARY KEY, n int) PARTITION BY RANGE (id);
		CREATE TABLE low PARTITION OF parts FOR VALUES FROM (0) TO (10); CREATE TABLE high PARTITION OF parts FOR VALUES FROM (10) TO (100)`
}

// filled writes $1, $2 and $3 as random numbers below 30.
func (l *workload) filled(sql string) string {
	return strings.NewReplacer("$1", fmt.Sprint(l.IntN(30)), "$2", fmt.Sprint(l.IntN(30)), "$3", fmt.Sprint(l.IntN(30))).Replace(sql)
}

func (l *workload) kindsRow(id int, pick func(values []string) string) string {
	values := []string{fmt.Sprint(id)}
	for _, k := range l.types {
		values = append(values, pick(append([]string{"NULL"}, k.values...)))
	}
	return fmt.Sprintf("DELETE FROM kinds WHERE id = %d; INSERT INTO kinds VALUES (%s)", id, strings.Join(values, ", "))
}

// everyValue writes each value of each type once, into rows from an id on.
func (l *workload) everyValue(t *testing.T, from int) {
	t.Helper()
	for i := range 10 {
		l.session.Rows(t, l.kindsRow(from+i, func(values []string) string { return values[i%len(values)] }))
	}
}

var changesOfRows = []string{
	"INSERT INTO parents VALUES ($1, $2, 0); INSERT INTO children VALUES ($3, $1, 0)",
	"INSERT INTO parents VALUES ($1, NULL, 0)",
	"INSERT INTO children VALUES ($1, $2, 0)",
	"UPDATE children SET parent = $2, n = n + 1 WHERE id = $1",
	"DELETE FROM children WHERE parent = $1; DELETE FROM parents WHERE id = $1",
	"UPDATE parents SET code = NULL WHERE code = $2; UPDATE parents SET code = $2 WHERE id = $1",
	"UPDATE parents SET n = n + 1 WHERE id % 3 = $1 % 3",
	"UPDATE children SET id = $2 WHERE id = $1",
	"INSERT INTO parts VALUES ($1, $2)", "UPDATE parts SET id = $2 WHERE id = $1", "DELETE FROM parts WHERE id = $1",
	"INSERT INTO heap VALUES ($1 % 4, 'x'), ($1 % 4, 'x')", "UPDATE heap SET b = 'v$2' WHERE a = $1 % 4", "DELETE FROM heap WHERE b = 'v$1'",
	"UPDATE docs SET n = n + 1 WHERE id = $1 % 8", "INSERT INTO grown (id, n) VALUES ($1, $2)", "DELETE FROM grown WHERE id = $1",
	"INSERT INTO rekeyed VALUES ($1 % 9, $2, 'v$3')", "INSERT INTO rekeyed VALUES ($1, $2 % 9, 'v$3')",
	"UPDATE rekeyed SET b = $2 WHERE a % 5 = $1 % 5", "UPDATE rekeyed SET c = 'v$2' WHERE b % 5 = $1 % 5",
	"DELETE FROM rekeyed WHERE a % 4 = $1 % 4",
}

// rekey gives the table rekeyed another key or none, unless its rows do not fit that.
func (l *workload) rekey() {
	key := []string{"a", "b", "c", "a, b", "b, c", "a, b, c", ""}[l.IntN(7)]
	sql, identity := l.dropKey("rekeyed")+",", "FULL"
	if l.keyless {
		sql = "ALTER TABLE rekeyed"
	}
	if key != "" {
		sql, identity = sql+" ADD PRIMARY KEY ("+key+"),", "DEFAULT"
	}
	if l.postgres {
		sql += " REPLICA IDENTITY " + identity
	}
	if _, err := l.session.Try(strings.TrimSuffix(sql, ",")); err == nil {
		l.keyless = key == ""
	}
}

// step is one transaction, or one statement of DDL that changes no row.
func (l *workload) step() {
	var sql string
	switch n := l.IntN(100); {
	case n < 2:
		l.added++
		l.try(fmt.Sprintf("ALTER TABLE grown ADD COLUMN a%d int", l.added))
		sql = fmt.Sprintf("DELETE FROM grown WHERE id = 100; INSERT INTO grown (id, a%d) VALUES (100, 1)", l.added)
	case n < 3:
		l.try([]string{"TRUNCATE heap", "TRUNCATE parts", "TRUNCATE children", "CREATE INDEX by_n ON children (n)"}[l.IntN(4)])
		return
	case n < 5 && l.postgres:
		sql = l.filled("DELETE FROM docs WHERE id = $1 % 2; INSERT INTO docs SELECT $1 % 2, 0, " + fmt.Sprintf(longText, 40_000) +
			", ARRAY(SELECT sin(g) FROM generate_series(1, 1000) g)")
	case n < 5:
		sql = l.filled("REPLACE INTO docs VALUES ($1 % 2, 0, repeat('é$2', 300000))")
	case n < 15:
		sql = l.kindsRow(l.IntN(20), func(values []string) string { return values[l.IntN(len(values))] })
	case n < 18:
		l.rekey()
		return
	default:
		sql = l.filled(changesOfRows[l.IntN(len(changesOfRows))])
	}
	l.try("BEGIN; " + sql + "; COMMIT")
}

func (l *workload) try(sql string) {
	l.tried++
	if _, err := l.session.Try(sql); err != nil {
		l.refused++
		_, _ = l.session.Try("ROLLBACK") // there may be no transaction
	}
}

// unlogged makes some changes that have no rows in the log.
func (l *workload) unlogged(t *testing.T) {
	t.Helper()
	all := []string{"ALTER TABLE docs ADD flag int NOT NULL DEFAULT 1", "ALTER TABLE parts TRUNCATE PARTITION low",
		"CREATE TABLE other LIKE heap; INSERT INTO other VALUES (9, 'z'); RENAME TABLE heap TO gone, other TO heap; DROP TABLE gone"}
	if l.postgres {
		all = []string{all[0], "TRUNCATE low", "ALTER TABLE parents ALTER n TYPE int USING n * 2", `CREATE TABLE far (LIKE parts INCLUDING ALL);
			INSERT INTO far VALUES (101, 1); ALTER TABLE parts ATTACH PARTITION far FOR VALUES FROM (100) TO (200)`}
	}
	for _, i := range l.Perm(len(all))[:2] {
		l.session.Rows(t, all[i])
	}
}

// Goal: at rest the copy equals the source; after a change that has no rows in the log, it does or the status names the table.
// Method: random DML and DDL on tables with constraints, partitions, changing keys, large rows and all types, through each converter,
// while the node is killed. Before the unlogged changes the status has to be clean; after them each table that it names is read again.
func TestRandomCopy(t *testing.T) {
	for _, s := range []system{postgres, newestPostgres, mariadb, mysql} {
		t.Run(s.name, func(t *testing.T) { randomCopy(t, s) })
	}
}

func randomCopy(t *testing.T, s system) {
	from, w := s.database(t), newWorld(t)
	l := &workload{Rand: rand.New(rand.NewPCG(*copySeed, 0)), system: s, session: from.Session(t), types: typesOf(s)}
	l.session.Rows(t, l.schema()+"; CREATE TABLE grown (id int PRIMARY KEY, n int); INSERT INTO grown VALUES (100, 1)")
	l.session.Rows(t, "CREATE TABLE rekeyed (a int PRIMARY KEY, b int NOT NULL, c varchar(9) NOT NULL)")
	if !s.postgres {
		l.session.Rows(t, "SET sql_mode = 'STRICT_ALL_TABLES'") // with zero dates
	}
	l.everyValue(t, 100)
	for range 100 {
		l.step()
	}
	var pipelines []*pipeline
	for _, converter := range []string{"json", "avro", "protobuf"} {
		p := w.newPipeline(t, s, from)
		if p.to.Exec(t, l.schema()); s.postgres {
			p.to.Exec(t, "CREATE TABLE rest PARTITION OF parts DEFAULT")
		}
		p.source, p.sink = p.source.with("key.converter="+converter+" value.converter="+converter), p.sink.with(truncates)
		p.begin()
		pipelines = append(pipelines, p)
	}
	work := func(steps int) {
		for i := range steps {
			if l.step(); i%60 == 59 {
				w.killAtWork(t, pipelines, time.Duration(l.IntN(400))*time.Millisecond, l.step)
			}
		}
	}
	work(*copySteps)
	l.everyValue(t, 200)
	for _, p := range pipelines {
		p.awaitEqual(append(slices.Clone(copiedTables), "id, n FROM grown", fmt.Sprintf("id, %s FROM grown", l.lastColumn()))...)
		p.awaitNoTrouble()
	}
	l.unlogged(t)
	work(*copySteps / 4)
	for _, p := range pipelines {
		p.repair(copiedTables)
	}
	t.Logf("seed %d: %d of %d transactions were refused", *copySeed, l.refused, l.tried)
}

// killAtWork kills the node some time after all tasks have moved records. Those that never do would be paused as a crash loop.
func (w *world) killAtWork(t *testing.T, pipelines []*pipeline, after time.Duration, load func()) {
	t.Helper()
	idle := func(c settings) bool {
		tasks := w.status(c["name"]).Tasks
		return len(tasks) == 0 || tasks[0].Records == 0
	}
	var said lazy
	await(t, func() bool {
		i := slices.IndexFunc(pipelines, func(p *pipeline) bool { return idle(p.source) || idle(p.sink) })
		if i >= 0 {
			said.text = strings.Join(w.trouble(pipelines[i].source, pipelines[i].sink), "\n")
		}
		return i < 0
	}, "all tasks to work: %v", &said)
	for range 20 {
		load()
		<-time.After(after / 20) // the pace of the load
	}
	w.node.Kill()
	w.start()
}

func (l *workload) lastColumn() string {
	if l.added == 0 {
		return "n"
	}
	return fmt.Sprint("a", l.added)
}

// repair waits until each table is equal or named, and has those that are named read again.
func (p *pipeline) repair(tables []string) {
	p.t.Helper()
	for _, table := range tables {
		var why lazy
		remedy := fmt.Sprintf("connect snapshot %s %s.%s ", p.source["name"], p.space, table)
		await(p.t, func() bool {
			if strings.Contains(strings.Join(p.trouble(p.source), "\n"), remedy) {
				p.snapshot(report.Snapshot{Table: table})
				return true
			}
			why.text = p.differs(table)
			return why.text == ""
		}, "%s to be equal or named: %v", table, &why)
	}
	p.awaitEqual(tables...)
}
