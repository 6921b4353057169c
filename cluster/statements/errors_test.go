//go:build node || integration

package statements_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: the errors of all statements are told together, without those that only follow, and nothing is done. Method: a file whose first
// and last statements are right.
func TestNothingRunsUnlessAllBinds(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("raw", 1, `{"n":1}`)
		told := w.refused(sales+`
CREATE STREAM a AS SELECT amont FROM sales;
CREATE STREAM b AS SELECT * FROM a;
CREATE STREAM c AS SELECT * FROM sale;
CREATE STREAM d (n INT) WITH (PARTITIONS = 1, REPLICAS = 3);
CREATE STREAM e AS SELECT * FROM raw;`, fault.UnknownTopicOrPartition,
			"2:27: ", "did you mean amount?\n  CREATE STREAM a AS SELECT amont FROM sales;\n                            ^",
			"4:34: there is no stream, table or topic sale; did you mean sales?", "5:1: topic d is not made")
		w.equal(strings.Count(told, "^"), "3")
		_, err := w.ask("SELECT m FROM raw")
		w.has(err, "1:8: ", "^")
		w.equal(fmt.Sprint(w.topics(""), w.sources()), "[raw] []")
	})
}

// Goal: what cannot be done is rejected with what to write. Method: a table of statements.
func TestRefusals(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("no-records", 1)
		w.topic("words", 1, "not JSON")
		w.topic("Twin", 1, `{"n":1}`)
		w.topic("twiN", 1, `{"n":2}`)
		w.do(sales + "CREATE STREAM a AS SELECT * FROM sales; CREATE STREAM b AS SELECT * FROM a")
		for text, want := range map[string]string{
			"CREATE STREAM c AS SELECT * FROM `no-records`":         "CREATE STREAM `no-records` (id VARCHAR, amount DOUBLE) WITH (KAFKA_TOPIC",
			"CREATE STREAM c AS SELECT * FROM words":                "cannot be told",
			"CREATE STREAM c AS SELECT * FROM twin":                 "Twin, twiN",
			"CREATE STREAM words WITH (VALUE_FORMAT = 'DELIMITED')": "do not name them",
			"CREATE STREAM `a b` AS SELECT * FROM sales":            "WITH (KAFKA_TOPIC = 'a_b')",
			"CREATE STREAM words (n INT) WITH (PARTITIONS = 2)":     "has 1 partitions",
			"CREATE TABLE SALES (n INT PRIMARY KEY, m INT)":         "there is a stream sales already",
			"CREATE OR REPLACE STREAM b AS SELECT * FROM b":         "for ever",
			"INSERT INTO sales SELECT * FROM b":                     "would come back",
			"SET 'auto.ofset.reset' = 'latest'":                     "did you mean auto.offset.reset?",
			"SET 'auto.offset.reset' = 'now'":                       "'earliest' or 'latest'",
			"UNSET 'x'":                                             "there are auto.offset.reset",
			"SELECT * FROM sales":                                   "sent alone",
			"DESCRIBE FUNCTION uper":                                "did you mean UPPER?",
			"SHOW STREAMS -- \xff":                                  "UTF-8",
		} {
			w.refused(text, fault.InvalidRequest, want)
		}
		w.refused("CREATE STREAM word (n INT)", fault.UnknownTopicOrPartition, "did you mean words?", "PARTITIONS")
		w.refused("CREATE OR REPLACE STREAM b (n INT)", fault.PolicyViolation, "TERMINATE it first")
		w.refused("CREATE STREAM c AS SELECT '"+strings.Repeat("x", 70_000)+"' AS x FROM a", fault.PolicyViolation, "can be stored")
		w.refused("CREATE STREAM c WITH (KAFKA_TOPIC = '__consumer_offsets') AS SELECT * FROM a", fault.InvalidTopic, "the cluster's own")
		w.refused("CREATE STREAM c (n INT) WITH (KAFKA_TOPIC = '../x', PARTITIONS = 1)", fault.InvalidTopic)
		_, err := w.m.SQL().Execute(w.ctx, statements.Request{Text: "SHOW TOPICS", Properties: map[string]string{"x": "y"}})
		w.has(err, `no property "x"`)
		for text, want := range map[string]string{"": "no statement", "SHOW TOPICS": "gives no rows", "PRINT a; PRINT b": "only SET"} {
			_, err := w.ask(text)
			w.has(err, want)
		}
		w.gives("SELECT * FROM Twin", "[1]")
		w.gives("SELECT * FROM `twiN`", "[2]")
		w.refused("CREATE STREAM c AS SELECT * FROM `twiN`", fault.InvalidRequest, "its own name, which is taken")
		w.equal(w.sources(), "[Twin a b sales]")
	})
}

