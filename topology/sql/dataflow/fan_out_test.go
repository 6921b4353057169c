package dataflow_test

import (
	"strings"
	"testing"

	"github.com/millstream-io/millstream/tests/integration"
)

// Goal: one change cannot hold a worker without end, and the limit is for each change. Method: two records with 12 million
// intermediate rows each, then one with ten billion.
func TestViewLimitsFanOut(t *testing.T) {
	integration.Only(t)
	s := newShop(t, 1).run(asView("SELECT count(*) FROM orders, generate_series(1, amount) a, generate_series(1, amount) b WHERE a + b = 2"))
	s.send("orders", shopRow(1, 1, 3500, ""), shopRow(2, 1, 3500, ""))
	s.expect("2")
	s.send("orders", shopRow(3, 1, 100_000, ""))
	if err := s.driver.Failed(); err == nil || !strings.Contains(err.Error(), "20 million rows") {
		t.Errorf("error %v", err)
	}
}

// Goal: a chain of operators cannot hold the limit of each at once. Method: 40 levels, with a small and then a large record.
func TestViewLimitsHeldRows(t *testing.T) {
	integration.Slow(t)
	for _, level := range []string{
		"SELECT amount, unnest(ARRAY[lpad(x, amount)]) x FROM (", "SELECT amount, lpad(x, amount) x, lpad(x, amount, y) y FROM (",
	} {
		nested := strings.Repeat(level, 40) + "SELECT amount, 'a' x, 'b' y FROM orders" + strings.Repeat(") q", 40)
		s := newShop(t, 1).run(asView("SELECT count(q) FROM (" + nested + ") q"))
		s.send("orders", shopRow(1, 1, 10, ""))
		s.expect("1")
		s.send("orders", shopRow(2, 1, 4_000_000, ""))
		if err := s.driver.Failed(); err == nil || !strings.Contains(err.Error(), "hold more than 128 MiB") {
			t.Errorf("%s: error %v", level, err)
		}
	}
}
