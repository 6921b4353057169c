package bind_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/rewrite"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Goal: the corpus runs without a server too, and rewrites keep its results. Method: database.query compares both plans.
func TestCorpusRuns(t *testing.T) {
	d := shop(t)
	for _, text := range queries(t) {
		if _, err := d.query(text, syntax.Postgres); err != nil {
			t.Errorf("%s\n %v", text, err)
		}
	}
}

// Goal: an error has a position, PostgreSQL's SQLSTATE, and says what to do. Method: a file of statements.
func TestErrors(t *testing.T) {
	d := shop(t)
	for text, want := range annotated(t, "errors.sql") {
		code, message, _ := strings.Cut(want, " ")
		_, err := d.query(text, syntax.Postgres)
		if codeOf(err) != code || !strings.Contains(err.Error(), message) {
			t.Errorf("%s\n got  %v %s\n want %s", text, err, codeOf(err), want)
		}
	}
}

func codeOf(err error) string {
	if marked := syntax.Errors(err); len(marked) > 0 {
		return marked[0].Code
	}
	return ""
}

// Goal: parameters get the types that their places need. Method: a file of statements.
func TestParameters(t *testing.T) {
	d := shop(t)
	infer := func(st syntax.Statement) ([]row.Type, error) {
		if insert, ok := st.(*syntax.Insert); ok {
			return bind.InsertParameters(insert, d.env(syntax.Postgres))
		}
		plan, err := bind.Query(st.(*syntax.Query), d.env(syntax.Postgres))
		return cmp.Or(plan, &rel.Plan{}).Parameters, err
	}
	for text, want := range annotated(t, "parameters.sql") {
		st, err := parse(text, syntax.Postgres)
		check(t, err)
		types, err := infer(st)
		var got []string
		for _, p := range types {
			got = append(got, pgtext.TypeName(p))
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s\n got  %q, %v\n want %s", text, got, err, want)
		}
	}
}

// Goal: a given type wins over inference, and the values reach every place. Method: one query with both kinds of parameters.
func TestParameterValues(t *testing.T) {
	d := shop(t)
	st, err := parse("SELECT $3, $2, id FROM staff WHERE id > $1 AND boss IN (SELECT $2 + 0) ORDER BY id", syntax.Postgres)
	check(t, err)
	env := d.env(syntax.Postgres)
	env.Parameters = []row.Type{row.Of(row.Double), {}}
	plan, err := bind.Query(st.(*syntax.Query), env)
	check(t, err)
	got, err := d.run(t.Context(), plan, row.FromFloat(5.5), row.FromInt(3), row.FromText("x"))
	if err != nil || fmt.Sprint(got.types, got.rows) != "[text integer integer] [x 3 6]" {
		t.Fatal(got, err)
	}
}

// Goal: a view keeps PostgreSQL's meanings in a query of the dialect ksql. Method: views with ||, a cast and a NULL group.
func TestViewKeepsItsDialect(t *testing.T) {
	d := shop(t)
	for _, text := range []string{"SELECT * FROM labels", "SELECT * FROM spending", "SELECT id FROM sales WHERE total > 10"} {
		want, err := d.query(text, syntax.Postgres)
		check(t, err)
		if got, err := d.query(text, syntax.KSQL); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s\n got  %q, %v\n want %q", text, got, err, want)
		}
	}
	got, err := d.query("SELECT label, label || '!' FROM labels WHERE id = 4", syntax.KSQL)
	if err != nil || !slices.Equal(got.rows, []string{"NULL !"}) {
		t.Errorf("the query lost its own dialect: %q, %v", got, err)
	}
}

