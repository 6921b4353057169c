package archive

// A backup and a prune each write a lease, and then look for the other's. A lease is renewed by overwriting it, and released by
// deleting it. Where a bucket forbids both, each renewal is a new object of the same owner, and a last one releases them all:
//
//	leases/backup-3fa9c1d27e000000
//	leases/backup-3fa9c1d27e000001     20 seconds later
//	leases/backup-3fa9c1d27e.ended
//
// 0.3.0 takes each renewal for a lease and ignores the last object, so it waits until they expire.

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

// A lease's owner stops well before others ignore the lease, so that its last request has ended by then.
const (
	renewEvery   = 20 * time.Second
	trustedFor   = 2 * time.Minute
	respectedFor = 5 * time.Minute
	releaseTime  = 5 * time.Second
)

// The kinds of leases. Each excludes the other, but not its own.
const (
	backupLease = "backup"
	pruneLease  = "prune"
)

const endedSuffix = ".ended"

// The absence of a lease takes leaseListings listings that show the reader's own, out of maxLeaseListings.
const (
	leaseListings    = 2
	maxLeaseListings = 6
)

// Lease announces a running backup or prune.
type Lease struct {
	store   objectstore.Store
	owner   string // the prefix of its keys
	objects int    // how many keys it has tried to write
	renewed atomic.Pointer[renewal]
	run     runRecorder
}

// renewal is the last successful write of a lease.
type renewal struct {
	key   string
	began time.Time
}

// WhileBackingUp runs do when no prune is running, and keeps later ones from deleting segments until it returns. waiting is
// called while a prune delays it.
func WhileBackingUp(ctx context.Context, store objectstore.Store, waiting func(), do func(context.Context, *Lease) error) error {
	return withLease(ctx, store, backupLease, func(ctx context.Context, l *Lease) error {
		if err := l.awaitPrunes(ctx, waiting); err != nil {
			return err
		}
		if err := do(ctx, l); err != nil {
			return err
		}
		_ = PutOnce(ctx, store, l.run.owner+endedSuffix, []byte(l.run.owner)) // otherwise the run counts as abandoned
		return nil
	})
}

func (l *Lease) awaitPrunes(ctx context.Context, waiting func()) error {
	return backoff.Retry(ctx, backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}, func() (bool, error) {
		pruning, _, err := l.others(ctx, pruneLease)
		if pruning {
			waiting()
		}
		return pruning, err
	})
}

// withLease holds a lease while do runs, and cancels do if the lease expires.
func withLease(ctx context.Context, store objectstore.Store, kind string, do func(context.Context, *Lease) error) error {
	l := &Lease{owner: fmt.Sprintf(leasesDir+"%s-%010x", kind, rand.Uint64N(1<<40)), store: store}
	if err := l.writeNext(ctx); err != nil {
		return err
	}
	defer l.release(ctx)
	if kind == backupLease {
		l.run.owner = fmt.Sprintf(runsDir+"%016x", rand.Uint64())
		l.run.record(ctx, store)
	}
	held, cancel := context.WithCancelCause(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for backoff.Sleep(held, renewEvery) == nil && l.Check() == nil {
			attempt, stop := context.WithTimeout(held, renewEvery)
			if l.write(attempt, l.Key()) != nil && attempt.Err() == nil { // stores differ in the error for a locked object
				_ = l.writeNext(attempt) // Check fails once too many renewals have
			}
			l.run.record(attempt, store)
			stop()
		}
		cancel(l.Check())
	})
	err := do(held, l)
	if err != nil && held.Err() != nil {
		err = context.Cause(held)
	}
	cancel(nil)
	renewing.Wait()
	return err
}

// Key names the lease's newest object.
func (l *Lease) Key() string { return l.renewed.Load().key }

func (l *Lease) writeNext(ctx context.Context) error {
	l.objects++
	return l.write(ctx, fmt.Sprintf("%s%06x", l.owner, l.objects-1))
}

func (l *Lease) write(ctx context.Context, key string) error {
	began := time.Now()
	// Some stores keep the modification time of an object that is replaced by equal bytes.
	err := PutOnce(ctx, l.store, key, []byte(began.UTC().Format(time.RFC3339Nano)))
	if err == nil && (l.renewed.Load() == nil || l.Check() == nil) {
		l.renewed.Store(&renewal{key, began})
	}
	return err
}

func (l *Lease) release(ctx context.Context) {
	ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
	defer stop()
	if l.store.Delete(ctx, l.Key()) != nil || l.objects > 1 {
		_ = objectstore.PutBytes(ctx, l.store, l.owner+endedSuffix, []byte(l.Key())) // otherwise it expires
	}
}

// Check fails if others may have taken the lease for expired at any time.
func (l *Lease) Check() error {
	at := l.renewed.Load().began
	if max(time.Since(at), time.Since(at.Round(0))) < trustedFor { // only the wall clock runs while a machine is suspended
		return nil
	}
	return fault.New(fault.StorageError, "lease %s could not be renewed for %v", l.store.URL(l.Key()), trustedFor).
		WithHint("run the command again when the store responds")
}

// others reports whether there is a live lease of a kind, and lists the expired ones of any. It goes by the store's clock alone.
func (l *Lease) others(ctx context.Context, kind string) (live bool, expired []string, _ error) {
	key, seen, credible := l.Key(), map[string]time.Time{}, 0
	own, err := l.store.Stat(ctx, key)
	if err != nil {
		return false, nil, err
	}
	for range maxLeaseListings {
		delete(seen, key)
		for o, err := range l.store.List(ctx, leasesDir) {
			if err != nil {
				return false, nil, err
			}
			seen[o.Key] = o.Modified
		}
		if _, listed := seen[key]; listed {
			credible++
		}
		if credible == leaseListings {
			live, expired = judgeLeases(seen, kind, own.Modified)
			return live, expired, nil
		}
	}
	return false, nil, unlisted(l.store, key)
}

func judgeLeases(modified map[string]time.Time, kind string, now time.Time) (live bool, expired []string) {
	for key, at := range modified {
		switch match := leasePattern.FindStringSubmatch(key); {
		case match == nil:
		case now.Sub(at) > respectedFor:
			expired = append(expired, key)
		case match[2] == kind:
			_, ended := modified[match[1]+endedSuffix]
			live = live || !ended
		}
	}
	return live, expired
}
