//go:build integration

package workers

import (
	"cmp"
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Goal: a value that JSON or Python lacks reaches a handler as it is in the table, or fails with advice, whatever the converters. Method:
// testdata/columns.py reads one row as a dict, a dataclass and a model. The key, and so the actor's id, has infinities too.
func TestCapturedValues(t *testing.T) {
	for _, c := range []struct{ key, value, times string }{
		{"json", "json", "adaptive"}, {"avro", "avro", "adaptive"}, {"json", "avro", "connect"},
		{"json", "protobuf", "adaptive"}, {"json-schema", "json-schema", "adaptive"},
	} {
		t.Run(c.key+","+c.value, func(t *testing.T) {
			w, db := newWorld(t), servers.Postgres(t)
			db.Exec(t, `CREATE TABLE odd (day date DEFAULT 'infinity', first date DEFAULT '-infinity', stamp timestamp DEFAULT '-infinity',
					trimmed timestamp(3) DEFAULT 'infinity', far text DEFAULT '5881580-07-11', zoned timestamptz DEFAULT 'infinity',
					days date[] DEFAULT '{2024-03-01,-infinity}', ancient date DEFAULT '0044-03-15 BC', midnight time DEFAULT '24:00',
					offset_time timetz DEFAULT '01:02:03+02', month interval DEFAULT '1 mon', negative interval DEFAULT '1 day -2 hours',
					total numeric(24,2) DEFAULT 1234567890123456789012.51, ratio float8 DEFAULT 'NaN', ratios real[] DEFAULT '{1.5,-Infinity}',
					tag bytea DEFAULT 'ab', tags bytea[] DEFAULT '{ab,c}', word text DEFAULT 'NaN', PRIMARY KEY (day, first, stamp, trimmed));
				ALTER TABLE odd REPLICA IDENTITY FULL;
				INSERT INTO odd DEFAULT VALUES`)
			want := []string{
				"dict day 'infinity'", "dict stamp '-infinity'", "dict trimmed 'infinity'", "dict zoned 'infinity'", "str day 'infinity'",
				"dict days ['2024-03-01', '-infinity']", "dict midnight '24:00:00'", "dict far '5881580-07-11'", "class tag b'ab'",
				"model tag fails: declare it as pydantic.Base64Bytes", "model month fails: declare it as str",
				"dict tag b'ab'", "dict tags [b'ab', b'c']", "str tag fails: declare it as bytes",
			}
			if c.value == "json-schema" { // it has no NaN
				db.Exec(t, "UPDATE odd SET ratio = 0, ratios = '{}'")
			}
			for _, as := range []string{"dict", "class", "model"} {
				want = append(want, as+" total Decimal('1234567890123456789012.51')", as+" word 'NaN'")
				if c.value != "json-schema" {
					want = append(want, as+" ratio nan", as+" ratios [1.5, -inf]")
				}
			}
			for _, column := range []string{"day", "stamp", "zoned", "days", "ancient", "midnight", "offset_time", "negative"} {
				const advice = " fails: declare such a column as str"
				want = append(want, "class "+column+advice, "model "+column+advice)
			}
			w.createTopics("shop.public.odd")
			w.capture(db, map[string]string{"key.converter": c.key, "value.converter": c.value, "time.precision.mode": c.times})
			harness.LaunchProgram(t, harness.CurrentPython().Command(t, "testdata/columns.py", w.node.GRPC(), "shop.public.odd"))
			w.records("shop.public.odd", 1)
			db.Exec(t, "UPDATE odd SET word = word")
			state := func() string {
				const id = `{"day":"infinity","first":"-infinity","stamp":"-infinity","trimmed":"infinity"}`
				snapshot, err := w.client.ActorState(w.ctx, call.Address{App: "columns", Type: "row", ID: id})
				return fmt.Sprintf("%s %v", snapshot.State, err)
			}
			w.eventually(state, "dict")
			w.has(state(), want...)
		})
	}
}

// Goal: under each binary.handling.mode, a field of bytes gets the table's bytes or fails with advice. Method: as above, with
// bytes whose hex is valid base64.
func TestCapturedBinaryModes(t *testing.T) {
	const useHex = " fails: declare it as str, and use bytes.fromhex"
	for mode, want := range map[string][]string{
		"hex":             {"class tag" + useHex, "model tag" + useHex, "class tags" + useHex, "str tag '61623f61'", "dict tag '61623f61'"},
		"hex,avro":        {"class tag" + useHex, "model tag" + useHex, "str tag '61623f61'"},
		"base64":          {"class tag b'ab?a'", "str tag 'YWI/YQ=='"},
		"base64-url-safe": {"class tag fails: declare such a column as str", "class tags [b'ab']", "str tag 'YWI_YQ=='"},
	} {
		t.Run(mode, func(t *testing.T) {
			w, db := newWorld(t), servers.Postgres(t)
			db.Exec(t, `CREATE TABLE odd (id int PRIMARY KEY, tag bytea, tags bytea[]);
				ALTER TABLE odd REPLICA IDENTITY FULL;
				INSERT INTO odd VALUES (1, 'ab?a', '{ab}')`)
			w.createTopics("shop.public.odd")
			mode, converter, _ := strings.Cut(mode, ",")
			w.capture(db, map[string]string{"binary.handling.mode": mode, "value.converter": cmp.Or(converter, "json")})
			harness.LaunchProgram(t, harness.CurrentPython().Command(t, "testdata/columns.py", w.node.GRPC(), "shop.public.odd"))
			w.records("shop.public.odd", 1)
			db.Exec(t, "UPDATE odd SET tag = tag")
			w.eventually(func() string { return w.run("actor state columns row 1") }, want...)
		})
	}
}
