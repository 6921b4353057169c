package statements

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	// backlogTime is how long the start of a query waits for its offsets.
	backlogTime = 10 * time.Second
	// trialPoll is how often a query that is retried after a crash loop is checked for progress.
	trialPoll = time.Second
)

// admit records that a query starts, and first waits if the query has repeatedly crashed this node. The caller calls end when the
// run is over. The only error is that of ctx.
func (e *Engine) admit(ctx context.Context, h *hosted) (end func(), err error) {
	name := "query " + h.App
	waiting, offsets, err := e.backlog(ctx, h)
	switch {
	case err != nil: // crashes cannot be attributed without the offsets
		return func() {}, ctx.Err()
	case !waiting:
		e.ports.CrashLoop.Forget(name)
		return func() {}, nil
	}
	attempt, err := e.ports.CrashLoop.Admit(ctx, name, h.Statement+offsets, func(why string) { h.crashLoopReason.Store(&why) })
	if !attempt.IsTrial() {
		return attempt.End, err // the next start sees any progress in the offsets
	}
	ctx, stop := context.WithCancel(ctx)
	e.runs.Go(func() {
		for backoff.Sleep(ctx, trialPoll) == nil {
			if waiting, now, err := e.backlog(ctx, h); err == nil && (!waiting || now != offsets) {
				attempt.End()
				return
			}
		}
	})
	return func() { stop(); attempt.End() }, nil
}

func (e *Engine) backlog(ctx context.Context, h *hosted) (waiting bool, offsets string, err error) {
	ctx, cancel := context.WithTimeout(ctx, backlogTime)
	defer cancel()
	return e.ports.Backlog(ctx, h.plan.Topology.Graph())
}
