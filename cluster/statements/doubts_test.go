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
		w.produce(client.Record{Topic: topic, Key: []byte(`{"id":1}`), Value: []byte(`{"op":"r","after":{"id":1,"code":"NL "}}`)})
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
