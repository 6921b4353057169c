//go:build node || integration

package statements_test

import (
	"cmp"
	"fmt"
	"iter"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// advised returns the statement that ends a warning, from its first word on.
func (w world) advised(r statements.Result, verb string) string {
	w.t.Helper()
	for _, note := range r.Notes {
		if at := strings.LastIndex(note, verb); at >= 0 {
			return inPostgres + note[at:]
		}
	}
	w.t.Fatalf("no %s in %q", verb, r.Notes)
	return ""
}

// Goal: another key for existing rows is warned of, with a remedy that works. Method: three such keys; an empty table is the control.
func TestReplacedKeyWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const original, moved = "TABLE pk (id int PRIMARY KEY, b int, v int)", "TABLE pk (id int, b int PRIMARY KEY, v int)"
		w.do(inPostgres + "CREATE " + moved)
		w.warns("CREATE OR REPLACE "+original, "warning", false)
		w.do(inPostgres + "INSERT INTO pk VALUES (1, 10, 1), (2, 20, 2)")
		w.warns("CREATE OR REPLACE "+original, "warning", false)
		for _, columns := range []string{"id bigint PRIMARY KEY, b int, v int", "id int, b int, v int, PRIMARY KEY (id, b)"} {
			w.has(w.do(inPostgres+"CREATE OR REPLACE TABLE pk ("+columns+")").Notes, "the former key reads them: (id INT", "RENAME")
			w.warns("CREATE OR REPLACE "+original, "warning", false)
		}
		w.has(w.do(inPostgres+"CREATE TABLE other (id bigint PRIMARY KEY, v int) WITH (KAFKA_TOPIC = 'pk')").Notes, "other (id INT")
		w.do(inPostgres + "DROP TABLE other")
		w.has(w.do(inPostgres+"CREATE OR REPLACE "+moved).Notes, "warning: the key of table pk was (id INT", "ON CONFLICT DO NOTHING")
		w.do(inPostgres + "CREATE OR REPLACE " + original + `; CREATE TABLE next (id int, b int PRIMARY KEY, v int);
			INSERT INTO next SELECT * FROM pk ON CONFLICT DO NOTHING; DROP TABLE pk; ALTER TABLE next RENAME TO pk;
			INSERT INTO pk VALUES (9, 2, 99)`)
		w.rows(inPostgres+"SELECT * FROM pk ORDER BY id", "[1,10,1 2,20,2 9,2,99]")
	})
}

// Goal: a replacement says what it does not do to existing rows. Method: each such change, and then what its warning advises.
func TestReplacedColumnsWarn(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		replace := func(columns string) statements.Result {
			return w.do(inPostgres + "CREATE OR REPLACE TABLE t (id int PRIMARY KEY, " + columns + ")")
		}
		replace("old int")
		w.do(inPostgres + "INSERT INTO t VALUES (1, -1), (2, NULL), (3, 3)")
		w.has(replace("x int").Notes, "have NULL for x", "not the values of", "UPDATE t SET new = old before any other write")
		w.has(replace("old int, x int").Notes, "show them again")
		w.do(inPostgres + "UPDATE t SET x = old")
		w.equal(replace("x int").Notes, "[]")
		const defaults = ", y int NOT NULL DEFAULT 5, z int NOT NULL DEFAULT 6"
		w.do(w.advised(replace("x int"+defaults), "UPDATE"))
		w.rows(inPostgres+"SELECT * FROM t ORDER BY id", "[1,-1,5,6 2,null,5,6 3,3,5,6]")
		w.rows(w.advised(replace("x int NOT NULL CHECK (x > 0)"+defaults), "SELECT")+" ORDER BY id", "[1,-1,5,6 2,null,5,6]")
		w.equal(replace("x int NOT NULL CHECK (x > 0)"+defaults).Notes, "[]")

		w.do(inPostgres + "CREATE TABLE log (n int); INSERT INTO log VALUES (1)")
		w.warns("CREATE OR REPLACE TABLE log (n int, m int DEFAULT 1)", "read them with coalesce", true)
	})
}

