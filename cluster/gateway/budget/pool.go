package budget

// A pool admits work by four rules:
//
//  1. An account may always hold Allowance bytes, so heartbeats and metadata never wait. See allowance.go.
//  2. Clients that wait take turns, however many connections each has.
//  3. One client may take three quarters of the pool, and of each lane. The rest is free for the next client that comes, and a client
//     that waits for its own bytes holds up nobody. Only a single large take may exceed that: it could never run otherwise.
//  4. Large takes, above a sixteenth of the pool, have a queue of their own and half of the pool. While one waits or runs, the regular
//     takes keep the other half. So neither kind starves the other.
//
// Restricted accounts pass a second, smaller pool first: see restricted.go.
//
// Example, with a pool of 64 MiB: client A sends 100 requests of 1 MiB. 48 are admitted (rule 3), and a request of client B passes at
// once. A request of 20 MiB from C is large. It waits until the regular ones hold no more than 44 MiB, and those are limited to 32
// meanwhile (rule 4).

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// Allowance is what each account may hold without waiting, in bytes.
const Allowance = 16 << 10

// Pool is a share of the node's memory. It is safe for concurrent use. A nil Pool has no limit.
type Pool struct {
	limit       int64
	restricted  *Pool // what restricted accounts hold, which also counts in this pool; nil in that inner pool
	sessions    *Pool // the same for session accounts
	newestFirst bool  // see queue.next

	mu             sync.Mutex
	regular, large lane
	allowances     allowances
	clients        map[string]*client // those that hold or wait
	spare          *client            // the last one that was forgotten: a busy client comes and goes with each request
	waited         uint64
	refused        uint64
	cutOff         uint64
	failedAt       time.Time // when a take that cannot wait has last found no room
	waitingOutside int       // see NoteWait
}

// lane has the takes of one size class.
type lane struct {
	used    int64
	waiting int
	served  uint64
	turns   []*queue // the queues that are not empty; the first has the next turn
}

// client is all accounts of one user or address.
type client struct {
	name           string
	regular, large queue
	allowances     allowances
}

// queue is a client's part of a lane.
type queue struct {
	client  *client
	held    int64
	waiters []*accountWaiter
	turn    int // how many of its waiters were admitted
}

type accountWaiter struct {
	account *Account
	n       int64
	ready   chan struct{}
}

// NewPool makes a pool of limit bytes.
func NewPool(limit int64) *Pool {
	restricted := &Pool{limit: limit / 2, newestFirst: true, clients: map[string]*client{}}
	sessions := &Pool{limit: limit / 4, clients: map[string]*client{}}
	return &Pool{limit: limit, restricted: restricted, sessions: sessions, clients: map[string]*client{}}
}

// Limit is the size of the pool in bytes, or 0 for a nil Pool.
func (p *Pool) Limit() int64 {
	if p == nil {
		return 0
	}
	return p.limit
}

// ClientLimit is the most that one client can get with Take, TryTake and Reserve in small steps, or 0 for a nil Pool.
func (p *Pool) ClientLimit() int64 { return clientPart(p.Limit()) }

// LargestRegular is the largest take that is not large, in bytes.
func (p *Pool) LargestRegular() int64 { return p.limit / 16 }

func clientPart(room int64) int64 { return room - room/4 }

// Usage is a snapshot of a Pool.
type Usage struct {
	Limit, Used int64    // in bytes; Used may exceed Limit by what was forced
	Waiting     int      // callers that are blocked in Take
	Waited      uint64   // takes that had to wait, since the start
	Refused     uint64   // calls of TryTake that failed
	CutOff      uint64   // transfers that a Watch has ended
	Holders     []Holder // the largest first
}

// Holder is what one client holds.
type Holder struct {
	Client  string
	Bytes   int64
	Waiting int
}

// Usage returns the pool's counts, with at most the given number of holders.
func (p *Pool) Usage(holders int) Usage {
	if p == nil {
		return Usage{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	u := Usage{
		Limit: p.limit, Used: p.regular.used + p.large.used + p.allowances.uncounted, Waiting: p.regular.waiting + p.large.waiting,
		Waited: p.waited, Refused: p.refused, CutOff: p.cutOff,
	}
	if r := p.restricted; r != nil {
		r.mu.Lock()
		defer r.mu.Unlock()
		u.Waiting, u.Waited, u.Refused = u.Waiting+r.regular.waiting+r.large.waiting, u.Waited+r.waited, u.Refused+r.refused
	}
	if holders == 0 {
		return u
	}
	u.Holders = p.holders()
	slices.SortFunc(u.Holders, func(a, b Holder) int { return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Client, b.Client)) })
	u.Holders = u.Holders[:min(holders, len(u.Holders))]
	return u
}

// Contended reports whether somebody waits, or more than half of the pool is in use. Whoever holds bytes only for speed should then
// give them back.
func (p *Pool) Contended() bool {
	u := p.Usage(0)
	return u.Waiting > 0 || u.Used > u.Limit/2
}

// The methods below need the lock.

