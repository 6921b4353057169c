//go:build integration

package connect

// Each round of TestRandomAnswers replaces some views, changes rows around a disturbance, and perhaps kills the node. After one FLUSH
// it reads everything once. Every second round also has DDL, which lets the readers of that table be warned. The test then does what the
// warnings say, and reads everything again; now no warning may be left.
//
// The seed decides the statements, but not the moments at which the node sees them. The log has the DDL and the views.

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

var (
	answerRounds = flag.Int("rounds", 16, "of TestRandomAnswers; 16 have each kind of DDL once")
	answerDDL    = flag.Bool("ddl", true, "whether TestRandomAnswers alters tables")
	answerSource = flag.String("source", "", "further settings of TestRandomAnswers' source, such as compare.interval.ms=1")
)

const (
	randomTables, randomViews, randomSelects = 3, 12, 60

	// leastExactPercent of the reads of views, and of the other queries, must be exact and have rows.
	leastExactPercent = 45

	maxFailures = 15 // then no further round begins

	refusedQuery verdict = "refused"
	exactlyEmpty verdict = "exact, without rows"
)

type randomWorld struct {
	viewsPipeline
	*rand.Rand

	db            *servers.Session
	types         []typed
	tables, views []*relation // a view follows those that it reads
	dropped       []string    // columns
	names         int
	failures      int
	ofViews       map[verdict]int
	ofSelects     map[verdict]int
}

// Goal: after FLUSH, each view and each SELECT has the database's answer, or its reader is warned; and changes of rows alone cause no
// warning. Method: see above.
func TestRandomAnswers(t *testing.T) {
	for _, s := range onBoth {
		t.Run(s.name, func(t *testing.T) {
			w := newRandomWorld(t, s)
			order := w.Perm(len(alterations))
			for round := 0; round < *answerRounds && w.failures < maxFailures; round++ {
				t.Logf("seed %d, round %d", *copySeed, round)
				w.renewViews()
				w.changeRows(30)
				disturbances[round%len(disturbances)](w, oneOf(w, w.tables...))
				if w.changeRows(30); round%2 == 1 && *answerDDL {
					w.alter(alterations[order[round/2%len(order)]])
				}
				oneOf(w, disturbances...)(w, oneOf(w, w.tables...))
				if w.changeRows(60); round%3 == 2 {
					w.kill()
				}
				if told := w.compareAll(); w.applyRemedies(told) {
					w.compareAll()
				}
			}
			w.checkShare("views", w.ofViews)
			w.checkShare("other queries", w.ofSelects)
		})
	}
}

func newRandomWorld(t *testing.T, s system) *randomWorld {
	address := harness.FreeAddress(t)
	p := newWorld(t, "--postgres-listen", address).newPipeline(t, s, s.database(t))
	w := &randomWorld{
		viewsPipeline: viewsPipeline{p, address}, Rand: rand.New(rand.NewPCG(*copySeed, 1)), db: p.from.Session(t),
		types: comparedTypes(s, false), ofViews: map[verdict]int{}, ofSelects: map[verdict]int{},
	}
	w.db.Rows(t, s.typesSetup())
	w.createTables(randomTables)
	w.changeRows(150)
	delete(p.source, "table.poll.interval.ms")
	p.create(t, p.source.with(*answerSource))
	succeed(t, w.flush())
	return w
}

func (w *randomWorld) checkShare(what string, counts map[verdict]int) {
	total := 0
	for _, n := range counts {
		total += n
	}
	w.t.Logf("%d comparisons of %s: %v", total, what, counts)
	if 100*counts[exactAnswer] <= leastExactPercent*total {
		w.t.Errorf("too few comparisons of %s were exact", what)
	}
}

// unsupported matches the errors for an operator, a function or a literal that a type lacks here.
var unsupported = regexp.MustCompile(`SQLSTATE (42883|42804|42846|42704|0A000)`)

// wholeScan matches the queries that no type may refuse.
var wholeScan = regexp.MustCompile(`^SELECT \* FROM \w+ a$`)

func (r reply) refused() bool { return r.err != nil && unsupported.MatchString(r.err.Error()) }

// renewViews drops a view with its readers, and fills up with new ones, which read all history.
func (w *randomWorld) renewViews() {
	if len(w.views) > 0 {
		w.dropView(oneOf(w, w.views...))
	}
	for try := 0; len(w.views) < randomViews && try < 100; try++ {
		v := w.randomQuery()
		if v.properties = oneOf(w, "", "", "", " WITH (FORMAT = 'AVRO')"); w.createView("CREATE", v) {
			w.views = append(w.views, v)
		}
	}
}

