//go:build node || integration

package statements_test

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
)

func (w world) startWith(file string) error {
	w.config.SQL = &statements.Config{Headless: file}
	return w.start()
}

// Goal: the file is the truth at every start: what is the same keeps its state, what is changed is replaced, what is missing is
// terminated; a wrong file fails the start and changes nothing; no statement changes what it says. Method: four files.
func TestHeadless(t *testing.T) {
	const copies = "CREATE STREAM copy AS SELECT amount FROM sales; INSERT INTO copy SELECT -amount AS amount FROM sales;"
	withMember(t, cluster.Config{SQL: &statements.Config{Headless: sales + "CREATE " + totals + copies}}, func(w world) {
		w.do("INSERT INTO sales VALUES ('x', 1)")
		w.gives("SELECT * FROM copy", "[-1 1]")
		w.gives("SELECT * FROM totals", `["x",1]`)
		for _, text := range []string{"DROP TABLE totals", "PAUSE totals", "CREATE STREAM s AS SELECT * FROM sales"} {
			w.refused(text, fault.PolicyViolation, "headless")
		}
		w.topic("raw", 1, `{"n":1}`)
		w.gives("SELECT * FROM raw", "[1]")
		w.equal(w.sources(), "[copy sales totals]")

		w.has(w.startWith(sales+"CREATE STREM s"), "did you mean STREAM?", "^")
		w.has(w.startWith(sales+"CREATE STREAM s AS SELECT amont FROM sales; DROP STREAM s;"+sales), "amount?", "only CREATE", "one CREATE")
		w.ok(w.startWith(sales + copies + "CREATE TABLE totals AS SELECT id, 10 * SUM(amount) AS total FROM sales GROUP BY id"))
		w.states("CSAS_COPY_2 RUNNING", "CTAS_TOTALS_1 RUNNING", "INSERTQUERY_3 RUNNING")
		w.do("INSERT INTO sales VALUES ('x', 2)")
		w.holds("totals", `{"id":"x","total":1}`, `{"id":"x","total":30}`)
		w.gives("SELECT * FROM copy", "[-1 -2 1 2]")

		w.ok(w.startWith(sales + "CREATE TABLE totals AS SELECT id, MAX(amount) AS total FROM sales GROUP BY id"))
		w.equal(w.states("CTAS_TOTALS_4 RUNNING")[0].Topic, "totals")
		w.gives("SELECT * FROM totals", `["x",2]`)
		w.becomes(func() any { return fmt.Sprint(w.topics("sql-totals-1"), w.topics("copy"), w.sources()) }, "[] [copy] [sales totals]")
	})
}

// Goal: statements whose topic is missing or empty wait and say so, while others run; what was inferred holds at later starts.
// Method: the topic comes, then a record; the node starts again when the topic has records of another kind.
func TestHeadlessWaits(t *testing.T) {
	const file = sales + "CREATE STREAM a AS SELECT n FROM late; CREATE STREAM b AS SELECT * FROM a; CREATE " + totals
	withMember(t, cluster.Config{SQL: &statements.Config{Headless: file}}, func(w world) {
		w.states("CTAS_TOTALS_1 RUNNING")
		w.becomes(func() any { return w.log.has("there is no stream, table or topic late") }, "true")
		w.topic("late", 1)
		w.becomes(func() any { return w.log.has("neither a schema nor a record") }, "true")
		w.topic("late", 1, `{"n":1}`)
		w.holds("b", `{"n":1}`)
		w.topic("late", 1, `{"n":"x"}`, `{"n":2}`)
		w.holds("b", `{"n":1}`, `{"n":2}`)
		w.ok(w.start())
		w.states("CSAS_A_2 RUNNING", "CSAS_B_3 RUNNING", "CTAS_TOTALS_1 RUNNING")

		w.ok(w.m.Client().DeleteTopic(w.ctx, "late"))
		w.ok(w.start())
		w.states("CSAS_A_2 ERROR", "CSAS_B_3 RUNNING", "CTAS_TOTALS_1 RUNNING")
	})
}