// Goal: only changes that keep the values pass without a warning. Method: each pair of declarations over one row. The safe ones must
// show the same text.
func TestReplacedValuesWarn(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		const delimited, kafka, avro = "VALUE_FORMAT = 'DELIMITED'", "VALUE_FORMAT = 'KAFKA'", "VALUE_FORMAT = 'AVRO'"
		for i, c := range []struct{ from, values, to, with, warning string }{
			{"v date", "'2024-03-01'", "v timestamp", "", "v is read as timestamp without time zone instead of date"},
			{"v timestamptz", "'2024-03-01'", "v text", "", "v is read as text"},
			{"v timestamptz", "'2024-03-01'", "v timestamp", "", "v is read as"},
			{"v bytea", "'abc'", "v text", "", "v is read as"},
			{"v date[]", "'{2024-03-01}'", "v int[]", "", "v is read as"},
			{"v numeric(5,2)", "1.25", "v numeric(5,1)", "", "v is read as"},
			{"v bigint", "1", "v double precision", "", "v is read as"},
			{"v int", "1", "v date", kafka, "v is read as"},
			{"v int, u int", "1, 2", "u int, v int", delimited, "u gets the field of v"},
			{"v int", "1", "v bigint", "", ""}, {"v smallint", "1", "v int", "", ""}, {"v int", "1", "v text", "", ""},
			{"v bigint", "1", "v numeric", "", ""}, {"v numeric(5,2)", "1.25", "v numeric(9,2)", "", ""}, {"v int[]", "'{1}'", "v bigint[]", "", ""},
			{"v varchar(5)", "'a'", "v text", "", ""}, {"v text", "'a'", "v varchar(9)", "", ""}, {"v boolean", "true", "v text", "", ""},
			{"v uuid", "gen_random_uuid()", "v text", "", ""}, {"v int, u int", "1, 2", "u int, v int", "", ""},
			{"v int, u int", "1, 2", "v bigint, renamed int", delimited, ""}, {"v int", "1", "v bigint", avro, ""},
		} {
			name := fmt.Sprint("t", i)
			declare := func(columns string) string {
				return "CREATE OR REPLACE TABLE " + name + " (id int PRIMARY KEY, " + columns + ") WITH (" + cmp.Or(c.with, "PARTITIONS = 1") + ")"
			}
			w.do(inPostgres + declare(c.from) + "; INSERT INTO " + name + " VALUES (1, " + c.values + ")")
			read := inPostgres + "SELECT v::text FROM " + name
			before, err := w.ask(read)
			w.ok(err)
			if w.warns(declare(c.to), cmp.Or(c.warning, "warning"), c.warning != ""); c.warning == "" {
				w.rows(read, fmt.Sprint(before.rows))
			}
		}
		w.warns("CREATE OR REPLACE TABLE t0 (id int PRIMARY KEY, v timestamp) WITH (KAFKA_TOPIC = 't1')", "former rows stay in topic t0", true)
		w.warns("CREATE OR REPLACE TABLE t3 (id int PRIMARY KEY, v text) WITH ("+kafka+")", "in another format", true)

		const former = "TABLE price (id int PRIMARY KEY, v numeric(5,2), n int)"
		w.do(inPostgres + "CREATE " + former + "; INSERT INTO price VALUES (1, 1.25, 1)")
		w.warns("CREATE OR REPLACE TABLE price (id int PRIMARY KEY, v int, n int)", "with OR REPLACE: CREATE "+former, true)
		w.warns("CREATE OR REPLACE "+former, "warning", false)
	})
}

// Goal: a key's name and the order of columns cause a warning only where they matter. Method: such changes. Another order within a
// table's key keeps the rows, but gives one key two spellings.
func TestRenamedAndReorderedKeys(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + `CREATE STREAM s (a int KEY, v int); INSERT INTO s VALUES (1, 2);
			CREATE STREAM two (a int KEY, b int KEY, v int); INSERT INTO two VALUES (1, 2, 3);
			CREATE TABLE t (a int, b int, v int, PRIMARY KEY (a, b)); INSERT INTO t VALUES (1, 2, 3)`)
		w.warns("CREATE OR REPLACE STREAM s (renamed int KEY, v int)", "warning", false)
		w.rows("SELECT renamed, v FROM s", "[1,2]")
		w.warns("CREATE OR REPLACE STREAM two (v int, b int KEY, a int KEY)", "warning", false)
		w.rows("SELECT a, b, v FROM two", "[1,2,3]")
		w.warns("CREATE OR REPLACE TABLE t (v int, a int, b int, PRIMARY KEY (b, a))", "warning", false)
		w.warns("CREATE OR REPLACE TABLE t (v int, b int, a int, PRIMARY KEY (a, b))", "Existing rows are read as before", true)
		w.rows("SELECT a, b, v FROM t", "[1,2,3]")
		w.do("INSERT INTO t (a, b, v) VALUES (1, 2, 4)")
		records := w.records("t")
		w.equal(string(records[0].Key)+string(records[1].Key), `{"a":1,"b":2}{"b":2,"a":1}`)
	})
}

