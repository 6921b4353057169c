package workerapps

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/schemajson"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/state/serde/registered"
)

// outageExpiry is longer than the time between two attempts of a waiting message. It ends an outage that nothing on this node waits for
// any more, as after a task has moved.
const outageExpiry = 30 * time.Second

// registryOutage knows whether an application's last request to the schema registry has found it unavailable. Only messages cause
// requests, and they repeat a failed one until it succeeds. It is safe for concurrent use.
type registryOutage struct{ failedAt atomic.Pointer[time.Time] }

func (o *registryOutage) lasts(now time.Time) bool {
	at := o.failedAt.Load()
	return at != nil && now.Sub(*at) < outageExpiry
}

// watchedRegistry reports the outcome of each request to a registryOutage.
type watchedRegistry struct {
	registered.Registry
	outage *registryOutage
	now    func() time.Time
}

// Schema implements registered.Registry.
func (w watchedRegistry) Schema(ctx context.Context, id schema.ID) (schema.Schema, error) {
	s, err := w.Registry.Schema(ctx, id)
	w.note(ctx, err)
	return s, err
}

// Version implements registered.Registry.
func (w watchedRegistry) Version(ctx context.Context, subject string, n schema.Number, which schema.Which) (schema.Version, error) {
	v, err := w.Registry.Version(ctx, subject, n, which)
	w.note(ctx, err)
	return v, err
}

func (w watchedRegistry) note(ctx context.Context, err error) {
	switch {
	case errors.Is(ctx.Err(), context.Canceled): // its task has stopped, which says nothing about the registry
	case err != nil && schemajson.IsOutage(err):
		w.outage.failedAt.Store(new(w.now()))
	default:
		w.outage.failedAt.Store(nil)
	}
}
