package jobs

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/backoff"
)

// storeGap is the wait after a change of entries. It bounds the writes to the metadata that jobs can cause.
const storeGap = 200 * time.Millisecond

// Start begins to keep the entries of this coordinator's jobs up to date.
func (s *Service) Start() {
	var ctx context.Context
	ctx, s.stop = context.WithCancel(context.Background())
	s.work.Go(func() { s.run(ctx) })
}

// Close ends that, and waits for it. The Service may be nil, or not started.
func (s *Service) Close() {
	if s != nil && s.stop != nil {
		s.stop()
		s.work.Wait()
	}
}

func (s *Service) signal() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// run has no timer in a cluster without jobs.
func (s *Service) run(ctx context.Context) {
	for failing := false; ctx.Err() == nil; {
		var due <-chan time.Time
		next := s.c.NextTable()
		if names := s.names(); len(names) > 0 {
			err := s.reconcile(ctx, names)
			if err != nil && !failing && ctx.Err() == nil {
				s.c.Logger.Warn("the list of jobs is not updated", "err", err)
			}
			failing, next, due = err != nil, nil, time.After(jobreport.StatusInterval)
			_ = backoff.Sleep(ctx, storeGap) // the loop ends with ctx
		}
		select {
		case <-next:
		case <-due:
		case <-s.changed:
		case <-ctx.Done():
		}
	}
}
