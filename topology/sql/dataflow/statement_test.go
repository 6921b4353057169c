package dataflow_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/batch/batchtest"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
	"github.com/millstream-io/millstream/topology/topologytest"
)

// ksqlSchema has each kind of key. All sources but target have the columns k, n and s.
const ksqlSchema = `
	CREATE STREAM loose (k VARCHAR, n BIGINT, s VARCHAR);
	CREATE STREAM keyed (k VARCHAR KEY, n BIGINT, s VARCHAR) WITH (KEY_IN_VALUE = false);
	CREATE STREAM timed (k VARCHAR KEY, n BIGINT, s VARCHAR, ms BIGINT) WITH (TIMESTAMP = 'ms');
	CREATE STREAM target (s VARCHAR KEY, n DOUBLE, other INT);
	CREATE TABLE texts (k VARCHAR PRIMARY KEY, n BIGINT, s VARCHAR);
	CREATE TABLE quoted (k VARCHAR PRIMARY KEY, n BIGINT, s VARCHAR) WITH (KEY_FORMAT = 'JSON');
	CREATE TABLE numbers (k VARCHAR, n INT PRIMARY KEY, s VARCHAR);
	CREATE TABLE doubles (k VARCHAR, n DOUBLE PRIMARY KEY, s VARCHAR);
	CREATE STREAM marked (k VARCHAR KEY, n BIGINT, s VARCHAR, t TIMESTAMP, WATERMARK FOR t AS t);
	CREATE TABLE pairs (k VARCHAR PRIMARY KEY, n BIGINT PRIMARY KEY, s VARCHAR);
	CREATE TABLE windows (k VARCHAR PRIMARY KEY, n BIGINT, s VARCHAR);`

// declare replaces the sources of a shop.
func (s *shop) declare(schema string, partitions ...int) *shop {
	statements, err := syntax.ParseDialect(schema, syntax.KSQL)
	s.check(err)
	s.sources = nil
	for i, st := range statements {
		declared, err := source.Declare(st.(*syntax.Create), s.env)
		s.check(err)
		declared.Partitions = partitions[i%len(partitions)]
		s.sources = append(s.sources, declared)
	}
	s.db = batchtest.New(s.sources...)
	return s
}

func newKSQLShop(t testing.TB, partitions ...int) *shop {
	s := newShop(t, 1).declare(ksqlSchema, partitions...)
	s.source("windows").WindowMs = 1000
	return s
}

// compileStatement compiles one of ksqlDB's statements from its stored form.
func (s *shop) compileStatement(text string, o dataflow.Options) error {
	statements, err := syntax.ParseDialect(text, syntax.KSQL)
	s.check(err)
	bound, err := bind.Continuous(statements[0], bind.Env{Scope: expr.Scope{Dialect: syntax.KSQL}, Relation: s.db.Relation})
	if err != nil {
		return err
	}
	q, err := dataflow.NewStatement(bound, s.env)
	s.check(err)
	q.OrdersLookups = s.log != nil
	stored, err := json.Marshal(q)
	s.check(err)
	q, o.App = &dataflow.Query{}, "app"
	s.check(json.Unmarshal(stored, q))
	s.plan, err = dataflow.Compile(q, s.env, o)
	return err
}

// statementScripts has a statement, then records "> topic second key value" and results "key value". A dash is null.
var statementScripts = []string{
	`CREATE STREAM out AS SELECT k, lag(n) OVER (PARTITION BY s ORDER BY t) FROM marked
	> marked 1 a {"n":1,"s":"x","t":1}
	> marked 1 b {"n":2,"s":"x","t":2}
	a {"k":"a","lag":null}
	> marked 1 c {"t":3}
	b {"k":"b","lag":1}`,
	`CREATE TABLE out AS SELECT k, count(DISTINCT n) AS c FROM loose WINDOW SESSION (10 SECONDS, GRACE PERIOD 1 MINUTE) GROUP BY k
	> loose 1 - {"k":"a","n":1}
	a@1-1 {"k":"a","c":1}
	> loose 20 - {"k":"a","n":2}
	a@20-20 {"k":"a","c":1}
	> loose 10 - {"k":"a","n":1}
	a@1-1 -
	a@20-20 -
	a@1-20 {"k":"a","c":2}`,
	`CREATE STREAM out AS SELECT WINDOWEND AS e, sum(n) FROM loose WINDOW SESSION (5 SECONDS, GRACE PERIOD 0 SECONDS) GROUP BY k EMIT FINAL
	> loose 1 - {"k":"a","n":1}
	> loose 6 - {"k":"a","n":2}
	> loose 12 - {"k":"a","n":4}
	a {"e":6000,"sum":3}`,
	`CREATE TABLE out AS SELECT t.k, q.n FROM texts t JOIN quoted q ON t.s = q.k
	> texts 1 a {"s":"x"}
	> quoted 2 "x" {"n":1}
	a {"k":"a","n":1}
	> quoted 3 "x" {"n":2}
	a {"k":"a","n":2}
	> texts 4 a {"s":"y"}
	a -`,
	`CREATE TABLE out AS SELECT q.k, t.n FROM texts t RIGHT JOIN quoted q ON t.k = q.k
	> quoted 1 "a" {}
	a {"k":"a","n":null}
	> texts 2 a {"n":1}
	a {"k":"a","n":1}
	> quoted 3 "a" -
	a -`,
	`CREATE STREAM out AS SELECT EXPLODE(SPLIT(s, ',')) AS part FROM keyed
	> keyed 1 a {"s":"x,y"}
	a {"part":"x"}
	a {"part":"y"}`,
	`CREATE STREAM out AS SELECT n FROM loose PARTITION BY k, s
	> loose 1 - {"k":"a","n":1,"s":"x"}
	{"k":"a","s":"x"} {"n":1}`,
	`CREATE TABLE out AS SELECT max(n) FROM texts GROUP BY s
	> texts 1 a {"n":1,"s":"x"}
	x {"max":1}
	> texts 2 b {"n":2,"s":"x"}
	x {"max":2}
	> texts 3 b -
	x {"max":1}`,
	`CREATE STREAM out AS SELECT l.n, r.s FROM loose l LEFT JOIN keyed r WITHIN 5 SECONDS ON l.k = r.k
	> loose 1 - {"k":"a","n":1}
	a {"n":1,"s":null}
	> keyed 2 a {"s":"x"}
	a {"n":1,"s":"x"}`,
	`CREATE STREAM out AS SELECT l.n, r.s FROM loose l FULL JOIN keyed r WITHIN (0 SECONDS, 5 SECONDS) GRACE PERIOD 2 SECONDS ON l.k = r.k
	> keyed 1 a {"s":"x"}
	> loose 2 - {"k":"a","n":1}
	> loose 20 - {"k":"b","n":2}
	a {"n":null,"s":"x"}
	a {"n":1,"s":null}`,
	`CREATE STREAM out AS SELECT p.s FROM loose l JOIN pairs p ON l.k = p.k AND p.n = l.n
	> pairs 9 {"n":1,"k":"a"} {"s":"x"}
	> loose 1 - {"k":"a","n":2}
	> loose 2 - {"k":"a","n":1}
	a {"s":"x"}`,
	`CREATE STREAM out AS SELECT t.n FROM loose l JOIN texts FOR SYSTEM_TIME AS OF l.ROWTIME t ON l.k = t.k
	> texts 1 a {"n":1}
	> texts 5 a {"n":2}
	> loose 4 - {"k":"a"}
	a {"n":1}`,
}

