package archive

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

// Lease is an object that announces a running backup or prune.
type Lease struct {
	Key string

	store   objectstore.Store
	renewed atomic.Pointer[time.Time] // when the last successful write began
}

// WhileBackingUp runs do when no prune is running, and keeps later ones from deleting segments until it returns. waiting is
// called while a prune delays it.
func WhileBackingUp(ctx context.Context, store objectstore.Store, waiting func(), do func(context.Context, *Lease) error) error {
	return withLease(ctx, store, backupLease, func(ctx context.Context, l *Lease) error {
		err := backoff.Retry(ctx, backoff.Policy{Min: 100 * time.Millisecond, Max: 5 * time.Second}, func() (bool, error) {
			pruning, _, err := l.others(ctx, pruneLease)
			if pruning {
				waiting()
			}
			return pruning, err
		})
		if err != nil {
			return err
		}
		return do(ctx, l)
	})
}

// withLease holds a lease while do runs, and cancels do if the lease expires.
func withLease(ctx context.Context, store objectstore.Store, kind string, do func(context.Context, *Lease) error) error {
	l := &Lease{Key: fmt.Sprintf(leasesDir+"%s-%016x", kind, rand.Uint64()), store: store}
	if err := l.renew(ctx); err != nil {
		return err
	}
	held, cancel := context.WithCancelCause(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for backoff.Sleep(held, renewEvery) == nil && l.Check() == nil {
			attempt, stop := context.WithTimeout(held, renewEvery)
			_ = l.renew(attempt) // Check fails once too many renewals have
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
	release, stop := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
	defer stop()
	_ = store.Delete(release, l.Key) // otherwise it expires
	return err
}

func (l *Lease) renew(ctx context.Context) error {
	began := time.Now()
	// Some stores keep the modification time of an object that is replaced by equal bytes.
	err := objectstore.PutBytes(ctx, l.store, l.Key, []byte(began.UTC().Format(time.RFC3339Nano)))
	if err == nil && (l.renewed.Load() == nil || l.Check() == nil) {
		l.renewed.Store(&began)
	}
	return err
}

// Check fails if others may have taken the lease for expired at any time.
func (l *Lease) Check() error {
	at := *l.renewed.Load()
	if max(time.Since(at), time.Since(at.Round(0))) < trustedFor { // only the wall clock runs while a machine is suspended
		return nil
	}
	return fault.New(fault.StorageError, "lease %s could not be renewed for %v", l.store.URL(l.Key), trustedFor).
		WithHint("run the command again when the store responds")
}

// others reports whether there is a live lease of a kind, and lists the expired ones of any. It goes by the store's clock alone.
func (l *Lease) others(ctx context.Context, kind string) (live bool, expired []string, _ error) {
	own, err := l.store.Stat(ctx, l.Key)
	if err != nil {
		return false, nil, err
	}
	for o, err := range l.store.List(ctx, leasesDir) {
		switch match := leasePattern.FindStringSubmatch(o.Key); {
		case err != nil:
			return false, nil, err
		case match == nil:
		case own.Modified.Sub(o.Modified) > respectedFor:
			expired = append(expired, o.Key)
		case match[1] == kind:
			live = true
		}
	}
	return live, expired, nil
}
