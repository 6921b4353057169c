package sql_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func (d *database) reader(c connect.Config, from map[string]connect.Position) *connecttest.Reading {
	d.t.Helper()
	c["poll.interval.ms"] = "5"
	return connecttest.Read(d.t, source, d.task(source, c), from)
}

func ids(records []connect.Record) (all []int) {
	for _, r := range records {
		id, _ := r.Value.Field("id")
		var n int
		_, _ = fmt.Sscan(fmt.Sprint(id.Tree), &n)
		all = append(all, n)
	}
	return all
}

func comes(t *testing.T, r *connecttest.Reading, want ...int) {
	t.Helper()
	if got := ids(r.Next(len(want))); !slices.Equal(got, want) {
		t.Errorf("rows %v have come, want %v", got, want)
	}
}

func asJSON(v data.Value) string { return string(data.AppendJSON(nil, v)) }

// Goal: a table is read by its primary key, in pages, with new columns, and on from a source offset.
// Method: pages of two rows; numbers that a float cannot tell apart.
func TestSourceFollowsAGrowingColumn(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query(`CREATE TABLE "my t" (id BIGINT PRIMARY KEY); INSERT INTO "my t" VALUES (-1), (0), (3), (4), (9007199254740992)`)
		c := connect.Config{"table.whitelist": "my t", "topic.prefix": "db.", "batch.max.rows": "2"}
		r := d.reader(c, nil)
		comes(t, r, -1, 0, 3)
		r = d.reader(c, r.Positions)
		comes(t, r, 4, 9007199254740992)
		d.query(`ALTER TABLE "my t" ADD COLUMN v TEXT; INSERT INTO "my t" VALUES (9007199254740993, 'x')`)
		got := r.Next(1)[0]
		says(t, got.Topic+asJSON(got.Key)+asJSON(got.Value), `db.my_t{"id":9007199254740993}{"id":9007199254740993,"v":"x"}`)

		d.query(`ALTER TABLE "my t" ADD COLUMN other INT`)
		c["incrementing.column.name"] = "other"
		s := source.Source(d.task(source, c))
		defer func() { _ = s.Close() }()
		if err := s.Open(t.Context(), connect.Resume{Positions: r.Positions}); !errors.Is(err, connect.ErrFatal) {
			t.Errorf("the position of another column is taken: %v", err)
		}
	})
}

// Goal: rows with the same timestamp are not lost at the end of a page or of a task attempt, and young ones wait.
// Method: five rows of one second, pages of two, a task attempt that ends among them; a row within the delay, and one that is
// changed.
func TestSourceFollowsTimestamps(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query(`CREATE TABLE t (id INT PRIMARY KEY, made TIMESTAMP NULL, changed TIMESTAMP NULL);
			INSERT INTO t (id, made) VALUES (9, '2020-01-01 00:00:00'), (8, CURRENT_TIMESTAMP)`)
		for id := range 5 {
			d.query(fmt.Sprintf("INSERT INTO t (id, made) VALUES (%d, '2020-01-01%s00:00:01')", id, []string{" ", "T"}[id%2]))
		}
		c := connect.Config{"table.whitelist": "t", "timestamp.column.name": "changed,made", "batch.max.rows": "2",
			"timestamp.delay.interval.ms": "1h"}
		r := d.reader(c, nil)
		r.Next(3)
		if got := ids(d.reader(c, r.Positions).Next(5)); !slices.Equal(slices.Sorted(slices.Values(got)), []int{0, 1, 2, 3, 4}) {
			t.Errorf("behind the position come %v", got)
		}
		c["mode"] = "timestamp+incrementing"
		r = d.reader(c, nil)
		comes(t, r, 9, 0, 1)
		r = d.reader(c, r.Positions)
		comes(t, r, 2, 3, 4)
		d.query("UPDATE t SET changed = '2021-01-01 00:00:00' WHERE id = 1")
		comes(t, r, 1)
		c["timestamp.delay.interval.ms"] = "0"
		comes(t, d.reader(c, r.Positions), 8)
	})
}

