package bank

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology/actor/call"
)

const (
	accounts    = 10_000
	concurrency = 128
	// stageTransfers is how many transfers complete before, between and after the crashes, at least.
	stageTransfers = 2000
	// repeatOneIn is the share of transfers that are repeated after their reply: at once, and again after all crashes.
	repeatOneIn = 10

	attemptTime = 3 * time.Second
	patience    = 3 * time.Minute // for any progress
)

// driver makes the transfers, and records the history.
type driver struct {
	t       *testing.T
	fault   Fault
	kafka   *kgo.Client
	callers []call.Caller
	http    func() string // the address of a node with SQL; nil: there is none

	completed, timedOut atomic.Int64

	mu sync.Mutex
	history
}

// newDriver creates the ledger.
func newDriver(t *testing.T, brokers string, f Fault) *driver {
	d := &driver{t: t, fault: f}
	d.history = history{transfers: map[string]*transfer{}, ledger: map[string][]Entry{}, accounts: map[string]Account{}}
	d.stateless, d.relations = map[string]bool{}, map[string]map[string]Account{}
	d.createLedger(brokers)
	return d
}

func (d *driver) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

// run makes transfers while the kinds of crashes take turns.
func (d *driver) run(callers []call.Caller, kinds ...func(*rand.Rand)) history {
	d.callers = callers
	ctx, cancel := context.WithCancel(d.t.Context())
	var load sync.WaitGroup
	defer load.Wait()
	defer cancel()
	var enough atomic.Bool
	for caller := range uint64(concurrency) {
		load.Go(func() {
			r := rand.New(rand.NewPCG(*seed, caller))
			for n := 0; !enough.Load() && ctx.Err() == nil; n++ {
				d.transferAtRandom(ctx, r, fmt.Sprintf("t%d-%d", caller, n))
			}
		})
	}
	d.awaitProgress()
	if d.http != nil {
		d.execute(createView)
	}
	r := rand.New(rand.NewPCG(*seed, concurrency))
	for i := 0; i < *crashes && d.fault == NoFault; i++ {
		kinds[i%len(kinds)](r)
		d.awaitProgress()
	}
	enough.Store(true)
	load.Wait()
	ids := slices.Sorted(maps.Keys(d.transfers))
	d.inParallel(len(ids)/repeatOneIn, func(i int) { d.request(ctx, ids[i*repeatOneIn], d.transfers[ids[i*repeatOneIn]]) })
	d.awaitSettlement()
	d.inParallel(accounts, func(i int) { d.readAccount(ctx, accountID(i)) })
	d.readLedger()
	if d.http != nil {
		d.readRelations()
	}
	d.t.Logf("-bank-seed=%d: %d transfers, %d attempts with an unknown outcome", *seed, len(ids), d.timedOut.Load())
	return d.history
}

func accountID(n int) string { return fmt.Sprint("a", n) }

func (d *driver) awaitProgress() {
	d.t.Helper()
	goal := d.completed.Load() + stageTransfers
	harness.Await(d.t, patience, func() bool { return d.completed.Load() >= goal || d.t.Failed() }, "transfer number %d", goal)
	if d.t.Failed() {
		d.t.FailNow()
	}
}

func (d *driver) inParallel(n int, do func(i int)) {
	var all sync.WaitGroup
	for first := range concurrency {
		all.Go(func() {
			for i := first; i < n && !d.t.Failed(); i += concurrency {
				do(i)
			}
		})
	}
	if all.Wait(); d.t.Failed() {
		d.t.FailNow()
	}
}

func (d *driver) transferAtRandom(ctx context.Context, r *rand.Rand, id string) {
	among := accounts
	if r.IntN(10) == 0 { // a few accounts are busy, and get messages and timers concurrently
		among = 10
	}
	t := &transfer{from: accountID(r.IntN(among)), to: accountID(r.IntN(among)), amount: 1 + r.Int64N(OpeningBalance*3/4)}
	d.request(ctx, id, t)
	if r.IntN(repeatOneIn) == 0 {
		d.request(ctx, id, t)
	}
	d.completed.Add(1)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.transfers[id] = t
}

// request adds one reply to a transfer.
func (d *driver) request(ctx context.Context, id string, t *transfer) {
	message, _ := json.Marshal(Message{Op: "transfer", Transfer: id, To: t.to, Amount: t.amount}) // it always encodes
	r := call.Request{To: call.Address{App: App, Type: Type, ID: t.from}, Message: message, RequestID: id}
	if d.fault == FreshRequestIDs {
		r.RequestID = ""
	}
	var reply Reply
	d.retry(ctx, "transfer "+id, func(ctx context.Context, c call.Caller) error {
		encoded, err := c.CallActor(ctx, r)
		if err != nil {
			return err
		}
		return json.Unmarshal(encoded, &reply)
	})
	t.replies = append(t.replies, reply)
}

func (d *driver) readAccount(ctx context.Context, id string) {
	account := Account{Balance: OpeningBalance}
	var snapshot call.Snapshot
	d.retry(ctx, "read account "+id, func(ctx context.Context, c call.Caller) (err error) {
		if snapshot, err = c.ActorState(ctx, call.Address{App: App, Type: Type, ID: id}); err != nil || snapshot.State == nil {
			return err
		}
		account = Account{}
		return json.Unmarshal(snapshot.State, &account)
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	d.accounts[id], d.stateless[id] = account, snapshot.State == nil
	d.timers += len(snapshot.Timers)
}

// retry makes attempts through random callers, and fails the test unless one succeeds.
func (d *driver) retry(ctx context.Context, what string, attempt func(context.Context, call.Caller) error) {
	limited, cancel := context.WithTimeout(ctx, patience-10*time.Second) // its error says more than that of awaitProgress
	defer cancel()
	err := backoff.Retry(limited, backoff.Policy{Min: 20 * time.Millisecond, Max: time.Second, Jitter: 0.5}, func() (bool, error) {
		ctx, cancel := context.WithTimeout(limited, rand.N(attemptTime)) // some give up while their message is in flight
		defer cancel()
		err := attempt(ctx, d.callers[rand.IntN(len(d.callers))])
		if errors.As(err, new(*call.UnknownOutcomeError)) {
			d.timedOut.Add(1)
		}
		return fault.CodeOf(err).Retryable() || errors.Is(err, fault.UnknownApp) || errors.Is(err, context.DeadlineExceeded), err
	})
	if err != nil && ctx.Err() == nil && !d.t.Failed() {
		d.t.Errorf("%s: %v", what, err)
	}
}
