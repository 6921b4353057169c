package budget

// Turns between clients do not help where stalled and healthy connections have the same user or address. A stalled one is found only
// after it has held its bytes for some seconds, and a thousand of them in a queue would take a minute to pass. So a gateway charges
// connections that have not yet shown that they keep up to restricted accounts:
//
//  1. Restricted accounts share half of the pool. The other half stays for connections that have shown it.
//  2. Their newest waiters are served first, so a new connection waits for one stalled holder, not for all that came before it.
//
// Example, with a pool of 64 MiB: 1,000 connections of one address each send half of a request of 1 MiB. 24 are admitted. A producer
// at that address that has completed a request before passes at once. A new one gets the next place that is freed.

// oldestEvery says that every fourth turn goes to the oldest waiter, which would otherwise starve under steady load.
const oldestEvery = 4

// Restricted opens a restricted account for a client. It is nil for a nil Pool.
func (p *Pool) Restricted(client string) *Account {
	if p == nil {
		return nil
	}
	return &Account{pool: p, client: client, gate: p.restricted.Account(client)}
}

// next returns the index of the waiter that has the next turn.
func (q *queue) next(newestFirst bool) int {
	if newestFirst && q.turn%oldestEvery != oldestEvery-1 {
		return len(q.waiters) - 1
	}
	return 0
}

// pop removes that waiter.
func (q *queue) pop(newestFirst bool) *accountWaiter {
	i := q.next(newestFirst)
	w := q.waiters[i]
	q.waiters[i] = nil
	if i == 0 {
		q.waiters = q.waiters[1:]
	} else {
		q.waiters = q.waiters[:i]
	}
	q.turn++
	return w
}
