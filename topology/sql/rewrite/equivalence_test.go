package rewrite_test

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/sql/batch/batchtest"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/rewrite"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var (
	seeds     = flag.Uint64("seeds", 100, "how many random queries are rewritten")
	firstSeed = flag.Uint64("first-seed", 0, "the seed of the first")
)

// sortedRows returns the rows of a plan as text. It also checks the keys that the plan claims to have.
func sortedRows(db *batchtest.Database, plan *rel.Plan) (texts []string, err error) {
	rows, err := db.Rows(plan)
	for _, key := range rel.PropertiesOf(plan.Root).Keys {
		seen := map[row.Value]bool{}
		for _, r := range rows {
			seen[row.Pack(source.Pick(r, key)...)] = true
		}
		if len(seen) < len(rows) {
			return nil, fmt.Errorf("%v is no key of %v", key, rows)
		}
	}
	for _, r := range rows {
		texts = append(texts, string(row.AppendText(nil, row.Type{Kind: row.Struct, Fields: plan.Root.Columns}, row.Pack(r...))))
	}
	slices.Sort(texts)
	return texts, err
}

// sameRows compares two plans on a few databases.
func sameRows(r *rand.Rand, before, after *rel.Plan) error {
	if err := after.Validate(); err != nil {
		return err
	}
	for range 3 {
		db := newDatabase(r)
		want, err := sortedRows(db, before)
		if err != nil {
			return fmt.Errorf("as bound: %v", err)
		}
		got, err := sortedRows(db, after)
		if hasCode(err, "54001") { // the evaluator repeats shared nodes, which a dataflow does not
			return err
		}
		if err != nil || !slices.Equal(got, want) {
			return fmt.Errorf("got %v, %v\nwant %v\n%s", got, err, want, rel.Explain(after))
		}
	}
	return nil
}

// checkContinuous fails for what ForDataflow must not leave, and for a reference whose type is not that of its column.
func checkContinuous(plan *rel.Plan) (err error) {
	rel.Walk(plan.Root, func(n *rel.Node) bool {
		_, sorts := n.Op.(*rel.Sort)
		_, limits := n.Op.(*rel.Limit)
		if j, _ := n.Op.(*rel.Join); sorts || limits || j != nil && j.Lateral != nil || rel.Subplans(n) != nil {
			err = fmt.Errorf("a dataflow cannot run its %T:\n%s", n.Op, rel.Explain(plan))
		}
		syntax.Walk(rel.And(rel.Expressions(n)...), func(e syntax.Expr) bool {
			if c, ok := e.(*rel.Ref); ok && !c.Type.Equal(rel.InputColumns(n)[c.Column].Type) {
				err = fmt.Errorf("a %T reads column %d as %s:\n%s", n.Op, c.Column, c.Type, rel.Explain(plan))
			}
			return true
		})
		return true
	})
	return err
}

// checkRewrites returns a *syntax.Error only if ForDataflow refuses the query, or its plan is too large to evaluate.
func checkRewrites(r *rand.Rand, text string, dialect syntax.Dialect) error {
	bound, err := newDatabase(r).Bind(text, dialect)
	if err != nil {
		return fmt.Errorf("bind: %v", err)
	}
	original := rel.Explain(bound)
	plan, err := rewrite.ForBatch(bound, expr.Scope{})
	if err == nil {
		err = sameRows(r, bound, plan)
	}
	if err != nil {
		return fmt.Errorf("ForBatch: %v", err)
	}
	if plan, err = rewrite.ForDataflow(bound, expr.Scope{}); err != nil {
		return err
	}
	var loaded rel.Plan
	stored, err := json.Marshal(plan)
	if err == nil {
		err = json.Unmarshal(stored, &loaded)
	}
	if err == nil {
		err = checkContinuous(&loaded)
	}
	if err == nil {
		err = sameRows(r, bound, &loaded)
	}
	if hasCode(err, "54001") {
		return err
	} else if err != nil {
		return fmt.Errorf("ForDataflow: %v", err)
	}
	if rel.Explain(bound) != original {
		return errors.New("a rewrite has changed the bound plan")
	}
	return nil
}

// Goal: rewrites and the stored form keep a query's rows, and derived keys are unique. Method: the batch evaluator runs seeded
// queries on seeded data, as they were bound and as they were rewritten.
func TestRewritesKeepRows(t *testing.T) {
	var refused uint64
	for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
		g := generator{Rand: rand.New(rand.NewPCG(seed, 1))}
		text := g.expand('Q', 1+g.IntN(4), nil)
		dialect := []syntax.Dialect{syntax.Postgres, syntax.Postgres, syntax.Postgres, syntax.KSQL}[seed%4]
		err := checkRewrites(g.Rand, text, dialect)
		if hasCode(err, "0A000") || hasCode(err, "54001") {
			refused++
		} else if err != nil {
			t.Errorf("-first-seed %d -seeds 1, %s: %s\n%v", seed, dialect, text, err)
		}
	}
	t.Logf("%d queries, %d refused", *seeds, refused)
	if refused > 1+*seeds/25 {
		t.Errorf("ForDataflow refuses %d of %d queries", refused, *seeds)
	}
}

// Goal: the comparison finds the classic mistakes. Method: pairs of queries that differ only for NULLs or missing rows.
func TestComparisonFindsWrongRewrites(t *testing.T) {
	for text, wrong := range map[string]string{
		"SELECT a FROM s WHERE a NOT IN (SELECT b FROM u)": "SELECT a FROM s WHERE NOT EXISTS (SELECT FROM u WHERE u.b = s.a)",
		"SELECT (SELECT count(*) FROM u WHERE u.a = s.a) n FROM s": "SELECT n FROM s LEFT JOIN " +
			"(SELECT a, count(*) n FROM u GROUP BY a) g USING (a)",
		"SELECT s.a FROM s LEFT JOIN u ON s.a = u.a WHERE u.b = 1": "SELECT s.a FROM s LEFT JOIN u ON s.a = u.a AND u.b = 1",
	} {
		r := rand.New(rand.NewPCG(1, 2))
		err := sameRows(r, bound(t, text, syntax.Postgres), bound(t, wrong, syntax.Postgres))
		if err == nil || !strings.Contains(err.Error(), "want") {
			t.Errorf("%s passes for %s: %v", wrong, text, err)
		}
	}
}

func hasCode(err error, code string) bool {
	return slices.ContainsFunc(syntax.Errors(err), func(e *syntax.Error) bool { return e.Code == code })
}

func bound(t *testing.T, text string, dialect syntax.Dialect) *rel.Plan {
	t.Helper()
	plan, err := newDatabase(rand.New(rand.NewPCG(0, 0))).Bind(text, dialect)
	if err != nil {
		t.Fatalf("%.200s: %v", text, err)
	}
	return plan
}
