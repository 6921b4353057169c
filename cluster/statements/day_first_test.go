//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// beginsWithDay has spellings of the 13th of January or the first of February.
var beginsWithDay = map[string]bool{"13/01/2024": true, "01.02.2024": true, "01/13/2024": false, "2024-02-01": false}

// warnsOfDayFirst also fails if the warning is repeated.
func (w world) warnsOfDayFirst(text string, notes []string, want bool) {
	w.t.Helper()
	if n := strings.Count(fmt.Sprint(notes), pgtext.DayFirstWarning); n > 1 || n == 1 != want {
		w.t.Errorf("%s: notes %q, want the warning: %v", text, notes, want)
	}
}

// Goal: each conversion of a text warns of a date that begins with the day. Method: constants and values, in queries and writes of both
// dialects. The controls are dates that PostgreSQL reads alike, and texts that are not converted.
func TestDayFirstInExpressions(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE TABLE t (id INT PRIMARY KEY, s VARCHAR, d DATE, days ARRAY<DATE>) WITH (PARTITIONS = 1)")
		for date, doubtful := range beginsWithDay {
			w.do("INSERT INTO t (id, s) VALUES (1, '" + date + "')")
			for dialect, own := range map[string][]string{
				"":         {"SELECT id FROM t WHERE ROWTIME > '#'", "SELECT CAST(ARRAY[s] AS ARRAY<DATE>) FROM t"},
				inPostgres: {"SELECT ('{' || s || '}')::date[] FROM t", "SELECT to_jsonb(ARRAY[s])::date[] FROM t", "SELECT date(s) FROM t"},
			} {
				for _, text := range append(own, "SELECT CAST('#' AS DATE) FROM t", "SELECT CAST(s AS TIMESTAMP) FROM t",
					"SELECT id FROM t WHERE d < '#'", "SELECT id FROM t WHERE d BETWEEN '#' AND '#'", "SELECT id FROM t WHERE d IN ('#')",
					"SELECT CAST('#' || '' AS DATE) FROM t", "SELECT CAST('#' AS DATE) FROM t EMIT CHANGES LIMIT 1",
					"SELECT CAST(s AS DATE) FROM t EMIT CHANGES LIMIT 1") {
					text = dialect + strings.NewReplacer("#", date, "EMIT", "WHERE s = '"+date+"' EMIT").Replace(text)
					w.warnsOfDayFirst(text, w.allNotes("SET 'auto.offset.reset' = 'earliest';"+text), doubtful)
				}
				w.warnsOfDayFirst(dialect, w.allNotes(dialect+"SELECT s FROM t WHERE s = '"+date+"'"), false)
				for _, text := range []string{
					"INSERT INTO t (id, d) VALUES (2, '#')", "INSERT INTO t (id, days) VALUES (2, ARRAY['#'])",
					"UPDATE t SET d = '#' WHERE id = 2", "UPDATE t SET d = CAST(s AS DATE)",
				} {
					text = dialect + strings.ReplaceAll(text, "#", date)
					w.warnsOfDayFirst(text, w.do(text).Notes, doubtful)
				}
			}
		}
	})
}

