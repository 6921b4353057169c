package sql_test

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/data"
)

var partition = connect.Partition{Topic: "t"}

// writer is a task attempt of a sink, which gives records their offsets.
type writer struct {
	connect.Sink

	t    *testing.T
	next record.Offset
}

func (d *database) writer(reading string, c connect.Config) *writer {
	d.t.Helper()
	own := c.Below("")
	delete(own, "transforms") // a setting of the worker
	task := d.task(sink, own)
	task.Config["transforms"] = c["transforms"]
	w := &writer{Sink: sink.Sink(task), t: d.t}
	d.t.Cleanup(func() { _ = w.Close() })
	w.Sink.(connect.Bookkeeper).Readings(map[connect.Partition]string{partition: reading})
	if err := w.Open(d.t.Context(), []connect.Partition{partition, {Topic: "t", Number: 1}}); err != nil {
		d.t.Fatal(err)
	}
	return w
}

func (w *writer) try(records ...connect.Record) error {
	for i := range records {
		records[i].Place = connect.Place{Partition: partition, Offset: w.next}
		w.next++
	}
	return w.Write(w.t.Context(), records)
}

// parse reads records from lines of "KEY VALUE" in JSON.
func (w *writer) parse(topic string, lines ...string) (records []connect.Record) {
	w.t.Helper()
	for _, line := range lines {
		key, value, _ := strings.Cut(line, " ")
		k, err := data.ParseJSON([]byte(key))
		v, wrong := data.ParseJSON([]byte(value))
		if err != nil || wrong != nil {
			w.t.Fatal(line, err, wrong)
		}
		records = append(records, connect.Record{Topic: topic, Key: data.Value{Tree: k}, Value: data.Value{Tree: v}})
	}
	return records
}

func (w *writer) write(topic string, lines ...string) {
	w.t.Helper()
	if err := w.try(w.parse(topic, lines...)...); err != nil {
		w.t.Fatal(err)
	}
}

func (w *writer) refuses(topic, line, why string) {
	w.t.Helper()
	err := w.try(w.parse(topic, line)...)
	if says(w.t, err, why); !errors.Is(err, connect.ErrUnfit) || strings.Contains(err.Error(), "private") {
		w.t.Errorf("%.100s: %v", line, err)
	}
}

// Goal: with nothing but a URL, plain JSON makes a table, adds columns, updates and deletes, whatever its names are.
// Method: rows, envelopes and tombstones; names that would end a quotation or stand for a parameter.
func TestSinkNeedsOnlyAURL(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		w := d.writer("", nil)
		w.write("shop.orders", `{"id":9} null`)
		w.write("shop.orders", `{"id":1} {"id":1,"price":10,"tags":["a"],"later":null}`, `{"id":2} {"price":2.5,"tags":null}`,
			`{"id":3} {"price":3}`)
		w.write("shop.orders", `{"id":3} null`, `{"id":2} {"op":"u","after":{"id":2,"later":"ü😀","a\"b`+"`"+`?$1);--":"x"}}`,
			`{"id":1} {"op":"u","after":{"id":1,"price":11.5,"later":"`+change.Unavailable+`"}}`)
		d.has(`SELECT id, price, tags, later, "a""b`+"`"+`?$1);--" FROM shop_orders ORDER BY id`, `1,11.5,["a"],NULL,NULL; 2,2.5,NULL,ü😀,x`)
		w.write("shop.orders", `{"id":1} {"op":"d","before":{"id":1},"source":{}}`, `{"id":1} null`)
		d.has(`SELECT id FROM shop_orders`, "2")

		w.write(`k"`+"`", `{"a":"x","b":1} {}`, `{"a":"X","b":1} {}`, `{"a":"x\u0020","b":1} {}`, `{"a":"x","b":2} {}`)
		w.write(`k"`+"`", `{"a":"x","b":1} null`, `{"a":"x","b":2} null`, `{"a":"X","b":1} {}`)
		d.has(`SELECT a, b FROM "k""`+"`"+`" ORDER BY a`, "X,1; x ,1")

		w.write("log", `"u" {"n":1}`, `"u" {"n":1}`, `"u" null`)
		d.has(`SELECT n FROM log`, "1; 1")
	})
}

