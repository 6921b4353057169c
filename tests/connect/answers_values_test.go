//go:build integration

package connect

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// These add to typesOf the values whose order or equality differs from that of their text.
const (
	comparedInPostgres = `
int | 9 | 10 | -1
bigint | 9 | 10
oid | 9 | 10
real | 16777217 | 0 | 2.5
numeric | 1.5 | 9 | 10.255
price | 9 | 10
money | 9 | 10 | 1000.5
text | 'Ann' | 'ann' | 'bob' | 'a '
text COLLATE "en-US-x-icu" | 'apple' | 'Banana' | 'banana' | '_z'
citext | 'Ann' | 'ANN' | 'bob' | 'Cy' | '_x'
varchar(5) | 'a' | 'a ' | 'B'
char(4) | 'a ' | 'NL' | E'a\t' | ''
"char" | 'A'
name | 'Z'
bit(3) | B'011'
date | '1969-12-31' | '2024-03-01'
time | '12:00:00.000002' | '23:59:59.999999'
timetz | '06:00:00+00'
timestamp | '2024-01-31 10:15:00.000002' | '2024-01-31 23:59:59.999999' | '2024-02-01'
timestamp(0) | '2024-01-31 10:15:00.6'
timestamptz | '2024-01-31 08:15:00.250001Z' | '2024-01-31 09:00Z' | '1969-12-31 23:59:59.999999Z'
interval | '9 minutes' | '30 minutes' | '1 day' | '24 hours' | '-0.000001 seconds'
uuid | 'B0EEBC999C0B4EF8BB6D6BB9BD380A11' | '00000000-0000-0000-0000-00000000000f'
inet | '9.0.0.1' | '10.0.0.2' | '10.0.0.10'
cidr | '9.0.0.0/8' | '10.1/16'
macaddr | '0A-00-2B-01-02-03'
pg_lsn | '0/FF'
mood | 'bad'
int[] | '{9}' | '{10,1}'
text[] | '{b}' | '{B,a}'
numeric(5,2)[] | '{9}' | '{10,NULL}'
date[] | '{2024-01-31,NULL}'
timestamptz[] | '{"2024-01-31 10:15:00.000001+00"}'
mood[] | '{bad}'`
	comparedInMariaDB = `
int | 9 | 10 | -1
decimal(9,3) | 9 | 10.255 | -1.5
year | 1999
time(6) | '12:00:00.000001' | '12:00:00.000002' | '23:59:59.999999'
datetime(6) | '2024-01-31 10:15:00.000002' | '2024-01-31 23:59:59.999999' | '2024-02-01'
timestamp(3) NULL | '2024-01-31 10:15:00.126'
char(4) | 'A' | 'NL' | '_'
varchar(12) | 'Ann' | 'ANN' | 'ann ' | 'bob' | 'Cy' | '_x'
varchar(12) COLLATE utf8mb4_bin | 'Ann' | 'ann' | 'ann ' | 'é'
varchar(9) CHARACTER SET latin1 | 'e' | 'E'
varbinary(9) | 'a' | 'A'
enum('ok', 'so, so', 'bad') | 'ok' | 'so, so' | 'bad'
set('a', 'b') | 'b'
uuid | '00000001-0000-1000-8000-00000000000f' | 'f0000000-0000-1000-8000-000000000001'
inet4 | '9.0.0.1' | '10.0.0.2'`

	comparedTypesSetup = `CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('ok', 'so, so', 'bad');
		CREATE TYPE pair AS (a int, b text); CREATE DOMAIN price AS numeric(9,3);`
)

// unreadableValues are those of typesOf that Millstream's SQL cannot hold. Their readers are warned.
var unreadableValues = map[string][]string{
	"numeric":           {"'NaN'"},
	"numeric(30,9)":     {"'NaN'"},
	"date":              {"'0044-03-15 BC'", "'0001-01-01 BC'", "'12345-06-07'", "'0000-00-00'", "'2024-00-00'"},
	"time":              {"'24:00'"},
	"time(6)":           {"'-838:59:59'", "'25:00:00.000001'", "'-00:00:00.5'"},
	"timestamp":         {"'0044-03-15 12:00 BC'", "'294276-01-01'"},
	"timestamptz":       {"'0044-03-15 12:00+00 BC'", "'12345-06-07 00:00+00'"},
	"datetime(6)":       {"'0000-00-00 00:00:00'"},
	"timestamp(3) NULL": {"'0000-00-00 00:00:00'"},
	"int[]":             {"'{{1,2},{3,4}}'", "'[0:1]={5,6}'", "'{{{1},{2}},{{3},{NULL}}}'"},
	"text[]":            {`'{{a},{"}"}}'`},
	"numeric(5,2)[]":    {"'{1.5,NaN,NULL}'", "'{{1,NaN}}'"},
	"bytea[]":           {`'{{"\\x01"}}'`},
	"date[]":            {"'{{2024-01-31},{2024-02-01}}'"},
	"jsonb[]":           {"ARRAY[['1'], ['[2]']]::jsonb[]"},
}

