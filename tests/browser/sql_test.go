package browser

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var _ = addSights("sql",
	func(s *shop) {
		s.sql("CREATE STREAM orders (id BIGINT, kind VARCHAR, amount DECIMAL(10, 2), `" + markup + "` INT);" +
			"CREATE MATERIALIZED VIEW revenue AS\n  SELECT kind, sum(amount) AS total\n  FROM orders\n  WHERE kind <> " +
			syntax.QuoteString(markup) + "\n  GROUP BY kind")
	},
	sight{"sql", "sql", func(b *tab) {
		b.press("ordersstream")
		b.runSQL("SELECT kind, count(*), sum(amount), " + syntax.QuoteString(markup) + " AS note\nFROM orders GROUP BY kind EMIT CHANGES;")
		b.sees(".sql-step td", markup)
	}},
	sight{"sql-chart", "sql", func(b *tab) {
		b.runSQL("SELECT * FROM revenue EMIT CHANGES;")
		b.press("Chart")
		b.await("document.querySelector('.plot canvas')")
	}},
	sight{"sql-lines", "sql", func(b *tab) {
		b.runSQL("SELECT ROWTIME, kind, amount FROM orders EMIT CHANGES LIMIT 60;")
		b.sees(".sql-note", "Limit reached")
		b.press("Chart")
		b.sees(".u-legend", "gift")
	}},
	sight{"sql-error", "sql", func(b *tab) {
		b.expect("status of 400")
		b.runSQL("DESCRIBE orders;\nSELECT amont FROM orders;\nSHOW VIEWS;")
		b.sees(".problem", "amont")
	}},
	sight{"queries", "queries", nil},
	sight{"query", "queries/revenue", func(b *tab) { b.sees(".node", "GROUP BY kind") }},
)

// sql executes statements without the console, and returns the last result.
func (s *shop) sql(text string) statements.Result {
	s.t.Helper()
	results, err := s.SQL().Execute(s.t.Context(), statements.Request{Text: text})
	check(s.t, err)
	return results[len(results)-1]
}

// runSQL waits until the previous script lets another one start.
func (b *tab) runSQL(text string) {
	b.t.Helper()
	b.await("document.querySelector('.sql .primary[aria-disabled=false]')")
	b.fill("Statements", text)
	b.do(chromedp.KeyEvent(kb.Enter, chromedp.KeyModifiers(kb.ModifierCtrl)))
}

// resultIs waits for the rows of the last result, which it sorts, with spaces between cells and "|" between rows.
func (b *tab) resultIs(want string) {
	b.t.Helper()
	b.await(`[...document.querySelectorAll('.sql-step:last-of-type tbody tr')]
		.map(row => [...row.cells].map(cell => cell.textContent).join(' ')).sort().join('|') === %s`, want)
}

func openSQL(t *testing.T) (*shop, *tab) {
	browser, s := startBrowser(t), openMember(t)
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 400")
	b.visit("sql")
	return s, b
}

// Goal: a live result equals its SELECT through updates and deletes, also without its key among the columns, and Stop and leaving
// end it on the node. Method: change a table with three partitions under queries in both dialects.
func TestSQLLiveResults(t *testing.T) {
	s, b := openSQL(t)
	s.sql("CREATE TABLE accounts (id VARCHAR PRIMARY KEY, city VARCHAR, balance BIGINT) WITH (PARTITIONS = 3)")
	ended := func() {
		harness.Await(t, patience, func() bool { return len(s.sql("SHOW QUERIES").Queries) == 0 }, "the end of the query")
	}
	for _, c := range []struct{ dialect, query, before, after string }{
		{"ksqlDB", "SELECT city FROM accounts", "Lima|Oslo|Oslo", "Oslo|Rome"},
		{"ksqlDB", "SELECT sum(balance) FROM accounts GROUP BY city", "15|7", "1|10"},
		{"PostgreSQL", "SELECT city FROM accounts WHERE balance > 2", "Lima|Oslo|Oslo", "Oslo"},
		{"PostgreSQL", "SELECT count(*), sum(balance) FROM accounts", "3 22", "2 11"},
		{"PostgreSQL", "SELECT id FROM accounts ORDER BY balance DESC LIMIT 2", "a|c", "a|b"},
	} {
		s.sql("INSERT INTO accounts VALUES ('a', 'Oslo', 10), ('b', 'Oslo', 5), ('c', 'Lima', 7)")
		b.choose("Dialect", c.dialect)
		b.runSQL(c.query + " EMIT CHANGES")
		b.resultIs(c.before)
		s.sql("INSERT INTO accounts VALUES ('b', 'Rome', 1)")
		_, err := s.Client().Produce(t.Context(), client.Record{Topic: "accounts", Key: []byte("c")})
		check(t, err)
		b.resultIs(c.after)
		b.press("Stop")
		b.sees(".sql-step .badge", "stopped")
		ended()
	}
	b.runSQL("SELECT city, balance FROM accounts WHERE id = 'a' EMIT CHANGES")
	b.resultIs("Oslo 10")
	b.press("Chart")
	b.reach("Result as a chart")
	b.do(chromedp.KeyEvent(kb.ArrowLeft))
	b.sees(".u-legend", "Oslo")
	b.sees(".u-legend", "10")
	b.visit("topics")
	ended()
}

