package budget

// Progress says whether one queue of a Pool moves.
type Progress struct {
	// Blocked is set while a client waits for bytes that others hold. A client that waits only for its own does not count: that is
	// backpressure on a greedy client.
	Blocked bool
	// Served counts the waiters that were admitted, since the start.
	Served uint64
}

// Queues is how many queues a Pool has: for regular and for large takes, and the same for restricted accounts.
const Queues = 4

// Progress returns the state of all queues, always in the same order.
func (p *Pool) Progress() (all [Queues]Progress) {
	if p != nil {
		all[0], all[1] = p.progress()
		all[2], all[3] = p.restricted.progress()
	}
	return all
}

func (p *Pool) progress() (regular, large Progress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	regular.Served, large.Served = p.regular.served, p.large.served
	for _, c := range p.clients {
		regular.Blocked = regular.Blocked || len(c.regular.waiters) > 0 && !p.waitsForOwnRegular(c)
		large.Blocked = large.Blocked || len(c.large.waiters) > 0 && !p.waitsForOwnLarge(c)
	}
	return regular, large
}

// waitsForOwnRegular reports whether the client's next regular take does not fit, and would if the client held nothing. A take that fits
// waits behind another client's.
func (p *Pool) waitsForOwnRegular(c *client) bool {
	n, room := p.first(&c.regular).n, p.regularRoom()
	fits := c.regular.held+n <= p.regularPart(c, room) && p.regular.used+n <= room
	return !fits && p.regular.used-c.regular.held+n <= room
}

// waitsForOwnLarge is the same for the client's next large take.
func (p *Pool) waitsForOwnLarge(c *client) bool {
	n := p.first(&c.large).n
	others := Pool{limit: p.limit, regular: lane{used: p.regular.used - c.regular.held}, large: lane{used: p.large.used - c.large.held}}
	return !p.mayTakeLarge(c, n) || !p.fitsLarge(n) && others.fitsLarge(n)
}