// holders needs the lock of the restricted pool too.
func (p *Pool) holders() (all []Holder) {
	for name, c := range p.clients {
		held := c.regular.held + c.large.held + c.allowances.uncounted
		all = append(all, Holder{name, held, c.waiting() + p.restricted.clients[name].waiting()})
	}
	for name, c := range p.restricted.clients {
		if p.clients[name] == nil && c.waiting() > 0 {
			all = append(all, Holder{name, 0, c.waiting()})
		}
	}
	return all
}

// waiting is 0 for nil.
func (c *client) waiting() int {
	if c == nil {
		return 0
	}
	return len(c.regular.waiters) + len(c.large.waiters)
}

func (p *Pool) isLarge(n int64) bool { return n > p.LargestRegular() }

func (p *Pool) client(name string) *client {
	c := p.clients[name]
	if c == nil {
		if c, p.spare = p.spare, nil; c == nil {
			c = new(client)
		}
		*c = client{name: name, regular: queue{client: c}, large: queue{client: c}}
		p.clients[name] = c
	}
	return c
}

func (p *Pool) forgetIfIdle(c *client) {
	if c.regular.held == 0 && c.large.held == 0 && c.waiting() == 0 {
		delete(p.clients, c.name)
		p.spare = c
	}
}

// regularRoom is the limit of the regular lane now.
func (p *Pool) regularRoom() int64 {
	if p.nextLarge() >= 0 {
		return p.limit - p.limit/2
	}
	return p.limit - min(p.large.used, p.limit/2)
}

// largePart is a client's part of the large lane.
func (p *Pool) largePart() int64 { return clientPart(p.limit / 2) }

// regularPart is what a client may hold of a regular lane with this room. It leaves room for the client's own next large take.
func (p *Pool) regularPart(c *client, room int64) int64 {
	large := c.large.held
	if len(c.large.waiters) > 0 {
		large += p.first(&c.large).n
	}
	return min(clientPart(room), clientPart(p.limit)-min(large, p.largePart()))
}

// mayTakeLarge reports whether a large take keeps a client within rule 3.
func (p *Pool) mayTakeLarge(c *client, n int64) bool {
	large, part := c.large.held+n, p.largePart()
	return (c.large.held == 0 || large <= part) && c.regular.held+min(large, part) <= clientPart(p.limit)
}

// nextLarge returns the index of the large lane's first queue that does not wait for its client's own bytes, or -1.
func (p *Pool) nextLarge() int {
	return slices.IndexFunc(p.large.turns, func(q *queue) bool { return p.mayTakeLarge(q.client, p.first(q).n) })
}

// fitsLarge lets a take above half of the pool in when it is the only large one: it could never run otherwise.
func (p *Pool) fitsLarge(n int64) bool {
	half := p.limit / 2
	return (p.large.used == 0 || p.large.used+n <= half) && p.regular.used+min(p.large.used+n, half) <= p.limit
}

// anyAhead reports whether a regular waiter has its turn before a new take of the client. Those that wait for their own bytes have not.
func (p *Pool) anyAhead(name string) bool {
	room := p.regularRoom()
	if c := p.clients[name]; c != nil && len(c.regular.waiters) > 0 {
		return true
	}
	return slices.ContainsFunc(p.regular.turns, func(q *queue) bool { return q.held+p.first(q).n <= p.regularPart(q.client, room) })
}

// serve admits the waiters that fit, one of each client in turn.
func (p *Pool) serve() {
	for i := p.nextLarge(); i >= 0 && p.fitsLarge(p.first(p.large.turns[i]).n); i = p.nextLarge() {
		p.admit(&p.large, i)
	}
	room := p.regularRoom()
	for i := 0; i < len(p.regular.turns); {
		q := p.regular.turns[i]
		switch n := p.first(q).n; {
		case q.held+n > p.regularPart(q.client, room):
			i++ // it waits for its own bytes, and holds up nobody else
		case p.regular.used+n > room:
			return
		default:
			p.admit(&p.regular, i)
		}
	}
}

// first returns the waiter of q that is served next.
func (p *Pool) first(q *queue) *accountWaiter { return q.waiters[q.next(p.newestFirst)] }

// admit serves the first waiter of the lane's queue i, and sends that queue to the back.
func (p *Pool) admit(l *lane, i int) {
	q := l.turns[i]
	w := q.pop(p.newestFirst)
	l.waiting--
	l.served++
	l.turns = slices.Delete(l.turns, i, i+1)
	if len(q.waiters) > 0 {
		l.turns = append(l.turns, q)
	}
	w.account.charge(w.n, l == &p.large)
	close(w.ready)
}

func (l *lane) enqueue(q *queue, w *accountWaiter) {
	if len(q.waiters) == 0 {
		l.turns = append(l.turns, q)
	}
	q.waiters = append(q.waiters, w)
	l.waiting++
}

// withdraw takes w off the queue, and reports whether it was still there.
func (l *lane) withdraw(q *queue, w *accountWaiter) bool {
	i := slices.Index(q.waiters, w)
	if i < 0 {
		return false
	}
	q.waiters = slices.Delete(q.waiters, i, i+1)
	l.waiting--
	if len(q.waiters) == 0 {
		l.turns = slices.DeleteFunc(l.turns, func(other *queue) bool { return other == q })
	}
	return true
}