// Goal: UPDATE changes a record of an earlier schema unless that loses something. Method: add a column in each format, and fill it as
// advised. The control leaves out a nested field.
func TestUpdateOfEarlierSchema(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		for _, format := range []string{"AVRO", "PROTOBUF", "JSON_SR"} {
			declare := func(name, columns string) string {
				return inPostgres + "CREATE OR REPLACE TABLE " + name + " (id int PRIMARY KEY, " + columns + ") WITH (VALUE_FORMAT = '" + format + "');"
			}
			name := "t_" + strings.ToLower(format)
			const columns = "n int, s text, at timestamp, d numeric(5,2)"
			w.do(declare(name, columns) + "INSERT INTO " + name + " VALUES (1, 2, NULL, '2024-01-01 00:00:00.000001', 1.25)")
			w.do(w.advised(w.do(declare(name, columns+", e int DEFAULT 5")), "UPDATE"))
			w.rows(inPostgres+"SELECT n, s, at::text, d, e FROM "+name, `[2,null,"2024-01-01 00:00:00.000001",1.25,5]`)
		}
		const avro = " WITH (KAFKA_TOPIC = 'x', PARTITIONS = 1, VALUE_FORMAT = 'AVRO');"
		w.do("CREATE TABLE x (id INT PRIMARY KEY, n INT, s STRUCT<a INT, b INT>)" + avro + "INSERT INTO x VALUES (1, 2, STRUCT(a := 3, b := 4))")
		w.do("CREATE OR REPLACE TABLE x (id INT PRIMARY KEY, n INT, s STRUCT<a INT>, e INT)" + avro)
		w.rejects("UPDATE x SET n = 3", "0A000", "that the columns do not hold")
	})
}

// Goal: a column that is declared again says that its values return. Method: drop it, replace the table once more, restart, add it, and
// follow the advice. A column that was never dropped is the control.
func TestDroppedColumnReturnsWithWarning(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const replace = "CREATE OR REPLACE TABLE t (id int PRIMARY KEY, n int"
		w.do(inPostgres + replace + ", gone text); INSERT INTO t VALUES (1, 2, 'old');" + replace + ")")
		w.warns(replace+", fresh int)", "warning", false)
		w.ok(w.start())
		again := w.do(inPostgres + replace + ", fresh int, GONE text)")
		w.has(again.Notes, "warning: ", "show them again")
		w.do(w.advised(again, "UPDATE"))
		w.rows(inPostgres+"SELECT * FROM t", "[1,2,null,null]")
		w.warns(replace+", fresh int, gone text)", "warning", false)

		w.do(inPostgres + "CREATE TABLE log (n int, m int); INSERT INTO log VALUES (1, 2); CREATE OR REPLACE TABLE log (n int)")
		w.warns("CREATE OR REPLACE TABLE log (n int, m int)", "another name", true)
	})
}

// Goal: another KEY for the rows of a stream is warned of, with a remedy that works. Method: each change of it; the controls only add or
// leave out the key's column.
func TestReplacedStreamKeyWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const replace, warning = "CREATE OR REPLACE STREAM s ", "keep their keys"
		const original = inPostgres + replace + "(a int KEY, b int)"
		w.do(original + "; INSERT INTO s VALUES (1, 2)")
		for columns, want := range map[string]bool{
			"(a int, b int KEY)": true, "(a int, b int)": true, "(a text KEY, b int)": true, "(b int)": false, "(a int KEY, b int, c int)": false,
		} {
			w.warns(replace+columns, warning, want)
			w.do(original)
		}
		w.do(inPostgres + replace + "(b int)")
		w.warns(replace+"(k int KEY, b int)", warning, false)
		w.do(original + "; CREATE STREAM by_b AS SELECT * FROM s PARTITION BY b")
		w.gives("SELECT a, b FROM by_b", "[1,2]")
	})
}

