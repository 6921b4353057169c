package bank

import (
	"strings"
	"testing"
)

// Goal: the checker accepts a correct history, and finds each kind of fault. Method: one accepted and one rejected transfer, changed
// in one place at a time.
func TestCheckerFindsFaults(t *testing.T) {
	correct := func() history {
		return history{
			transfers: map[string]*transfer{
				"t1": {"a", "b", 600, []Reply{{true, 399}, {true, 399}}}, "t2": {"a", "b", 500, []Reply{{false, 399}}},
			},
			ledger: map[string][]Entry{
				"a": {{debited, "t1", 399}, {rejected, "t2", 399}, {released, "t1", 400}}, "b": {{credited, "t1", 1600}},
			},
			accounts: map[string]Account{"a": {Balance: 400}, "b": {Balance: 1600}},

			relations: map[string]map[string]Account{view: {"a": {Balance: 400}, "b": {Balance: 1600}}},
		}
	}
	if violations := check(correct()); violations != nil {
		t.Fatalf("a correct history: %q", violations)
	}
	for want, damage := range map[string]func(*history){
		`"released a" "released a"`: func(h *history) { h.ledger["a"] = append(h.ledger["a"], Entry{released, "t1", 401}) },
		`"credited b" "credited b"`: func(h *history) { h.ledger["b"] = append(h.ledger["b"], Entry{credited, "t1", 2200}) },
		`"debited a"], want`:        func(h *history) { h.ledger["a"] = h.ledger["a"][:2] },
		`events ["debited a"`:       func(h *history) { delete(h.ledger, "b") },
		"the total is 2001":         func(h *history) { h.accounts["a"] = Account{Balance: 401} },
		"a ends with 1600":          func(h *history) { h.accounts["a"], h.accounts["b"] = h.accounts["b"], h.accounts["a"] },
		"open transfers":            func(h *history) { h.accounts["a"] = Account{400, map[string]int64{"t1": 600}} },
		"still pending":             func(h *history) { h.timers = 1 },
		"different replies":         func(h *history) { h.transfers["t1"].replies[1].Balance++ },
		"t2 has the reply":          func(h *history) { h.transfers["t2"].amount = 5 },
		"b has 1000 after":          func(h *history) { h.ledger["b"][0].Balance = 1000 },
		"lacks account b":           func(h *history) { delete(h.relations[view], "b") },
		"{399 map[]} for a":         func(h *history) { h.relations[view]["a"] = Account{Balance: 399} },
		"map[t1:600]} for a":        func(h *history) { h.relations[view]["a"] = Account{400, map[string]int64{"t1": 600}} },
		"c, which has no state":     func(h *history) { h.relations[view]["c"] = Account{} },
		"nobody requested":          func(h *history) { delete(h.transfers, "t2") },
	} {
		h := correct()
		if damage(&h); !strings.Contains(strings.Join(check(h), "\n"), want) {
			t.Errorf("no violation has %s: %q", want, check(h))
		}
	}
}
