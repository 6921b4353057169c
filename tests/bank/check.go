package bank

import (
	"fmt"
	"maps"
	"slices"
)

// maxViolations bounds the report of a run.
const maxViolations = 30

// transfer is a request, with every reply that it got.
type transfer struct {
	from, to string
	amount   int64
	replies  []Reply
}

// history is what a run has observed.
type history struct {
	transfers map[string]*transfer // by id
	ledger    map[string][]Entry   // by account, in order
	accounts  map[string]Account   // at the end
	timers    int                  // pending at the end

	stateless map[string]bool               // the accounts that have never had a message
	relations map[string]map[string]Account // the rows of tables and views at the end, by their names
}

type checker struct {
	history
	violations []string
}

// check compares a history with a plain computation, and returns the first differences.
func check(h history) []string {
	c := &checker{history: h}
	c.checkTotal()
	c.checkTransfers()
	c.checkBalances()
	for _, account := range slices.Sorted(maps.Keys(h.ledger)) {
		c.replay(account)
	}
	for _, name := range slices.Sorted(maps.Keys(h.relations)) {
		c.checkRelation(name)
	}
	return c.violations
}

func (c *checker) require(ok bool, format string, args ...any) {
	if !ok && len(c.violations) < maxViolations {
		c.violations = append(c.violations, fmt.Sprintf(format, args...))
	}
}

func (c *checker) checkTotal() {
	total, want := int64(0), int64(len(c.accounts))*OpeningBalance
	for _, a := range c.accounts {
		total += a.Balance
	}
	c.require(total == want, "the total is %d, want %d", total, want)
	c.require(c.timers == 0, "%d timers are still pending", c.timers)
}

// checkTransfers requires each event of a transfer once, at the right account, and one reply for all its attempts.
func (c *checker) checkTransfers() {
	events := map[string][]string{}
	for account, entries := range c.ledger {
		for _, e := range entries {
			events[e.Transfer] = append(events[e.Transfer], e.Event+" "+account)
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.transfers)) {
		t := c.transfers[id]
		want := []string{rejected + " " + t.from}
		if t.replies[0].Accepted {
			want = []string{credited + " " + t.to, debited + " " + t.from, released + " " + t.from}
		}
		slices.Sort(events[id])
		c.require(slices.Equal(events[id], want), "transfer %s has the events %q, want %q", id, events[id], want)
		c.require(len(slices.Compact(slices.Clone(t.replies))) == 1, "transfer %s got different replies: %v", id, t.replies)
	}
}

// checkBalances computes the final states from the replies alone.
func (c *checker) checkBalances() {
	change := map[string]int64{}
	for _, t := range c.transfers {
		if t.replies[0].Accepted {
			change[t.from] -= t.amount
			change[t.to] += t.amount
		}
	}
	for _, id := range slices.Sorted(maps.Keys(c.accounts)) {
		a, want := c.accounts[id], OpeningBalance+change[id]
		c.require(a.Balance == want, "account %s ends with %d, want %d", id, a.Balance, want)
		c.require(len(a.Open) == 0, "account %s still has open transfers: %v", id, a.Open)
	}
}

// checkRelation requires a row with the state of each actor, and no other.
func (c *checker) checkRelation(name string) {
	rows := c.relations[name]
	for _, id := range slices.Sorted(maps.Keys(c.accounts)) {
		row, has := rows[id]
		state := c.accounts[id]
		c.require(has || c.stateless[id], "%s lacks account %s", name, id)
		c.require(!has || row.Balance == state.Balance && maps.Equal(row.Open, state.Open), "%s has %v for %s, want %v", name, row, id, state)
	}
	for _, id := range slices.Sorted(maps.Keys(rows)) {
		_, exists := c.accounts[id]
		c.require(exists && !c.stateless[id], "%s has account %s, which has no state", name, id)
	}
}

// replay recomputes every step of an account. So the total, with what is in transit, is right at all times and not only at the end.
func (c *checker) replay(account string) {
	balance := int64(OpeningBalance)
	for _, e := range c.ledger[account] {
		t := c.transfers[e.Transfer]
		if t == nil {
			c.require(false, "account %s has booked %s, which nobody requested", account, e.Transfer)
			return
		}
		switch e.Event {
		case credited:
			balance += t.amount
		case released:
			balance += Deposit
		default:
			accepted := balance >= t.amount
			if accepted {
				balance -= t.amount + Deposit
			}
			want := Reply{accepted, balance}
			c.require(t.replies[0] == want, "transfer %s has the reply %v, want %v", e.Transfer, t.replies[0], want)
		}
		c.require(e.Balance == balance, "account %s has %d after %s %s, want %d", account, e.Balance, e.Transfer, e.Event, balance)
		balance = e.Balance
	}
}