// Goal: the refusal to drop a column does not blame a view that does not read it, and its advice works. Method: follow it.
func TestColumnStaysUnderView(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const view, fewer = "CREATE MATERIALIZED VIEW m AS SELECT id, x FROM t", "CREATE OR REPLACE TABLE t (id int PRIMARY KEY, x int)"
		w.do(inPostgres + "CREATE TABLE t (id int PRIMARY KEY, x int, s text); INSERT INTO t VALUES (1, 2, 'a');" + view)
		_, err := w.try(inPostgres + fewer)
		w.has(err, "loses the column s", "even one that they do not read", "DROP")
		w.do(inPostgres + "DROP MATERIALIZED VIEW m;" + fewer + ";" + view)
		w.flushed("SELECT * FROM m", "[1,2]")
	})
}

// Goal: no write merges rows in silence by truncating their keys. Method: each kind of write, with and without microseconds.
func TestTruncatedKeyIsRefused(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const fine, whole = "'2024-01-01 00:00:00.000001'", "'2024-01-01 00:00:00.001'"
		w.do(inPostgres + "CREATE TABLE k (a timestamp PRIMARY KEY, v timestamp)")
		w.warns("INSERT INTO k VALUES ("+whole+", "+fine+")", "warning", false)
		for _, text := range []string{
			"UPDATE k SET a = %s", "UPDATE k SET a = %s::timestamp", "INSERT INTO k VALUES (%s) ON CONFLICT DO NOTHING",
			"INSERT INTO k SELECT %s ON CONFLICT DO NOTHING", "INSERT INTO k SELECT a FROM k ON CONFLICT (a) DO UPDATE SET a = %s",
			"INSERT INTO k VALUES (%s) RETURNING a",
		} {
			w.rejects(inPostgres+fmt.Sprintf(text, fine), "22008", "KEY_FORMAT = 'JSON'")
			w.do(inPostgres + fmt.Sprintf(text, whole))
		}
		w.rejects(inPostgres+"UPDATE k SET a = a + interval '1 microsecond'", "22008")
		_, err := w.m.SQL().Load(w.ctx, statements.Request{Who: w.who, Text: "k", Dialect: syntax.Postgres}, statements.Load{
			Into: syntax.Name{Text: "k"}, Rows: func([]row.Column) iter.Seq2[row.Row, error] {
				return func(yield func(row.Row, error) bool) { yield(row.Row{row.FromMicros(1001), {}}, nil) }
			},
		})
		w.hasState(err, "22008")
		w.warns("INSERT INTO k VALUES ("+fine+")", "warning: a key is truncated", true)
		w.do(inPostgres + "CREATE TABLE rounded (a timestamp(3) PRIMARY KEY, v int); INSERT INTO rounded VALUES (" + fine + ") RETURNING a")
	})
}

// Goal: a stream's key loses its microseconds only with a warning. Method: each kind of write, with and without them.
func TestTruncatedStreamKeyWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const warning = "warning: a key is truncated"
		w.do("CREATE STREAM s (a TIMESTAMP KEY, v INT) WITH (PARTITIONS = 1)")
		w.warns("INSERT INTO s VALUES ('2024-01-01 00:00:00.001', 1)", "warning", false)
		w.warns("INSERT INTO s VALUES ('2024-01-01 00:00:00.000001', 1)", warning, true)
		w.warns("INSERT INTO s VALUES ('2024-01-01 00:00:00.000001', 1) RETURNING a", warning, true)
		loaded, err := w.m.SQL().Load(w.ctx, statements.Request{Who: w.who, Text: "s", Dialect: syntax.Postgres}, statements.Load{
			Into: syntax.Name{Text: "s"}, Rows: func([]row.Column) iter.Seq2[row.Row, error] {
				return func(yield func(row.Row, error) bool) { yield(row.Row{row.FromMicros(1001), {}}, nil) }
			},
		})
		w.ok(err)
		w.has(loaded.Notes, warning)
		w.do(inPostgres + "CREATE STREAM roomy (a timestamp KEY, v int) WITH (KEY_FORMAT = 'JSON')")
		w.warns("INSERT INTO roomy VALUES ('2024-01-01 00:00:00.000001', 1)", "warning", false)
		w.rows(inPostgres+"SELECT a::text FROM roomy", `["2024-01-01 00:00:00.000001"]`)
	})
}

