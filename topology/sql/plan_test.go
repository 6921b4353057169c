package sql_test

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/syntax"
	"github.com/millstream-io/millstream/topology/topologytest"
)

const declarations = `
CREATE STREAM attempts (card_number VARCHAR, amount BIGINT);
CREATE STREAM visits (id INT, ip VARCHAR, gender VARCHAR);
CREATE STREAM orders (id VARCHAR KEY, customer VARCHAR, amount BIGINT);
CREATE STREAM payments (order_id VARCHAR, paid BIGINT);
CREATE STREAM readings (sensor VARCHAR, taken VARCHAR) WITH (TIMESTAMP = 'taken');
CREATE TABLE customers (id VARCHAR PRIMARY KEY, name VARCHAR);
CREATE TABLE suppliers (id VARCHAR PRIMARY KEY, name VARCHAR);
CREATE TABLE shelves (aisle INT PRIMARY KEY, bay INT PRIMARY KEY, goods VARCHAR);`

// hour is a whole hour, at which windows begin.
var hour = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// catalog is sources by their names.
type catalog map[string]sql.Source

func declared(t testing.TB) catalog {
	c := catalog{}
	all, err := syntax.Parse(declarations)
	if err != nil {
		t.Fatal(err)
	}
	for _, st := range all {
		s, err := sql.Declare(st.(*syntax.Create), c.env())
		if err != nil {
			t.Fatal(err)
		}
		s.Partitions = 3
		c[s.Name] = s
	}
	return c
}

func (c catalog) env() sql.Env {
	return sql.Env{Formats: format.BuiltIn(), Source: func(n syntax.Name) (sql.Source, error) {
		if s, ok := c[strings.ToLower(n.Text)]; ok {
			return s, nil
		}
		return sql.Source{}, syntax.Errorf(n.Pos, "no such source")
	}}
}

// compile binds one statement of any kind, and keeps the sink of a query.
func (c catalog) compile(text string) (*sql.Plan, error) {
	all, err := syntax.Parse(text)
	if err != nil || len(all) == 0 {
		return nil, err
	}
	if st, ok := all[0].(*syntax.Create); ok && st.As == nil {
		_, err = sql.Declare(st, c.env())
		return nil, err
	}
	if st, ok := all[0].(*syntax.Insert); ok && st.Select == nil {
		_, _, err = sql.Values(st, c.env())
		return nil, err
	}
	p, err := sql.Compile(all[0], c.env(), sql.Options{App: "test"})
	if err == nil && p.Sink.Name != "" {
		c[p.Sink.Name] = p.Sink
	}
	return p, err
}

// bench runs a query that writes the topic "out".
type bench struct {
	*topologytest.Driver
	t    *testing.T
	sink sql.Source
}

func run(t *testing.T, c catalog, text string) bench {
	t.Helper()
	p, err := c.compile(text)
	if err != nil {
		t.Fatal(syntax.Marked(text, err))
	}
	return bench{topologytest.New(t, p.Topology, topologytest.Partitions(3), topologytest.StartAt(hour.Add(24*time.Hour))), t, p.Sink}
}

// send writes a record some time after the hour. An empty key or value is null.
func (b bench) send(topic string, after time.Duration, key, value string) {
	r := record.Record{TimestampMs: hour.Add(after).UnixMilli()}
	if key != "" {
		r.Key = []byte(key)
	}
	if value != "" {
		r.Value = []byte(value)
	}
	topologytest.SendRaw(b.Driver, topic, r)
}

// expect compares what is new in the sink with lines "key value", or "key@start value".
func (b bench) expect(want ...string) {
	b.t.Helper()
	var got []string
	for _, r := range topologytest.Read(b.Driver, topology.NewTopic(b.sink.Topic, serde.String, serde.String)) {
		if end := len(r.Key) - 8; b.sink.WindowMs > 0 {
			r.Key = fmt.Sprint(r.Key[:end], "@", time.UnixMilli(int64(binary.BigEndian.Uint64([]byte(r.Key[end:])))).Sub(hour))
		}
		if r.NullValue {
			r.Value = "null"
		}
		got = append(got, r.Key+" "+r.Value)
	}
	if !slices.Equal(got, want) {
		b.t.Fatalf("got  %q\nwant %q", got, want)
	}
}

const fraud = "AS SELECT card_number, count(*) FROM attempts WINDOW TUMBLING (SIZE 5 MINUTE) GROUP BY card_number HAVING count(*) "

