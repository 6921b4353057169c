//go:build node || integration

package statements_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/schemaformat"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/schema/languages"
	"github.com/millstream-io/millstream/topology/plan"
)

// Goal: the query for fraud runs as it stands on a topic that nobody declared, and as a table it takes a row back. Method: card A five
// times in a minute and once ten minutes later, B five times 100 s apart, in three partitions.
func TestFraudOnAnUndeclaredTopic(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("authorization_attempts", 3)
		begin := time.Now().Add(-time.Hour).Truncate(time.Hour)
		attempt := func(card string, second int) {
			at := begin.Add(time.Duration(second) * time.Second).UnixMilli()
			value := fmt.Appendf(nil, `{"card_number":%q,"amount":1.5}`, card)
			w.produce(client.Record{Topic: "authorization_attempts", Key: []byte(card), Value: value, TimestampMs: at})
		}
		for i := range 5 {
			attempt("A", 10*i)
			attempt("B", 100*i)
		}
		made := w.do(`CREATE STREAM possible_fraud AS SELECT card_number, count(*) FROM authorization_attempts
			WINDOW TUMBLING (SIZE 5 MINUTE) GROUP BY card_number HAVING count(*) > 3;`)
		w.has(made.Notes, "its newest 10 records", "CREATE STREAM authorization_attempts (card_number VARCHAR, amount DOUBLE)")
		w.equal(made.QueryID, "CSAS_POSSIBLE_FRAUD_1")
		w.equal(w.do(`CREATE TABLE calm WITH (PARTITIONS = 1) AS SELECT card_number, count(*) FROM authorization_attempts
			WINDOW TUMBLING (SIZE 5 MINUTE) WHERE card_number = 'A' GROUP BY card_number HAVING count(*) < 3`).Notes, "[]")
		attempt("A", 640)
		w.holds("calm", `{"card_number":"A","count":1}`, `{"card_number":"A","count":2}`, "", `{"card_number":"A","count":1}`)
		w.becomes(func() any { return w.do("EXPLAIN possible_fraud").Queries[0].LagRecords }, "0")
		w.holds("possible_fraud", `{"card_number":"A","count":4}`, `{"card_number":"A","count":5}`)
		w.equal(string(w.records("possible_fraud")[0].Key), "A")
		w.equal(w.records("calm")[2].Value == nil, "true")
		w.equal(w.do("DESCRIBE possible_fraud").Sources[0].Partitions, "3")
		settings, err := w.m.Client().DescribeConfigs(w.ctx, "calm")
		w.ok(err)
		w.has(settings, "cleanup.policy compact,delete")
	})
}

// Goal: a pull query has a result one commit interval after its record was read, and from the stores of the query. Method: fake time;
// a row that somebody else writes into the table's topic shows only when the query is paused, and the topic is read.
func TestPullQueryIsOneCommitBehind(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.topic("sales", 2, `{"id":"x","amount":1}`)
		w.do("CREATE " + totals)
		w.gives("SELECT * FROM totals WHERE id = 'x'", `["x",1]`)
		w.topic("sales", 2, `{"id":"x","amount":2}`)
		w.holds("totals", `{"id":"x","total":1}`, `{"id":"x","total":3}`)
		<-time.After(cluster.Defaults().CommitInterval)
		a, err := w.ask("SELECT * FROM totals WHERE id = 'x'")
		w.equal(fmt.Sprint(a.rows, err), `["x",3] <nil>`)

		w.produce(client.Record{Topic: "totals", Key: []byte("y"), Value: []byte(`{"id":"y","total":9}`)})
		w.gives("SELECT * FROM totals", `["x",3]`)
		w.do("PAUSE totals")
		w.gives("SELECT * FROM totals", `["x",3 "y",9]`)
	})
}

