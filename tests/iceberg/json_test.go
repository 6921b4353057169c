//go:build integration

package iceberg

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/twmb/franz-go/pkg/kgo"
)

// selectAll returns what SELECT * gives on the node.
func (w *world) selectAll(table string) (all []row) {
	w.t.Helper()
	conn, err := pgconn.Connect(w.t.Context(), "postgres://test@"+w.postgres[w.via]+"/millstream?sslmode=disable")
	if err != nil {
		w.t.Fatal(err)
	}
	defer func() { _ = conn.Close(w.t.Context()) }()
	results, err := conn.Exec(w.t.Context(), "SELECT * FROM "+table).ReadAll()
	if err != nil {
		w.t.Fatal(err)
	}
	for _, values := range results[0].Rows {
		r := row{}
		for i, f := range results[0].FieldDescriptions {
			if values[i] != nil {
				r[f.Name] = string(values[i])
			}
		}
		all = append(all, r)
	}
	return all
}

// Goal: a table of SQL has the rows of SELECT *, and says so if another producer's fields are not among them, until the remedy.
func TestUndeclaredFields(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	run := func(statement string) {
		if err := w.sql(statement); err != nil {
			t.Fatal(err)
		}
	}
	const columns = "id text PRIMARY KEY, n bigint, price numeric(6,2)"
	run("CREATE TABLE items (" + columns + ") WITH (PARTITIONS = 1); INSERT INTO items VALUES ('a', 1, 1.5), ('b', NULL, NULL)")
	run("CREATE TABLE typed (" + columns + ") WITH (VALUE_FORMAT = 'AVRO'); INSERT INTO typed VALUES ('a', 1, 1.5), ('b', NULL, NULL)")
	w.putSink(settings{"topics": "items,typed"})
	for _, table := range []string{"items", "typed"} {
		w.awaitRows(table, w.selectAll(table), ownColumns...)
	}
	w.awaitNoWarning()

	foreign := &kgo.Record{Topic: "items", Key: []byte("c"), Value: []byte(`{"N":"7","price":2,"note":"x"}`)}
	if err := w.client().ProduceSync(t.Context(), foreign).FirstErr(); err != nil {
		t.Fatal(err)
	}
	warning := w.awaitWarning("lacks other fields of its records, or decimal places, first at offset")
	w.awaitRows("items", w.selectAll("items"), ownColumns...)

	run("CREATE OR REPLACE TABLE items (" + columns + ", note text)")
	for _, line := range commandsIn(warning) {
		w.command(line)
	}
	want := w.selectAll("items")
	if w.awaitRows("items", want, ownColumns...); !strings.Contains(fmt.Sprint(want), "note:x") {
		t.Errorf("SELECT * gives %v", want)
	}
	w.awaitNoWarning()
}

// Goal: the warning about an empty array has a remedy that works.
func TestEmptyArray(t *testing.T) {
	t.Parallel()
	w := newWorld(t, inFolder, 1)
	f := w.feed("events", nil)
	f.send(3, func(id int) ([]byte, row) {
		return fmt.Appendf(nil, `{"id":%d,"tags":[]}`, id), row{"id": fmt.Sprint(id), "tags": []any{}}
	})
	w.putSink(settings{"topics": "events"})
	warning := w.awaitWarning("null in place of empty arrays")
	if err := w.sql("CREATE STREAM events (id bigint, tags text[]) WITH (KAFKA_TOPIC = 'events', VALUE_FORMAT = 'JSON')"); err != nil {
		t.Fatal(err)
	}
	w.putSink(settings{"topics": "events", "schema": "sql"})
	for _, line := range commandsIn(warning) {
		w.command(line)
	}
	f.await()
	w.awaitNoWarning()
}
