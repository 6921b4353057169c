//go:build node || integration

package transient_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/schema/languages"
)

// order writes one; its id is its key, so orders are spread over the partitions.
func (w *world) order(seconds, id int, customer string, amount int) {
	w.t.Helper()
	w.write("orders", seconds, fmt.Sprint(id), fmt.Sprintf(`{"id":%d,"customer":%q,"amount":%d}`, id, customer, amount))
}

// Goal: a push query sees what is written after its header and nothing before, unless it is told to; LIMIT ends it; nothing that a
// transaction takes back is seen. Method: an order before the queries, an aborted one and four after them.
func TestPushQueries(t *testing.T) {
	w := start(t, cluster.Config{})
	w.order(0, 1, "ann", 1)
	newest, all := w.ask("SELECT id FROM orders EMIT CHANGES"), w.ask(earliest+"SELECT id FROM orders EMIT CHANGES")
	three := w.ask("SELECT id FROM orders WHERE amount > 0 EMIT CHANGES LIMIT 3")
	if h := newest.header; !h.Push || h.Columns[0].Name != "id" || !slices.Contains(w.sessions(), h.QueryID) {
		t.Errorf("header %+v, sessions %q", h, w.sessions())
	}
	_ = w.Client().Transact(w.ctx, "aborted", func(tx *client.Tx) error {
		_, err := tx.Produce(w.ctx, client.Record{Topic: "orders", Value: []byte(`{"id":99}`)})
		w.must(err)
		return errEnough
	})
	for id := 2; id <= 4; id++ {
		w.order(id, id, "ann", 1)
	}
	if m := three.ends("2", "3", "4").ending.Message; m != "Limit reached" {
		t.Errorf("it ends with %q", m)
	}
	w.order(5, 5, "ann", 1)
	newest.sees("2", "3", "4", "5")
	all.sees("1", "2", "3", "4", "5")
	if none := w.ask("SELECT id FROM orders EMIT CHANGES LIMIT 0").ends(); len(none.header.Columns) != 1 {
		t.Errorf("LIMIT 0 has the header %+v", none.header)
	}
}

// Goal: without EMIT a stream is read to its end, a table gives the last row of each key in the order of the keys, and what could not be
// read or computed is told. Method: rows that are replaced and deleted, a record that is no JSON, a division by zero.
func TestBoundedQueries(t *testing.T) {
	w := start(t, cluster.Config{})
	w.ask("SELECT * FROM orders").ends()
	for i, customer := range []string{"bob", "ann", "cy", "ann"} {
		w.order(i, i, customer, i)
	}
	w.write("orders", 9, "k", "no JSON")
	a := w.ask("SELECT id, 6 / amount FROM orders").ends("0 NULL", "1 6", "2 3", "3 2")
	notes := strings.Join(a.ending.Notes, "\n")
	if a.header.Push || !strings.Contains(a.ending.Message, "EMIT CHANGES") ||
		!strings.Contains(notes, "1 record could not be read; the first is offset ") ||
		!strings.Contains(notes, "1 failure of the expression at 1:") {
		t.Errorf("%+v ends with %+v", a.header, a.ending)
	}
	w.ask("SELECT customer, count(*), sum(amount) FROM orders GROUP BY customer").ends("ann 2 4", "bob 1 0", "cy 1 2")
	w.ask("SELECT customer FROM orders GROUP BY customer HAVING count(*) < 2").ends("bob", "cy")
	for i, change := range [][2]string{{"d", "Di"}, {"b", "Bo"}, {"a", "Al"}, {"c", "Cy"}, {"b", "Bob"}} {
		w.write("customers", i, change[0], fmt.Sprintf(`{"name":%q}`, change[1]))
	}
	w.write("customers", 9, "c", "")
	a = w.ask("SELECT * FROM customers").ends("a Al", "b Bob", "d Di")
	if !slices.IsSorted(a.seen()) || strings.Contains(a.ending.Message, "EMIT") {
		t.Errorf("%q ends with %+v", a.seen(), a.ending)
	}
	w.ask("SELECT name FROM customers LIMIT 2").ends("Al", "Bob")
	changes := w.ask("SELECT * FROM customers EMIT CHANGES")
	w.write("customers", 10, "a", "")
	changes.sees("deleted a NULL")
}

