package budget

import "time"

// Account is what one connection, call, query or task holds of a Pool. It needs no closing: an account that holds nothing costs the
// pool nothing. It is safe for concurrent use. A nil Account has no limit and counts nothing.
type Account struct {
	pool *Pool
	gate *Account // of a restricted or session account: it holds the same bytes in the pool of all those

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
	a.gate.Rename(client)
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
	return a.TakeBy(stop, time.Time{}, n)
}

// TakeBy is Take that also gives up at a deadline, unless that is zero.
func (a *Account) TakeBy(stop <-chan struct{}, deadline time.Time, n int64) (waited, ok bool) {
	if a == nil {
		return false, true
	}
	waitedAtGate, ok := a.gate.TakeBy(stop, deadline, n)
	if !ok {
		return true, false
	}
	if waited, ok = a.take(stop, deadline, n); !ok {
		a.gate.Give(n)
	}
	return waited || waitedAtGate, ok
}

func (a *Account) take(stop <-chan struct{}, deadline time.Time, n int64) (waited, ok bool) {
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
	var expired <-chan time.Time
	if !deadline.IsZero() {
		expired = time.After(time.Until(deadline))
	}
	select {
	case <-w.ready:
		return true, true
	case <-stop:
	case <-expired:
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

// TakeNow is Take that fails instead of waiting. Unlike TryTake, it passes nobody who waits.
func (a *Account) TakeNow(n int64) bool { return a.try(n, (*Account).takeAtOnce) }

// try makes a take that does not wait, at the gate and then in the pool. take runs under the lock.
func (a *Account) try(n int64, take func(*Account, int64) bool) bool {
	if a == nil || n == 0 {
		return true
	}
	if !a.gate.try(n, take) {
		return false
	}
	a.pool.mu.Lock()
	ok := take(a, n)
	if !ok {
		a.pool.failedAt = time.Now()
	}
	a.pool.mu.Unlock()
	if !ok {
		a.gate.Give(n)
	}
	return ok
}

// takeAtOnce takes n bytes if they fit and nobody is ahead.
func (a *Account) takeAtOnce(n int64) bool {
	p := a.pool
	switch {
	case a.regular+a.large+n <= Allowance:
	case p.isLarge(n):
		if c := p.clients[a.client]; c != nil && (len(c.large.waiters) > 0 || !p.mayTakeLarge(c, n)) {
			return false
		}
		if p.nextLarge() >= 0 || !p.fitsLarge(n) {
			return false
		}
		a.charge(n, true)
		return true
	case n > a.room() || p.regular.waiting > 0 && p.anyAhead(a.client):
		return false
	}
	a.charge(n, false)
	return true
}

// TryTake takes n bytes if they fit now, and reports whether they did. It is for work that grows while it runs, such as a sort, which
// cannot wait without the risk of a deadlock. It may pass those that wait in Take.
func (a *Account) TryTake(n int64) bool {
	return a.try(n, func(a *Account, n int64) bool {
		if a.regular+a.large+n > Allowance && n > a.room() {
			a.pool.refused++
			return false
		}
		a.charge(n, false)
		return true
	})
}

// maxOverdraft is the most that an account may hold after Overdraw.
const maxOverdraft = 1 << 20

// Overdraw takes n bytes without waiting, even of a full pool, and reports whether it did. It is for small responses, such as
// metadata, which large ones must not keep out. It fails if the account would hold more than 1 MiB, the pool a quarter more than
// its limit, or the client over three quarters of that.
func (a *Account) Overdraw(n int64) bool {
	return a.try(n, func(a *Account, n int64) bool {
		p, held := a.pool, a.regular+a.large+n
		most := p.limit + p.limit/4
		fits := held <= maxOverdraft && p.regular.used+p.large.used+n <= most
		if c := p.clients[a.client]; c != nil {
			fits = fits && c.regular.held+c.large.held+n <= clientPart(most)
		}
		if held > Allowance && !fits {
			return false
		}
		a.charge(n, false)
		return true
	})
}

// smallClientBytes is the most that a client may hold to count as small in TryTakeSmall.
const smallClientBytes = 4 << 20

// TryTakeSmall is Overdraw for a pool whose bytes may be held for hours, so that one client must not be able to use up the overdraft. A
// client that holds little may overdraw the pool by a quarter. Any other may exceed its room by a sixteenth of the pool, and only for
// smallWork.
func (a *Account) TryTakeSmall(n int64, smallWork bool) bool {
	return a.try(n, func(a *Account, n int64) bool {
		p, held := a.pool, n
		if c := p.clients[a.client]; c != nil {
			held += c.regular.held + c.large.held
		}
		fits := held <= smallClientBytes && p.regular.used+p.large.used+n <= p.limit+p.limit/4 || smallWork && n <= a.room()+p.limit/16
		if fits {
			a.charge(n, false)
		}
		return fits
	})
}

// Reserve takes up to most bytes without waiting, and returns how many. It is for work that can be made smaller, such as a fetch. It
// takes half of what is free at most, so that the next caller gets something too.
func (a *Account) Reserve(most int64) int64 {
	return a.reserve(most, func(a *Account) int64 {
		free := a.room() / 2
		if free < min(most, usefulReserve) {
			a.pool.failedAt = time.Now()
		}
		return free
	})
}

// ReserveSpare is Reserve for bytes that only add speed. It takes a quarter of what is free in the first half of the pool, so it never
// makes the pool contended.
func (a *Account) ReserveSpare(most int64) int64 {
	return a.reserve(most, func(a *Account) int64 {
		p := a.pool
		if p.regular.waiting+p.large.waiting > 0 {
			return 0
		}
		return (p.limit/2 - p.regular.used - p.large.used) / 4
	})
}

// reserve takes what free allows, at the gate and then in the pool. free runs under the lock.
func (a *Account) reserve(most int64, free func(*Account) int64) int64 {
	if a == nil {
		return most
	}
	most = a.gate.reserve(most, free)
	a.pool.mu.Lock()
	n := max(0, min(most, free(a)))
	a.charge(n, false)
	a.pool.mu.Unlock()
	a.gate.Give(most - n)
	return n
}

// Force charges n bytes that exist already, whatever the limit says, or gives them back if n is negative.
func (a *Account) Force(n int64) {
	if a == nil || n == 0 {
		return
	}
	a.gate.Force(n)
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
	a.gate.Release()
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
	if rest := a.large; !a.pool.isLarge(rest) { // it would keep out a take that needs the large lane to itself
		a.charge(-rest, true)
		a.charge(rest, false)
	}
	a.pool.serve()
}

// room is how many bytes the account's client may still take of the regular lane. It is negative after too much was forced.
func (a *Account) room() int64 {
	p := a.pool
	room := p.regularRoom()
	own := clientPart(room)
	if c := p.clients[a.client]; c != nil {
		own = p.regularPart(c, room) - c.regular.held
	}
	return min(room-p.regular.used, own)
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
		c.regular.held += c.allowances.update(a.regular, a.regular+n, p.limit)
		p.regular.used += p.allowances.update(a.regular, a.regular+n, p.limit)
		a.regular += n
	}
	p.forgetIfIdle(c)
}
