//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
)

// Goal: the topic of an external Debezium is a table under its last name, and in the dialect ksql stays a stream under its full name.
// Method: an update, and a delete without a tombstone.
func TestExternalDebezium(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		send := func(topic, id, value string) {
			w.produce(client.Record{Topic: topic, Key: []byte(`{"id":` + id + "}"), Value: []byte(value)})
		}
		for _, topic := range []string{"eu.public.orders", "eu.public.items", "us.public.items"} {
			w.topic(topic, 2)
			send(topic, "1", `{"op":"r","after":{"id":1,"amount":5}}`)
		}
		send("eu.public.orders", "2", `{"op":"c","after":{"id":2,"amount":7}}`)
		w.do("CREATE MATERIALIZED VIEW total AS SELECT count(*), sum(amount) FROM orders; CREATE TABLE copied AS SELECT * FROM orders")
		send("eu.public.orders", "1", `{"op":"u","after":{"id":1,"amount":6}}`)
		send("eu.public.orders", "2", `{"op":"d","before":{"id":2}}`)
		for _, name := range []string{"total", "copied", "orders"} {
			w.gives("SELECT * FROM "+name, "[1,6]")
		}
		w.rows("SELECT count(op) FROM `eu.public.orders`", "[4]")

		_, err := w.ask("SELECT * FROM items")
		w.has(err, "eu.public.items, us.public.items", "FORMAT = 'DEBEZIUM'")
		w.do("CREATE TABLE items WITH (KAFKA_TOPIC = 'us.public.items', FORMAT = 'DEBEZIUM')")
		w.rows("SELECT * FROM items", "[1,5]")
		w.has(w.do("CREATE TABLE wrong (id INT PRIMARY KEY, amount INT) WITH (KAFKA_TOPIC = 'eu.public.items')").Notes, "DEBEZIUM")
	})
}
