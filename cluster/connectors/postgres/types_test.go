package postgres

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: each type has its logical type and its value, the same from a snapshot as from the log, whatever the database's defaults.
// Method: one row of all is there before the connector, and is inserted again after it.
func TestTypes(t *testing.T) {
	cases := []struct{ kind, value, want string }{
		{"bool", "true", "boolean true"}, {"int2", "-32768", "int16 -32768"}, {"int8", "9223372036854775807", "int64 9223372036854775807"},
		{"float4", "1.1", "float32 1.1"}, {"float8", "'-Infinity'", "float64 -Inf"}, {"float8", "'NaN'", "float64 NaN"},
		{"numeric(6,2)", "-1.5", "Decimal -1.50"}, {"numeric(6,2)", "'NaN'", "Decimal <nil>"}, {"numeric", "1.500", "string 1.500"},
		{"price", "2", "Decimal 2.000"}, {"price[]", "'{1,NULL}'", "array [1.000 <nil>]"}, {"mood", "'ok'", "string ok"},
		{"mood[]", "'{ok}'", "array [ok]"}, {"char(3)", "'é'", "string é  "}, {"bytea", `'\x00ff'`, "bytes [0 255]"}, {"bytea", "''", "bytes []"},
		{"jsonb", `'{"a":1}'`, `Json {"a": 1}`}, {"uuid", "'" + strings.Repeat("A", 32) + "'", "Uuid aaaaaaaa-aaaa-aaaa-aaaa-aaaaaaaaaaaa"},
		{"date", "'1969-12-31'", "Date -1"}, {"date", "'0001-12-31 BC'", "Date -719163"}, {"date", "'infinity'", "Date 2147483647"},
		{"time", "'24:00'", "MicroTime 86400000000"}, {"timestamp(3)", "'1970-01-01 00:00:01.5'", "MicroTimestamp 1500000"},
		{"timestamp", "'-infinity'", "MicroTimestamp -9223372036832400000"},
		{"timestamp", "'294276-01-01'", "MicroTimestamp <nil>"},
		{"timestamptz", "'2024-02-29 01:00:00.25+02'", "ZonedTimestamp 2024-02-28T23:00:00.25Z"},
		{"timestamptz", "'infinity'", "ZonedTimestamp infinity"}, {"interval", "'1 day 2 hours'", "string P1DT2H"},
		{"text[]", `ARRAY['a,"b\', 'NULL', NULL, '']`, `array [a,"b\ NULL <nil> ]`}, {"int[]", "'[0:1][1:1]={{1},{2}}'", "array [1 2]"},
		{"int[]", "'{}'", "array []"}, {"inet", "'192.0.2.1'", "string 192.0.2.1"}, {"int4range", "'[1,3]'", "string [1,4)"},
		{"box[]", "'{(1,1),(0,0)}'", "string {(1,1),(0,0)}"}, {"money", "1.5", "string $1.50"}, {"point", "NULL", "string <nil>"},
	}
	columns, values := "", ""
	for i, c := range cases {
		columns, values = fmt.Sprintf("%s, c%d %s", columns, i, c.kind), values+", "+c.value
	}
	db, k := captured(t, `CREATE DOMAIN price AS numeric(9,3); CREATE TYPE mood AS ENUM ('ok'); CREATE DOMAIN feeling AS mood;
		CREATE TABLE every (id int, m feeling, PRIMARY KEY (m, id)`+columns+`, twice int GENERATED ALWAYS AS (id * 2) STORED);
		INSERT INTO every VALUES (1, 'ok'`+values+")", connect.Config{"unwrap": "true"})
	k.Task.Config["value.converter"] = "avro" // under a schema; TestCopies has plain JSON
	for _, setting := range []string{"DateStyle = German", "TimeZone = 'Asia/Tokyo'", "bytea_output = escape", "client_encoding = LATIN1"} {
		db.Exec(t, "ALTER DATABASE "+db.Name+" SET "+setting)
	}
	k.Next(1)
	s := db.Session(t)
	s.Rows(t, "SET client_encoding = UTF8")
	s.Rows(t, "INSERT INTO every VALUES (2, 'ok'"+values+")")
	k.Next(1)
	for _, r := range k.Records {
		for i, c := range cases {
			v, ok := r.Value.Field(fmt.Sprint("c", i))
			if !ok {
				t.Fatal(r.Bad)
			}
			kind := v.Schema.Type.String()
			if name := v.Schema.Name; name != "" {
				kind = name[strings.LastIndexByte(name, '.')+1:]
			}
			if got := fmt.Sprintf("%s %v", kind, v.Tree); got != c.want {
				t.Errorf("%s %s is %q, want %q", c.kind, c.value, got, c.want)
			}
		}
	}
	a, b := k.Records[0], k.Records[1]
	if !reflect.DeepEqual(a.Value.Schema, b.Value.Schema) || !reflect.DeepEqual(a.Key.Schema, b.Key.Schema) {
		t.Error("the snapshot and the log have different schemas")
	}
}