// Goal: windows and joins work in a session, with no topic and no application. Method: orders in three partitions that span minutes, in
// windows without a grace; a table whose rows are there before the query, and newer than the orders; a stream joined within a time.
func TestWindowsAndJoins(t *testing.T) {
	w := start(t, cluster.Config{})
	w.execute("CREATE STREAM payments (order_id INT, means VARCHAR) WITH (PARTITIONS = 2)")
	topics, err := w.Client().Topics(w.ctx)
	w.must(err)
	for i := range 9 {
		w.order(20*i, i, "a", 1)
	}
	windows := fmt.Sprintf(`SELECT customer, (WINDOWSTART - %d) / 1000, count(*) FROM orders
		WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 0 SECONDS) GROUP BY customer`, minute)
	w.ask(windows).ends("a 0 3", "a 60 3", "a 120 3")
	w.ask(earliest+windows+" EMIT FINAL").sees("a 0 3", "a 60 3")

	w.write("payments", 25, "x", `{"order_id":1,"means":"card"}`)
	w.write("payments", 90, "y", `{"order_id":2,"means":"late"}`)
	w.ask("SELECT o.id, p.means FROM orders o JOIN payments p WITHIN 10 SECONDS ON o.id = p.order_id").ends("1 card")

	w.write("customers", 900, "a", `{"name":"Ann"}`)
	joined := w.ask("SELECT o.id, c.name FROM orders o LEFT JOIN customers c ON o.customer = c.id EMIT CHANGES")
	w.order(200, 10, "a", 1)
	w.order(201, 11, "b", 1)
	joined.sees("10 Ann", "11 NULL")
	if after, err := w.Client().Topics(w.ctx); err != nil || len(after) != len(topics) || len(w.ListApps()) > 0 {
		t.Errorf("%d topics instead of %d, applications %v, %v", len(after), len(topics), w.ListApps(), err)
	}
}

// Goal: a table that a query keeps is answered from its stores, by key, by windows and by a scan that has a limit. Method: a scan of three
// rows where two are allowed, which a session that read the topic would not refuse.
func TestPullQueries(t *testing.T) {
	w := start(t, cluster.Config{SQL: limited(transient.Limits{ScanRows: 2})})
	for i, customer := range []string{"a", "b", "c", "a", "a"} {
		w.order(40*i, i, customer, 10)
	}
	w.execute(`CREATE TABLE totals AS SELECT customer, sum(amount) AS total FROM orders GROUP BY customer;
		CREATE TABLE minutes AS SELECT customer, count(*) AS n FROM orders WINDOW TUMBLING (SIZE 1 MINUTE) GROUP BY customer`)
	later := fmt.Sprintf("WINDOWSTART > %d AND WINDOWSTART <= %d", minute, minute+120_000)
	for text, want := range map[string][]string{
		"SELECT total FROM totals WHERE customer = 'a'":  {"30"},
		"SELECT total FROM totals LIMIT 3":               {"10", "10", "30"},
		"SELECT n FROM minutes WHERE customer = 'a'":     {"1", "2"},
		"SELECT total FROM totals WHERE customer = 'no'": nil,

		// Only with a bound does it read the store, which may have a commit later than the topic.
		"SELECT n FROM minutes WHERE customer = 'a' AND " + later: {"2"},
	} {
		clustertest.Await(t, fmt.Sprintf("%q from %s", want, text), func() bool {
			a := w.ask(text)
			<-a.over
			w.must(a.err)
			return slices.Equal(slices.Sorted(slices.Values(a.seen())), want)
		})
	}
	w.ask("SELECT * FROM totals LIMIT 0").ends()
	w.ask("SELECT * FROM totals").fails(fault.PolicyViolation, "sql-scan-rows")
}

// Goal: PRINT shows records as they are, from the newest or the oldest, and those of a registry's format as JSON. Method: a topic with a
// tombstone, named in another case; a topic of Avro.
func TestPrint(t *testing.T) {
	w := start(t, cluster.Config{SQL: &statements.Config{Formats: schemaformat.All}, Schemas: languages.All()})
	w.execute(`CREATE STREAM raw (n INT) WITH (PARTITIONS = 1); CREATE STREAM framed (n INT) WITH (PARTITIONS = 1, VALUE_FORMAT = 'AVRO');
		INSERT INTO framed VALUES (7)`)
	w.write("raw", 0, "k", `{"n":1}`)
	next := w.ask("PRINT raw LIMIT 1")
	w.write("raw", 0, "k", "")
	<-next.over
	all, framed := w.ask("PRINT RAW FROM BEGINNING LIMIT 2"), w.ask("PRINT framed FROM BEGINNING LIMIT 1")
	<-all.over
	<-framed.over
	got := slices.Concat(next.seen(), all.seen(), framed.seen())
	for i, want := range [][2]string{{"0 1 ", " k NULL"}, {"0 0 ", ` k {"n":1}`}, {"0 1 ", " k NULL"}, {"0 0 ", ` NULL {"n":7}`}} {
		if len(got) != 4 || !strings.HasPrefix(got[i], want[0]) || !strings.HasSuffix(got[i], want[1]) {
			t.Fatalf("printed %q; %v, %v, %v", got, next.err, all.err, framed.err)
		}
	}
}