func (w *randomWorld) createView(verb string, v *relation) bool {
	text := verb + " MATERIALIZED VIEW " + v.name + v.properties + " AS " + w.inOurDialect(v.query)
	r := w.ask(text)
	w.t.Log(text, r.typeWarnings, r.problems)
	if v.typeWarnings = r.typeWarnings; r.refused() {
		w.ofViews[refusedQuery]++
	} else if r.err != nil || r.problems != nil && verb == "CREATE" {
		w.t.Errorf("%s: %s: %q", falseWarning, text, r.problems)
	}
	return r.err == nil
}

func (w *randomWorld) dropView(v *relation) {
	for i, reader := range slices.Backward(w.views) {
		if reader.reaches(func(r *relation) bool { return r == v }) {
			w.run("DROP MATERIALIZED VIEW " + reader.name)
			w.views = slices.Delete(w.views, i, i+1)
		}
	}
}

func isAltered(r *relation) bool { return r.altered }

// compareAll returns what the readers of each table and view were told.
func (w *randomWorld) compareAll() map[*relation]string {
	all, told := slices.Concat(w.tables, w.views), map[*relation]string{}
	if err := w.flush(); err != nil {
		// A stopped view ends FLUSH early, so the others need their own.
		w.t.Log(err)
		stopped := 0
		for _, r := range all {
			if err := w.flush(r.name); err != nil {
				if stopped++; !r.reaches(isAltered) {
					w.t.Errorf("%s: FLUSH %s: %v", falseWarning, r.name, err)
				}
			}
		}
		if stopped == 0 {
			w.t.Errorf("%s: FLUSH fails, although nothing has stopped: %v", falseWarning, err)
		}
	}
	for _, r := range all {
		for i, q := range w.readsOf(r) {
			if i == 0 && r.query != "" {
				told[r] += w.compare(q, w.ofViews)
			} else {
				told[r] += w.compare(q, w.ofSelects)
			}
		}
	}
	for range randomSelects {
		w.compare(w.randomQuery(), w.ofSelects)
	}
	return told
}

// compare reads a query once, and returns the problems that it was told.
func (w *randomWorld) compare(q *relation, counts map[verdict]int) string {
	text := q.onTables()
	rows, err := w.db.Try(text)
	e := expectation{
		rows: rows, postgres: w.postgres, mayWarn: q.reaches(isAltered), anySpelling: q.reaches(func(r *relation) bool { return r.anySpelling }),
		impossible: slices.ContainsFunc(w.dropped, func(name string) bool { return strings.Contains(text, name) }),
	}
	if err != nil && !e.impossible {
		return "" // the type has no equality, or a literal does not fit its new type
	}
	r := w.ask(w.inOurDialect(q.query))
	got, why := e.judge(r)
	switch {
	case r.refused() && !wholeScan.MatchString(q.query):
		got = refusedQuery
	case got == exactAnswer && len(rows) == 0:
		got = exactlyEmpty
	case got == wrongAnswer && !e.impossible && q.reaches(w.isExcused):
		got = warnedOfType
	case got == wrongAnswer || got == falseWarning:
		w.failures++
		w.t.Errorf("%s: %s: %s\nin the database: %s\n%s", got, q.query, why, text, w.typesIn(text))
	}
	counts[got]++
	return strings.Join(r.problems, "\n")
}

// isExcused reports whether a view's warning at CREATE applies to the current rows: one about other than ASCII text may not.
func (w *randomWorld) isExcused(v *relation) bool {
	if v.typeWarnings == nil {
		return false
	}
	r := w.ask(w.inOurDialect(v.onTables()))
	return r.typeWarnings != nil
}

func (w *randomWorld) typesIn(query string) (all []string) {
	for _, r := range w.tables {
		for _, c := range r.columns {
			if strings.Contains(query, c.name) {
				all = append(all, c.name+" "+c.kind.name)
			}
		}
	}
	return all
}

// applyRemedies does what the readers were told, and drops the views that the database can no longer answer. It reports whether there
// was DDL.
func (w *randomWorld) applyRemedies(told map[*relation]string) bool {
	if !slices.ContainsFunc(w.tables, isAltered) {
		return false
	}
	said := ""
	for _, r := range slices.Concat(w.tables, w.views) {
		if said += told[r]; told[r] != "" {
			w.t.Logf("%s: %.500s", r.name, told[r])
		}
	}
	for _, v := range slices.Clone(w.views) {
		if _, err := w.db.Try(v.onTables()); err != nil {
			w.dropView(v)
		}
	}
	for _, r := range w.tables {
		if r.altered && strings.Contains(said, "CREATE OR REPLACE TABLE") {
			w.run(fmt.Sprintf("CREATE OR REPLACE TABLE %s WITH (KAFKA_TOPIC = '%s', FORMAT = 'DEBEZIUM')", r.name, w.topicOf(r)))
		}
		r.altered = false
	}
	w.runRemedies(said)
	for _, v := range slices.Clone(w.views) {
		if slices.Contains(w.views, v) && strings.Contains(strings.ToLower(told[v]), "replace") && !w.createView("CREATE OR REPLACE", v) {
			w.dropView(v)
		}
	}
	return true
}