// Goal: a stream over an aggregate has each result that passes HAVING. Method: one card five times in a minute, one 100 s apart.
func TestStreamOverAnAggregate(t *testing.T) {
	b := run(t, declared(t), "CREATE STREAM out "+fraud+"> 3")
	for i := range time.Duration(5) {
		b.send("attempts", i*10*time.Second, "", `{"card_number":"A"}`)
		b.send("attempts", i*100*time.Second, "", `{"card_number":"B"}`)
	}
	b.send("attempts", 10*time.Minute, "", `{"card_number":"A"}`)
	b.expect(`A {"card_number":"A","count":4}`, `A {"card_number":"A","count":5}`)
}

// Goal: a row that leaves HAVING is deleted once, and another query reads the windows. Method: five records in one window.
func TestTableOverAnAggregate(t *testing.T) {
	c := declared(t)
	b := run(t, c, "CREATE TABLE out "+fraud+"< 3")
	for range 5 {
		b.send("attempts", 6*time.Minute, "", `{"card_number":"A"}`)
	}
	b.expect(`A@5m0s {"card_number":"A","count":1}`, `A@5m0s {"card_number":"A","count":2}`, "A@5m0s null")

	next := run(t, c, "CREATE TABLE next AS SELECT card_number, WINDOWEND - WINDOWSTART AS ms FROM out")
	key := string(binary.BigEndian.AppendUint64([]byte("A"), uint64(hour.UnixMilli())))
	next.send("out", 0, key, `{"count":1}`)
	next.send("out", 0, key, "")
	next.expect(`A@0s {"card_number":"A","ms":300000}`, "A@0s null")
}

// Goal: what is masked or not selected is nowhere in the output. Method: compare its bytes.
func TestMasking(t *testing.T) {
	b := run(t, declared(t),
		"CREATE STREAM out AS SELECT id, MASK_KEEP_LEFT(ip, 6) AS ip, REGEXP_REPLACE(ip, '[0-9]+$', '???') AS x FROM visits")
	b.send("visits", 0, "k", `{"id":1,"ip":"1.2.3.95","gender":"f"}`)
	b.expect(`k {"id":1,"ip":"1.2.3.nn","x":"1.2.3.???"}`)
}

// Goal: a stream sees a table as it is when a record comes. Method: an order before its customer, and one after.
func TestLeftJoinWithATable(t *testing.T) {
	b := run(t, declared(t), "CREATE STREAM out AS SELECT o.id, c.id, name FROM orders o LEFT JOIN customers c ON o.customer = c.id")
	b.send("orders", 0, "1", `{"customer":"c"}`)
	b.send("customers", time.Second, "c", `{"name":"N"}`)
	b.send("orders", 2*time.Second, "2", `{"customer":"c"}`)
	b.expect(`c {"o_id":"1","c_id":null,"name":null}`, `c {"o_id":"2","c_id":"c","name":"N"}`)
}

// Goal: two streams meet in either order, and only within the time. Method: pairs 60 and 61 minutes apart.
func TestJoinOfStreams(t *testing.T) {
	b := run(t, declared(t), "CREATE STREAM out AS SELECT id, paid FROM orders JOIN payments WITHIN 1 HOUR ON order_id = id")
	b.send("orders", 0, "1", `{}`)
	b.send("payments", time.Hour, "", `{"order_id":"1","paid":1}`)
	b.expect(`1 {"id":"1","paid":1}`)
	b.send("payments", 0, "", `{"order_id":"2","paid":2}`)
	b.send("orders", time.Hour, "2", `{}`)
	b.send("payments", 61*time.Minute, "", `{"order_id":"1","paid":3}`)
	b.expect(`2 {"id":"2","paid":2}`)
}

// Goal: EMIT FINAL gives one result when the grace is over, and later rows are late. Method: records at 69 and 70 s, then an old one.
func TestEmitFinal(t *testing.T) {
	b := run(t, declared(t), `CREATE TABLE out AS SELECT count(*) AS n FROM attempts
		WINDOW TUMBLING (SIZE 1 MINUTE, GRACE PERIOD 10 SECONDS) GROUP BY card_number EMIT FINAL`)
	for _, seconds := range []time.Duration{1, 69, 2} {
		b.send("attempts", seconds*time.Second, "", `{"card_number":"A"}`)
	}
	b.expect()
	b.send("attempts", 70*time.Second, "", `{"card_number":"A"}`)
	b.expect(`A@0s {"n":2}`)
	b.send("attempts", 3*time.Second, "", `{"card_number":"A"}`)
	if b.expect(); !strings.HasSuffix(fmt.Sprint(b.Passed()), "late:1]") {
		t.Fatalf("passed: %v", b.Passed())
	}
}

// Goal: keys that are spelt differently are one row, and a row that goes has the sink's key. Method: JSON keys, columns in another order.
func TestKeysOfSeveralColumns(t *testing.T) {
	b := run(t, declared(t), "CREATE TABLE out AS SELECT bay, aisle, goods FROM shelves WHERE goods <> 'none'")
	b.send("shelves", 0, `{"aisle":1,"bay":2}`, `{"goods":"tea"}`)
	b.send("shelves", 0, `{ "BAY": 2, "aisle": 1 }`, `{"goods":"none"}`)
	b.expect(`{"bay":2,"aisle":1} {"bay":2,"aisle":1,"goods":"tea"}`, `{"bay":2,"aisle":1} null`)
}

