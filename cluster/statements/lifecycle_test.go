//go:build node || integration

package statements_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
)

// Goal: a query goes on after a restart, a pause outlasts one, and a function that the node lacks is named. Method: three
// restarts.
func TestRestart(t *testing.T) {
	twice := &statements.Config{Functions: []expr.Function{sql.Func("twice", func(n int64) int64 { return 2 * n })}}
	withMember(t, cluster.Config{SQL: twice}, func(w world) {
		w.do(sales + "CREATE " + totals + "CREATE STREAM more AS SELECT twice(amount) AS n FROM sales; INSERT INTO sales VALUES ('x', 1)")
		w.holds("more", `{"n":2}`)
		w.do("PAUSE csas_more_2")
		w.ok(w.start())
		w.do("INSERT INTO sales VALUES ('x', 2)")
		w.holds("totals", `{"id":"x","total":1}`, `{"id":"x","total":3}`)
		w.equal(w.states("CSAS_MORE_2 PAUSED", "CTAS_TOTALS_1 RUNNING")[0].Why, "by PAUSE")
		w.holds("more", `{"n":2}`)

		w.config.SQL = &statements.Config{}
		w.ok(w.start())
		w.has(w.do("RESUME more").Notes, "ERROR", "twice")
		w.has(w.states("CSAS_MORE_2 ERROR", "CTAS_TOTALS_1 RUNNING")[0].Why, "this node cannot compile it", "twice")
		w.config.SQL = twice
		w.ok(w.start())
		w.holds("more", `{"n":2}`, `{"n":4}`)
		w.has(w.do("DESCRIBE FUNCTION TWICE").Functions, "BIGINT")
	})
}

// Goal: TERMINATE clears away all but the topic, also over a restart; what is made again inherits nothing; DROP is rejected under
// readers, and deletes a topic only where that is nobody else's. Method: one table, made twice.
func TestTerminateAndDrop(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(sales + "CREATE " + totals + "INSERT INTO sales VALUES ('x', 1)")
		w.gives("SELECT * FROM totals", `["x",1]`)
		w.refused("DROP STREAM sales", fault.PolicyViolation, "CTAS_TOTALS_1", "TERMINATE")
		w.refused("DROP STREAM totals", fault.InvalidRequest, "write DROP TABLE")
		w.refused("TERMINATE CTAS_TOTAL_1", fault.ResourceNotFound, "did you mean CTAS_TOTALS_1?")
		w.has(w.topics("sql-"), "changelog")
		w.do("TERMINATE CTAS_TOTALS_1")
		w.equal(w.m.ListApps(), "[]")
		w.ok(w.start())
		w.becomes(func() any { return w.topics("sql-") }, "[]")
		w.becomes(func() any {
			_, err := w.m.ResetApp(w.ctx, "sql-totals-1", false)
			return fault.CodeOf(err) == fault.UnknownApp
		}, "true")
		w.gives("SELECT * FROM totals", `["x",1]`)

		w.do("DROP TABLE totals DELETE TOPIC; SET 'auto.offset.reset' = 'latest'; CREATE " + totals + "INSERT INTO sales VALUES ('x', 5)")
		w.holds("totals", `{"id":"x","total":5}`)
		w.do("CREATE STREAM changes (total BIGINT) WITH (KAFKA_TOPIC = 'totals')")
		w.refused("DROP TABLE totals DELETE TOPIC", fault.PolicyViolation, "stream changes")
		w.states("CTAS_TOTALS_2 RUNNING")
		w.do("DROP STREAM changes; DROP TABLE totals DELETE TOPIC; DROP STREAM sales; DROP STREAM IF EXISTS sales; TERMINATE ALL")
		w.becomes(func() any { return fmt.Sprint(w.topics(""), w.sources()) }, "[sales] []")
	})
}

