package random

import (
	"flag"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/topology/sql/batch/batchtest"
)

var (
	seeds     = flag.Int("seeds", 2, "how many seeds to run; each has its own changes and 30 queries")
	firstSeed = flag.Int("first-seed", 1, "the first of those seeds")
)

const casesPerSeed = 30

// trial is the changes of one seed.
type trial struct {
	seed      int
	rounds    [Rounds][]Change
	snapshots [Rounds]*batchtest.Database
	postgres  *servers.Session // may be nil
}

func newTrial(t *testing.T, seed int, postgres *servers.Session) *trial {
	tr := &trial{seed: seed, rounds: Changes(seed), postgres: postgres}
	if tr.snapshots = snapshots(t, tr.rounds); postgres != nil {
		loadPostgres(t, postgres, tr.rounds)
	}
	return tr
}

// compare returns the rows of reference, evaluated without rewrites, and an error for each other evaluation of c that differs.
func (tr *trial) compare(t *testing.T, c Case, reference Query) (want results, errs []error) {
	want, err := evaluate(tr.snapshots, reference, false)
	if err != nil {
		return want, []error{fmt.Errorf("the batch evaluator: %w", err)}
	}
	check := func(who string, run func() (results, error)) {
		got, err := run()
		for round := 0; round < Rounds && err == nil; round++ {
			if difference := Difference(got[round], want[round]); difference != "" {
				err = fmt.Errorf("after round %d, %s", round, difference)
			}
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", who, err))
		}
	}
	if tr.postgres != nil {
		check("PostgreSQL", func() (results, error) { return askPostgres(tr.postgres, c.Query()) })
	}
	check("the rewritten plan", func() (results, error) { return evaluate(tr.snapshots, c.Query(), true) })
	faults := dice{rand.New(rand.NewPCG(uint64(tr.seed), uint64(crc32.ChecksumIEEE([]byte(c.Name())))))}
	check("the view", func() (results, error) { return materialize(t, faults, c, tr.rounds) })
	return want, errs
}

// run reports whether a case has any rows. If it fails, the test shows its first part that fails too.
func (tr *trial) run(t *testing.T, c Case) (hasRows bool) {
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%sagain: go test -tags integration ./tests/sql/random -run '%s$' -args -seeds 1 -first-seed %d", c, t.Name(), tr.seed)
		}
	})
	want, errs := tr.compare(t, c, c.Query())
	for i := 0; i < len(c.Parts) && errs != nil; i++ {
		if _, ofPart := tr.compare(t, c.Parts[i], c.Parts[i].Query()); ofPart != nil {
			c, errs = c.Parts[i], ofPart
		}
	}
	for _, err := range errs {
		t.Error(err)
	}
	return len(slices.Concat(want[:]...)) > 0
}

func agree(t *testing.T, postgres *servers.Session) {
	cases, withRows := 0, 0
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		tr := newTrial(t, seed, postgres)
		for n := range casesPerSeed {
			t.Run(fmt.Sprint(seed, "-", n), func(t *testing.T) {
				if cases++; tr.run(t, NewCase(seed, n)) {
					withRows++
				}
			})
		}
	}
	if t.Logf("%d of %d queries have rows", withRows, cases); cases > casesPerSeed && withRows < cases/2 {
		t.Error("too many results are empty")
	}
}

// Goal: a materialized view equals its SELECT under inserts, updates, deletes and crashes, and no rewrite changes a result. Method:
// random queries, with one and several partitions, against the batch evaluator of the plan as it was bound.
func TestViewsEqualBatch(t *testing.T) { agree(t, nil) }

// Goal: those results are PostgreSQL's. Method: the same, with a real server that gets the same changes.
func TestAgreeWithPostgres(t *testing.T) { agree(t, servers.Postgres(t).Session(t)) }

func findFaults(t *testing.T, postgres *servers.Session, evaluations int) {
	tr := newTrial(t, 1, postgres)
	for right, wrong := range map[Query]Query{
		"SELECT a FROM e":                             "SELECT DISTINCT a FROM e",
		"SELECT s FROM f":                             "SELECT coalesce(s, '') FROM f",
		"SELECT count(*) FROM f":                      "SELECT count(a + b) FROM f",
		"SELECT d FROM t":                             "SELECT d * 10 FROM t",
		"SELECT t.id FROM t LEFT JOIN u ON t.a = u.b": "SELECT t.id FROM t JOIN u ON t.a = u.b",
		"SELECT a FROM t WHERE false":                 "SELECT missing FROM t",
	} {
		if _, errs := tr.compare(t, Case{Views: []View{{"m", wrong}}}, right); len(errs) != evaluations {
			t.Errorf("%s in place of %s: found only %v", wrong, right, errs)
		}
	}
	tr.rounds[Rounds-1] = slices.DeleteFunc(tr.rounds[Rounds-1], func(c Change) bool { return c.deleted })
	c := Case{Views: []View{{"m", "SELECT count(*) FROM t, u, v"}}}
	if _, errs := tr.compare(t, c, c.Query()); len(errs) != 1 {
		t.Errorf("a view that misses deletions: %v", errs)
	}
}

// Goal: the comparison finds wrong rows and refusals. Method: negative controls, each with one fault.
func TestFindsFaults(t *testing.T) { findFaults(t, nil, 2) }

// Goal: so does the comparison with PostgreSQL. Method: the same controls.
func TestFindsFaultsWithPostgres(t *testing.T) { findFaults(t, servers.Postgres(t).Session(t), 3) }

// Goal: a seed replays its queries, and they use every construct. Method: their texts are searched.
func TestCoverage(t *testing.T) {
	var all strings.Builder
	for n := range 500 {
		text := NewCase(1, n).String()
		if all.WriteString(text); text != NewCase(1, n).String() {
			t.Fatalf("case %d is not determined by its seed", n)
		}
	}
	for construct := range strings.SplitSeq("INNER JOIN,LEFT JOIN,RIGHT JOIN,FULL JOIN,CROSS JOIN,LATERAL (,count(DISTINCT,FILTER,min(,max(,"+
		"HAVING,NOT EXISTS,NOT IN (SELECT,ALL (SELECT,UNION ALL,UNION SELECT,INTERSECT ALL,EXCEPT,SELECT DISTINCT r,DISTINCT ON,OFFSET,"+
		"row_number,lag(,ROWS BETWEEN,RANGE BETWEEN,GROUPS BETWEEN,unnest,TUMBLE,HOP,SESSION,WITH w,FROM (SELECT,FROM m", ",") {
		if !strings.Contains(all.String(), construct) {
			t.Errorf("no query has %s", construct)
		}
	}
}