// Goal: the DEFAULT of a stream's key loses its microseconds only with a warning. Method: two kinds of INSERT. The controls name the
// key, or have whole milliseconds, or room for microseconds.
func TestTruncatedDefaultOfStreamKeyWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const warning = "warning: a key is truncated"
		for i, c := range []struct {
			value string
			warns bool
		}{
			{"'2024-01-01 00:00:00.000001'", true}, {"'2024-01-01 00:00:00.001'", false},
		} {
			name := fmt.Sprint("s", i)
			w.do("CREATE STREAM " + name + " (a timestamp KEY DEFAULT " + c.value + ", v int) WITH (PARTITIONS = 1)")
			w.warns("INSERT INTO "+name+" VALUES ('2024-01-01', 1)", warning, false)
			for _, rows := range []string{" (v) VALUES (1)", " VALUES (DEFAULT, 1) RETURNING a"} {
				w.warns("INSERT INTO "+name+rows, warning, c.warns)
			}
		}
		w.do(inPostgres + "CREATE STREAM roomy (a timestamp KEY DEFAULT '2024-01-01 00:00:00.000001', v int)")
		w.warns("INSERT INTO roomy (v) VALUES (1)", warning, false)
		w.rows(inPostgres+"SELECT a::text FROM roomy", `["2024-01-01 00:00:00.000001"]`)
	})
}

// Goal: neither a DEFAULT nor a persistent query truncates a table's key. Method: constant and computed defaults, in each kind of write.
// The controls have whole milliseconds, or room for microseconds.
func TestDefaultKeyIsNotTruncated(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		create := func(name, value, with string) string {
			return inPostgres + "CREATE TABLE " + name + " (a timestamp PRIMARY KEY DEFAULT " + value + ", v int)" + with
		}
		const fine = "'2024-01-01 00:00:00.000001'"
		w.rejects(create("k", fine, ""), "22008", "KEY_FORMAT = 'JSON'")
		w.do(create("k", "timestamp "+fine+" + floor(random()) * interval '1 day'", "") + "; INSERT INTO k VALUES ('2024-01-01', 1)")
		for _, text := range []string{
			"INSERT INTO k (v) VALUES (2)", "INSERT INTO k VALUES (DEFAULT, 2) RETURNING a", "UPDATE k SET a = DEFAULT",
			"INSERT INTO k (v) SELECT 2 ON CONFLICT DO NOTHING",
		} {
			w.rejects(inPostgres+text, "22008")
		}
		w.do(inPostgres + "CREATE STREAM s (a timestamp, v int)")
		w.rejects(inPostgres+"INSERT INTO k SELECT * FROM s", "42809", "ON CONFLICT")
		w.rows(inPostgres+"SELECT v FROM k", "[1]")

		w.do(create("whole", "now()", "") + "; INSERT INTO whole (v) VALUES (1)")
		w.do(create("roomy", fine, " WITH (KEY_FORMAT = 'JSON')") + "; INSERT INTO roomy (v) VALUES (1)")
		w.rows(inPostgres+"SELECT a::text FROM roomy", `["2024-01-01 00:00:00.000001"]`)
	})
}

// Goal: an added key keeps its microseconds, or says that it does not. Method: two times in one millisecond, and each way to name a format.
func TestAddedKeyKeepsMicroseconds(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const rows = " VALUES ('2024-01-01 00:00:00.000001', 1), ('2024-01-01 00:00:00.000002', 2) ON CONFLICT DO NOTHING"
		for i, with := range []string{"", "WITH (PARTITIONS = 2)", "WITH (key_format = 'JSON')", "WITH (format = 'JSON')"} {
			name := fmt.Sprint("t", i)
			w.do(inPostgres + "CREATE TABLE " + name + " (a timestamp, v int) " + with)
			w.warns("ALTER TABLE "+name+" ADD PRIMARY KEY (a)", "warning", false)
			w.do(inPostgres + "INSERT INTO " + name + rows + "; DELETE FROM " + name + " WHERE v = 1")
			w.rows(inPostgres+"SELECT a::text FROM "+name, `["2024-01-01 00:00:00.000002"]`)
		}
		w.do(inPostgres + "CREATE TABLE plain (a timestamp, v int) WITH (key_format = 'KAFKA')")
		w.warns("ALTER TABLE plain ADD PRIMARY KEY (a)", "has milliseconds", true)
		w.rejects(inPostgres+"INSERT INTO plain"+rows, "22008")
	})
}

