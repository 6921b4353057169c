//go:build node || integration

package statements_test

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology/sql/format"
)

// panickingFormat panics, while it is broken, whenever the reconciler compiles a query with it. Statements still bind.
type panickingFormat struct {
	format.Format
	broken atomic.Bool
	panics atomic.Int64
}

func (f *panickingFormat) Writer(s format.Spec) (format.Writer, error) {
	if f.broken.Load() && bytes.Contains(debug.Stack(), []byte("desiredRuns")) {
		f.panics.Add(1)
		panic("a bug in a format")
	}
	return f.Format.Writer(s)
}

// Goal: a query whose compilation panics shows the reason, and other queries still start and stop. Method: a format that always panics
// in the reconciler.
func TestCompilePanicFailsOneQuery(t *testing.T) {
	delimited := &panickingFormat{Format: format.BuiltIn()["DELIMITED"]}
	delimited.broken.Store(true)
	formats := func(registered.Registry) format.Formats { return format.Formats{"DELIMITED": delimited} }
	withMember(t, cluster.Config{SQL: &statements.Config{Formats: formats}}, func(w world) {
		w.do(sales + "CREATE STREAM copied AS SELECT amount FROM sales")
		w.has(w.do("CREATE STREAM lines WITH (VALUE_FORMAT='DELIMITED') AS SELECT amount FROM sales").Notes, "panic: a bug in a format")
		w.do("PAUSE copied; CREATE " + totals + "INSERT INTO sales VALUES ('x', 1)")
		w.states("CSAS_COPIED_1 PAUSED", "CSAS_LINES_2 ERROR", "CTAS_TOTALS_3 RUNNING")
		w.holds("totals", `{"id":"x","total":1}`)
		w.becomes(func() any { return len(w.m.AppReports()) }, "1")
	})
}

// Goal: after a panic the reconciler restarts with backoff and never gives up, running queries are not disturbed, and all queries
// then converge on the catalog. Method: for ten minutes the log handler panics in the reconciler, when that reports a broken format.
// Meanwhile one query is created and another is paused.
func TestReconcilerRestartsAfterPanic(t *testing.T) {
	json := &panickingFormat{Format: format.BuiltIn()["JSON"]}
	formats := func(registered.Registry) format.Formats { return format.Formats{"JSON": json} }
	withMember(t, cluster.Config{SQL: &statements.Config{Formats: formats}}, func(w world) {
		w.do(sales + "CREATE " + totals + "CREATE STREAM copied AS SELECT amount FROM sales")
		json.broken.Store(true)
		w.log.panicAt.Store(new("query does not compile"))
		w.has(w.do("CREATE STREAM doubled AS SELECT 2 * amount AS n FROM sales").Notes, "still starting")
		w.has(w.do("PAUSE copied").Notes, "has not stopped")
		w.do("INSERT INTO sales VALUES ('x', 1)")
		w.holds("totals", `{"id":"x","total":1}`)
		w.holds("copied", `{"amount":1}`)
		<-time.After(10 * time.Minute)
		if n := json.panics.Load(); n < 25 || n > 40 || !w.log.has("a bug in a log handler") { // 9 until the delay is 30 s, then about 22
			t.Fatalf("%d panics, or none in the log", n)
		}

		json.broken.Store(false)
		w.states("CSAS_COPIED_2 PAUSED", "CSAS_DOUBLED_3 RUNNING", "CTAS_TOTALS_1 RUNNING")
		w.becomes(func() any { return len(w.m.AppReports()) }, "2")
		w.do("INSERT INTO sales VALUES ('x', 2)")
		w.holds("doubled", `{"n":2}`, `{"n":4}`)
		w.holds("totals", `{"id":"x","total":1}`, `{"id":"x","total":3}`)
		w.holds("copied", `{"amount":1}`)
	})
}

// Goal: operators see the reconciler among the actors. Method: GET /api/v1/actors on a node with SQL.
func TestReconcilerIsListed(t *testing.T) {
	w := world{t: t}
	m := clustertest.Start(t, cluster.Config{
		DataDir: t.TempDir(), HTTP: "127.0.0.1:0", SQL: &statements.Config{}, Logger: slog.New(slog.DiscardHandler),
	})
	response, err := http.Get("http://" + m.HTTPAddr() + "/api/v1/actors")
	w.ok(err)
	defer func() { w.ok(response.Body.Close()) }()
	body, err := io.ReadAll(response.Body)
	w.ok(err)
	w.has(string(body), `"kind":"sql","name":"reconciler"`)
}
