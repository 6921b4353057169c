package budget

import "math"

// Session opens an account for state that a client keeps between its requests. No Watch frees that, so the session accounts of all
// listeners share a quarter of the pool. Charge it with Force, and then check SessionRoom. It is nil for a nil Pool.
func (p *Pool) Session(client string) *Account {
	if p == nil {
		return nil
	}
	return &Account{pool: p, client: client, gate: p.sessions.Account(client)}
}

// SessionRoom is how many more bytes the client of a session account may keep. It is negative if the client must give some back.
func (a *Account) SessionRoom() int64 {
	if a == nil {
		return math.MaxInt64
	}
	a.gate.pool.mu.Lock()
	defer a.gate.pool.mu.Unlock()
	return a.gate.room()
}