// Goal: statements that the old planner refused write the right records. Method: scripts of records and results.
func TestStatementRecords(t *testing.T) {
	for _, script := range statementScripts {
		want, s := strings.Split(script, "\n\t"), newKSQLShop(t, 1)
		s.check(s.compileStatement(want[0], dataflow.Options{}))
		s.start(topologytest.Partitions(1))
		got := want[:1:1]
		for _, line := range want {
			if strings.HasPrefix(line, ">") {
				got = append(append(got, line), s.play(line)...)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("got:\n\t%s\nwant:\n\t%s", strings.Join(got, "\n\t"), script)
		}
	}
}

// play sends the record of a script's line, and returns the results.
func (s *shop) play(line string) (results []string) {
	var topic string
	var r record.Record
	_, err := fmt.Sscanf(line, "> %s %d %s %s", &topic, &r.TimestampMs, &r.Key, &r.Value)
	s.check(err)
	for _, part := range []*[]byte{&r.Key, &r.Value} {
		if string(*part) == "-" {
			*part = nil
		}
	}
	r.TimestampMs *= 1000
	topologytest.SendRaw(s.driver, topic, r)
	s.driver.Advance(time.Second)
	for _, r := range s.read("out") {
		if sink := s.plan.Sink; sink.Session {
			last, values := len(sink.Fields())-1, make(row.Row, 3)
			decoder, err := source.NewDecoder(sink, s.env.Formats, sink.Slots([]int{0, last - 1, last}), 3)
			s.check(err)
			_, err = decoder.Decode(r.Key, r.Value, source.Position{}, values)
			s.check(err)
			r.Key = fmt.Appendf(nil, "%s@%d-%d", values[0].Text, values[1].Int()/1000, values[2].Int()/1000)
		}
		results = append(results, string(r.Key)+" "+cmp.Or(string(r.Value), "-"))
	}
	return results
}

// Goal: a stream never hides a retraction. Method: statements over streams whose results later records would change.
func TestStatementRefusesRetractions(t *testing.T) {
	for _, query := range []string{
		"SELECT k, lead(n) OVER (ORDER BY ms) AS next FROM timed",
		"SELECT l.k FROM loose l LEFT JOIN keyed r ON l.k = r.k AND l.n < r.n",
		"SELECT k FROM loose WHERE k NOT IN (SELECT k FROM keyed)",
		"SELECT k FROM loose WHERE k IN (SELECT k FROM texts)",
	} {
		err := newKSQLShop(t, 2).compileStatement("CREATE STREAM out AS "+query, dataflow.Options{})
		if err == nil || !strings.Contains(err.Error(), "MATERIALIZED VIEW") {
			t.Errorf("%s: %v", query, err)
		}
	}
}

// Goal: results do not inherit the types of captured columns. Method: a stream and a table give a column other text.
func TestResultsDropTypesHeader(t *testing.T) {
	for kind, from := range map[string]string{"STREAM": "keyed", "TABLE": "texts"} {
		s := newKSQLShop(t, 1)
		s.check(s.compileStatement("CREATE "+kind+" out AS SELECT k, lcase(s) AS s FROM "+from, dataflow.Options{}))
		s.start(topologytest.Partitions(1))
		topologytest.SendRaw(s.driver, from, record.Record{
			Key: []byte("a"), Value: []byte(`{"s":"CAFE"}`), Headers: []record.Header{{Key: "ms-types", Value: []byte(`{"s":"bytes"}`)}, {Key: "h"}},
		})
		if got := s.sinkRecords(); len(got) != 1 || len(got[0].Headers) != 1 || got[0].Headers[0].Key != "h" {
			t.Errorf("%s: %+v", kind, got)
		}
	}
}
