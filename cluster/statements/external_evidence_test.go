//go:build node || integration

package statements_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/state/schema/languages"
)

const mayDiffer = "may differ from the database's"

func listedTable(name, columns string) string {
	return postgres + fmt.Sprintf("CREATE OR REPLACE TABLE %s (id int PRIMARY KEY, %s) WITH (KAFKA_TOPIC = 'db.public.%[1]s', "+
		"FORMAT = 'DEBEZIUM');", name, columns)
}

// typedEvent writes a row with a schema, in which the string c has more properties.
func (w world) typedEvent(topic, properties string, id int, value string) {
	w.topic(topic, 1)
	w.produce(client.Record{Topic: topic, Key: fmt.Appendf(nil, `{"id":%d}`, id), Value: fmt.Appendf(nil, `{"schema":{"type":"struct","fields":
		[{"field":"id","type":"int32"},{"field":"c","type":"string","optional":true,%s}]},"payload":{"id":%d,"c":%s}}`, properties, id, value)})
}

// Goal: text that is listed for another type warns, until it is listed with that. Method: each kind of evidence, and plain text.
func TestEvidenceOfTypes(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.typedEvent("db.public.named", `"parameters":{"__debezium.source.column.type":"CITEXT"}`, 1, `"nl"`)
		w.event("db.public.mysql", `"id":1`, `"c":"nl"`, `"file":"binlog.000001"`)
		w.event("db.public.padded", `"id":1`, `"c":"NL "`, "")
		for name, right := range map[string]string{"named": "citext", "mysql": "citext", "padded": "char(3)"} {
			query := "SELECT id FROM " + name + " WHERE c = 'NL'"
			w.do(listedTable(name, "c text"))
			w.warns("EXPLAIN "+query, mayDiffer, true)
			w.do(listedTable(name, "c "+right))
			w.flushed(postgres+query, "[1]")
		}
		w.event("db.public.late", `"id":1`, `"c":"USA"`, "")
		w.do(listedTable("late", "c text") + "CREATE MATERIALIZED VIEW v AS SELECT id FROM late WHERE c <> 'NL'")
		w.flushed("SELECT id FROM v", "[1]")
		for _, text := range []string{"NL ", "longer"} {
			w.event("db.public.late", `"id":2`, `"c":"`+text+`"`, "")
			w.do("FLUSH")
			w.warns("EXPLAIN SELECT id FROM v", mayDiffer, text == "NL ")
		}
	})
}

// Goal: a topic with two units of time or two keys warns, also if it is declared afterwards. Method: more new rows than a sample has.
func TestEvidenceOfChanges(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.public.unit", `"id":0`, `"at":1767225600000`, "")
		w.event("db.public.rekeyed", `"id":0,"at":1`, `"n":1`, "")
		w.do(listedTable("unit", "at bigint"))
		w.flushed("SELECT id FROM unit", "[0]")
		for i := range 101 {
			w.event("db.public.unit", `"id":1`, `"at":1767225600000000`, "")
			w.event("db.public.rekeyed", `"id":1`, `"at":1`, "")
			w.event("db.public.sizes", `"id":1`, fmt.Sprint(`"at":`, int64(1)<<(i%62)), "")
		}
		for name, want := range map[string]string{"unit": "milliseconds and microseconds", "rekeyed": "the keys (at, id) and (id)"} {
			w.do(listedTable(name, "at numeric"))
			w.has(w.rows("SELECT count(*) FROM "+name, "[2]").header.Notes, want, "new topic")
		}
		w.do(listedTable("sizes", "at bigint"))
		w.equal(w.rows("SELECT id FROM sizes", "[1]").header.Notes, "[]")
	})
}

// Goal: a doubt follows a column through INSERT, and outlasts its query. Method: a stream that looks the column up.
func TestDoubtsFollowInserts(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.public.t", `"id":1`, `"c":"NL "`, "")
		w.do(listedTable("t", "c text"))
		w.do(`CREATE STREAM clicks (item INT, own STRING) WITH (PARTITIONS = 1); CREATE TABLE copy AS SELECT id, c, 'x' AS own FROM t;
			CREATE STREAM target (item INT KEY, own STRING, c STRING) WITH (PARTITIONS = 1);
			INSERT INTO target SELECT item, own, c FROM clicks JOIN t ON item = id`)
		for range 2 {
			for _, name := range []string{"target", "copy"} {
				w.warns("EXPLAIN SELECT 1 FROM "+name+" WHERE c = 'NL'", mayDiffer, true)
				w.warns("EXPLAIN SELECT c FROM "+name+" WHERE own = 'NL'", mayDiffer, false)
			}
			w.do("TERMINATE ALL")
		}
	})
}

