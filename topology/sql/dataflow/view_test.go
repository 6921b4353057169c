package dataflow_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// Goal: a view writes one record for an update, none for a change without effect, and one for a hot group in each commit.
// Method: count the records.
func TestViewWritesFewRecords(t *testing.T) {
	s := newShop(t, 1).run(asView("SELECT o.id, name FROM orders o LEFT JOIN customers c ON customer = c.id"))
	s.send("orders", shopRow(1, 7, 1, ""))
	s.send("customers", shopRow(7, 1, 1, "Ada"), shopRow(7, 2, 2, "Ada"), shopRow(7, 2, 2, "Eve"))
	if s.expect("1|Eve"); len(s.written) != 3 {
		t.Errorf("the join wrote %d records, want 3", len(s.written))
	}
	s = newShop(t, 1).run(asView("SELECT page, count(*) FROM visits GROUP BY page"))
	s.send("visits", slices.Repeat([]row.Row{shopRow(1, 1, 1, "")}, 100)...)
	if s.expect("1|100"); len(s.written) != 1 {
		t.Errorf("the aggregate wrote %d records, want 1", len(s.written))
	}
}

// Goal: a table has one row for a key, however that is spelled or partitioned. Method: spellings that hash differently, newest first.
func TestViewUnifiesTableKeys(t *testing.T) {
	s := newShop(t, 8).run(asView("SELECT name FROM customers"))
	send := func(key string, ms int64, value []byte) {
		topologytest.SendRaw(s.driver, "customers", record.Record{Key: []byte(key), TimestampMs: ms, Value: value})
	}
	send(`1`, 20, []byte(`{"name":"new"}`))
	send(`{"id":1}`, 10, []byte(`{"name":"old"}`))
	s.expect("new")
	send(` 1 `, 30, nil)
	s.expect()
}

// Goal: keys and sorted values may be longer than a store's keys. Method: texts of 70,000 bytes that differ at their end.
func TestViewTakesLongKeys(t *testing.T) {
	const query = `SELECT a.note, count(DISTINCT b.note), max(b.note) FROM orders a JOIN orders b USING (note) GROUP BY 1`
	s := newShop(t, 2).run(asView(query))
	for i := range int64(6) {
		s.send("orders", shopRow(i%4, 1, 1, strings.Repeat("x", 70_000)+fmt.Sprint(i%3)))
	}
	s.expect(s.selected(query)...)
}

// Goal: a volatile value is retracted as it was added. Method: after deleting all rows, none is left.
func TestViewRetractsVolatileValues(t *testing.T) {
	s := newShop(t, 2).run(asView("SELECT note, random() FROM orders WHERE random() < 0.999"))
	if s.mutate(rand.New(rand.NewPCG(1, 1)), 60); len(s.rows()) == 0 {
		t.Fatal("the view is empty")
	}
	for id := range int64(12) {
		s.send("orders", row.Row{row.FromInt(id)})
	}
	s.expect()
}

// Goal: a bad row is left out as a whole and reported. Method: an unreadable record, and an update to a row with too many results.
func TestViewDeadLettersWholeRows(t *testing.T) {
	s := newShop(t, 1).run(asView("SELECT count(*) FROM orders, generate_series(1, amount)"))
	s.send("orders", shopRow(1, 1, 2, ""), shopRow(2, 1, 3, ""), shopRow(1, 1, 1<<40, ""))
	topologytest.SendRaw(s.driver, "orders", record.Record{Key: make([]byte, 8), Value: []byte("{")})
	if s.expect("3"); len(s.driver.DeadLetters()) != 2 {
		t.Error("want two dead letters")
	}
	s.send("orders", shopRow(1, 1, 1, ""))
	s.expect("4")
}

