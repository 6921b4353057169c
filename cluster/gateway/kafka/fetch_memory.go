package kafka

// The records of a Fetch or ShareFetch are charged when they are found, so a long poll holds none:
//
//  1. Before a read, the fetch reserves what the share can spare. Under pressure that is little, and the fetch shrinks to one batch.
//  2. If even that batch does not fit, the read is dropped, and the fetch waits for the memory of that batch. It then reads again.
//  3. If the memory does not come in time, the response has no records. A frozen consumer ends here, and holds nothing.
//
// A ShareFetch that finds no room responds at once, because it may carry acknowledgements. The connection's next one waits before it reads.
// A consumer has a restricted account until it has read records and asked for more. A connection has one Fetch at the broker at a time.
//
// Example, with a share of 48 MiB and batches of 1 MiB: 1,000 new consumers fetch and freeze. About 18 get records, and the others wait.
// A consumer that was reading before goes on. After two seconds the 18 are cut off, and the newest that wait get their memory.

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
)

const (
	// fetchFloorBytes is what a fetch asks for when the share has nothing to spare, so that small batches do not go one by one.
	fetchFloorBytes = 256 << 10
	// fetchMemoryWait bounds step 2. It is a little longer than a stalled client can keep memory that others need.
	fetchMemoryWait = 3 * time.Second
	// inTransitBytes is how much may be unacknowledged in the socket of a consumer that keeps up: the responses to its other requests.
	inTransitBytes = 8 << 10
)

// fetchHistory is what the earlier fetches of a connection have shown.
type fetchHistory struct {
	served  atomic.Bool  // one of them had records
	trusted atomic.Bool  // and the client has read them
	missing atomic.Int64 // bytes that the last ShareFetch has left out for lack of memory
}

// keepsUp reports whether the client has read its earlier responses. A finished write does not show that, so the kernel is asked.
func (c *conn) keepsUp() bool {
	h := &c.fetches
	if h.served.Load() && (!h.trusted.Load() || c.s.o.Responses.Contended()) {
		h.trusted.Store(c.socket.Unacknowledged() <= inTransitBytes)
	}
	return h.trusted.Load()
}

// fetchMemory is the memory of one fetch's records. It implements broker.ResponseMemory.
type fetchMemory struct {
	k       *call
	from    account
	account *budget.Account
	held    int64
	missing int64 // what it would have needed when Keep failed
}

func newFetchMemory(k *call) *fetchMemory {
	c, from := k.conn, forRestrictedResponse
	if c.keepsUp() {
		from = forResponses
	}
	return &fetchMemory{k: k, from: from, account: c.accounts[from]}
}

// await blocks until the fetch holds n bytes, for at most fetchMemoryWait.
func (m *fetchMemory) await(n int64) {
	c, began := m.k.conn, time.Now()
	m.account.Give(m.held)
	m.held, m.missing = 0, 0
	if _, ok := m.account.TakeBy(c.stop, began.Add(fetchMemoryWait), n); ok {
		m.held = n
	}
	c.s.o.Observer.Throttled(time.Since(began))
}

// Reserve implements broker.ResponseMemory.
func (m *fetchMemory) Reserve(most int) int {
	wanted := int64(most)
	if wanted > m.held {
		m.held += m.account.ReserveSpare(wanted - m.held)
	}
	if floor := min(wanted, fetchFloorBytes); m.held < floor && m.account.TakeNow(floor-m.held) {
		m.held = floor
	}
	return int(min(wanted, max(m.held, budget.Allowance)))
}

// Keep implements broker.ResponseMemory.
func (m *fetchMemory) Keep(n int) bool {
	more := int64(n) - m.held
	switch {
	case more <= 0 || n <= budget.Allowance:
		m.account.Force(more)
	case !m.account.TakeNow(more):
		m.missing = int64(n)
		return false
	}
	m.held = int64(n)
	return true
}

// settle hands the memory to the call, once the response is known to have n bytes of records.
func (m *fetchMemory) settle(n int) {
	m.account.Force(int64(n) - m.held)
	m.k.adopt(m.from, int64(n))
	if n > 0 {
		m.k.conn.fetches.served.Store(true)
	}
	if m.k.meter != nil {
		m.k.meter.use.Fetched = n
	}
}

// fetchLimit returns the most that a response to a fetch of maxBytes may have.
func (c *conn) fetchLimit(maxBytes int32) int {
	return int(max(0, min(int64(maxBytes), fetchMaxBytes, c.s.o.ConnectionBytes)))
}