// Goal: time comes from a column, and a record without one is a dead letter that names it. Method: two spellings, and none.
func TestTimeOfAColumn(t *testing.T) {
	b := run(t, declared(t), "CREATE TABLE out AS SELECT sensor, count(*) AS n FROM readings WINDOW (SIZE 1 HOUR) GROUP BY 1")
	b.send("readings", 0, "", `{"sensor":"s","taken":"2026-01-01T13:10:00Z"}`)
	b.send("readings", 0, "", `{"sensor":"s"}`)
	b.send("readings", 0, "", `{"sensor":"s","taken":"2026-01-01 14:20:00+01:00"}`)
	b.expect(`s@1h0m0s {"sensor":"s","n":1}`, `s@1h0m0s {"sensor":"s","n":2}`)
	if letters := b.DeadLetters(); len(letters) != 1 || !strings.Contains(fmt.Sprint(letters[0]), "column taken") {
		t.Fatalf("dead letters: %v", letters)
	}
}

// Goal: a query keeps its state exactly where the stored bytes mean the same. Method: pairs of statements.
func TestState(t *testing.T) {
	state := func(query string) string {
		p, err := declared(t).compile("CREATE TABLE out AS SELECT " + query)
		if err != nil {
			t.Fatal(err)
		}
		return p.State
	}
	first := state("customer, count(*), sum(amount) FROM orders GROUP BY customer")
	for query, same := range map[string]bool{
		"customer, SUM(o.Amount) * 2, count() FROM orders o WHERE id <> 'x' GROUP BY customer HAVING count(*) > 1": true,
		"customer, count(*), max(amount) FROM orders GROUP BY customer":                                            false,
		"id, count(*), sum(amount) FROM orders GROUP BY id":                                                        false,
		"customer, count(*), sum(amount) FROM orders WINDOW (SIZE 1 HOUR) GROUP BY customer":                       false,
	} {
		if got := state(query); (got == first) != same {
			t.Errorf("%s:\n%s\nbeside\n%s", query, got, first)
		}
	}
}

// Goal: a table's rows are not taken out of groups by another WHERE than the one that let them in. Method: two conditions.
func TestStateOfAFilteredTable(t *testing.T) {
	const query = "CREATE TABLE out AS SELECT name, count(*) FROM customers WHERE name <> '%s' GROUP BY name"
	a, errA := declared(t).compile(fmt.Sprintf(query, "a"))
	b, errB := declared(t).compile(fmt.Sprintf(query, "b"))
	if errA != nil || errB != nil || a.State == b.State {
		t.Fatal("the same state, or:", errA, errB)
	}
}

// Goal: a stream over a FULL JOIN has the join's key. Method: a row of one side.
func TestKeyOfAFullJoin(t *testing.T) {
	b := run(t, declared(t), "CREATE STREAM out AS SELECT c.name FROM customers c FULL JOIN suppliers s ON c.id = s.id")
	b.send("suppliers", 0, "k", `{}`)
	b.expect(`k {"name":null}`)
}

// Goal: the nodes of 0.2.0's planner have the names of their clauses. Method: the labels of a join with an aggregate.
func TestLabels(t *testing.T) {
	p, err := declared(t).compile("CREATE TABLE out AS SELECT c.name, count(*) FROM customers c LEFT JOIN suppliers s ON c.id = s.id " +
		"WHERE c.name <> 'x' GROUP BY c.name HAVING count(*) > 1")
	if err != nil {
		t.Fatal(err)
	}
	var labels []string
	for _, n := range p.Topology.Graph().Nodes {
		if n.Label != "REPARTITION" {
			labels = append(labels, n.Label)
		}
	}
	const want = "FROM customers | FROM suppliers | LEFT JOIN suppliers | WHERE | GROUP BY | HAVING | SELECT | INTO out"
	if got := strings.Join(slices.Compact(labels), " | "); got != want || strings.Contains(p.Topology.String(), "tryMapValues") {
		t.Fatalf("%s\n%s", got, p.Topology)
	}
}

// Goal: nodes point into the statement. Method: look at the graph of one with three lines.
func TestPlaces(t *testing.T) {
	p, err := declared(t).compile("CREATE STREAM out AS SELECT id\nFROM visits\nWHERE id > 1")
	if err != nil {
		t.Fatal(err)
	}
	if text := p.Topology.String(); strings.Contains(text, ".go") || !strings.Contains(text, "statement:3") {
		t.Fatal(text)
	}
}
