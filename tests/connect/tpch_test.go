//go:build integration

package connect

import (
	"fmt"
	"slices"
	"testing"

	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/sql/tpch"
)

// Goal: the 22 queries of TPC-H equal PostgreSQL's answers, as a SELECT and as a view under changes. Method: capture the tables into two
// partitions, and compare once after each FLUSH. As a negative control, every query must have a result that the changes alter.
func TestTPCH(t *testing.T) {
	const orders, viewsAtOnce, maxRounds = 1500, 6, 8
	address := harness.FreeAddress(t)
	w := newWorld(t, "--postgres-listen", address, "--topics-default-partitions", "2")
	p := viewsPipeline{pipeline: w.newPipeline(t, postgres, postgres.database(t)), address: address}
	p.from.Exec(t, tpch.Tables(1, orders))
	p.create(t, p.source)
	queries, seed := tpch.Queries(), 1
	if len(queries) != 22 {
		t.Fatalf("there are %d queries", len(queries))
	}
	for first := 0; first < len(queries); first += viewsAtOnce {
		views := map[string]string{}
		for i := first; i < min(first+viewsAtOnce, len(queries)); i++ {
			name := fmt.Sprint("q", i+1)
			views[name] = queries[i]
			p.run("CREATE MATERIALIZED VIEW " + name + " AS " + queries[i])
		}
		unchanged := p.compareAnswers(views)
		for round := 0; len(unchanged) > 0; round++ {
			if seed++; round == maxRounds {
				t.Fatalf("the changes do not alter %v", unchanged)
			}
			p.from.Exec(t, tpch.Changes(seed, orders))
			for name, rows := range p.compareAnswers(views) {
				if rowsDiffer(unchanged[name], rows) != "" {
					delete(unchanged, name)
				}
			}
		}
		for name := range views {
			p.run("DROP MATERIALIZED VIEW " + name)
		}
	}
}

// compareAnswers checks each view and its query against the database, and returns the database's rows.
func (p viewsPipeline) compareAnswers(views map[string]string) map[string][][]string {
	p.t.Helper()
	p.run("FLUSH")
	answers := map[string][][]string{}
	for name, query := range views {
		want := p.from.Rows(p.t, query)
		if answers[name] = want; len(want) == 0 || want[0][0] == servers.Null {
			p.t.Errorf("%s has no result in the database", name)
		}
		if got := p.run(query); !slices.EqualFunc(want, got, slices.Equal) {
			p.t.Errorf("the SELECT of %s has other rows, or another order: %s", name, rowsDiffer(want, got))
		}
		if difference := rowsDiffer(want, p.run("SELECT * FROM "+name)); difference != "" {
			p.t.Errorf("view %s: %s", name, difference)
		}
	}
	return answers
}