// Goal: JSON becomes Avro with a subject of nullable fields; a topic with a subject is declared from it; a schema that is
// rejected, or a statement after an INSERT, leaves nothing; a query beside another has subjects of its own. Method: the node's
// registry.
func TestSchemas(t *testing.T) {
	withMember(t, cluster.Config{Schemas: languages.All(), SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		w.topic("a", 1, `{"id":"x","n":1}`)
		w.do("CREATE STREAM b WITH (VALUE_FORMAT='AVRO') AS SELECT * FROM a")
		v, err := w.m.Schemas().Version(w.ctx, "b-value", schema.Latest, schema.NotDeleted)
		w.ok(err)
		w.has(v.Text, `["null","string"]`, `["null","long"]`)
		w.gives("SELECT * FROM b", `["x",1]`)

		w.do("DROP STREAM b")
		w.has(w.do("DESCRIBE b").Notes, "is not declared", "subject b-value", "(id VARCHAR, n BIGINT)", "'AVRO'")
		w.refused("CREATE STREAM b WITH (VALUE_FORMAT='AVRO') AS SELECT n > 0 AS id FROM a", fault.InvalidRequest, "not compatible")
		w.refused("CREATE STREAM c (n INT) WITH (FORMAT='AVRO', PARTITIONS=1); INSERT INTO c VALUES (1); DROP STREAM d", fault.ResourceNotFound)
		w.equal(w.sources(), "[a]")
		w.has(w.do("CREATE STREAM s WITH (KAFKA_TOPIC='b', VALUE_FORMAT='AVRO'); ").Notes, "(id VARCHAR, n BIGINT)")
		w.do("INSERT INTO s VALUES ('y', 2)")
		w.gives("SELECT * FROM s", `["x",1 "y",2]`)

		w.do("CREATE STREAM e WITH (VALUE_FORMAT='AVRO') AS SELECT id FROM a")
		w.do("CREATE OR REPLACE STREAM e WITH (VALUE_FORMAT='AVRO') AS SELECT n > 0 AS id FROM a")
		w.gives("SELECT * FROM e", "[true]")
		all, err := w.m.Schemas().Versions(w.ctx, "", schema.AlsoDeleted)
		w.ok(err)
		var subjects []string
		for _, v := range all {
			subjects = append(subjects, v.Subject)
		}
		w.equal(subjects, "[b-value e-3-value e-value]")
	})
}

// Goal: a record that cannot be read is named in the dead letter, an expression that fails is counted at its place, and the query
// goes on. Method: a node that makes no topics by their first use, and has formats with schemas but no registry.
func TestDeadLetterAndFailures(t *testing.T) {
	withMember(t, cluster.Config{OnlyKnownTopics: true, SQL: &statements.Config{Formats: schemaformat.All}}, func(w world) {
		w.topic("in", 1, `{"n":0}`)
		w.do("CREATE STREAM out AS\nSELECT 6 / n AS part FROM `in`")
		w.topic("in", 1, `{"n":"many"}`, `{"n":3}`)
		w.holds("out", `{"part":null}`, `{"part":2}`)
		q := w.do("DESCRIBE out EXTENDED").Queries[0]
		w.equal(fmt.Sprint(len(q.Failures), q.Failures[0].Line, q.Failures[0].Count, q.State), "1 2 1RUNNING")
		w.holds(q.DeadLetters, `{"n":"many"}`)
		headers := map[string]string{}
		for _, h := range w.records(q.DeadLetters)[0].Headers {
			headers[string(h.Key)] = string(h.Value)
		}
		w.equal(headers[plan.HeaderTopic]+" "+headers[plan.HeaderOffset], "in 1")
		w.has(headers[plan.HeaderError], "column n")
	})
}

// Goal: rows of INSERT go where Kafka's clients put their keys, with their time. Method: keys whose murmur2 is known from Kafka's tests.
func TestInsertValues(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(`CREATE STREAM s (k VARCHAR KEY, n INT) WITH (PARTITIONS = 7);
			INSERT INTO s (k, n, ROWTIME) VALUES ('21', 1, '1970-01-01T00:00:00'), ('foobar', 2, '1970-01-01T00:00:02')`)
		hashes := map[string]int32{"21": -973932308, "foobar": -790332482}
		w.equal(len(w.records("s")), "2")
		for _, r := range w.records("s") {
			w.equal(r.Partition, fmt.Sprint(record.Partition(hashes[string(r.Key)]&0x7fffffff%7)))
			w.equal(r.TimestampMs, map[string]string{"21": "0", "foobar": "2000"}[string(r.Key)])
		}
		d := w.do("DESCRIBE s EXTENDED").Sources[0]
		w.equal(d.Records, "4") // offsets: the transaction has a marker in each of its two partitions
	})
}
