//go:build node || integration

package cluster

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

// Goal: while an upgrade from 0.3.0 is held open, SQL keeps that release's types and says so. Method: the same statements during the hold
// and after it; a view from the hold goes on warning of its rounded literal.
func TestTypesWaitForAHold(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	m, err := Start(ctx, Config{Logger: new(searchableLog).logger(), SQL: &statements.Config{}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = m.Close() }()
	if err := m.metadata.Define(ctx, meta.HoldUpgrade(m.table.Load(), meta.BeforeHolds)); err != nil {
		t.Fatal(err)
	}
	expect := func(text, part string, want bool) {
		results, err := m.SQL().Execute(ctx, statements.Request{Text: "SET 'dialect' = 'postgres'; " + text})
		if got := fmt.Sprint(results, err); strings.Contains(got, part) != want || !want && err != nil {
			t.Errorf("%s: %s, want %q: %v", text, got, part, want)
		}
	}
	for _, phase := range []string{"held", "finished"} {
		for _, c := range [][2]string{
			{"CREATE TABLE # (id int PRIMARY KEY, at timestamp, name text)", "truncated to milliseconds"},
			{"INSERT INTO # VALUES (7, 'infinity', 'x')", "cannot be infinite yet"},
			{"CREATE TABLE #_mail (name citext PRIMARY KEY, n int)", "held open"},
			{"CREATE MATERIALIZED VIEW #_cast AS SELECT name::inet FROM #", "cannot be stored yet"},
			{"CREATE MATERIALIZED VIEW #_day AS SELECT id FROM # WHERE at <= timestamp '2026-01-01 23:59:59.999999'", "rounds a compared time"},
		} {
			expect(strings.ReplaceAll(c[0], "#", phase), c[1], phase == "held")
		}
		expect(strings.ReplaceAll("CREATE MATERIALIZED VIEW #_pairs AS SELECT a.id FROM # a JOIN # b ON a.id = b.id AND b.at > a.at "+
			"AND b.at < a.at + interval '1 day'; FLUSH; SHOW QUERIES EXTENDED", "#", phase), "two infinite times", false)
		if err := m.Client().FinishUpgrade(ctx); err != nil {
			t.Fatal(err)
		}
	}
	expect("FLUSH; CREATE MATERIALIZED VIEW reader AS SELECT * FROM held_day; FLUSH; SHOW QUERIES", "boundary in time", true)
	expect("INSERT INTO held VALUES (7, 'infinity', 'x'); FLUSH; SHOW QUERIES EXTENDED", "two infinite times", true)
}