// Goal: queries that ended long ago leave the metrics. Method: twenty with state, one after the other.
func TestEndedQueriesLeaveTheMetrics(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(sales + "INSERT INTO sales VALUES ('x', 1)")
		for range 20 {
			w.do("CREATE " + totals)
			w.gives("SELECT * FROM totals", `["x",1]`)
			w.do("DROP TABLE totals DELETE TOPIC")
		}
		w.becomes(func() any { return w.topics("sql-") }, "[]")
		page := httptest.NewRecorder()
		w.m.MetricsHandler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "/", nil))
		w.equal(fmt.Sprint(strings.Contains(page.Body.String(), `"sql-totals-1"`), strings.Contains(page.Body.String(), `"sql-totals-20"`)),
			"false true")
	})
}

// Goal: a query whose topic is deleted says so, makes no topic, and goes on when it is back. Method: the topic that it writes.
func TestTopicGoesUnderAQuery(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(sales + "CREATE STREAM copy AS SELECT amount FROM sales; PAUSE copy")
		w.ok(w.m.Client().DeleteTopic(w.ctx, "copy"))
		w.has(w.do("RESUME copy").Notes, "topic copy is not there")
		w.do("INSERT INTO sales VALUES ('x', 1)")
		w.refused("INSERT INTO copy VALUES (1)", fault.UnknownTopicOrPartition, "was deleted")
		w.topic("copy", 1)
		w.holds("copy", `{"amount":1}`)
		w.states("CSAS_COPY_1 RUNNING")
	})
}

// Goal: OR REPLACE keeps state and topic where it can, else builds the new table beside the old one and moves the name; both are
// rejected where a reader could not follow. Method: a sum gets a HAVING and a column, then becomes a maximum, then gets a filter.
func TestReplace(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(sales + "CREATE " + totals + "CREATE TABLE big AS SELECT * FROM totals; INSERT INTO sales VALUES ('x', 1), ('x', 4)")
		w.gives("SELECT * FROM big", `["x",5]`)
		w.refused("CREATE "+totals, fault.InvalidRequest, "OR REPLACE")
		w.has(w.do("CREATE TABLE IF NOT EXISTS TOTALS AS SELECT 1 FROM sales").Message, "is there already")
		const replace = "CREATE OR REPLACE TABLE Totals AS SELECT id, "
		w.equal(w.do(replace+"SUM(amount) AS total, -SUM(amount) AS debt FROM sales GROUP BY id").QueryID, "CTAS_TOTALS_1")
		w.do("INSERT INTO sales VALUES ('x', 2)")
		w.holds("totals", `{"id":"x","total":1}`, `{"id":"x","total":5}`, `{"id":"x","total":7,"debt":-7}`)
		w.gives("SELECT * FROM big", `["x",7]`)
		w.refused(replace+"SUM(amount) AS total FROM sales GROUP BY id", fault.PolicyViolation, "loses the column debt", "CTAS_BIG_2")
		w.refused(replace+"MAX(amount) AS total FROM sales GROUP BY id", fault.PolicyViolation, "keeps another state", "CTAS_BIG_2")
		w.refused("CREATE OR REPLACE STREAM sales (id VARCHAR KEY, amount INT)", fault.PolicyViolation, "INT for its column amount")
		w.do("CREATE OR REPLACE STREAM sales (id VARCHAR KEY, amount BIGINT, note VARCHAR); DROP TABLE big")

		w.refused(replace+"MAX(amount) AS total FROM sales GROUP BY id; CREATE TABLE t AS SELECT * FROM totals", fault.PolicyViolation,
			"is being replaced")
		w.has(w.do(replace+"MAX(amount) AS total FROM sales GROUP BY id").Message, "beside CTAS_TOTALS_1 into topic totals-3")
		w.equal(w.states("CTAS_TOTALS_3 RUNNING")[0].Topic, "totals-3")
		a, err := w.ask("SELECT * FROM totals")
		w.equal(fmt.Sprint(a.rows, err), `["x",4] <nil>`)
		w.becomes(func() any { return w.topics("sql-totals-1") }, "[]")

		w.equal(w.do(replace+"MAX(amount) AS total FROM sales GROUP BY id HAVING MAX(amount) > 1").QueryID, "CTAS_TOTALS_3")
		w.ok(w.start())
		w.do("INSERT INTO sales VALUES ('x', 9, 'n')")
		w.holds("totals-3", `{"id":"x","total":1}`, `{"id":"x","total":4}`, `{"id":"x","total":4}`, `{"id":"x","total":9}`)
		w.equal(fmt.Sprint(len(w.records("totals")), w.sources()), "3 [sales totals]")
	})
}

