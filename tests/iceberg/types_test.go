//go:build integration

package iceberg

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/worker/report"
)

// postgresTypes has each type that capture supports, with its ordinary and its extreme values.
const postgresTypes = `
boolean | true | false
smallint | -32768 | 0 | 32767
int | -2147483648 | 7
bigint | 9223372036854775807 | '-9223372036854775808'
oid | 4294967295
real | 0.1 | 'NaN' | '-Infinity' | 3.4028235e38 | 1e-45 | '-0'
float8 | 0.1 | 'NaN' | 'Infinity' | 1.7976931348623157e308 | 5e-324 | '-0' | 3
numeric | 1.500 | 'NaN' | -99999999999999999999.5 | -0.000000000000000000000000000001 | 0.0000000000000000005 | '-Infinity'
numeric(38,0) | 99999999999999999999999999999999999999 | -99999999999999999999999999999999999999 | -1
numeric(50,10) | -1234567890123456789012345678901234567890.0123456789 | 1.5 | 0
numeric(4,-2) | 123400 | -100
numeric(30,9) | 123456789012345678901.123456789 | 'NaN' | 0 | -2.5
price | 1.125
money | -1234.56
text | '' | 'NULL' | E'a\\b\n"c"😀' | '{"a":1}' | '12'
varchar(5) | 'äöü' | ' '
char(4) | 'a'
"char" | 'x'
name | 'n'
bytea | '' | '\x00ff10'
bit(3) | B'101'
varbit | B'' | B'0011'
date | '2024-02-29' | 'infinity' | '-infinity' | '0044-03-15 BC' | '0001-01-01 BC' | '12345-06-07' | '0001-01-01'
time | '00:00' | '24:00' | '12:00:00.000001'
timetz | '10:15:00+05:30'
timestamp | '2024-01-31 10:15:00.000001' | 'infinity' | '-infinity' | '0044-03-15 12:00 BC' | '294276-01-01' | '1969-12-31 23:59:59.5'
timestamp(0) | '2024-01-31 10:15:00'
timestamptz | '2024-01-31 10:15:00.25+02' | 'infinity' | '0044-03-15 12:00+00 BC' | '12345-06-07 00:00+00'
interval | '1 year -2 days 3.5 seconds' | '0'
json | 'null' | '"word"' | '"{}"' | '{"b":1,"a":[null]}' | '12' | 'true'
jsonb | 'null' | '"word"' | '"[1]"' | '{"a":{"b":2.5},"c":12345678901234567890123}' | '[]' | '""'
xml | '<a>b</a>'
uuid | 'a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11'
inet | '192.0.2.1/24' | '2001:db8::1'
cidr | '192.0.2.0/24'
macaddr | '08:00:2b:01:02:03'
point | '(1.5,2)'
polygon | '((0,0),(1,1),(1,0))'
circle | '<(0,0),1>'
int4range | '[1,3]' | 'empty'
tstzrange | '[2024-01-01 00:00+00,)'
int4multirange | '{[1,3),[5,6)}'
tsvector | 'a:1 b'
pg_lsn | '0/16B3748'
mood | 'ok' | 'so, so'
pair | '(1,"a b")' | '(,)'
int[] | '{}' | '{1,NULL}' | '{{1,2},{3,4}}' | '[0:1]={5,6}' | '{{{1},{2}},{{3},{NULL}}}'
text[] | ARRAY['a,"b\', 'NULL', NULL, '', '{}'] | '{{a},{"}"}}'
float8[] | '{NaN,-Infinity,0.1}'
numeric(5,2)[] | '{1.5,NaN,NULL}' | '{{1,NaN}}'
bool[] | '{t,f,NULL}'
bytea[] | '{"\\x00",NULL}' | '{{"\\x01"}}'
date[] | '{2024-01-31,infinity}' | '{{2024-01-31},{2024-02-01}}'
timestamptz[] | '{"2024-01-31 10:15:00+00"}'
jsonb[] | ARRAY['null', NULL, '[1]', '"[2]"']::jsonb[] | ARRAY[['1'], ['[2]']]::jsonb[]
uuid[] | '{a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11}'
mood[] | '{ok,"so, so"}'
pair[] | ARRAY['(1,a)']::pair[]
box[] | '{(1,1),(0,0);(2,2),(1,1)}'
`