// Goal: any name in quotes is one: it is stored, gives an application of its own, and stays text in what is written about it. Method:
// names that look like statements, paths, formats and each other; columns of such names from records; a restart.
func TestHostileNames(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("raw", 1, "{\"a`b); DROP STREAM raw; --\":1,\"select\":{\"%s\":2}}")
		names := []string{"x`; DROP STREAM raw; --", "../%d\n\x1b[2J", "a-1", "a_1", "Straße ☃", strings.Repeat("ü", 100), "head"}
		for i, name := range names {
			w.do(fmt.Sprintf("CREATE STREAM %s WITH (KAFKA_TOPIC = 't%d') AS SELECT * FROM raw", syntax.QuoteName(name), i))
		}
		w.ok(w.start())
		for _, name := range names {
			w.gives("SELECT * FROM "+syntax.QuoteName(name), `[1,{"%s":2}]`)
			w.equal(w.do("DESCRIBE " + syntax.QuoteName(name)).Sources[0].Name, name)
		}
		declared := w.do("DESCRIBE RAW").Sources[0]
		w.equal(len(declared.Readers), "7")
		w.do(strings.Replace(declared.Statement, "CREATE", "CREATE OR REPLACE", 1))
		w.equal(w.do("DESCRIBE raw").Sources[0].Source, fmt.Sprint(declared.Source))
		w.refused("DESCRIBE `HEAD`", fault.UnknownTopicOrPartition, "did you mean head?")
		w.do("TERMINATE ALL")
		w.states()
	})
}

// Goal: SHOW, DESCRIBE, EXPLAIN and SET tell what there is, and store nothing. Method: a stream with a table and an INSERT over it.
func TestReports(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("raw", 1, `{"id":"r","amount":1}`)
		w.do(sales + "CREATE " + totals)
		x := w.do("EXPLAIN SELECT id, count(*) FROM raw GROUP BY id EMIT CHANGES").Queries[0]
		w.equal(fmt.Sprintf("%q %v %d", x.State, x.Sources, len(x.Columns)), `"" [raw] 2`)
		w.equal(w.do("EXPLAIN CREATE STREAM s AS SELECT * FROM raw").Queries[0].Topic, "s")
		w.equal(w.sources(), "[sales totals]")
		w.equal(w.do("INSERT INTO sales SELECT * FROM raw").QueryID, "INSERTQUERY_2")
		w.gives("SELECT * FROM totals", `["r",1]`)
		d := w.do("DESCRIBE sales EXTENDED")
		w.equal(fmt.Sprint(d.Sources[0].Readers, d.Sources[0].Writers), "[CTAS_TOTALS_1] [INSERTQUERY_2]")
		w.equal(fmt.Sprint(d.Sources[0].Records, len(d.Queries)), "2 2") // offsets: the record and its transaction's marker
		w.equal(d.Sources[0].RecordsPerSecond*60, "2")
		x = w.do("EXPLAIN CTAS_TOTALS_1").Queries[0]
		w.has(x.Plan, "statement:1")
		w.has(x.Diagram, "sales", "totals")
		w.has(w.do("SHOW TOPICS").Topics, "{raw 1 1} {sales 2 1}")
		w.has(w.do("SHOW FUNCTIONS").Functions, "{SUM true")
		w.equal(w.do("SET 'AUTO.OFFSET.RESET' = 'Latest'; SHOW PROPERTIES").Properties, "map[auto.offset.reset:latest]")
		w.equal(w.do("SET 'auto.offset.reset' = 'latest'; UNSET 'auto.offset.reset'").Properties, "map[]")
	})
}
