package sql_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: a date means the same day in every database, or is rejected. Method: forms that each database would guess at in its own
// way.
func TestSinkNeverGuessesADate(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		d.query("CREATE TABLE t (id INT PRIMARY KEY, day DATE)")
		w := d.writer("", nil)
		w.write("t", `{"id":1} {"day":"03.02.2024"}`, `{"id":2} {"day":"Feb 3, 2024"}`, `{"id":3} {"day":"2024-02-03"}`)
		w.refuses("t", `{"id":4} {"day":"03.02.24"}`, "fewer than four digits")
		w.refuses("t", `{"id":4} {"day":"03/02/2024"}`, "does not tell the day from the month")
		w.refuses("t", `{"id":4} {"day":"today"}`, "no date")
		d.has("SELECT count(*) FROM t WHERE day = '2024-02-03'", "3")
	})
}

// Goal: Debezium's logical types become their columns and values. Method: one record with each, into a table that the sink makes.
func TestSinkTakesDebeziumsTypes(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "postgres")
	d.query("CREATE TABLE t (span interval, bits bit(10))")
	decimal := &data.Schema{Type: data.TypeStruct, Name: "io.debezium.data.VariableScaleDecimal"}
	schema, tree := &data.Schema{Type: data.TypeStruct}, data.Object{}
	for _, f := range []struct {
		name   string
		schema *data.Schema
		tree   any
	}{
		{"clock", &data.Schema{Type: data.TypeInt32, Name: "io.debezium.time.Time"}, int32(36900000)},
		{"nanos", &data.Schema{Type: data.TypeInt64, Name: "io.debezium.time.NanoTime"}, int64(36900e9)},
		{"at", &data.Schema{Type: data.TypeInt64, Name: "io.debezium.time.NanoTimestamp"}, int64(1706696100000000000)},
		{"day", &data.Schema{Type: data.TypeString, Name: "io.debezium.time.IsoDate"}, "2024-01-31Z"},
		{"n", decimal, data.Object{{Name: "scale", Value: int32(2)}, {Name: "value", Value: []byte{0xff, 0x6a}}}},
		{"span", &data.Schema{Type: data.TypeInt64, Name: "io.debezium.time.MicroDuration"}, int64(61_500_000)},
		{"bits", &data.Schema{Type: data.TypeBytes, Name: "io.debezium.data.Bits", Parameters: map[string]string{"length": "10"}}, []byte{5, 1}},
	} {
		schema.Fields = append(schema.Fields, data.Field{Name: f.name, Schema: f.schema})
		tree = append(tree, data.Member{Name: f.name, Value: f.tree})
	}
	if err := d.writer("", nil).try(connect.Record{Topic: "t", Value: data.Value{Schema: schema, Tree: tree}}); err != nil {
		t.Fatal(err)
	}
	d.has("SELECT clock, nanos, at, day, n, span, bits FROM t", "10:15:00,10:15:00,2024-01-31 10:15:00,2024-01-31,-1.50,00:01:01.5,0100000101")
}

// Goal: a file for Debezium's sink gets Debezium's defaults and names. Method: envelopes whose source names the table, in capitals.
func TestSinkUnderDebeziumsName(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, "postgres")
	c := connect.Config{"connector.class": "io.debezium.connector.jdbc.JdbcSinkConnector", "table.name.format": "public.${source.table}"}
	const row = `{"Id":1} {"op":"c","after":{"Id":1},"source":{"table":"Orders"}}`
	w := d.writer("", c)
	says(t, w.try(w.parse("t", row)...), "no such table")
	c["auto.evolve"] = "true"
	d.writer("", c).write("t", row, row, `{"Id":1} {"op":"d","source":{"table":"Orders"}}`, `{"Id":1} null`)
	d.has("SELECT id FROM orders", "1; 1")
}

// Goal: the sink widens its own tables for any number, and says when a column of another's rounds a change. Method: plain JSON.
func TestSinkWidensAndWarns(t *testing.T) {
	onEach(t, func(t *testing.T, d *database) {
		w := d.writer("", nil)
		w.write("own", `{"id":1} {"n":1}`)
		w.write("own", `{"id":2} {"n":2.5}`)
		d.has("SELECT id FROM own WHERE n IN (1, 2.5) ORDER BY id", "1; 2")
		if d.kind == "sqlite" {
			return
		}
		d.query("CREATE TABLE theirs (id INT PRIMARY KEY, n DECIMAL(4, 1), at " + d.pick("timestamp(0)", "DATETIME", "") + ")")
		w.refuses("theirs", `{"id":1} {"op":"c","after":{"n":2.25}}`, "ALTER TABLE")
		w.write("theirs", `{"id":1} {"op":"c","after":{"at":"2024-01-31T10:15:00.25"}}`)
		says(t, strings.Join(w.Sink.(connect.Warner).Warnings(), "\n"), `"at" has more digits of a second`)
	})
}