// Goal: each kind of query warns of such a date in a record, if it reads that column. Method: each format and place of a field.
func TestDayFirstInRecords(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		sources := 0
		for _, c := range []struct{ declared, with, key, value string }{
			{"STREAM % (n INT, d DATE)", "", "", `{"n":1,"d":"#"}`},
			{"STREAM % (n INT, d TIMESTAMP)", ", VALUE_FORMAT = 'DELIMITED'", "", "1,# 10:00"},
			{"STREAM % (n INT, d MAP<VARCHAR, ARRAY<STRUCT<at DATE>>>)", "", "", `{"n":1,"d":{"a":[{"at":"#"}]}}`},
			{"STREAM % (n INT, d VARCHAR)", ", TIMESTAMP = 'd'", "", `{"n":1,"d":"#"}`},
			{"TABLE % (n INT PRIMARY KEY, d DATE)", ", KEY_FORMAT = 'JSON'", "1", `{"d":"#"}`},
			{"TABLE % (d DATE PRIMARY KEY, n INT)", ", KEY_FORMAT = 'JSON'", `"#"`, `{"n":1}`},
			{"TABLE % (d DATE PRIMARY KEY, n INT)", ", KEY_FORMAT = 'JSON'", `{"d":"#"}`, `{"n":1}`},
			{"STREAM % (n INT, d DATE)", ", VALUE_FORMAT = 'AVRO'", "", ""},
			{"STREAM % (n INT, d DATE)", ", VALUE_FORMAT = 'PROTOBUF'", "", ""},
		} {
			for _, date := range []string{"01.02.2024", "2024-02-01"} {
				sources++
				name := fmt.Sprint("s", sources)
				fill := strings.NewReplacer("%", name, "#", date).Replace
				with := fill(" WITH (KAFKA_TOPIC = '%', PARTITIONS = 1" + c.with + ");")
				if c.value == "" { // the schema has a string
					w.do(fill("CREATE STREAM %_text (n INT, d VARCHAR)" + with + "INSERT INTO %_text VALUES (1, '#'); DROP STREAM %_text"))
				}
				if w.do("CREATE " + fill(c.declared) + with); c.value != "" {
					r := client.Record{Topic: name, Value: []byte(fill(c.value))}
					if c.key != "" {
						r.Key = []byte(fill(c.key))
					}
					w.produce(r)
				}
				w.do(fill("CREATE MATERIALIZED VIEW %_view AS SELECT n, d FROM %; FLUSH"))
				reads := []string{
					"SELECT d FROM %", "SELECT d FROM %", "SELECT n FROM %_view",
					"SET 'auto.offset.reset' = 'earliest'; SELECT d FROM % EMIT CHANGES LIMIT 1",
				}
				if strings.Contains(c.declared, "d DATE PRIMARY") {
					reads = append(reads, "SELECT n FROM % WHERE d = DATE '2024-01-02'")
				} else if !strings.Contains(c.with, "TIMESTAMP") {
					w.warnsOfDayFirst(c.declared, w.allNotes(fill("SELECT n FROM %")), false)
				}
				for _, text := range reads {
					w.warnsOfDayFirst(fmt.Sprint(c, text), w.allNotes(fill(text)), date == "01.02.2024")
				}
			}
		}
	})
}

// Goal: the readers of a stored query are warned of such a constant, since its creator may have had no warning, until it is replaced.
// Method: each kind of query, after a restart. The control compares texts.
func TestDayFirstInStoredQueries(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM s (text VARCHAR, d DATE) WITH (PARTITIONS = 1); INSERT INTO s VALUES ('a', '2024-06-01')")
		created := map[string]string{
			"plain":    inPostgres + "CREATE OR REPLACE VIEW plain AS SELECT d FROM s WHERE d > '#'",
			"kept":     inPostgres + "CREATE OR REPLACE MATERIALIZED VIEW kept AS SELECT d FROM s WHERE d > '#'",
			"derived":  "CREATE OR REPLACE STREAM derived AS SELECT d FROM s WHERE d > '#'",
			"computed": "CREATE OR REPLACE STREAM computed AS SELECT d FROM s WHERE d > CAST('#' || '' AS DATE)",
			"timed":    "CREATE OR REPLACE STREAM timed AS SELECT d FROM s WHERE ROWTIME > '#'",
			"remarked": inPostgres + "CREATE OR REPLACE MATERIALIZED VIEW remarked AS SELECT d /* not '01.02.2024' */ FROM s WHERE d > '#'",
			"control":  "CREATE OR REPLACE STREAM control AS SELECT d FROM s WHERE text > '#'",
		}
		for _, date := range []string{"01.02.2024", "2024-02-01"} {
			for name, text := range created {
				w.warnsOfDayFirst(text, w.do(strings.Replace(text, "#", date, 1)).Notes, beginsWithDay[date] && name != "control")
			}
			w.ok(w.start())
			w.do("FLUSH")
			for name := range created {
				w.warnsOfDayFirst(name, w.allNotes("SELECT * FROM "+name), beginsWithDay[date] && name != "control")
			}
		}
		w.ok(statements.RewriteStored(w.ctx, w.m.SQL(), "2024-02-01", "01.02.2024"))
		w.warnsOfDayFirst("as release 0.3.0 has stored it", w.allNotes("SELECT * FROM plain"), true)
	})
}

