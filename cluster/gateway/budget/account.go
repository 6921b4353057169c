package budget

// Account is what one connection, call, query or task holds of a Pool. It needs no closing: an account that holds nothing costs the
// pool nothing. It is safe for concurrent use. A nil Account has no limit and counts nothing.
type Account struct {
	pool *Pool

	// The pool's lock guards these.
	client         string
	regular, large int64 // bytes held in each lane
}

// Account opens an account for a client, who is named by ClientName. It is nil for a nil Pool.
func (p *Pool) Account(client string) *Account {
	if p == nil {
		return nil
	}
	return &Account{pool: p, client: client}
}

// ClientName is the name under which a caller is charged and shown: its user if it has authenticated, else its network address
// without the port.
func ClientName(user, address string) string {
	if user != "" {
		return "User:" + user
	}
	return address
}

// Rename moves the account to another client, with what it holds. A connection does that when it has authenticated.
func (a *Account) Rename(client string) {
	if a == nil {
		return
	}
	p := a.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	regular, large := a.regular, a.large
	a.charge(-regular, false)
	a.charge(-large, true)
	a.client = client
	a.charge(regular, false)
	a.charge(large, true)
	p.serve()
}

// Held is the number of bytes that the account holds.
func (a *Account) Held() int64 {
	if a == nil {
		return 0
	}
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	return a.regular + a.large
}

// Take blocks until n bytes fit or stop is closed; ok reports which, and waited whether it blocked. The caller must not hold bytes that
// it frees only after this take.
func (a *Account) Take(stop <-chan struct{}, n int64) (waited, ok bool) {
	if a == nil {
		return false, true
	}
	p := a.pool
	p.mu.Lock()
	if a.takeAtOnce(n) {
		p.mu.Unlock()
		return false, true
	}
	c, w := p.client(a.client), &accountWaiter{account: a, n: n, ready: make(chan struct{})}
	l, q := &p.regular, &c.regular
	if p.isLarge(n) {
		l, q = &p.large, &c.large
	}
	l.enqueue(q, w)
	p.serve() // those ahead may be waiting only for their own bytes
	select {
	case <-w.ready:
		p.mu.Unlock()
		return false, true
	default:
		p.waited++
		p.mu.Unlock()
	}
	select {
	case <-w.ready:
		return true, true
	case <-stop:
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if !l.withdraw(q, w) {
		return true, true // served meanwhile
	}
	p.forgetIfIdle(c)
	p.serve()
	return true, false
}

// takeAtOnce takes n bytes if they fit and nobody is ahead.
func (a *Account) takeAtOnce(n int64) bool {
	p := a.pool
	switch {
	case a.regular+a.large+n <= Allowance:
	case p.isLarge(n):
		if p.large.waiting > 0 || !p.fitsLarge(n) {
			return false
		}
		a.charge(n, true)
		return true
	case p.regular.waiting > 0 || n > a.room():
		return false
	}
	a.charge(n, false)
	return true
}

// TryTake takes n bytes if they fit now, and reports whether they did. It is for work that grows while it runs, such as a sort, which
// cannot wait without the risk of a deadlock. It may pass those that wait in Take.
func (a *Account) TryTake(n int64) bool {
	if a == nil {
		return true
	}
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	if a.regular+a.large+n > Allowance && n > a.room() {
		a.pool.refused++
		return false
	}
	a.charge(n, false)
	return true
}

// Reserve takes up to most bytes without waiting, and returns how many. It is for work that can be made smaller, such as a fetch. It
// takes half of what is free at most, so that the next caller gets something too.
func (a *Account) Reserve(most int64) int64 {
	if a == nil {
		return most
	}
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	n := max(0, min(most, a.room()/2))
	a.charge(n, false)
	return n
}

// Force charges n bytes that exist already, whatever the limit says, or gives them back if n is negative.
func (a *Account) Force(n int64) {
	if a == nil || n == 0 {
		return
	}
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	if n > 0 {
		a.charge(n, false)
		return
	}
	a.giveBack(-n)
}

// Give returns n bytes.
func (a *Account) Give(n int64) { a.Force(-n) }

// Release returns all that the account holds.
func (a *Account) Release() {
	if a == nil {
		return
	}
	a.pool.mu.Lock()
	defer a.pool.mu.Unlock()
	a.giveBack(a.regular + a.large)
}

// The methods below need the pool's lock.

// giveBack returns n bytes to the lane that they most likely came from, and the rest to the other.
func (a *Account) giveBack(n int64) {
	if held := a.regular + a.large; n > held {
		must(false, "account of %s gives back %d bytes and holds %d", a.client, n, held)
	}
	large := max(0, n-a.regular)
	if a.pool.isLarge(n) {
		large = min(n, a.large)
	}
	a.charge(-large, true)
	a.charge(large-n, false)
	a.pool.serve()
}

// room is how many bytes the account's client may still take of the regular lane. It is negative after too much was forced.
func (a *Account) room() int64 {
	p := a.pool
	room, held := p.regularRoom(), int64(0)
	if c := p.clients[a.client]; c != nil {
		held = c.regular.held
	}
	return min(room-p.regular.used, clientPart(room)-held)
}

// charge adds n bytes to the account, its client and the lane.
func (a *Account) charge(n int64, large bool) {
	if n == 0 {
		return
	}
	p := a.pool
	c := p.client(a.client)
	if large {
		a.large, c.large.held, p.large.used = a.large+n, c.large.held+n, p.large.used+n
	} else {
		a.regular, c.regular.held, p.regular.used = a.regular+n, c.regular.held+n, p.regular.used+n
	}
	p.forgetIfIdle(c)
}
