package client

import (
	"context"
	"time"
)

const (
	// limitAge is how long Work relies on a share group's delivery limit, and limitTimeout how long it waits for that.
	limitAge     = 10 * time.Second
	limitTimeout = 2 * time.Second
)

// isLastDelivery reports whether a share group gives a record up if this delivery fails. Only a redelivery costs a request.
func (w *worker) isLastDelivery(ctx context.Context, t *Taken) bool {
	if t.Deliveries < 2 {
		return false
	}
	if time.Since(w.limitAt) > limitAge {
		ctx, cancel := context.WithTimeout(ctx, limitTimeout)
		defer cancel()
		w.limitAt = time.Now()
		// After an error the limit stays as it was. The queue of another kind of group, or of none, has no limit here.
		if g, err := w.q.c.DescribeGroup(ctx, w.q.name.Name); err == nil && g.Kind == GroupShare {
			if d, err := w.q.Describe(ctx, 0); err == nil {
				w.limit = d.Config.MaxDeliveries
			}
		}
	}
	return w.limit > 0 && t.Deliveries >= w.limit
}

// doAlone handles a last delivery while no other handler runs, since one that crashes the process would have it given up. For the same
// reason the record does not wait here for the others: it is released, which is not counted, and comes again.
func (w *worker) doAlone(ctx context.Context, t *Taken) {
	if w.unsettled.Load() == 0 {
		w.do(ctx, t)
		return
	}
	lasting, cancel := context.WithTimeout(context.WithoutCancel(ctx), w.q.c.o.requestTimeout)
	defer cancel()
	if err := t.Release(lasting); err != nil { // an unhandled last delivery would be given up
		w.do(ctx, t)
		return
	}
	w.wg.Wait()
	<-w.busy
}