// Goal: values are shown and downloaded exactly, text starts no formula, and a truncated result says so. Method: numbers that a
// float cannot hold, and 1,001 rows under a limit of 1,000.
func TestSQLValues(t *testing.T) {
	s, b := openSQL(t)
	b.runSQL(`CREATE STREAM v (n BIGINT, d DECIMAL(30, 4), s VARCHAR, a ARRAY<BIGINT>, z INT) WITH (PARTITIONS = 1);
		INSERT INTO v VALUES (-9007199254740993, 12345678901234567890.1200, '=1+1,"]\', ARRAY[9007199254740993, 1], NULL);
		SELECT * FROM v`)
	b.resultIs(`-9007199254740993 12345678901234567890.1200 =1+1,"]\ [9007199254740993,1] NULL`)
	for control, want := range map[string]string{
		"Download CSV":  "n,d,s,a,z\r\n" + `-9007199254740993,12345678901234567890.1200,"'=1+1,""]\","[9007199254740993,1]",` + "\r\n",
		"Download JSON": `{"n":-9007199254740993,"d":12345678901234567890.1200,"s":"=1+1,\"]\\","a":[9007199254740993,1],"z":null}` + "\n",
	} {
		if got := strings.TrimPrefix(b.download(control), "\ufeff"); got != want {
			t.Errorf("%s gives %q, want %q", control, got, want)
		}
	}
	s.sql("INSERT INTO v (n) VALUES " + strings.Repeat("(1), ", 999) + "(77)")
	b.choose("Row limit", "1,000")
	b.runSQL("SELECT n FROM v LIMIT 1000")
	b.sees(".sql-note", "Limit reached")
	b.lacks(".sql-note.warn")
	b.runSQL("SELECT n FROM v")
	b.sees(".sql-note.warn", "only the first 1,000 rows")
	b.runSQL("SELECT n FROM v EMIT CHANGES")
	b.sees(".sql-note.warn", "only the newest 1,000 rows")
	b.sees(".sql-step tbody tr:first-child", "77")
}

// Goal: the editor completes names, marks errors where they are, asks before it deletes, and keeps no secret. Method: type.
func TestSQLEditor(t *testing.T) {
	s, b := openSQL(t)
	s.topics(1, "web.clicks")
	s.write("web.clicks", "k", `{"referrer":"x"}`)
	b.runSQL("CREATE STREAM payments (customer VARCHAR) WITH (PARTITIONS = 1)")
	b.sees(".sql-list", "paymentsstream")
	for _, c := range [][3]string{
		{"SELECT * FROM ", "web", `"web.clicks"`}, {"SELECT * FROM payments p WHERE p", ".", ".customer"},
		{`SELECT * FROM "web.clicks" WHERE `, "refe", "referrer"}, {"SELECT ", "ucas", "UCASE("}, {"CREATE ", "materi", "MATERIALIZED"},
	} {
		b.fill("Statements", c[0])
		b.do(chromedp.KeyEvent(c[1]))
		b.sees(".cm-tooltip-autocomplete:not(.cm-tooltip-autocomplete-disabled) [aria-selected]", strings.Trim(c[2], `".(`))
		b.do(chromedp.KeyEvent(kb.Enter))
		b.sees(".cm-content", c[0]+c[2])
	}

	b.fill("Statements", "SELECT * FROM payments ")
	b.do(chromedp.KeyEvent(" ", chromedp.KeyModifiers(kb.ModifierCtrl)))
	b.sees(".cm-tooltip-autocomplete", "customer")
	b.reach("Run") // also an open list lets Tab pass

	b.runSQL("SELECT 'é😀;' FROM payments;\nSELECT '😀ü', custmer FROM payments; SHOW TOPICS")
	b.sees(".problem", "Line 2, column 14")
	b.await("document.querySelector('.cm-lintRange')?.textContent === 'custmer'")
	b.sees("main", "Not run: 1 later statement")
	b.fill("Statements", "SELECT '😀'; SHOW TOPIKS;")
	b.await("document.querySelector('.cm-lintRange')?.textContent === 'TOPIKS'")

	const connector = " SINK CONNECTOR c WITH ('connector.class' = 'none', 'x' = 'sesame')"
	for _, c := range [][2]string{
		{"CRATE" + connector, "found CRATE"}, {"CREATE" + connector, "is no plugin"}, {"SHOW /* CREATE" + connector + " */ TOPICS", "Partitions"},
	} {
		b.runSQL(c[0])
		b.sees(".problem, th", c[1])
	}
	if kept := eval[string](b, "JSON.stringify([localStorage, sessionStorage, location.href])"); strings.Contains(kept, "sesame") {
		t.Errorf("the browser keeps %s", kept)
	}

	b.runSQL("SHOW TOPICS; /* ; */ drop stream payments")
	b.sees("dialog", "drop stream payments")
	b.press("Cancel")
	s.sql("DESCRIBE payments")
	b.press("Run")
	b.press("Run anyway")
	b.sees(".sql-message", "dropped")
	b.do(chromedp.Reload())
	b.press("CREATE STREAM payments")
	b.sees(".cm-content", "customer VARCHAR")
	b.press("Clear history")
	b.press("Clear history")
	b.lacks(".entry")
}

