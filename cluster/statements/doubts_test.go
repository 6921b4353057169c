//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: comparing the text of an external Debezium warns, until a remedy is taken. Method: statements with and without a comparison.
func TestUndescribedTextWarns(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		const topic, warning = "db.public.t", "no connector has described it"
		w.topic(topic, 1)
		w.produce(client.Record{Topic: topic, Key: []byte(`{"id":1}`), Value: []byte(`{"op":"r","after":{"id":1,"code":"NL"}}`)})
		w.warns("EXPLAIN SELECT id FROM t WHERE code = 'NL'", warning, true)
		w.warns("CREATE MATERIALIZED VIEW v AS SELECT code FROM t WHERE id = 1", "warning", false)
		w.warns("EXPLAIN SELECT max(code) FROM t", warning, true)
		w.warns(`EXPLAIN SELECT id FROM t WHERE code = 'NL' COLLATE "C"`, "warning", false)
		w.do(postgres + "CREATE TABLE u (id int PRIMARY KEY, code text) WITH (KAFKA_TOPIC = 'db.public.t', FORMAT = 'DEBEZIUM')")
		w.warns("EXPLAIN SELECT max(code) FROM u", "warning", false)
	})
}

// Goal: a view reports keys of another type that arrive after its creation. Method: text under an INT key, and a number as the control.
func TestLateMisfittingKeys(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		for name, key := range map[string]string{"texts": "1234", "numbers": "k9!x"} {
			w.do(postgres + "CREATE TABLE " + name + " (id int PRIMARY KEY, n int)")
			w.do("CREATE MATERIALIZED VIEW of_" + name + " AS SELECT * FROM " + name)
			w.produce(client.Record{Topic: name, Key: []byte(key), Value: []byte(`{"n":1}`)})
		}
		w.do("FLUSH")
		w.has(w.rows("SELECT n FROM of_texts", "[1]").header.Notes, "do not look like INT")
		w.equal(w.rows("SELECT n FROM of_numbers", "[1]").header.Notes, "[]")
	})
}

// Goal: listed columns of an external Debezium are compared with its schema, also behind CREATE TABLE … AS and in a headless file.
// Method: a uuid that is listed as text, and then with its type.
func TestListedExternalColumns(t *testing.T) {
	const (
		warning = "may differ from the database's"
		with    = " WITH (KAFKA_TOPIC = 'db.public.t', FORMAT = 'DEBEZIUM');"
		table   = "CREATE TABLE t (id INT PRIMARY KEY, u VARCHAR)" + with
		matches = " WHERE u = 'A0EEBC999C0B4EF8BB6D6BB9BD380A11';"
		event   = `{"schema":{"type":"struct","fields":[{"field":"id","type":"int32"},
			{"field":"u","type":"string","name":"io.debezium.data.Uuid"}]},"payload":{"id":1,"u":"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"}}`
	)
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("db.public.t", 1)
		w.produce(client.Record{Topic: "db.public.t", Key: []byte(`{"id":1}`), Value: []byte(event)})
		w.has(w.do(table).Notes, "compared by their bytes")
		w.do("CREATE TABLE copy AS SELECT id, lcase(u) AS u FROM t;" + postgres + "CREATE TABLE again AS SELECT u, id FROM copy")
		for _, name := range []string{"t", "copy", "again"} {
			w.warns("EXPLAIN SELECT id FROM "+name+matches, warning, true)
			w.warns("EXPLAIN SELECT u FROM "+name+" WHERE id = 1", warning, false)
		}

		w.ok(w.startWith(table + "CREATE TABLE chosen AS SELECT * FROM t" + matches + "CREATE MATERIALIZED VIEW v AS SELECT id FROM t" + matches +
			"CREATE MATERIALIZED VIEW plain AS SELECT id, now() AS at FROM t"))
		w.equal(w.log.has("the view reads the clock"), "true")
		for name, want := range map[string]bool{"chosen": true, "v": true, "plain": false} {
			w.warns("EXPLAIN SELECT id FROM "+name, "the node's file declares", want)
		}
		w.ok(w.startWith(postgres + "CREATE TABLE typed (id int PRIMARY KEY, u uuid)" + with +
			"CREATE MATERIALIZED VIEW v AS SELECT id FROM typed" + matches))
		w.gives("SELECT id FROM v", "[1]")
		w.warns("EXPLAIN SELECT id FROM v", warning, false)
	})
}