// Goal: public.t.c means the table that FROM calls t, as in release 0.3.0. Method: a table of another schema, with and without it.
func TestPublicColumnReference(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.eu.sales", `"id":1`, `"n":1`, "")
		w.rows(postgres+"SELECT public.sales.id FROM sales", "[1]")
		_, err := w.ask(postgres + "SELECT public.sales.id FROM eu.sales")
		w.has(err, "public")
	})
}

// Goal: JSON's null in a view's key is a null field, as in release 0.3.0, and stays apart from NULL. Method: both, then only NULL.
func TestJSONNullInKey(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		const topic, json = "db.public.t", `"name":"io.debezium.data.Json"`
		w.typedEvent(topic, json, 1, "null")
		w.do(postgres + "CREATE TABLE t WITH (KAFKA_TOPIC = 'db.public.t', FORMAT = 'DEBEZIUM')")
		for _, name := range []string{"avro", "protobuf"} {
			w.typedEvent(topic, json, 2, `"null"`)
			w.do(postgres + fmt.Sprintf("CREATE MATERIALIZED VIEW %s WITH (FORMAT = '%[1]s') AS SELECT c, min(id) AS id FROM t GROUP BY c;"+
				"CREATE MATERIALIZED VIEW of_%[1]s AS SELECT count(*) AS n, count(c) AS c FROM %[1]s", name))
			w.flushed("SELECT * FROM of_"+name, "[2,1]")
			w.flushed(postgres+"SELECT id FROM "+name+" WHERE c = 'null'", "[2]")
			w.typedEvent(topic, json, 2, "null")
			w.flushed("SELECT * FROM of_"+name, "[1,0]")
			for _, r := range w.records(name) {
				if bytes.Contains(r.Key, []byte("null")) || bytes.Contains(r.Value, []byte("null")) {
					t.Errorf("%s has the string: %q, %q", name, r.Key, r.Value)
				}
			}
		}
	})
}

// Goal: the key of a stream has JSON's null as release 0.3.0 wrote it, and SQL reads it back. A single Avro key of a table leaves its row
// out, as that release did, and says so. Method: each format, with one and two columns.
func TestJSONNullInKeyOfStatement(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		for id, value := range []string{`"null"`, `"7"`} {
			w.typedEvent("db.public.t", `"name":"io.debezium.data.Json"`, id, value)
		}
		w.do(postgres + "CREATE TABLE t WITH (KAFKA_TOPIC = 'db.public.t', FORMAT = 'DEBEZIUM')")
		w.do("CREATE STREAM clicks (item INT) WITH (PARTITIONS = 1); INSERT INTO clicks VALUES (0), (1);" +
			"CREATE STREAM found AS SELECT item, c, 1 AS n FROM clicks JOIN t ON item = id")
		for i, key := range [][2]string{{"AVRO", "c"}, {"AVRO", "c, n"}, {"PROTOBUF", "c"}, {"PROTOBUF", "c, n"}, {"JSON", "c"}} {
			name := fmt.Sprint("s", i)
			w.do(fmt.Sprintf("CREATE STREAM %s WITH (FORMAT = '%s') AS SELECT c, n, item FROM found PARTITION BY %s", name, key[0], key[1]))
			w.do(fmt.Sprintf("CREATE MATERIALIZED VIEW of_%s AS SELECT count(c) AS n FROM %[1]s", name))
			w.flushed("SELECT n FROM of_"+name, "[2]")
			w.flushed(postgres+"SELECT item FROM "+name+" WHERE c = 'null'", "[0]")
			if r := w.records(name)[0]; bytes.Contains(r.Key, []byte("null")) || (r.Key == nil) != (key[1] == "c") {
				t.Errorf("%v has the key %q", key, r.Key)
			}
		}
		w.do("CREATE TABLE counts WITH (FORMAT = 'AVRO') AS SELECT c, count(*) AS n FROM t GROUP BY c; FLUSH")
		w.equal(len(w.records("counts")), "1")
		w.has(w.do("SHOW QUERIES EXTENDED"), "cannot tell JSON's null")
	})
}