// Goal: arrays of any text, and any moment, are read back.
// Method: seeded random values, written as the server writes them.
func TestParsersReadBack(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		want, written := []any{}, []string{}
		for range random.IntN(4) {
			text := ""
			for range random.IntN(4) {
				text += []string{`"`, `\`, ",", "{", "}", "NULL", " ", "ä"}[random.IntN(8)]
			}
			want, written = append(want, text), append(written, `"`+strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(text)+`"`)
		}
		if got, err := parseArray([]byte("{"+strings.Join(written, ",")+"}"), capture.Text("").Parse); !reflect.DeepEqual(got, want) {
			t.Fatalf("%q is read as %q: %v", written, got, err)
		}
		at := time.UnixMicro(random.Int64N(math.MaxInt64>>random.IntN(20)/2) - 6e16).UTC()
		if got, err := parseTimestamp([]byte(at.Format("2006-01-02 15:04:05.999999"))); got != at.UnixMicro() {
			t.Fatalf("%v is read as %v: %v", at, got, err)
		}
	}
}

// Goal: a snapshot has a transaction unless that is running or later, also across the wrap of 32 bits.
// Method: a table.
func TestVisible(t *testing.T) {
	for xid, want := range map[uint32]bool{math.MaxUint32 - 9: true, math.MaxUint32: false, 3: true, 4: false, 5: false} {
		if visible("4294967295:4294967300:4294967295", xid) != want {
			t.Errorf("%d is visible: %v", xid, !want)
		}
	}
}

// Goal: no bytes from a server make a decoder panic, and rows that are not rejected have all their columns.
// Method: fuzzing of messages, and of values of each type.
func FuzzMessages(f *testing.F) {
	for _, seed := range []string{"N\x00\x02t\x00\x00\x00\x011u", "K\x00\x02nnN\x00\x02uu", "\x00\x00\x00\x01s\x00t\x00d\x00\x01\x01k\x00",
		`[1:1]={"a\"",NULL}`, "2024-02-29 01:00:00.25+00 BC"} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		(&wire{rest: b}).relation()
		w := &wire{rest: b}
		before, after := w.rows(new([2]capture.Row), 2)
		if !w.broken && (before != nil && len(before) != 2 || after != nil && len(after) != 2) {
			t.Fatalf("%q and %q", before, after)
		}
		for _, oid := range []int64{typeBytea, typeInt2, typeFloat4, typeNumeric, typeDate, typeTime, typeTimestamp, typeTimestampTZ} {
			for _, kind := range []*pgType{{oid: oid}, {element: &pgType{oid: oid}}} {
				c := kind.column(6<<16 + 6)
				if tree, err := c.Parse(b); err == nil {
					data.AppendJSON(nil, data.Value{Schema: c.Schema, Tree: tree})
				}
			}
		}
	})
}
