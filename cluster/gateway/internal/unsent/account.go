package unsent

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
)

// Small is the size of a response for which nothing is reserved in advance, in bytes.
const Small = 64 << 10

// Share is one gateway's use of the node's pool for responses. It is safe for concurrent use.
type Share struct {
	pool         *budget.Pool
	decompressed *budget.Bytes // see Account.Open
	usual, huge  chan struct{} // hold a value for each batch that is being decompressed: up to usualBytes, and beyond
}

// NewShare returns a share of pool. With a nil pool nothing is limited.
func NewShare(pool *budget.Pool) *Share {
	s := &Share{pool: pool, huge: make(chan struct{}, 1)}
	turns := int64(runtime.GOMAXPROCS(0))
	if pool != nil {
		s.decompressed = budget.New(pool.Limit() / 2)
		turns = max(1, min(turns, pool.Limit()/4/usualBytes))
	}
	s.usual = make(chan struct{}, turns)
	return s
}

// Contended reports whether memory that is held only for speed should be given back.
func (s *Share) Contended() bool { return s.pool.Contended() }

// Account is what one call holds. It is safe for concurrent use, and needs a Close.
//
// A healthy consumer may have the address of a thousand frozen ones. So until a client is seen to read, its takes are restricted: see
// budget.Pool.Restricted.
type Account struct {
	share               *Share
	regular, restricted *budget.Account
	reads               atomic.Bool

	mu                   sync.Mutex
	held, heldRestricted int64
	closed               bool
	wake                 context.CancelFunc // ends the wait of the account's Reader
	draining             bool               // that wait also ends when little is held
}

// Account opens an account for a client, who is named by budget.ClientName.
func (s *Share) Account(client string) *Account {
	return &Account{share: s, regular: s.pool.Account(client), restricted: s.pool.Restricted(client)}
}

// Rename moves the account to another client.
func (a *Account) Rename(client string) {
	a.regular.Rename(client)
	a.restricted.Rename(client)
}

// Watch is budget.Account.Watch.
func (a *Account) Watch(timeout time.Duration, cutOff func(budget.Stall)) *budget.Watch {
	return a.regular.Watch(timeout, cutOff).Also(a.restricted)
}

// MarkReading notes a sign that the client reads, such as an update of its flow-control window.
func (a *Account) MarkReading() { a.reads.Store(true) }

// source is where takes go.
func (a *Account) source() *budget.Account {
	if a.reads.Load() {
		return a.regular
	}
	return a.restricted
}

// Contended is Share.Contended.
func (a *Account) Contended() bool { return a.share.Contended() }

// Held is the number of bytes that the account holds.
func (a *Account) Held() int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.held
}

// Force charges n bytes that exist already.
func (a *Account) Force(n int64) {
	from := a.source()
	from.Force(n)
	a.note(from, n)
}

// Reserve takes up to most bytes without waiting, and returns how many.
func (a *Account) Reserve(most int64) int64 {
	from := a.source()
	n := from.Reserve(most)
	a.note(from, n)
	return n
}

// Take blocks until n bytes fit or stop is closed, and reports whether they were taken.
func (a *Account) Take(stop <-chan struct{}, n int64) bool {
	from := a.source()
	_, ok := from.Take(stop, n)
	return ok && a.note(from, n)
}

func (a *Account) takeNow(n int64) bool {
	from := a.source()
	return from.TakeNow(n) && a.note(from, n)
}

// Covers reports whether a response of n bytes may be forced: it is small, or the encoded form of records that are charged already.
func (a *Account) Covers(n int64) bool {
	return n <= budget.Allowance || n <= 2*a.Held()+budget.Allowance
}

// Admit charges a response of n bytes that is built already, and reports whether it may be kept. It does not wait.
func (a *Account) Admit(n int64) bool {
	if a.Covers(n) {
		a.Force(n)
		return true
	}
	return a.takeNow(n) || a.regular.Overdraw(n) && a.note(a.regular, n)
}

// note records n bytes that were taken, or returns them if the account was closed meanwhile. It returns true.
func (a *Account) note(from *budget.Account, n int64) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.held += n; from == a.restricted {
		a.heldRestricted += n
	}
	if a.closed {
		a.give(n)
	}
	return true
}

// Give returns n bytes.
func (a *Account) Give(n int64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.closed {
		a.give(n)
	}
}

func (a *Account) give(n int64) {
	restricted := min(n, a.heldRestricted)
	a.held, a.heldRestricted = a.held-n, a.heldRestricted-restricted
	a.restricted.Give(restricted)
	a.regular.Give(n - restricted)
	if a.wake != nil && (a.closed || a.draining && a.held <= budget.Allowance) {
		a.wake()
		a.wake = nil
	}
}

// Close returns all that the account holds, and ends the wait of its Reader. It is idempotent.
func (a *Account) Close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	a.give(a.held)
}

// wakeWhen has wake called when the account is closed, and with draining also when it holds little. It replaces the previous wake.
func (a *Account) wakeWhen(draining bool, wake context.CancelFunc) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.wake, a.draining = wake, draining
	a.give(0)
}

func (a *Account) isClosed() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.closed
}