// Goal: a single Avro value has a null for JSON's null, and an array as a key still tells it from NULL. Method: both, then only NULL.
func TestJSONNullInSingleValue(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		const topic, json, with = "db.public.t", `"name":"io.debezium.data.Json"`, " WITH (FORMAT = 'AVRO', WRAP_SINGLE_VALUE = false) AS "
		w.typedEvent(topic, json, 1, `"null"`)
		w.typedEvent(topic, json, 2, "null")
		w.do(postgres + "CREATE TABLE t WITH (KAFKA_TOPIC = 'db.public.t', FORMAT = 'DEBEZIUM')")
		w.warns("CREATE TABLE lone"+with+"SELECT id, c FROM t", "readers lack its row", true)
		w.do(postgres + "CREATE TABLE lists" + with + "SELECT id, ARRAY[c, coalesce(nullif(c, c), '7'), c] AS a FROM t")
		w.do("CREATE TABLE keyed" + with + "SELECT a, count(*) AS n FROM lists GROUP BY a")
		w.do(postgres + "CREATE MATERIALIZED VIEW v AS SELECT count(*) AS n, count(a[3]) AS c FROM keyed")
		w.flushed("SELECT * FROM v", "[2,1]")
		w.typedEvent(topic, json, 1, "null")
		w.flushed("SELECT * FROM v", "[1,0]")
		for _, name := range []string{"lone", "lists", "keyed"} {
			for _, r := range w.records(name) {
				if bytes.Contains(r.Key, []byte("null")) || bytes.Contains(r.Value, []byte("null")) || name == "lone" && r.Value != nil {
					t.Errorf("%s has %q, %q", name, r.Key, r.Value)
				}
			}
		}
	})
}

// Goal: the order of text from numbers and literals warns, also behind a view, and after its end. Method: columns of each kind.
func TestOrderOfPrintedText(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.public.t", `"id":1`, `"z":"2026-01-01T00:00:00Z"`, "")
		w.do(listedTable("t", "z timestamptz"))
		warned := []string{"id::text", "'n' || id", "concat(id, '-')", "z::text", "to_char(z, 'FMMM/DD')", "to_char(id, '999')",
			"CASE id WHEN 1 THEN 'a' ELSE 'B' END", "CASE id WHEN 1 THEN 'a' ELSE '" + strings.Repeat("B", 3000) + "' END"}
		all := append(warned, `id::text COLLATE "C"`, "z::date::text", "to_char(z, 'YYYY-MM')", "md5(id::text)", "(id > 0)::text",
			"extract(year FROM z) || 'Q' || extract(quarter FROM z)", "CASE id WHEN 1 THEN 'a' ELSE 'b' END")
		view := "CREATE MATERIALIZED VIEW v AS SELECT id"
		for i, e := range all {
			w.warns("EXPLAIN SELECT 1 FROM t ORDER BY "+e, mayDiffer, i < len(warned))
			w.warns("EXPLAIN SELECT 1 FROM t GROUP BY "+e, mayDiffer, false)
			view += fmt.Sprintf(", %s AS c%d", e, i)
		}
		for _, statement := range []string{view + " FROM t", "TERMINATE v"} {
			w.do(postgres + statement)
			for i := range all {
				w.warns(fmt.Sprintf("EXPLAIN SELECT max(c%d) FROM v", i), mayDiffer, i < len(warned))
			}
		}
	})
}