// Goal: each limit rejects or pauses with its name. Method: limits of 1 and 2.
func TestLimits(t *testing.T) {
	withMember(t, cluster.Config{SQL: &statements.Config{Limits: statements.Limits{Queries: 1, Tasks: 4, StateBytes: 1}}}, func(w world) {
		w.topic("wide", 5, `{"n":1}`)
		w.refused("CREATE STREAM w AS SELECT * FROM wide", fault.PolicyViolation, "5 tasks", "sql-query-tasks")
		w.do(sales + "INSERT INTO sales VALUES ('x', 1); CREATE " + totals)
		w.refused("CREATE STREAM w AS SELECT * FROM sales", fault.PolicyViolation, "sql-max-queries")
		w.has(w.states("CTAS_TOTALS_1 PAUSED")[0].Why, "sql-query-state-bytes")
		w.config.SQL = &statements.Config{Limits: statements.Limits{Tasks: -1}}
		w.has(w.start(), "cluster.Config.SQL", "Tasks")
		w.config.SQL = &statements.Config{}
		w.ok(w.start())
		w.do("RESUME totals; INSERT INTO sales VALUES ('x', 1)")
		w.gives("SELECT total FROM totals", "[2]")
	})
}

// push begins a push query. What it returns waits for its end.
func (w world) push(text string) (id string, wait func() ([]string, error)) {
	w.t.Helper()
	a, ended := &answer{begun: make(chan struct{})}, make(chan error, 1)
	ctx, cancel := context.WithCancel(w.ctx)
	engine := w.m.SQL()
	go func() {
		defer cancel()
		_, err := engine.Query(ctx, statements.Request{Who: w.who, Text: text}, a)
		ended <- err
	}()
	select {
	case <-a.begun:
	case err := <-ended:
		w.t.Fatalf("%s: %v", text, err)
	}
	return a.header.QueryID, func() ([]string, error) { err := <-ended; return a.rows, err }
}

// Goal: push queries are listed, and end by their LIMIT, by TERMINATE, by CloseQuery and with the node. Method: one of each.
func TestPushQueries(t *testing.T) {
	withMember(t, cluster.Config{}, func(w world) {
		w.do(sales + "INSERT INTO sales VALUES ('x', 1)")
		id, wait := w.push("SET 'auto.offset.reset' = 'earliest'; SELECT amount FROM sales EMIT CHANGES LIMIT 2")
		w.equal(w.states(id + " RUNNING")[0].Push, "true")
		w.do("INSERT INTO sales VALUES ('x', 2)")
		w.equal(fmt.Sprint(wait()), "[1 2] <nil>")

		id, wait = w.push("PRINT SALES")
		w.do("TERMINATE " + id)
		w.equal(fmt.Sprint(wait()), "[] <nil>")
		id, wait = w.push("SELECT * FROM sales EMIT CHANGES")
		w.ok(w.m.SQL().CloseQuery(w.who, id))
		w.equal(fmt.Sprint(wait()), "[] <nil>")
		w.equal(fault.CodeOf(w.m.SQL().CloseQuery(w.who, id)) == fault.ResourceNotFound, "true")

		_, wait = w.push("SELECT * FROM sales EMIT CHANGES")
		w.ok(w.m.Close())
		_, err := wait()
		w.equal(fault.CodeOf(err) == fault.Closing, "true")
		w.refused("SHOW STREAMS", fault.Closing)
	})
}