// Goal: a row without a key is written once over task attempts, an old task attempt writes nothing, and a new reading leaves
// nothing out.
// Method: task attempts that begin before the end of the one before, with the same and with another name of the reading.
func TestSinkWritesOnce(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		old := d.writer("first", nil)
		old.write("t", `null {"n":0}`, `null {"n":1}`)
		w := d.writer("first", nil)
		err := old.try(old.parse("t", `null {"n":99}`)...)
		if says(t, err, "taken over"); errors.Is(err, connect.ErrUnfit) {
			t.Error("a record is blamed")
		}
		w.write("t", `null {"n":0}`)
		w.write("t", `null {"n":1}`, `null {"n":2}`)
		d.has("SELECT n FROM t ORDER BY n", "0; 1; 2")
		d.writer("reset", nil).write("t", `null {"n":0}`)
		d.writer("reset", nil).write("t", `null {"n":0}`, `null {"n":5}`)
		d.has("SELECT n FROM t ORDER BY n", "0; 0; 1; 2; 5")
		d.has("SELECT connector, topic, topic_partition, next_offset FROM millstream_offsets ORDER BY 3", "test,t,0,2; test,t,1,0")
	})
}

// Goal: values take the types of a table that exists; one that cannot costs its batch nothing, and its error does not show it.
// Method: text for numbers and dates; then faults that the sink finds and faults that the database finds.
func TestSinkCoercesAndRefuses(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query(`CREATE TABLE t (id BIGINT PRIMARY KEY, n INT CHECK (n > 0), money DECIMAL(10,2), day DATE, seen TIMESTAMP NULL, ok BOOLEAN,
			word VARCHAR(10) UNIQUE, raw ` + d.pick("BYTEA", "BLOB", "BLOB") + ")")
		w := d.writer("", nil)
		w.write("t", `null {"id":"1","n":7.0,"money":"12.25","day":"2024-02-29","seen":"2024-03-01T12:00:00+02:00","ok":"true","word":5}`,
			`null {"id":2,"word":"private","raw":"aGk="}`)
		d.has(`SELECT n, money, CAST(day AS CHAR(10)), CAST(seen AS CHAR(19)), word FROM t WHERE ok`, "7,12.25,2024-02-29,2024-03-01 10:00:00,5")
		d.has(`SELECT id FROM t WHERE raw = `+d.pick("'hi'", "'hi'", "x'6869'"), "2")

		w.refuses("t", `null {"id":3,"n":"private"}`, `"n" is no number`)
		w.refuses("t", `null {"id":3,"n":1.5}`, "no whole number")
		w.refuses("t", `null {"id":3,"n":-1}`, "constraint")
		w.refuses("t", `null {"id":3,"day":5}`, "no date")
		w.refuses("t", `null {"id":3,"raw":"private!"}`, "base64")
		w.refuses("t", `null "private"`, "HoistField")
		w.refuses("t", `7 null`, "pk.fields")
		w.refuses("t", `null {"id":3,"":1}`, "cannot be a name")
		w.refuses("t", `null {"id":3,"`+strings.Repeat("x", 2000)+`":1}`, "cannot be a name")
		w.refuses("t", `null {"op":"t","source":{}}`, "truncate.enabled")
		w.refuses("millstream_offsets", `null {"id":"x"}`, "table of offsets")
		if d.kind != "sqlite" {
			w.refuses("t", `null {"id":3,"word":"private and long"}`, "too long")
			w.refuses("t", `null {"id":3,"day":"private"}`, d.pick("date", "day", ""))
			w.refuses("t", `null {"id":3,"n":99999999999}`, "out of range")
		}
		d.writer("", connect.Config{"insert.mode": "insert"}).withOffset(100).refuses("t", `null {"id":3,"word":"private"}`, "word")

		w = d.writer("", connect.Config{"auto.evolve": "false", "auto.create": "false"}).withOffset(200)
		batch := w.parse("t", `null {"id":4,"n":1}`, `null {"id":5,"n":0}`)
		if err := w.try(batch...); !errors.Is(err, connect.ErrUnfit) {
			t.Fatal(err)
		}
		d.has("SELECT count(*) FROM t", "2")
		if err := w.Write(t.Context(), batch[:1]); err != nil {
			t.Fatal(err)
		}
		w.refuses("t", `null {"id":6,"more":1}`, "auto.evolve")
		d.query("ALTER TABLE t ADD COLUMN more INT")
		w.write("t", `null {"id":6,"more":1}`)
		d.has("SELECT id FROM t ORDER BY id", "1; 2; 4; 6")
		err := w.try(w.parse("absent", `null {"id":1}`)...)
		if says(t, err, "auto.create"); errors.Is(err, connect.ErrUnfit) {
			t.Error("a record is blamed for a missing table")
		}
	})
}