// Goal: each kind of result has a view. Method: one script with all of them.
func TestSQLStatements(t *testing.T) {
	_, b := openSQL(t)
	script := [][2]string{
		{"SET dialect = 'postgres'", "dialectpostgres"}, {"CREATE TABLE t (id int PRIMARY KEY)", "declared"}, {"SELECT $$;$$ || 7 / 2", ";3"},
		{"CREATE MATERIALIZED VIEW v AS SELECT count(*) FROM t", "VIEW_V_1"}, {"SHOW VIEWS", "materialized view"}, {"SHOW STREAMS", "None"},
		{"DESCRIBE t EXTENDED", "Read by"}, {"EXPLAIN v", "FROM t"}, {"SHOW QUERIES", "count(*)"}, {"DESCRIBE FUNCTION abs", "Signatures"},
		{"CREATE SOURCE CONNECTOR g WITH ('connector.class' = 'generator', 'topic' = 'n')", "connector g"},
		{"SHOW CONNECTORS", "generator"},
		{"DESCRIBE CONNECTOR g", "generator"}, {"INSERT INTO t VALUES (42)", "row"}, {"PRINT t FROM BEGINNING LIMIT 1", "42"},
	}
	text := ""
	for _, c := range script {
		text += c[0] + ";\n"
	}
	b.runSQL(text)
	for i, c := range script {
		b.sees(fmt.Sprintf(".sql-step:nth-of-type(%d) > :not(header)", i+2), c[1])
	}
}

// Goal: a query's page shows its statement and SQL names, as do its application and a trace, and it controls the query. Method: a view.
func TestQueryPage(t *testing.T) {
	s, b := openSQL(t)
	b.expect("status of 404", "status of 503")
	const view = "CREATE MATERIALIZED VIEW big AS SELECT amount * 2 AS twice FROM sales WHERE amount > 1"
	id := s.sql("CREATE STREAM sales (amount INT) WITH (PARTITIONS = 2); " + view).QueryID
	namedInSQL := func(selector string) {
		t.Helper()
		b.sees(selector, "WHERE amount")
		b.sees(selector, "SELECT twice")
		if text := eval[string](b, "document.querySelector('main').textContent"); strings.Contains(text, "MapValues") {
			t.Errorf("the page says %s", text)
		}
	}
	b.visit("queries")
	b.press(id)
	b.sees("pre", view)
	namedInSQL(".node")
	b.press("sql-big-1")
	b.sees("h1", "sql-big-1")
	b.sees("pre", view)
	namedInSQL(".node")
	b.visit("topics/sales")
	b.press("Write a record")
	b.fill("Value", `{"amount":4}`)
	b.press("Follow it")
	b.press("Write")
	namedInSQL(".steps")

	b.visit("queries/" + url.PathEscape(id))
	b.press("Pause")
	b.press("Pause")
	b.sees(".title", "paused")
	b.press("Terminate")
	b.fill("Type", id)
	b.press("Terminate")
	b.sees(".empty", "No query to show")
}

// Goal: a connector's state is shown as a warning with the results, queries and sinks downstream. Method: pause it under a live query.
func TestSQLWarnings(t *testing.T) {
	s, b := openSQL(t)
	s.sql(`CREATE STREAM ticks (id BIGINT) WITH (PARTITIONS = 1); CREATE MATERIALIZED VIEW counted AS SELECT count(*) FROM ticks;
		CREATE SOURCE CONNECTOR clock WITH ('connector.class' = 'generator', 'topic' = 'ticks', 'count' = '3');
		CREATE SINK CONNECTOR poster WITH ('connector.class' = 'http-sink', 'topics' = 'counted', 'url' = '` + startReceiver(t).URL + `')`)
	b.runSQL("SELECT * FROM counted EMIT CHANGES")
	b.resultIs("3")
	b.lacks(".sql-note.warn")
	check(t, s.Connect().Pause(t.Context(), caller.Who{}, "clock"))
	const warning = "whose connector clock is paused"
	b.sees(".sql-note.warn", warning)
	b.press("Stop")
	b.runSQL("FLUSH; SELECT count + 1 FROM counted")
	b.resultIs("4")
	b.sees(".sql-step:last-of-type .sql-note.warn", warning)
	b.picture("warnings-sql", 1440, "light")
	for _, at := range [][3]string{
		{"queries", "td", warning}, {"queries", ".badge", "degraded"}, {"queries/counted", ".problem", warning},
		{"connectors", ".badge", "degraded"}, {"connectors/poster", ".problem", warning},
	} {
		b.visit(at[0])
		b.sees(at[1], at[2])
		b.picture("warnings-"+strings.ReplaceAll(at[0], "/", "-"), 1440, "light")
	}
}