// lenientFormat reads one column, and gives NULL for a text that it cannot parse.
type lenientFormat struct{ format.Format }

func (lenientFormat) Reader(s format.Spec, slots []int) (format.Reader, error) {
	return func(b []byte, dst row.Row) error {
		if v, err := row.ParseText(s.Columns[0].Type, string(b)); err == nil && slots[0] >= 0 {
			dst[slots[0]] = v
		}
		return nil
	}, nil
}

// Goal: a program's own format reads such a date as in release 0.3.0. Method: one that drops errors, in a query and a view.
func TestDayFirstInCustomFormat(t *testing.T) {
	formats := func(registered.Registry) format.Formats {
		return format.Formats{"LENIENT": lenientFormat{format.BuiltIn()["DELIMITED"]}}
	}
	withMember(t, cluster.Config{SQL: &statements.Config{Formats: formats}}, func(w world) {
		w.topic("s", 1, "31.01.2024")
		w.do("CREATE STREAM s (d DATE) WITH (VALUE_FORMAT = 'LENIENT'); CREATE MATERIALIZED VIEW v AS SELECT d FROM s; FLUSH")
		for _, name := range []string{"s", "v"} {
			w.rows("SELECT CAST(d AS VARCHAR) FROM "+name, `["2024-01-31"]`)
		}
	})
}

// Goal: the warning of such a date hides no graver one, and its remedy outlasts the next record. Method: a view also gets a caveat. Then
// the advice is followed.
func TestDayFirstWarningOfView(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const record = `{"d":"31.01.2024"}`
		w.topic("s", 1, record)
		w.do("CREATE STREAM s (d DATE); CREATE MATERIALIZED VIEW v AS SELECT d FROM s; FLUSH")
		w.has(w.allNotes("SELECT * FROM v"), pgtext.DayFirstWarning, "only until the next such record", "declare the column as VARCHAR")
		w.ok(statements.SetCaveats(w.ctx, w.m.SQL(), "something graver"))
		w.has(w.allNotes("SELECT * FROM v"), "something graver")

		w.do("DROP MATERIALIZED VIEW v; CREATE OR REPLACE STREAM s (d VARCHAR)")
		w.do("CREATE MATERIALIZED VIEW v AS SELECT PARSE_DATE(d, 'dd.MM.yyyy') AS d FROM s")
		w.produce(client.Record{Topic: "s", Value: []byte(record)})
		w.do("FLUSH")
		w.equal(w.rows("SELECT CAST(d AS VARCHAR) FROM v", `["2024-01-31" "2024-01-31"]`).header.Notes, "[]")
	})
}

// Goal: a failed expression and such a date do not hide each other. Method: both in either order, a restart, and RESUME.
func TestDayFirstBesideFailure(t *testing.T) {
	for _, texts := range [][]string{{"02.03.2024", "never"}, {"never", "02.03.2024"}} {
		t.Run(texts[0], func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				w.do(inPostgres + "CREATE TABLE t (s text PRIMARY KEY); CREATE MATERIALIZED VIEW v AS SELECT s, s::date AS d FROM t")
				for _, text := range texts {
					w.do("INSERT INTO t VALUES ('" + text + "'); FLUSH")
				}
				w.ok(w.start())
				w.do("FLUSH")
				notes := fmt.Sprint(w.allNotes("SELECT * FROM v"))
				w.has(notes, "has failed and given NULL", pgtext.DayFirstWarning)
				_, remedy, _ := strings.Cut(notes, "RESUME ")
				w.do("RESUME " + strings.Fields(remedy)[0])
				w.equal(w.allNotes("SELECT * FROM v"), "[]")
			})
		})
	}
}

// Goal: the error for a date with either order says so, and a write names the text. Method: a constant and a column.
func TestAmbiguousDateIsNamed(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const why = "does not tell the day from the month"
		w.do(inPostgres + "CREATE TABLE t (id int PRIMARY KEY, s text, d date); INSERT INTO t VALUES (1, '01/03/2024')")
		w.rejects(inPostgres+"UPDATE t SET d = '01/03/2024'::date", "22007", why)
		w.rejects(inPostgres+"UPDATE t SET d = s::date", "22007", `"01/03/2024" is not valid for the type date`, why)
	})
}