// Goal: with a delay, a lower number that is committed late is not skipped.
// Method: the clock of the task is the test's; row 1 comes after the source has seen row 2.
func TestSourceWaitsForLateNumbers(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (2)")
		task, now := d.task(source, connect.Config{"table.whitelist": "t", "incrementing.delay.interval.ms": "10"}), time.Now()
		task.Now = func() time.Time { return now }
		r := connecttest.Read(t, source, task, nil)
		if got, err := r.Read(t.Context()); len(got) > 0 || err != nil {
			t.Fatal(got, err)
		}
		d.query("INSERT INTO t VALUES (1), (3)")
		now = now.Add(time.Second)
		if got, err := r.Read(t.Context()); !slices.Equal(ids(got), []int{1, 2}) {
			t.Fatal(ids(got), err)
		}
	})
}

// Goal: queries, patterns of tables and the mode bulk bring what they name, a megabyte at a time.
// Method: one source of each; a table that comes later; rows of 400 kB.
func TestSourceReadsQueriesPatternsAndBulk(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE a1 (id INT PRIMARY KEY); CREATE TABLE a2 (v INT); INSERT INTO a1 VALUES (1), (2), (3)")
		r := d.reader(connect.Config{"query": "SELECT id * 10 AS id FROM a1 WHERE id <> 2 -- why?", "topic.prefix": "q",
			"incrementing.column.name": "id", "batch.max.rows": "1"}, nil)
		comes(t, r, 10, 30)

		r = d.reader(connect.Config{"table.include.list": `a\d`, "table.exclude.list": ".*2", "table.poll.interval.ms": "20"}, nil)
		comes(t, r, 1, 2, 3)
		d.query("CREATE TABLE a3 (id INT PRIMARY KEY); INSERT INTO a3 VALUES (7)")
		comes(t, r, 7)
		says(t, source.Check(t.Context(), d.task(source, connect.Config{"table.whitelist": "a2"})), "table.whitelist: a2 has no whole number")
		says(t, source.Check(t.Context(), d.task(source, connect.Config{"table.whitelist": "absent"})), "no such table")

		d.query("CREATE TABLE big (id INT, v " + d.pick("TEXT", "LONGTEXT", "TEXT") + "); INSERT INTO big SELECT 1, " +
			d.pick("repeat('x', 400000)", "repeat('x', 400000)", "hex(zeroblob(200000))") + " FROM a1 a, a1 b")
		r = d.reader(connect.Config{"table.whitelist": "big", "mode": "bulk"}, nil)
		if got, err := r.Read(t.Context()); len(got) != 3 {
			t.Errorf("%d rows at once: %v", len(got), err)
		}
		r.Next(9) // into the second round, which Close cuts short
	})
}