// Goal: equal infinities are within the bounds of a join unless those are strict, and no record has an infinite time. Method: both
// precisions of a plan.
func TestInfiniteBounds(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for _, name := range []string{"a", "b"} {
			w.do(postgres + fmt.Sprintf("CREATE TABLE %s (id int PRIMARY KEY, z timestamptz); INSERT INTO %[1]s VALUES (1, 'infinity')", name))
		}
		for i, create := range []string{"CREATE TABLE", "CREATE MATERIALIZED VIEW"} {
			for want, op := range []string{"<", "<="} {
				name := fmt.Sprintf("j%d%d", i, want)
				w.do(fmt.Sprintf("%s %s AS SELECT a.id AS id, 1 AS n FROM a JOIN b ON a.id = b.id AND a.z %s b.z "+
					"AND b.z <= a.z + INTERVAL '1 day'", create, name, op))
				w.flushed(postgres+"SELECT count(*) FROM "+name, fmt.Sprintf("[%d]", want))
			}
		}
		_, err := w.m.SQL().Execute(w.ctx, statements.Request{Text: postgres + "INSERT INTO a (id, rowtime) VALUES (2, 'infinity')"})
		w.has(err, "ROWTIME cannot be infinite")
	})
}

// Goal: computed text with letters warns where MySQL would ignore their case, and only there. Method: conditions over a table of each
// database, and over a view.
func TestCaseOfComputedText(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.public.my", `"id":1`, `"z":"2026-01-01T00:00:00Z"`, `"file":"binlog.000001"`)
		w.event("db.public.pg", `"id":1`, `"z":"2026-01-01T00:00:00Z"`, "")
		w.do(listedTable("my", "z timestamptz") + listedTable("pg", "z timestamptz"))
		for condition, want := range map[string]bool{
			"to_char(z, 'Mon') = 'jan'": true, "to_char(z, 'Mon') = 'Jan'": false, "to_char(z, 'Mon') COLLATE \"C\" = 'jan'": false,
			"to_char(z, 'FMDay') IN ('SUNDAY')": true, "to_char(z, 'Dy DD Mon') = 'Sat 05 dec'": true, "to_char(z, 'HH PM') = '01 pm'": true,
			"to_char(z, 'Month') LIKE 'ju%'": true, "to_char(z, 'Month') LIKE 'Ju%'": false, "to_char(z, 'Month') = 'May'": true,
			"trim(to_char(z, 'Month')) = 'May'": false, "left(to_char(z, 'Month'), 3) = 'JAN'": true,
			"lower(to_char(z, 'Mon')) = 'jan'": false, "initcap(to_char(z, 'mon')) = 'Jan'": false,
			"to_char(z, 'Mon') = to_char(z, 'MON')": true, "to_char(z, 'YYYY-MM') = '2026-01'": false,
			"format_timestamp(z, 'MMM') = 'jan'": true, "format_timestamp(z, 'MMM') = 'Jan'": false,
			"md5(id::text) = 'C4CA'": true, "md5(id::text) = 'c4ca'": false,
		} {
			w.warns("EXPLAIN SELECT id FROM my WHERE "+condition, mayDiffer, want)
			w.warns("EXPLAIN SELECT id FROM pg WHERE "+condition, mayDiffer, false)
		}
		w.warns("EXPLAIN SELECT 1 FROM pg WHERE to_char(z, 'Mon') < 'b'", mayDiffer, true)
		w.warns("CREATE MATERIALIZED VIEW v AS SELECT to_char(z, 'Mon YYYY') AS m, count(*) FROM my GROUP BY 1", mayDiffer, false)
		w.warns("EXPLAIN SELECT 1 FROM v WHERE m = 'Jan 2026' ORDER BY m", mayDiffer, false)
		w.warns("EXPLAIN SELECT 1 FROM v WHERE m = 'JAN 2026'", mayDiffer, true)
	})
}

// Goal: what no record proves is told at the declaration, and at the CREATE that depends on it. Method: tables without records, without a
// schema and with one.
func TestAssumptionsAreTold(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const bytes, unit = "their bytes", "TIME_UNITS"
		w.topic("db.public.empty", 1)
		w.has(w.do(listedTable("empty", "c text, at timestamp, day date")).Notes, bytes, "warning: column at")
		w.event("db.public.t", `"id":1`, `"c":"a","at":1767225600000,"z":"2026-01-01T00:00:00Z"`, "")
		w.has(w.do(postgres+"CREATE TABLE guessed WITH (KAFKA_TOPIC = 'db.public.t', FORMAT = 'DEBEZIUM')").Notes, "types are guessed")
		w.warns(listedTable("t", "c citext, z timestamptz"), "reads", false)
		w.warns(listedTable("t", "c text, at timestamp"), unit, false) // its number is a recent time
		w.typedEvent("db.public.typed", `"name":"io.debezium.time.ZonedTimestamp"`, 1, "null")
		w.warns(listedTable("typed", "c timestamptz"), "unit", false)
		for i, c := range []struct {
			query string
			told  bool
		}{
			{"id, c FROM t", false}, {"id FROM t WHERE c = 'A'", true}, {"max(c) FROM v0", true}, {`id FROM t WHERE c COLLATE "C" = 'A'`, false},
		} {
			w.warns(fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS SELECT %s", i, c.query), "list it as citext", c.told)
		}
		w.flushed("SELECT id FROM t WHERE c = 'a'", "[1]")
	})
}

