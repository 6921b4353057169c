//go:build node || integration

package statements_test

import (
	"testing"

	"github.com/millstream-io/millstream/cluster"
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
		for _, text := range []string{create, replace} {
			w.do(text)
			check(statements.OwnTopicOf(w.m.SQL(), "p"))
		}
		if statements.OutputOf(w.m.SQL(), "p") != nil {
			t.Error("other sinks read it with its types")
		}
		w.do("DROP TABLE p")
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