func (w *writer) withOffset(next record.Offset) *writer {
	w.next = next
	return w
}

// Goal: the settings about keys and modes do what they say.
// Method: one table for each.
func TestSinkModes(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE loose (id INT, v INT); CREATE TABLE given (id INT PRIMARY KEY, v INT); INSERT INTO given VALUES (1, 0)")
		for _, c := range []struct {
			table, settings string
			lines           []string
			want            string
		}{
			{"scalar", "pk.mode=record_key pk.fields=id", []string{`1 {"v":1}`, `2 {"v":2}`, `1 {"v":3}`, `2 null`}, "1,3"},
			{"valued", "pk.mode=record_value pk.fields=id", []string{`null {"id":1,"v":1}`, `null {"id":1,"v":2}`}, "1,2"},
			{"placed", "pk.mode=kafka pk.fields=t,p,o", []string{`null {"v":5}`, `1 null`, `null {"v":5}`}, "t,0,0,5; t,0,2,5"},
			{"plain", "pk.mode=none fields.whitelist=v", []string{`{"id":1} {"id":1,"v":1}`, `{"id":1} {"id":1,"v":1}`}, "1; 1"},
			{"kept", "delete.enabled=false", []string{`{"id":1} {"v":1}`, `{"id":1} null`}, "1,1"},
			{"emptied", "truncate.enabled=true", []string{`{"id":1} {"v":1}`, `null {"op":"t","source":{}}`, `{"id":2} {"v":2}`}, "2,2"},
			{"given", "insert.mode=update", []string{`null {"id":1,"v":1}`, `null {"id":2,"v":2}`}, "1,1"},
			{"loose", "pk.fields=id", []string{`1 {"v":1}`, `1 {"v":1}`, `1 {"v":2}`, `2 {"v":2}`, `2 null`}, "1,2"},
		} {
			config := connect.Config{"table.name.format": "${topic}", "offsets.table": "book"}
			for pair := range strings.FieldsSeq(c.settings) {
				key, value, _ := strings.Cut(pair, "=")
				config[key] = value
			}
			w := d.writer(c.table, config)
			w.write(c.table, c.lines...)
			d.has("SELECT * FROM "+c.table+" ORDER BY 1", c.want)
			_ = w.Close()
		}
	})
}

// Goal: statements of many rows leave what single ones would.
// Method: random writes of some columns and deletions, in random batches, beside a map; then more rows than a statement holds.
func TestSinkEqualsAModel(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (id INT, part INT, a INT, b INT, PRIMARY KEY (id, part))")
		w, random, model := d.writer("", nil), rand.New(rand.NewPCG(1, 2)), map[int][2]string{}
		for range 12 {
			var lines []string
			for range 1 + random.IntN(60) {
				id, n := random.IntN(12), fmt.Sprint(random.IntN(1000))
				row, ok := model[id]
				if !ok {
					row = [2]string{"NULL", "NULL"}
				}
				value := "null"
				switch random.IntN(8) {
				case 0, 1:
					delete(model, id)
				case 2:
					value, model[id] = `{"b":`+n+`}`, [2]string{row[0], n}
				default:
					value, model[id] = `{"a":`+n+`}`, [2]string{n, row[1]}
				}
				lines = append(lines, fmt.Sprintf(`{"id":%d,"part":0} %s`, id, value))
			}
			w.write("t", lines...)
			var want []string
			for _, id := range slices.Sorted(maps.Keys(model)) {
				want = append(want, fmt.Sprintf("%d,%s,%s", id, model[id][0], model[id][1]))
			}
			d.has("SELECT id, a, b FROM t ORDER BY id", strings.Join(want, "; "))
		}
		for _, step := range [][2]string{{`{"a":1}`, "1100"}, {"null", "0"}} {
			var lines []string
			for id := range 1100 {
				lines = append(lines, fmt.Sprintf(`{"id":%d,"part":1} %s`, id, step[0]))
			}
			w.write("t", lines...)
			d.has("SELECT count(*) FROM t WHERE part = 1", step[1])
		}
	})
}