// comparedTypes has all types of a system, with or without their unreadable values.
func comparedTypes(s system, unreadable bool) []typed {
	all := typesOf(s)
	for line := range strings.Lines(strings.TrimSpace(s.either(comparedInPostgres, comparedInMariaDB))) {
		parts := strings.Split(strings.TrimSpace(line), " | ")
		if i := slices.IndexFunc(all, func(k typed) bool { return k.name == parts[0] }); i >= 0 {
			all[i].values = append(all[i].values, parts[1:]...)
		} else {
			all = append(all, typed{parts[0], parts[1:]})
		}
	}
	for i, k := range all {
		all[i].values = slices.DeleteFunc(k.values, func(v string) bool { return !unreadable && slices.Contains(unreadableValues[k.name], v) })
	}
	return all
}

func (s system) either(inPostgres, inMySQL string) string {
	if s.postgres {
		return inPostgres
	}
	return inMySQL
}

// typesSetup begins a session that uses comparedTypes.
func (s system) typesSetup() string {
	return s.either(comparedTypesSetup+"SET TIME ZONE 'UTC';", "SET sql_mode = 'STRICT_ALL_TABLES', time_zone = '+00:00';")
}

// kindsTable has the column cN for type N.
func kindsTable(types []typed) string {
	text := "CREATE TABLE kinds (id int PRIMARY KEY"
	for i, k := range types {
		text += fmt.Sprintf(", c%d %s", i, k.name)
	}
	return text + ")"
}

// Goal: each value of each type is read as the database has it, and only an unreadable one warns. Method: a row for each value, once
// from the snapshot and once from the log.
func TestAnswersForEveryValue(t *testing.T) {
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			types := comparedTypes(s, true)
			p := newViewsPipeline(t, s, "CREATE TABLE other (id int PRIMARY KEY)", "")
			db := p.from.Session(t)
			db.Rows(t, s.typesSetup()+kindsTable(types))
			succeed(t, p.flush())
			for i, k := range types {
				for j, v := range k.values {
					db.Rows(t, fmt.Sprintf("INSERT INTO kinds (id, c%d) VALUES (%d, %s)", i, 100*i+j, v))
				}
			}
			for _, from := range []string{"log", "snapshot"} {
				if from == "snapshot" {
					p.connect("snapshot", p.source["name"], p.space+".kinds")
				}
				succeed(t, p.flush())
				for i, k := range types {
					for j, v := range k.values {
						query := fmt.Sprintf("SELECT c%d FROM kinds WHERE id = %d", i, 100*i+j)
						e := expectation{rows: db.Rows(t, query), postgres: s.postgres, mayWarn: slices.Contains(unreadableValues[k.name], v)}
						if got, why := e.judge(p.ask(query)); e.mayWarn && got != warnedOfProblem || !e.mayWarn && got != exactAnswer {
							t.Errorf("%s %s from the %s: %s: %s", k.name, v, from, got, why)
						}
					}
				}
			}
		})
	}
}

// Goal: a view keeps a row whose value it can only approximate, and warns until the remedy. Method: such a value under a view that uses
// its column, and one that does not.
func TestAnswersForApproximatedValues(t *testing.T) {
	for _, s := range onBoth {
		p := newViewsPipeline(t, s, s.typesSetup()+"CREATE TABLE t (id int PRIMARY KEY, v "+s.either("numeric(5, 2)", "date")+
			"); INSERT INTO t VALUES (1, "+s.either("'NaN'", "'0000-00-00'")+")", "value.converter=avro")
		p.run("CREATE MATERIALIZED VIEW used AS SELECT * FROM t")
		p.run("CREATE MATERIALIZED VIEW unused AS SELECT id FROM t")
		succeed(t, p.flush())
		p.answersExactly("SELECT * FROM unused", "SELECT id FROM t")
		r := p.ask("SELECT * FROM used")
		remedy := regexp.MustCompile(`column v .* (RESUME \w+)`).FindStringSubmatch(fmt.Sprint(r.problems))
		if len(r.rows) != 1 || remedy == nil {
			t.Fatalf("%s: %+v", s.name, r)
		}
		p.from.Exec(t, "UPDATE t SET v = NULL")
		p.run(remedy[1])
		succeed(t, p.flush())
		p.answersExactly("SELECT * FROM used", "SELECT * FROM t")
		p.answersExactly("SELECT * FROM t", "SELECT * FROM t")
	}
}
