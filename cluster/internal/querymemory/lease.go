package querymemory

import (
	"cmp"
	"context"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

// Patience is how long Take waits. A client that has stopped reading is cut off sooner.
const Patience = 5 * time.Second

// SQLState is PostgreSQL's out_of_memory, the SQLSTATE of ErrFull.
const SQLState = "53200"

// ErrFull is the cause of every refusal.
var ErrFull = errors.New("out of memory")

// smallBytes is the size up to which a lease may overdraw its client's part. A look-up by key stays below it.
const smallBytes = 128 << 10

var largeBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 100 * time.Millisecond}

// Lease is memory that is released together, such as that of one statement. It is safe for concurrent use. A nil Lease has no limit.
type Lease struct {
	pool    *budget.Pool
	account *budget.Account // of its connection or request
	held    atomic.Int64
}

// ClientOf returns the name under which a caller is charged.
func ClientOf(who caller.Who) string {
	if who.Principal != nil {
		return budget.ClientName(who.Principal.Name, "")
	}
	return cmp.Or(listener.Origin{Remote: who.Remote}.Network(), who.Remote, "local")
}

// Open returns the first lease of a connection or a request. It is nil for a nil pool.
func Open(pool *budget.Pool, who caller.Who) *Lease {
	if pool == nil {
		return nil
	}
	return &Lease{pool: pool, account: pool.Account(ClientOf(who))}
}

// Sibling returns an empty lease on the same account. It needs its own Release.
func (l *Lease) Sibling() *Lease {
	if l == nil {
		return nil
	}
	return &Lease{pool: l.pool, account: l.account}
}

// Account holds the bytes of the lease and of all its siblings. It is for a budget.Watch.
func (l *Lease) Account() *budget.Account {
	if l == nil {
		return nil
	}
	return l.account
}

type contextKey struct{}

// NewContext returns a context that carries l.
func NewContext(ctx context.Context, l *Lease) context.Context {
	return context.WithValue(ctx, contextKey{}, l)
}

// FromContext returns the lease of ctx, or nil.
func FromContext(ctx context.Context) *Lease {
	l, _ := ctx.Value(contextKey{}).(*Lease)
	return l
}

// Held is the number of bytes that the lease holds.
func (l *Lease) Held() int64 {
	if l == nil {
		return 0
	}
	return l.held.Load()
}

// Try takes n bytes if they fit now and nobody waits ahead, and reports whether it did. A negative n gives bytes back.
func (l *Lease) Try(n int64) bool {
	if l == nil {
		return true
	}
	switch total := l.held.Load() + n; {
	case n <= 0 || total <= budget.Allowance:
		l.account.Force(n)
	case n <= l.pool.LargestRegular() && l.account.TakeNow(n):
	case !l.account.TryTakeSmall(n, total <= smallBytes):
		return false
	}
	l.held.Add(n)
	return true
}

// Grow takes n bytes or fails at once. It is for state such as a sort's: several that waited for each other would all fail, only later.
// what names the need in the error, which wraps ErrFull.
func (l *Lease) Grow(n int64, what string) error {
	if l.Try(n) {
		return nil
	}
	if !l.account.TryTake(n) {
		return l.refusal(n, what)
	}
	l.held.Add(n)
	return nil
}

// Take is Grow that first waits for its client's turn. It also fails with the cause of ctx.
func (l *Lease) Take(ctx context.Context, n int64, what string) error {
	if l.Try(n) {
		return nil
	}
	if !l.exceedsClientLimit(n) && l.await(ctx, n) {
		l.held.Add(n)
		return nil
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return l.Grow(n, what)
}

// HoldWorkspace grows the lease to what an expr.Workspace needs, and waits as Take does. values is a high estimate, so it counts up to a
// third of the pool: the largest rows can be computed on a small node too, but by few statements at a time.
func (l *Lease) HoldWorkspace(ctx context.Context, compiled, values int64) error {
	if l == nil {
		return nil
	}
	return l.Take(ctx, max(0, compiled+min(values, l.pool.Limit()/3)-l.Held()), "computed values, expressions and patterns")
}

// ClientLimit is the most that the lease's client may hold, in bytes.
func (l *Lease) ClientLimit() int64 {
	if l == nil {
		return math.MaxInt64
	}
	return l.pool.ClientLimit()
}

// await queues for a regular take, and then tries the rest. The pool's queue for large takes would halve the room of the running
// queries, and so fail them.
func (l *Lease) await(ctx context.Context, n int64) (taken bool) {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	first := min(n, l.pool.LargestRegular())
	_ = backoff.Retry(ctx, largeBackoff, func() (again bool, _ error) { // taken has the outcome
		if _, ok := l.account.Take(ctx.Done(), first); !ok {
			return false, nil
		}
		if taken = l.account.TryTake(n - first); taken {
			return false, nil
		}
		l.account.Give(first)
		return true, ErrFull
	})
	return taken
}

// Give returns n bytes.
func (l *Lease) Give(n int64) { l.Try(-n) }

// Release returns all that the lease holds. It may be used again.
func (l *Lease) Release() {
	if l != nil {
		l.account.Give(l.held.Swap(0))
	}
}

// exceedsClientLimit reports whether n more bytes cannot fit, whatever other connections give back.
func (l *Lease) exceedsClientLimit(n int64) bool { return l.account.Held()+n > l.pool.ClientLimit() }

// enlargeHint takes the client's limit. The share has room for an explicit sql.session_bytes, so any greater value enlarges it.
const enlargeHint = "give the node more memory, or set sql.session_bytes above %d if it has memory to spare"

// refusal names no other client, because any user may read it.
func (l *Lease) refusal(n int64, what string) error {
	if l.exceedsClientLimit(n) {
		return fault.New(fault.PolicyViolation, "%w: with %s, this connection's queries need more than the %d MiB that one client may hold",
			ErrFull, what, l.pool.ClientLimit()>>20).
			WithHint("send or select less at a time, close cursors and prepared statements, use a materialized view, "+enlargeHint,
				l.pool.ClientLimit())
	}
	u := l.pool.Usage(0)
	return fault.New(fault.ThrottlingQuotaExceeded, "%w for %s: queries and cursors hold %d of their %d MiB, and one client may hold %d",
		ErrFull, what, u.Used>>20, u.Limit>>20, l.pool.ClientLimit()>>20).
		WithHint("try again later, close cursors, "+enlargeHint+"; `millstream doctor` shows who holds it", l.pool.ClientLimit())
}
