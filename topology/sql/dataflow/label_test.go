package dataflow_test

import (
	"slices"
	"strings"
	"testing"
)

// Goal: every operator has the name of its clause, without literals. Method: the labels of views, in the order of their nodes.
func TestLabels(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT page + 1 AS next FROM visits WHERE agent = 'private'": "FROM visits | WHERE agent | SELECT next | INTO v",
		"SELECT region, sum(amount) AS total FROM orders o LEFT JOIN customers c ON customer = c.id GROUP BY region HAVING count(*) > 1": "" +
			"FROM orders | REPARTITION | FROM orders | FROM customers | REPARTITION BY id | FROM customers | REPARTITION BY customer | " +
			"LEFT JOIN ON customer | SELECT amount, region | GROUP BY region | REPARTITION BY region | GROUP BY region | HAVING count | " +
			"SELECT region, total | INTO v",
		"SELECT page, seconds FROM visits ORDER BY seconds LIMIT 3": "FROM visits | TOP-N | REPARTITION | TOP-N | INTO v",
		"SELECT count(*) FROM (SELECT page FROM visits UNION ALL SELECT seconds FROM visits) u": "" +
			"FROM visits | UNION ALL | REPARTITION | AGGREGATE count | INTO v",
	} {
		s := newShop(t, 3)
		s.check(s.compile(asView(query)))
		var labels []string
		for _, n := range s.plan.Topology.Graph().Nodes {
			labels = append(labels, n.Label)
		}
		if got := strings.Join(slices.Compact(labels), " | "); got != want {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}
}