// Goal: an error within a view is marked in the text that the user sent. Method: views that fail to bind and to run.
func TestViewErrorsAreMarkedAtItsName(t *testing.T) {
	d := load(t, script(t, "shop.sql")+"CREATE VIEW a AS SELECT gone FROM staff; CREATE VIEW b AS SELECT 1 / (id - 1) FROM staff")
	for _, text := range []string{"SELECT * FROM a", "SELECT * FROM b"} {
		if _, err := d.query(text, syntax.Postgres); err == nil || !strings.HasPrefix(err.Error(), "1:15: ") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// chain returns n entries of WITH. In step, @ is the previous one.
func chain(n int, step string) string {
	text := "WITH t0 AS (SELECT id AS x FROM staff)"
	for i := range n {
		text += fmt.Sprintf(", t%d AS (%s)", i+1, strings.ReplaceAll(step, "@", fmt.Sprint("t", i)))
	}
	return fmt.Sprintf("%s SELECT * FROM t%d", text, n)
}

// Goal: a short text cannot make a huge plan, while long ordinary queries pass. Method: queries that double at each step.
func TestLimits(t *testing.T) {
	d := load(t, script(t, "shop.sql")+"CREATE VIEW loop AS SELECT * FROM loop")
	for i, text := range []string{
		chain(40, "SELECT a.x FROM @ a, @ b"),
		chain(30, "SELECT (SELECT x FROM @) + (SELECT x FROM @) AS x"),
		chain(40, "WITH unused AS (SELECT * FROM @) SELECT * FROM @"),
		chain(40, "SELECT x FROM @ GROUP BY ROLLUP (x)"),
		chain(40, "SELECT (x, x) AS x FROM @"),
		chain(500, "SELECT x FROM @"),
		"SELECT 1 FROM staff GROUP BY CUBE (id" + strings.Repeat(", id", 40) + ")",
		"SELECT * FROM loop",
	} {
		if _, err := d.bind(text, syntax.Postgres); codeOf(err) != "54001" {
			t.Errorf("query %d: %v", i, err)
		}
	}
	for i, text := range []string{
		chain(60, "SELECT x + 1 AS x FROM @"),
		"SELECT 1" + strings.Repeat(" UNION ALL SELECT 1", 300),
		"SELECT count(*)" + strings.Repeat(", id + 1", source.MaxColumns-1) + " FROM staff GROUP BY id",
		"SELECT 1 FROM staff WHERE id IN (0" + strings.Repeat(", 1", 20_000) + ")",
	} {
		if _, err := d.bind(text, syntax.Postgres); err != nil {
			t.Errorf("long query %d: %v", i, err)
		}
	}
}

// Goal: no text panics on its way to rows, every plan is valid, and every error has a position. Method: fuzzing, from the corpus.
func FuzzQuery(f *testing.F) {
	for i, text := range queries(f) {
		f.Add(text, i%4 == 0)
	}
	for text := range streamQueries {
		f.Add(text, true)
	}
	for text := range outputs {
		f.Add(text, true)
	}
	d := streams(f)
	f.Fuzz(func(t *testing.T, text string, ksql bool) { d.survives(t, text, ksql) })
}

func (d *database) survives(t *testing.T, text string, ksql bool) {
	dialect := syntax.Postgres
	if ksql {
		dialect = syntax.KSQL
	}
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	bound, err := d.bind(text, dialect)
	if err == nil {
		err = bound.Plan.Validate()
	}
	if err == nil {
		bound.Plan, err = rewrite.ForBatch(bound.Plan, expr.Scope{})
	}
	if err == nil {
		_, err = d.run(ctx, bound.Plan, make(row.Row, len(bound.Plan.Parameters))...)
	}
	if err == nil || errors.Is(err, context.DeadlineExceeded) || errors.As(err, new(*batch.MemoryError)) {
		return
	}
	if marked := syntax.Errors(err); len(marked) == 0 || marked[0].Pos.Line == 0 || marked[0].Pos.Offset > len(text) {
		t.Errorf("%s\n has an error without a position: %v", text, err)
	}
}

// spliced replaces some words of a query by words of the same or another one. Far more of these parse than of a fuzzer's texts.
func spliced(r *rand.Rand, corpus []string) string {
	words := wordPattern.FindAllString(corpus[r.IntN(len(corpus))], -1)
	other := words
	if r.IntN(2) == 0 {
		other = wordPattern.FindAllString(corpus[r.IntN(len(corpus))], -1)
	}
	at, from := r.IntN(len(words)+1), r.IntN(len(other))
	removed, added := r.IntN(1+r.IntN(6)), r.IntN(1+r.IntN(12))
	return strings.Join(slices.Concat(words[:at], other[from:min(from+added, len(other))], words[min(at+removed, len(words)):]), " ")
}

var wordPattern = regexp.MustCompile(`'[^']*'|"[^"]*"|[\w.]+(\([^()]*\))?|[-<>=:|]+|\S`)

// Goal: as FuzzQuery. Method: seeded splices of the corpus.
func TestSplicedQueries(t *testing.T) {
	d, r := streams(t), rand.New(rand.NewPCG(1, 2))
	corpus := slices.Concat(queries(t), slices.Sorted(maps.Keys(streamQueries)), slices.Sorted(maps.Keys(outputs)))
	corpus = slices.DeleteFunc(corpus, func(text string) bool { return strings.Contains(text, "RECURSIVE") }) // these may never end
	for i := range 5000 {
		d.survives(t, spliced(r, corpus), i%2 == 0)
	}
}

// Goal: binding ends at once when it is interrupted, with that error. Method: interrupt a query at each call of the hook in turn.
func TestInterrupted(t *testing.T) {
	all, err := syntax.ParseDialect(`WITH c AS (SELECT upper('a') AS x UNION VALUES ('b'))
		SELECT a.x, sum(g + $1), rank() OVER (ORDER BY a.x) FROM c a JOIN c b USING (x), generate_series(1, 2) g
		WHERE a.x IN (SELECT 'A') GROUP BY 1 ORDER BY 2 LIMIT 1 + 1`, syntax.Postgres)
	if err != nil {
		t.Fatal(err)
	}
	for limit := 1; ; limit++ {
		calls := 0
		var env bind.Env
		env.Scope.Interrupted = func() error {
			if calls++; calls >= limit {
				return context.Canceled
			}
			return nil
		}
		env.Scope.Dialect = syntax.Postgres
		_, err := bind.Query(all[0].(*syntax.Query), env)
		if err == nil && calls > 0 && calls < limit {
			return
		}
		if !errors.Is(err, context.Canceled) || calls != limit {
			t.Fatalf("interrupted at call %d: %d calls, error %v", limit, calls, err)
		}
	}
}