// Goal: a view stops instead of going on with a wrong result. Method: a row that its topic refuses, and a source that has grown.
func TestViewStopsInsteadOfDiverging(t *testing.T) {
	s := newShop(t, 1).run(asView("SELECT note || note || note AS notes FROM orders"), topologytest.MaxBatchBytes(2000))
	s.send("orders", shopRow(1, 1, 1, strings.Repeat("x", 1000)))
	if s.driver.Advance(time.Minute); s.driver.Failed() == nil {
		t.Error("the view goes on without the row")
	}
	s = newShop(t, 1).run(asView("SELECT count(*) FROM visits"), topologytest.TopicPartitions("visits", 2))
	s.send("visits", shopRow(1, 1, 1, ""), shopRow(1, 1, 1, ""))
	if err := s.driver.Failed(); err == nil || !strings.Contains(err.Error(), "gained partitions") {
		t.Errorf("error %v", err)
	}
}

// Goal: STATE_TTL forgets idle groups and old stream rows, and keeps tables and earlier results. Method: advance the clock.
func TestViewExpiresState(t *testing.T) {
	const create = "CREATE MATERIALIZED VIEW v WITH (STATE_TTL = '1 minute') AS "
	s := newShop(t, 2).run(create + "SELECT page, count(DISTINCT seconds) FROM visits GROUP BY page")
	s.send("visits", shopRow(1, 1, 1, ""), shopRow(1, 1, 2, ""))
	for i := range int64(4) {
		s.send("visits", shopRow(2, 1, i%3, ""))
		s.driver.Advance(40 * time.Second)
	}
	s.expect("1|2", "2|3")
	s.send("visits", shopRow(1, 1, 1, ""))
	s.expect("1|1", "2|3")
	if s.driver.Advance(2 * time.Minute); len(s.replay("app-aggregate-1-changelog")) > 0 {
		t.Error("state is left")
	}

	s = newShop(t, 2).run(create + "SELECT page, name FROM visits JOIN customers ON id = customer")
	s.send("customers", shopRow(7, 1, 1, "Ada"))
	s.send("visits", shopRow(1, 7, 1, ""))
	s.driver.Advance(2 * time.Minute)
	s.send("visits", shopRow(2, 7, 1, ""))
	s.send("customers", shopRow(7, 1, 1, "Eve"))
	s.expect("1|Ada", "2|Eve")
}

// Goal: the report has each store with its bound, and partitions that fit are kept. Method: compile queries.
func TestViewReportsStoresAndTopics(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT page FROM visits":                                                     "0 result",
		"SELECT count(*) FROM visits":                                                 "1 aggregate-1 result",
		"SELECT count(DISTINCT page) FROM visits":                                     "1 aggregate-1! result",
		"SELECT page FROM visits ORDER BY 1 LIMIT 3":                                  "1 rank-1 result",
		"SELECT id, count(*) FROM visits JOIN customers ON id = customer GROUP BY id": "2 table-1 join-1! aggregate-1!",
		"SELECT page FROM visits GROUP BY 1 HAVING count(*) > 1":                      "1 aggregate-1! result!",
	} {
		s := newShop(t, 3)
		s.check(s.compile(asView(query)))
		got := fmt.Sprint(len(s.plan.Topology.Graph().Repartitions))
		for _, store := range s.plan.Stores {
			if got += " " + store.Name; strings.HasSuffix(store.String(), "unbounded") {
				got += "!"
			}
		}
		if got != want {
			t.Errorf("%s: %s, want %s", query, got, want)
		}
	}
}

// Goal: only views with equal results share a State. Method: vary each part of a query.
func TestViewFingerprint(t *testing.T) {
	const query = `SELECT a.page, sum(b.seconds * 2) FILTER (WHERE a.agent = 'x') AS n, max(b.agent) AS m FROM visits a
		LEFT JOIN visits b ON a.page = b.customer WHERE a.seconds > 1 GROUP BY 1 ORDER BY 2 LIMIT 5`
	state := func(text string) string {
		s := newShop(t, 3)
		s.check(s.compile(asView(text)))
		return s.plan.State
	}
	if state(query) != state("\n"+strings.NewReplacer("a.", "first.", "visits a", "visits first").Replace(query)) {
		t.Error("an alias changes the state")
	}
	for from, to := range map[string]string{
		"b.seconds": "a.seconds", "* 2": "* 3", "'x'": "'X'", "AS n": "AS o", "max": "min", "LEFT": "", "b.customer": "b.page", "> 1": ">= 1",
		"BY 2": "BY 2 DESC", "LIMIT 5": "LIMIT 6", "sum(": "sum(DISTINCT ",
	} {
		if state(query) == state(strings.Replace(query, from, to, 1)) {
			t.Errorf("%q for %q keeps the state", to, from)
		}
	}
}