// Goal: every type keeps its value from each database into each other one, and a value without a place in a topic costs its row.
// Method: a source's records go to a sink that makes the table, which a source reads again; both are compared as JSON.
func TestTypesSurviveTheWay(t *testing.T) {
	onEach(t, func(t *testing.T, from *database) {
		from.query(`CREATE TABLE t (id INT PRIMARY KEY, small SMALLINT, big BIGINT, f ` + from.pick("REAL", "FLOAT", "REAL") +
			`, d DOUBLE PRECISION, word TEXT, raw ` + from.pick("BYTEA", "BLOB", "BLOB") + `, day DATE, clock TIME(6), at ` +
			from.pick("TIMESTAMP", "DATETIME(6)", "DATETIME") + `, money ` + from.pick("NUMERIC(30,2)", "DECIMAL(30,2)", "TEXT") + `);
			INSERT INTO t VALUES (1, -32768, -9223372036854775807, 1234567.5, 0.1234567890123456, 'ü''😀', ` +
			from.pick(`'\x00ff'`, "x'00ff'", "x'00ff'") + `, '1969-12-31', '23:59:59.000001', '1960-01-02 03:04:05.678901',
			'1234567890123456789012345.60'); INSERT INTO t (id, word, raw) VALUES (2, '', ` + from.pick("''", "''", "x''") + ")")
		const want = `{"id":1,"small":-32768,"big":-9223372036854775807,"f":1234567.5,"d":0.1234567890123456,"word":"ü'😀","raw":"AP8=",` +
			`"day":"1969-12-31","clock":"23:59:59.000001","at":"1960-01-02T03:04:05.678901","money":1234567890123456789012345.60}` +
			`{"id":2,"small":null,"big":null,"f":null,"d":null,"word":"","raw":"","day":null,"clock":null,"at":null,"money":null}`
		read := func(d *database) []connect.Record {
			records := d.reader(connect.Config{"table.whitelist": "t"}, nil).Next(2)
			text := strings.NewReplacer(`"1234`, "1234", `.60"`, ".60").Replace(asJSON(records[0].Value) + asJSON(records[1].Value))
			if text != want {
				t.Errorf("in %s:\n got %s\nwant %s", d.kind, text, want)
			}
			return records
		}
		records := read(from)
		for _, kind := range []string{"postgres", "mariadb", "sqlite"} {
			t.Run(kind, func(t *testing.T) {
				to := newDatabase(t, kind)
				if err := to.writer("", nil).try(records...); err != nil {
					t.Fatal(err)
				}
				read(to)
			})
		}
		if from.kind != "mariadb" {
			from.query("INSERT INTO t (id, day) VALUES (3, 'infinity'), (4, NULL)")
			got := from.reader(connect.Config{"table.whitelist": "t"}, nil).Next(4)
			if says(t, got[2].Bad, `"day"`); got[3].Bad != nil {
				t.Error(got[3].Bad)
			}
		}
	})
}

// Goal: a source changes nothing, and a query that takes for ever ends.
// Method: a query that would write; one that outlasts query.timeout.ms.
func TestSourceIsConfined(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		failure := func(query, timeout string) error {
			s := source.Source(d.task(source, connect.Config{"query": query, "mode": "bulk", "topic.prefix": "q", "query.timeout.ms": timeout}))
			defer func() { _ = s.Close() }()
			err := s.Open(t.Context(), connect.Resume{})
			if err == nil {
				_, err = s.Read(t.Context())
			}
			return err
		}
		d.query(d.pick("CREATE SEQUENCE s", "CREATE SEQUENCE s", "CREATE TABLE s (n)"))
		err := failure(d.pick("SELECT nextval('s')", "SELECT nextval(s)", "SELECT 1); DELETE FROM s; SELECT * FROM (SELECT 1"), "")
		says(t, err, d.pick("read-only", "READ ONLY", "readonly"))
		err = failure(d.pick("SELECT pg_sleep(600)", "SELECT sleep(600)",
			"WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n"), "300")
		if !strings.Contains(fmt.Sprint(err), "connect to") { // on a busy machine
			says(t, err, "query.timeout.ms")
		}
	})
}

// Goal: a table that was away continues where it was, so its source offset does not go back.
// Method: it has another name while tables are looked for, by the test's clock.
func TestSourceRemembersATableThatWasAway(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "sqlite")
	d.query("CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1), (2)")
	task, now := d.task(source, connect.Config{"table.include.list": "t"}), time.Now()
	task.Now = func() time.Time { return now }
	r := connecttest.Read(t, source, task, nil)
	comes(t, r, 1, 2)
	d.query("ALTER TABLE t RENAME TO away")
	now = now.Add(time.Hour)
	if got, err := r.Read(t.Context()); len(got) > 0 || err != nil {
		t.Fatal(got, err)
	}
	d.query("ALTER TABLE away RENAME TO t; INSERT INTO t VALUES (3)")
	now = now.Add(time.Hour)
	comes(t, r, 3)
}

