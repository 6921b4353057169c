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