// lossyColumns have a value that the mapping cannot hold.
var lossyColumns = []string{
	"c_bytea_array", "c_date", "c_date_array", "c_int_array", "c_jsonb_array", "c_numeric", "c_numeric_30_9", "c_numeric_5_2_array",
	"c_text_array", "c_timestamp", "c_timestamptz",
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// typesTable returns the statements that create the table types, and those that insert its rows with the ids from first on. The first row
// has only nulls, so no value tells the sink a column's type.
func typesTable(first int) (create, insert string) {
	const count = 8
	create = `CREATE TYPE mood AS ENUM ('ok', 'so, so'); CREATE TYPE pair AS (a int, b text); CREATE DOMAIN price AS numeric(9,3);
		CREATE TABLE types (id int PRIMARY KEY`
	var rows [count]string
	for line := range strings.Lines(strings.TrimSpace(postgresTypes)) {
		kind, list, _ := strings.Cut(strings.TrimSpace(line), " | ")
		name := strings.TrimSuffix(notInName.ReplaceAllString("c_"+strings.Replace(kind, "[]", "_array", 1), "_"), "_")
		create += ", " + name + " " + kind
		values := strings.Split(list, " | ")
		for i := range rows {
			rows[i] += ", " + values[i%len(values)]
		}
	}
	insert = fmt.Sprintf("INSERT INTO types (id) VALUES (%d);", first)
	for i, values := range rows {
		insert += fmt.Sprintf("INSERT INTO types VALUES (%d%s);", first+1+i, values)
	}
	return create + ");", insert
}

const oddTable = `CREATE TABLE odd ("Key Part" text, "Größe" int, "a.b" int, "select" text, "1st" int, "quo""te" text, "a-b" int[],
		PRIMARY KEY ("Key Part", "Größe"));
	INSERT INTO odd VALUES ('', 0, 1, 's', 2, 'q', '{3}'), ('ä', 1, 4, 't', 5, 'r', '{}'), ('b', 2, NULL, NULL, NULL, NULL, NULL);`

var lossyColumn = regexp.MustCompile(`table "[^"]*shop_public_types" differs from its source in the column "(\w+)"`)

// checkTypes captures all types by a snapshot and by changes. Exactly the columns that lose something must have a warning.
func checkTypes(w *world, converters settings) {
	create, insert := typesTable(0)
	d := w.capture(create+insert+oddTable, converters)
	w.putSink(settings{"topics.regex": allCaptured})
	d.awaitTable("types")
	_, insert = typesTable(100)
	d.run(insert + `UPDATE types SET id = id + 200 WHERE id % 2 = 0; UPDATE types SET c_int = 1 WHERE id < 4; DELETE FROM types WHERE id = 5;
		UPDATE odd SET "a.b" = 7 WHERE "Größe" = 0; UPDATE odd SET "Key Part" = 'c' WHERE "Größe" = 2`)
	d.awaitTable("types")
	d.awaitTable("odd")
	lossy := slices.DeleteFunc(slices.Clone(lossyColumns), func(name string) bool { return name == "c_numeric" && !d.plain })
	w.awaitTask(fmt.Sprintf("does not warn about exactly %s", lossy), func(task report.TaskState) bool {
		var named []string
		for _, m := range lossyColumn.FindAllStringSubmatch(strings.Join(task.Warnings, "\n"), -1) {
			named = append(named, m[1])
		}
		slices.Sort(named)
		return slices.Equal(slices.Compact(named), lossy) && task.Degraded.Any()
	})

	// The negative control: a change that the sink has not got.
	w.command("millstream connect stop " + w.sink)
	d.run("UPDATE types SET c_timestamp_0 = c_timestamp_0 + '1 second' WHERE id = 1")
	for _, r := range w.readers {
		if w.compare(r, "shop_public_types", "", d.rows("types", "true"), ownColumns...) == nil {
			w.t.Errorf("%s finds no difference in a stale table", r.Name)
		}
	}
}

// Goal: every reader has PostgreSQL's values for all types and odd names, or the status says what is lost. Method: checkTypes.
func TestAllTypes(t *testing.T) {
	for name, converters := range map[string]settings{"json": nil, "avro": avroConverters} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkTypes(newWorld(t, inFolder, 1), converters)
		})
	}
}

// Goal: a NUMERIC that is too large for its column is not changed, and the error's remedy works. Method: the sink waits at 1e60, and
// gets the setting that it names.
func TestHugeNumeric(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	d := w.capture("CREATE TABLE huge (id int PRIMARY KEY, n numeric); INSERT INTO huge VALUES (1, 1.5)", nil)
	topics := settings{"topics.regex": allCaptured}
	w.putSink(topics)
	d.awaitTable("huge")
	d.run("INSERT INTO huge VALUES (2, 1e60)")
	w.awaitTask("names no remedy", func(task report.TaskState) bool {
		return strings.Contains(task.LastError, "type.change=rename")
	})
	w.putSink(topics, settings{"type.change": "rename"})
	d.run("INSERT INTO huge VALUES (3, 2.50)")
	w.awaitRows("shop_public_huge", []row{
		{"id": "1", "n_1": "1.500000000000000000"}, {"id": "2", "n": "1" + strings.Repeat("0", 60)}, {"id": "3", "n": "2.50"},
	}, ownColumns...)
}
