//go:build node || integration

package statements_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/definition"
)

// Goal: a declaration of the dialect ksql describes the topic that it has made, and no other. Each declared reader notices other fields.
func TestOwnTopics(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		check := func(o *statements.Output) {
			t.Helper()
			if o == nil || o.Covers == nil || !o.Covers([]byte(`{"d":1}`)) || o.Covers([]byte(`{"d":1,"more":2}`)) {
				t.Fatalf("the output is %+v", o)
			}
		}
		const create = "CREATE TABLE p (id INT PRIMARY KEY, d DECIMAL(20,2)) WITH (PARTITIONS = 1)"
		const replace = "CREATE OR REPLACE TABLE p (id INT PRIMARY KEY, d DECIMAL(20,2), b BYTES)"
		for _, text := range []string{create, "DROP TABLE p; " + create, replace} {
			w.do(text)
			check(statements.OwnTopicOf(w.m.SQL(), "p"))
		}
		if statements.OutputOf(w.m.SQL(), "p") != nil {
			t.Error("other sinks read it with its types")
		}
		w.do("DROP TABLE p DELETE TOPIC")
		_, err := w.m.Client().CreateTopic(w.ctx, client.NewTopic{Name: "p", Partitions: 1})
		w.ok(err)
		for _, with := range []string{" WITH (PARTITIONS = 1)", "", " WITH (PARTITIONS = 1)"} {
			if w.do("CREATE OR REPLACE STREAM p (d INT)" + with); statements.OwnTopicOf(w.m.SQL(), "p") != nil {
				t.Errorf("a declaration%s over an existing topic counts", with)
			}
		}
		declared, err := statements.DeclarationOf(w.m.SQL(), definition.Owner{}, "p")
		w.ok(err)
		check(declared)

		w.do("CREATE STREAM s (d INT) WITH (PARTITIONS = 1); INSERT INTO s SELECT d FROM p")
		check(statements.OwnTopicOf(w.m.SQL(), "s"))
	})
}

// Goal: a topic that SQL has written has the types of its successor, and those of a running query before any others. Method: statements
// replace the column a of topic p by b. In the controls a stays, or no declaration counts.
func TestTypesOfRedeclaredTopic(t *testing.T) {
	const (
		declared = "CREATE STREAM p (a INT) WITH (PARTITIONS = 1); "
		derived  = "CREATE STREAM p WITH (KAFKA_TOPIC = 'p') AS SELECT a FROM src; "
		other    = "CREATE STREAM q (b INT) WITH (KAFKA_TOPIC = 'p'); "
	)
	for name, c := range map[string]struct{ text, want string }{
		"declared twice":       {declared + "DROP STREAM p; CREATE STREAM p (b INT)", "b"},
		"dropped twice":        {declared + "DROP STREAM p; " + declared + "DROP STREAM p; " + other, "b"},
		"declared, derived":    {declared + "DROP STREAM p; CREATE STREAM p WITH (KAFKA_TOPIC = 'p') AS SELECT b FROM src", "b"},
		"derived, declared":    {derived + "DROP STREAM p; " + other, "b"},
		"terminated, replaced": {derived + "TERMINATE ALL; CREATE OR REPLACE STREAM p (b INT)", "b"},
		"terminated, derived":  {derived + "TERMINATE ALL; CREATE STREAM q WITH (KAFKA_TOPIC = 'p') AS SELECT b FROM src", "b"},
		"terminated, inserted": {derived + "TERMINATE ALL; " + other + "INSERT INTO q SELECT b FROM src", "b"},
		"second declaration":   {declared + "DROP STREAM p; CREATE STREAM z (a INT) WITH (KAFKA_TOPIC = 'p'); " + other, "a"},
		"dropped":              {declared + "DROP STREAM p", ""},
	} {
		t.Run(name, func(t *testing.T) {
			withMember(t, cluster.Config{}, func(w world) {
				w.do("CREATE STREAM src (a INT, b INT) WITH (PARTITIONS = 1); " + c.text)
				got := ""
				if o := statements.OwnTopicOf(w.m.SQL(), "p"); o != nil && !o.Vacated {
					got = strings.ToLower(o.Reader.Columns[0].Name)
				}
				w.equal(got, c.want)
			})
		})
	}
}

// Goal: a backup keeps which topics SQL has written.
func TestVacatedTopicIsRestored(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE STREAM p (a INT) WITH (PARTITIONS = 1); DROP STREAM p")
		w.restore()
		w.do("CREATE STREAM p (b INT)")
		if o := statements.OwnTopicOf(w.m.SQL(), "p"); o == nil || o.Vacated {
			t.Error("the declaration does not count")
		}
	})
}

// Goal: a sink does not wait for a topic that is declared again in a format whose records have their own types.
func TestVacatedTopicWithTypedRecords(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do("CREATE TABLE p (id INT PRIMARY KEY, a INT) WITH (PARTITIONS = 1); DROP TABLE p")
		if !statements.OwnTopicOf(w.m.SQL(), "p").Vacated {
			t.Error("the topic is not vacated")
		}
		w.do("CREATE TABLE p (id INT PRIMARY KEY, a INT) WITH (KAFKA_TOPIC = 'p', KEY_FORMAT = 'JSON', VALUE_FORMAT = 'DEBEZIUM')")
		if o := statements.OwnTopicOf(w.m.SQL(), "p"); o != nil {
			t.Errorf("the output is %+v", o)
		}
	})
}