// Goal: a number whose unit nothing tells warns those who read it, and TIME_UNITS settles that, also for an existing view. Method:
// microseconds of 1975, which are milliseconds of a valid year too.
func TestTimeUnits(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const warning = "TIME_UNITS = 'at microseconds'"
		declare := func(units string) string {
			return strings.Replace(listedTable("t", "at timestamp, clock time, more timestamp[]"), "WITH (", "WITH (TIME_UNITS = '"+units+"', ", 1)
		}
		w.event("db.public.t", `"id":1`, `"at":157766400000001,"clock":1000002000,"more":[-1,9223372036825200000,"2026-01-01"]`, "")
		w.warns(listedTable("t", "at timestamp"), warning, true)
		w.warns("CREATE MATERIALIZED VIEW v AS SELECT id, at::text FROM t", warning, true)
		w.has(w.rows(postgres+"SELECT extract(year FROM at)::int FROM t", "[6969]").header.Notes, "warning: column at", warning)
		w.flushed("SELECT id FROM t", "[1]")
		w.warns(declare("AT microseconds, clock nanoseconds,more microseconds"), "TIME_UNITS", false)
		w.flushed(postgres+"SELECT at FROM v", `["1975-01-01 00:00:00.000001"]`)
		w.flushed(postgres+"SELECT clock::text, more[1]::text, more[2]::text, more[3]::text FROM t",
			`["00:00:01.000002","1969-12-31 23:59:59.999999","infinity","2026-01-01 00:00:00"]`)
		w.warns(declare("at milliseconds"), warning, false)
		for units, want := range map[string]string{"at": "followed by", "at days": "followed by", "x microseconds": "no column x",
			"id microseconds": "no TIMESTAMP"} {
			_, err := w.try(declare(units))
			w.has(err, want)
		}
		_, err := w.try("CREATE STREAM s (at TIMESTAMP) WITH (TIME_UNITS = 'at microseconds', PARTITIONS = 1)")
		w.has(err, "only for FORMAT")
	})
}

// Goal: a declared unit that the records contradict warns. Method: recent milliseconds, declared as microseconds and then rightly.
func TestContradictedTimeUnit(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.public.t", `"id":1`, `"at":1767225600000`, "")
		for _, unit := range []string{"microseconds", "milliseconds"} {
			w.do(strings.Replace(listedTable("t", "at timestamp"), "WITH (", "WITH (TIME_UNITS = 'at "+unit+"', ", 1))
			notes := fmt.Sprint(w.rows("SELECT id FROM t", "[1]").header.Notes)
			w.equal(strings.Contains(notes, "look like times in milliseconds"), fmt.Sprint(unit == "microseconds"))
		}
	})
}

// Goal: one record that has days for a timestamp warns, whatever its year and its neighbors. Method: it is older than a sample.
func TestDaysForTimestamp(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.public.t", `"id":0`, `"at":1000`, "")
		w.do(listedTable("t", "at timestamp") + "CREATE MATERIALIZED VIEW v AS SELECT count(at) FROM t")
		w.flushed("SELECT * FROM v", "[1]")
		w.event("db.public.t", `"id":1`, `"at":-3653`, "")
		for range 101 {
			w.event("db.public.t", `"id":2`, `"at":null`, "")
		}
		w.do("FLUSH")
		w.has(w.rows("SELECT * FROM v", "[2]").header.Notes, "looks like days")
		w.do("DROP MATERIALIZED VIEW v;" + listedTable("t", "at date"))
		w.flushed("SELECT count(at) FROM t", "[2]")
	})
}