// Goal: arrays, and types that only PostgreSQL knows, arrive in its columns.
// Method: JSON arrays with what has to be escaped, into a table of a schema that the format names.
func TestSinkFillsTypesOfPostgreSQL(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "postgres")
	d.query(`CREATE SCHEMA s; CREATE TYPE mood AS ENUM ('ok'); CREATE TABLE s.t (id INT GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
		words TEXT[], grid INT[], moods mood[], raws BYTEA[], doc JSONB, at TIMESTAMPTZ, f FLOAT8, ip INET)`)
	d.writer("", connect.Config{"table.name.format": "s.${topic}"}).write("t", `null {"id":1,"words":["a\"\\,",null,"NULL"],`+
		`"grid":[[1,2],[3,4]],"moods":["ok"],"raws":["aGk="],"doc":"12","at":"infinity","f":"-Infinity","ip":"10.0.0.1"}`)
	d.has("SELECT * FROM s.t", `1,{"a\"\\,",NULL,"NULL"},{{1,2},{3,4}},{ok},{"\\x6869"},"12",infinity,-Infinity,10.0.0.1`)
}

// Goal: a table that computes a column takes rows that have it, as those of an equal table do. Method: an insert and an update.
func TestSinkLeavesGeneratedColumns(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (id INT PRIMARY KEY, n INT, twice INT GENERATED ALWAYS AS (2 * n) STORED)")
		w := d.writer("", nil)
		w.write("t", `null {"id":1,"n":1,"twice":2}`, `null {"id":2,"n":2,"twice":0}`)
		w.write("t", `null {"id":1,"n":5,"twice":10}`)
		d.has("SELECT id, n, twice FROM t ORDER BY id", "1,5,10; 2,2,4")
	})
}

// Goal: a key that PostgreSQL cannot upsert by is written all the same. Method: a deferrable one.
func TestSinkWritesByADeferrableKey(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "postgres")
	d.query("CREATE TABLE t (id INT PRIMARY KEY DEFERRABLE, n INT)")
	d.writer("", nil).write("t", `{"id":1} {"n":1}`, `{"id":1} {"n":2}`)
	d.has("SELECT * FROM t", "1,2")
}

// Goal: a deletion takes its own row and no other, also where a float cannot tell their keys apart.
// Method: neighbours among large numbers, deleted in one batch with a small one; a key that is too large for its column.
func TestSinkDeletesExactly(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (k " + d.pick("NUMERIC(30)", "DECIMAL(30)", "TEXT") + " PRIMARY KEY); CREATE TABLE whole (k BIGINT PRIMARY KEY)")
		w := d.writer("", nil)
		w.write("t", `{"k":18446744073709551614} {}`, `{"k":18446744073709551615} {}`, `{"k":1} {}`)
		w.write("t", `{"k":18446744073709551615} null`, `{"k":1} null`)
		d.has("SELECT k FROM t", "18446744073709551614")
		w.refuses("whole", `{"k":9223372036854775809} {}`, "out of range")
		w.refuses("whole", `{"k":9223372036854775809} null`, "out of range")
	})
}

// Goal: a row that has only some columns leaves the others as they are, also where they may not be null or are the database's to set.
// Method: a row without a needed column, for a key that is there and one that is not; a row that is only its key.
func TestSinkWritesPartsOfRows(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		id := "id INT " + d.pick("GENERATED ALWAYS AS IDENTITY", "", "") + " PRIMARY KEY"
		d.query("CREATE TABLE t (" + id + ", a INT NOT NULL, b INT); CREATE TABLE bare (" + id + ")")
		w := d.writer("", nil)
		w.write("t", `{"id":1} {"a":1,"b":1}`)
		w.write("t", `{"id":1} {"b":2}`)
		w.refuses("t", `{"id":2} {"b":2}`, d.pick("null", "no value", "NULL"))
		d.has("SELECT * FROM t", "1,1,2")
		w.write("bare", `{"id":1} {}`)
		w.write("bare", `{"id":1} {}`, `{"id":2} {}`)
		d.has("SELECT * FROM bare ORDER BY 1", "1; 2")
	})
}

// Goal: a key that its column's character set cannot have costs its record, and does not hold up the task.
// Method: deletions alone and in lists, for which the server has other errors.
func TestSinkRefusesForeignCharacters(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "mariadb")
	d.query("CREATE TABLE t (k VARCHAR(9) CHARACTER SET latin1 PRIMARY KEY)")
	w, lines := d.writer("", nil), []string{`{"k":"😀"} null`, `{"k":"a"} null`, `{"k":"b"} null`}
	for n := range lines {
		if err := w.try(w.parse("t", lines[:n+1]...)...); !errors.Is(err, connect.ErrUnfit) {
			t.Error(err)
		}
	}
}