// Goal: what cannot be kept up to date is refused with a reason. Method: compile statements.
func TestViewRefusals(t *testing.T) {
	for text, want := range map[string]string{
		"v AS SELECT 1":                                            "reads no stream or table",
		"v AS SELECT id, id FROM orders":                           "two columns",
		"v (a, b) AS SELECT id FROM orders":                        "more names",
		"v AS SELECT sum(random()) FROM orders":                    "retracted",
		"v WITH (STATE_TTL = 'soon') AS SELECT id FROM orders":     "STATE_TTL takes",
		"v WITH (KEY_FORMAT = 'KAFKA') AS SELECT id FROM orders":   "NULL key",
		"v WITH (KAFKA_TOPIC = 'orders') AS SELECT id FROM orders": "topic that it reads",
	} {
		if err := newShop(t, 1).compile("CREATE MATERIALIZED VIEW " + text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: error %v, want %q", text, err, want)
		}
	}
}

// Goal: a change may rewrite the same pages more often than a record's limit would allow for distinct ones. Method: one row joins
// 100,000 others, whose results go into a sorted store in the same task.
func TestViewTakesLargeFanOut(t *testing.T) {
	s := newShop(t, 1).run(asView("SELECT count(*), length(max(name)) FROM visits JOIN customers ON id = customer"))
	for range 10 {
		s.send("visits", slices.Repeat([]row.Row{shopRow(1, 7, 1, "")}, 10_000)...)
	}
	s.send("customers", shopRow(7, 1, 1, strings.Repeat("x", 1000)))
	s.expect("100000|1000")
}

// Goal: values of every kind survive the view's topic, as keys and as values. Method: group by each, against the batch evaluator.
func TestViewCarriesAllKinds(t *testing.T) {
	for _, value := range []string{
		"'NaN'::float8", "'-Infinity'::float8", "1e-300::float8", "0.1::real", "1.500::numeric", "1e60::numeric", "12.5::numeric(5, 2)",
		"interval '1 month -2 days 3.5 seconds'", `'{"a": [1.0, null]}'::jsonb`, `'"text"'::jsonb`, "'null'::jsonb", `'\x00ff'::bytea`,
		"ARRAY[1, NULL]", "date '0001-01-01'", "time '23:59:59.999'", "timestamptz '1900-01-01 00:00:00.001+00'", "ROW(1, 'a')", "''", "NULL",
	} {
		t.Run(value, func(t *testing.T) {
			query := "SELECT k, k AS v, count(*) FROM (SELECT CASE WHEN id = 1 THEN " + value + " END AS k FROM orders) o GROUP BY k"
			s := newShop(t, 2).run(asView(query))
			s.send("orders", shopRow(1, 1, 1, ""), shopRow(2, 1, 1, ""))
			s.expect(s.selected(query)...)
		})
	}
}

// Goal: Top-N over a stream keeps only its top, small or large. Method: the size of the store after many rows.
func TestViewTrimsTopN(t *testing.T) {
	for _, n := range []int{3, 100} {
		query := fmt.Sprint("SELECT page FROM visits ORDER BY page DESC LIMIT ", n)
		s, size := newShop(t, 1).run(asView(query)), 0
		for _, page := range rand.New(rand.NewPCG(1, 1)).Perm(2000) {
			s.send("visits", shopRow(int64(page), 1, 1, ""))
		}
		s.expect(s.selected(query)...)
		for _, r := range s.replay("app-rank-1-changelog") {
			size += len(r.Value)
		}
		if size > 40*n {
			t.Errorf("the top %d takes %d bytes", n, size)
		}
	}
}