// Goal: a column that goes and comes back between two samples warns, and one that is only added does not. Method: the rows have it (+) or
// lack it (-) in some order, with and without the database's times, while a view is paused or without one.
func TestColumnComesBack(t *testing.T) {
	for _, c := range []struct {
		rows        string
		timed, want bool
	}{{"+-+", false, true}, {"-+-+", true, true}, {"--++", true, false}, {"--++", false, false}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				for _, name := range []string{"viewed", "selected"} {
					w.topic("db.public."+name, 1)
					w.do(listedTable(name, "n int"))
				}
				w.do("CREATE MATERIALIZED VIEW v AS SELECT count(n) FROM viewed; PAUSE ALL")
				for i, sign := range c.rows {
					fields, source := map[rune]string{'+': `"n":1`, '-': `"m":1`}[sign], ""
					if c.timed {
						source = fmt.Sprint(`"ts_ms":`, i+1)
					}
					w.event("db.public.viewed", fmt.Sprint(`"id":`, i), fields, source)
					w.event("db.public.selected", fmt.Sprint(`"id":`, i), fields, source)
				}
				w.do("RESUME ALL; FLUSH")
				for _, query := range []string{"SELECT * FROM v", "SELECT count(n) FROM selected"} {
					a := &answer{begun: make(chan struct{})}
					ending, err := w.m.SQL().Query(w.ctx, statements.Request{Text: query}, a)
					w.ok(err)
					w.equal(strings.Contains(fmt.Sprint(a.header.Notes, ending.Notes), "lacked for a while"), fmt.Sprint(c.want))
				}
			})
		})
	}
}

// Goal: without a schema, MySQL's numbers that may be a YEAR warn of a two-digit constant. Method: years, other numbers, and PostgreSQL.
func TestEvidenceOfYears(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.public.my", `"id":1`, `"y":2020,"n":20`, `"file":"binlog.000001"`)
		w.event("db.public.pg", `"id":1`, `"y":2020,"n":20`, "")
		w.do(listedTable("my", "y int, n int") + listedTable("pg", "y int, n int") + "CREATE MATERIALIZED VIEW v AS SELECT * FROM my;" +
			"CREATE TABLE guessed WITH (KAFKA_TOPIC = 'db.public.my', FORMAT = 'DEBEZIUM')")
		for query, want := range map[string]bool{
			"my WHERE y = 20": true, "v WHERE y < 20": true, "guessed WHERE y IN (20, 99)": true, "my WHERE y = 2020": false,
			"my WHERE y::int = 20": false, "my WHERE n = 20": false, "my ORDER BY y": false, "pg WHERE y = 20": false,
		} {
			w.warns(postgres+"EXPLAIN SELECT id FROM "+query, "may be a YEAR", want)
		}
		w.event("db.public.my", `"id":2`, `"y":20,"n":20`, `"file":"binlog.000001"`)
		w.do("FLUSH")
		w.warns("EXPLAIN SELECT id FROM my WHERE y = 20", "may be a YEAR", false)
	})
}

// Goal: the readers of a view whose creator got no warning of a guessed unit are warned, until TIME_UNITS declares it. Method: a headless
// file, whose queries count like those of release 0.3.0.
func TestGuessedUnitBehindView(t *testing.T) {
	const views = "CREATE MATERIALIZED VIEW times AS SELECT id, at::text FROM t; CREATE MATERIALIZED VIEW ids AS SELECT id FROM t;" +
		"CREATE MATERIALIZED VIEW behind AS SELECT at FROM times"
	withMember(t, cluster.Config{}, func(w world) {
		w.event("db.public.t", `"id":1`, `"at":157766400000001`, "")
		w.ok(w.startWith(listedTable("t", "at timestamp") + views))
		for name, want := range map[string]bool{"times": true, "behind": true, "ids": false} {
			w.warns("EXPLAIN SELECT * FROM "+name, "TIME_UNITS", want)
		}
		w.ok(w.startWith(strings.Replace(listedTable("t", "at timestamp"), "WITH (", "WITH (TIME_UNITS = 'at microseconds', ", 1) + views))
		w.flushed(postgres+"SELECT at FROM behind", `["1975-01-01 00:00:00.000001"]`)
		w.warns("EXPLAIN SELECT * FROM behind", "TIME_UNITS", false)
	})
}