// Goal: rows that appear before the source offset cause a warning that lasts until its remedy, and deleted rows cause none.
// Method: the table loses its last rows, as by a restore, and uses their values again. The task restarts in between.
func TestSourceWarnsOfSkippedRows(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (id INT PRIMARY KEY, made TIMESTAMP NULL)")
		insert := func(ids ...int) {
			for _, id := range ids {
				d.query(fmt.Sprintf("INSERT INTO t VALUES (%d, '2020-01-01 00:00:0%[1]d')", id))
			}
		}
		for _, c := range []connect.Config{
			{}, {"timestamp.column.name": "made"}, {"timestamp.column.name": "made", "mode": "timestamp+incrementing"},
		} {
			c["table.whitelist"] = "t"
			task, now := d.task(source, c), time.Now()
			task.Now = func() time.Time { return now }
			r := connecttest.Read(t, source, task, nil)
			warnings := func() []string { return r.Source.(connect.Warner).Warnings() }
			for id := 1; id <= 4; id++ { // an outbox
				d.query("DELETE FROM t")
				insert(id)
				now = now.Add(time.Minute)
				comes(t, r, id)
			}
			d.query("DELETE FROM t")
			insert(1)
			if warnings() != nil {
				t.Fatal(warnings())
			}
			r = connecttest.Read(t, source, task, r.Positions)
			got, err := r.Read(t.Context())
			if len(got) != 1 || err != nil {
				t.Fatal(got, err)
			}
			insert(2, 3, 4, 5)
			r = connecttest.Read(t, source, task, map[string]connect.Position{"t": got[0].Position})
			comes(t, r, 5)
			says(t, r.Positions["t"].Note, `,"~skipped":"`) // a stored format
			r = connecttest.Read(t, source, task, r.Positions)
			says(t, warnings(), "t has new rows that are not read")
			r = connecttest.Read(t, source, task, nil)
			if comes(t, r, 1, 2, 3, 4, 5); warnings() != nil {
				t.Fatal(warnings())
			}
		}
	})
}

// Goal: a stored vacancy keeps its meaning, but not for a query or beside a cursor that a user has moved. Method: notes, and a full table.
func TestSourceResumesVacancy(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1), (2), (3)")
		warnings := func(c connect.Config, where string, id int) int {
			note := fmt.Sprintf(`{"id":"%d","~vacancy":"[[\"1\"],[\"2\"],[\"2\"]]"}`, id)
			r := d.reader(c, map[string]connect.Position{where: {Where: where, Note: note}})
			comes(t, r, id+1)
			return len(r.Source.(connect.Warner).Warnings())
		}
		table := connect.Config{"table.whitelist": "t"}
		query := connect.Config{"query": "SELECT * FROM t", "topic.prefix": "q", "incrementing.column.name": "id"}
		says(t, []int{warnings(table, "t", 2), warnings(table, "t", 1), warnings(query, "query", 2)}, "[1 0 0]")
	})
}

// Goal: polls go on if the search for skipped rows fails or times out. Method: views whose first row cannot be computed, or not in time.
func TestSourceOutlastsItsProbe(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "postgres")
	d.query(`CREATE TABLE t (id INT PRIMARY KEY); INSERT INTO t VALUES (1), (3);
CREATE VIEW slow AS SELECT * FROM t WHERE id > 1 OR pg_sleep(20 * id)::text = '';
CREATE VIEW failing AS SELECT * FROM t WHERE 2 / (id - 1) = 1`)
	for _, view := range []string{"slow", "failing"} {
		c := connect.Config{"table.whitelist": view, "incrementing.column.name": "id", "query.timeout.ms": "3000"}
		r := d.reader(c, map[string]connect.Position{view: {Where: view, Note: `{"id":"2"}`}})
		comes(t, r, 3)
		says(t, r.Positions[view].Note, `{"id":"3"}`) // no vacancy was found
	}
}