// Goal: a new column gets a notice wherever records may have its values from a declaration that is not recorded. Method: one of release
// 0.3.0, and one that was dropped without its topic. The control is as old as its topic. Then a nested field is left out.
func TestUnrecordedColumnsGetNotice(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const notice = "which is not recorded"
		topics := map[string]string{"adopted": ", KAFKA_TOPIC = 'theirs'"}
		declare := func(name, columns string) string {
			return "CREATE OR REPLACE TABLE " + name + " (id INT PRIMARY KEY, a INT" + columns + ") WITH (PARTITIONS = 1" + topics[name] + ");"
		}
		for _, name := range []string{"earlier", "adopted", "recorded"} {
			w.do(declare(name, ", b INT") + "INSERT INTO " + name + " VALUES (1, 2, 3);" + declare(name, ""))
		}
		w.ok(statements.ForgetDropped(w.ctx, w.m.SQL(), "earlier"))
		w.do("DROP TABLE adopted;" + declare("adopted", ""))
		// The values in an adopted topic may be a producer's.
		for name, advice := range map[string]string{"earlier": "UPDATE earlier SET b = DEFAULT", "adopted": "give the new column another name"} {
			w.equal(w.do(declare(name, "")).Notes, "[]")
			w.has(w.do(declare(name, ", b INT")).Notes, notice, advice)
		}
		w.do(inPostgres + "CREATE TABLE owned (id INT PRIMARY KEY, a INT, b INT); INSERT INTO owned VALUES (1, 2, 3)")
		w.do(inPostgres + "CREATE OR REPLACE TABLE owned (id INT PRIMARY KEY, a INT)")
		w.ok(statements.ForgetDropped(w.ctx, w.m.SQL(), "owned"))
		w.has(w.do(inPostgres+"CREATE OR REPLACE TABLE owned (id INT PRIMARY KEY, a INT, b INT)").Notes, notice, "UPDATE owned SET b = DEFAULT")
		w.do("UPDATE owned SET b = DEFAULT")
		w.rows("SELECT b FROM owned", "[null]")
		w.equal(w.do(declare("recorded", ", c INT")).Notes, "[]")

		nested := func(fields string) []string {
			return w.do(declare("nested", ", s ARRAY<STRUCT<x INT"+fields+">>")).Notes
		}
		nested("")
		w.do("INSERT INTO nested (id) VALUES (1)")
		w.equal(fmt.Sprint(nested(", y INT"), nested("")), "[] []")
		w.has(nested(", y INT"), notice, "s->y")
	})
}

// Goal: a declaration says which inferred types it changes. Method: a fraction is rounded; the control keeps the type.
func TestReplacedInferredTypeGetsNotice(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for name, declared := range map[string]string{"rounded": "DECIMAL(5, 1)", "kept": "DOUBLE"} {
			w.topic(name, 1, `{"n":1.25}`)
			w.do("CREATE STREAM " + name + "_copy AS SELECT * FROM " + name + "; DROP STREAM " + name + "_copy")
			notes := w.do("CREATE OR REPLACE STREAM " + name + " (n " + declared + ")").Notes
			if name == "kept" {
				w.equal(notes, "[]")
			} else {
				w.has(notes, "were inferred", "n is read as DECIMAL(5, 1) instead of double precision")
			}
		}
	})
}

// Goal: no warning about a column promises what its type or its format rules out. Method: a dropped column returns with another type, and
// a table without field names gets a column and loses it again.
func TestReplacementGivesOnlyTrueWarnings(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const b = "CREATE OR REPLACE TABLE b (id int PRIMARY KEY, n int"
		w.do(inPostgres + b + ", old text); INSERT INTO b VALUES (1, 2, 'x');" + b + ");" + b + ", more int)")
		notes := w.do(inPostgres + b + ", more int, old int DEFAULT 1)").Notes
		w.has(notes, "old (text)", "another name")
		w.equal(strings.Contains(fmt.Sprint(notes), "UPDATE"), "false")

		const d, with = "CREATE OR REPLACE TABLE d (id int PRIMARY KEY, n int", ") WITH (VALUE_FORMAT = 'DELIMITED')"
		w.do(inPostgres + d + ", m int" + with + "; INSERT INTO d VALUES (1, 2, 3)")
		w.warns(d+", m int, c int DEFAULT 1"+with, "have NULL", false)
		w.warns(d+", m int"+with, "warning", false)
		w.warns(d+with, "the number of columns differs", true)
		w.warns(d+", m int"+with, "warning", false)
	})
}

