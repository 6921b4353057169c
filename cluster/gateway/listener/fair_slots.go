package listener

// One client may use every slot of a listener, as a proxy does, until another client needs one. Then the client with the most
// connections loses its newest. A client is a user, or without authentication an address.
//
// Example, with 100 slots: A has all. Each new connection of B closes one of A, until both have 50. Further ones of either are rejected.

import "container/list"

// userPrefix keeps a user's name apart from an address.
const userPrefix = "User:"

// occupy gives c a slot, and reports whether there was one. If other connections have lost theirs for that, the caller must
// displace them after unlocking. The caller holds the lock.
func (l *limiter) occupy(c *conn, client string) (displaced []*conn, ok bool) {
	switch {
	case l.admitted >= l.Connections:
		displaced = l.pickDisplaced(client)
	case l.room.lacks(l) > 0:
		displaced = l.room.pickDisplaced(l, client)
	default:
		ok = true
	}
	if !ok && len(displaced) == 0 {
		return nil, false
	}
	for _, loser := range displaced {
		loser.limiter.release(loser)
	}
	if c.state == pending {
		l.addresses[c.address].recordSuccess(c)
		l.release(c)
	}
	if l.clients[client] == nil {
		l.clients[client] = list.New()
	}
	c.state, c.client, c.queue = admitted, client, l.clients[client]
	c.element = c.queue.PushBack(c)
	l.admitted++
	return displaced, true
}

// pickDisplaced returns the connection that gives way to one of client, or none. The loser keeps at least as many as the winner has, so
// two clients never take a slot from each other in turn.
func (l *limiter) pickDisplaced(client string) (newest []*conn) {
	least := 2
	if own := l.clients[client]; own != nil {
		least += own.Len()
	}
	for _, conns := range l.clients {
		if conns.Len() >= least {
			least, newest = conns.Len()+1, append(newest[:0], conns.Back().Value.(*conn))
		}
	}
	return newest
}

// vacate is the part of release for an admitted connection.
func (l *limiter) vacate(c *conn) {
	if c.queue.Remove(c.element); c.queue.Len() == 0 {
		delete(l.clients, c.client)
	}
	c.queue, c.element = nil, nil
	l.admitted--
}

// displace closes connections that have lost their slots.
func displace(conns []*conn) {
	for _, c := range conns {
		c.reject(Displaced)
	}
}
