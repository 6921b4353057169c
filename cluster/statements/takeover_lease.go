package statements

// A sweep reads a whole topic, so one node claims it in the catalog, and counts up there while it works. Another node claims it once
// the count has stood still for leaseTime by its own clock. The lease only saves work: two sweeps at once are right too.

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

const leaseTime = 15 * time.Second

// atStepOf reports whether t, which may be nil, still waits for the same step as another.
func (t *takeover) atStepOf(other *takeover) bool {
	return t.holds() && t.Sweeping == other.Sweeping && t.Early == other.Early
}

// state is that of a query that t holds.
func (t *takeover) state() (state, why string) {
	switch {
	case t.Failed != "":
		return Failing, t.Failed + "; it is tried again"
	case t.Sweeping:
		return Starting, "it deletes the rows that the query before it has left"
	}
	return Starting, "it waits until the query before it is stopped and fenced; if that lasts, see millstream cluster health"
}

// stepWatch is what a node has seen of one step of a takeover.
type stepWatch struct {
	seen                    *takeover
	renewedAt, failingSince time.Time
}

// due reports whether a node may do the step.
func (w *stepWatch) due(t *takeover, self record.MemberID, now time.Time) bool {
	if !w.seen.atStepOf(t) || w.seen.Node != t.Node {
		*w = stepWatch{renewedAt: now}
	} else if w.seen.Renewals != t.Renewals {
		w.renewedAt = now
	}
	w.seen = t
	return t.Renewals == 0 || t.Node == self || now.Sub(w.renewedAt) >= leaseTime
}

// takeovers drives all takeovers, on one goroutine.
type takeovers struct {
	engine  *Engine
	watches map[string]stepWatch // by application
}

// advance does the steps that are due, and reports whether one is pending.
func (d *takeovers) advance() (pending bool, err error) {
	c, _ := d.engine.catalog()
	watches := map[string]stepWatch{}
	for _, q := range c.live(func(q *query) bool { return q.Takeover.holds() && q.Paused == "" }) {
		w, self := d.watches[q.App], d.engine.ports.Port.Cluster(engineCaller).Self
		fenced := !slices.ContainsFunc(q.Takeover.After, func(app string) bool { return c.queries[app] != nil })
		if w.due(q.Takeover, self, time.Now()) && fenced {
			err = errors.Join(err, d.attempt(q, self, &w))
		}
		watches[q.App] = w
	}
	d.watches = watches
	return len(watches) > 0, err
}

// attempt does a step, and stores an error that has outlasted a failover.
func (d *takeovers) attempt(q *query, self record.MemberID, w *stepWatch) error {
	e := d.engine
	if q.Takeover.Sweeping && !e.singleNode() {
		if q.Takeover.Renewals == 0 || q.Takeover.Node != self { // the next pass sees which node has won
			return e.editTakeover(e.ctx, q, func(t *takeover) {
				if t.Renewals == q.Takeover.Renewals {
					t.Node, t.Renewals = self, t.Renewals+1
				}
			})
		}
		defer e.renewLease(q)()
	}
	if w.failingSince.IsZero() {
		w.failingSince = time.Now()
	}
	err := e.advanceTakeover(q)
	if err == nil || e.ctx.Err() != nil || time.Since(w.failingSince) < failingPatience || q.Takeover.Failed != "" {
		return err
	}
	return e.editTakeover(e.ctx, q, func(t *takeover) {
		e.ports.Logger.Warn("view cannot take over its topic", "query", q.ID, "app", q.App, "err", err)
		t.Failed = err.Error()
	})
}

func (e *Engine) renewLease(q *query) (stop func()) {
	ctx, cancel := context.WithCancel(e.ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		for backoff.Sleep(ctx, leaseTime/3) == nil {
			_ = e.editTakeover(ctx, q, func(t *takeover) { t.Renewals++ }) // at worst another node sweeps too
		}
	})
	return func() { cancel(); renewing.Wait() }
}

// editTakeover does nothing if the step of q is over.
func (e *Engine) editTakeover(ctx context.Context, q *query, edit func(*takeover)) error {
	return e.change(ctx, func(draft *catalog) error {
		if now := draft.queries[q.App]; now != nil && now.Takeover.atStepOf(q.Takeover) {
			draft.update(now, func(q *query) {
				q.Takeover = new(*q.Takeover)
				edit(q.Takeover)
			})
		}
		return nil
	})
}