// Goal: the remedy for another type works, and its own first step does not mislead. Method: follow it.
func TestRetypedColumnRemedy(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const replace = inPostgres + "CREATE OR REPLACE TABLE r (id int PRIMARY KEY, v "
		w.do(replace + "date); INSERT INTO r VALUES (1, '2024-03-01')")
		w.has(w.do(replace+"timestamp)").Notes, "SELECT … ON CONFLICT DO NOTHING")
		w.has(w.do(replace+"date)").Notes, "only undoes a replacement")
		w.do(inPostgres + "CREATE TABLE next (id int PRIMARY KEY, v timestamp)")
		w.do(inPostgres + "INSERT INTO next SELECT id, v::timestamp FROM r ON CONFLICT DO NOTHING")
		w.rows(inPostgres+"SELECT v::text FROM next", `["2024-03-01 00:00:00"]`)
	})
}

// Goal: the remedies of a replacement that tightens several columns say that they need one UPDATE. Method: a new and an old column.
func TestOneUpdateForSeveralConstraints(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(inPostgres + "CREATE TABLE t (id int PRIMARY KEY, c int); INSERT INTO t VALUES (1, NULL)")
		replaced := w.do(inPostgres + "CREATE OR REPLACE TABLE t (id int PRIMARY KEY, c int NOT NULL, e int NOT NULL DEFAULT 7)")
		w.has(replaced.Notes, "one UPDATE must set all columns")
		w.do(inPostgres + "UPDATE t SET c = 0, e = DEFAULT")
		w.rows("SELECT * FROM t", "[1,0,7]")
	})
}

// Goal: UPDATE does not erase a dropped column that another table of the topic still has. Method: it is rejected until that has dropped
// the column too.
func TestUpdateKeepsColumnOfOtherTable(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		declare := func(name, more string) string {
			return "CREATE OR REPLACE TABLE " + name + " (id INT PRIMARY KEY, n INT" + more +
				") WITH (KAFKA_TOPIC = 'shared', PARTITIONS = 1, VALUE_FORMAT = 'AVRO');"
		}
		w.do(declare("a", ", secret INT") + declare("b", ", secret INT") + "INSERT INTO a VALUES (1, 2, 3);" + declare("a", ""))
		w.rejects("UPDATE a SET n = 1", "0A000", "that the columns do not hold")
		w.rejects("UPDATE a SET n = 1", "0A000", "INSERT, which loses those fields")
		w.rows("SELECT n, secret FROM b", "[2,3]")
		w.do(declare("b", "") + "UPDATE a SET n = 1")
		w.rows("SELECT n FROM b", "[1]")
	})
}

// Goal: a table that has made its topic in the dialect ksql is told how to clear a column that returns. Method: the advice is followed.
func TestReturnedColumnOfKsqlTableIsCleared(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		declare := func(more string) string {
			return "CREATE OR REPLACE TABLE t (id INT PRIMARY KEY, a INT" + more + ") WITH (PARTITIONS = 1);"
		}
		w.do(declare(", b INT") + "INSERT INTO t VALUES (1, 2, 3);" + declare(""))
		w.do(w.advised(w.do(declare(", b INT")), "UPDATE"))
		w.rows("SELECT a, b FROM t", "[2,null]")
	})
}

// Goal: nobody is told to clear a column that another source of the topic reads. Method: a stream declares the column that returns.
func TestReturnedColumnOfOtherSourceIsNotCleared(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		declare := func(more string) string {
			return inPostgres + "CREATE OR REPLACE TABLE t (id int PRIMARY KEY, a int" + more + ");"
		}
		w.do(declare(", b int") + "INSERT INTO t VALUES (1, 2, 3)")
		w.do("CREATE STREAM s (id INT KEY, b INT) WITH (KAFKA_TOPIC = 't', VALUE_FORMAT = 'JSON')")
		w.do(declare(""))
		w.has(w.do(declare(", b int")).Notes, "show them again", "give the new column another name")
	})
}
