package jobs

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/internal/reconcile"
	"github.com/millstream-io/millstream/proto/fault"
)

// The address of the reconciler.
const (
	kindName  = "jobs"
	actorName = "reconciler"
)

// Start begins to keep the entries of this coordinator's jobs up to date. Call it once.
func (s *Service) Start() {
	ctx, cancel := context.WithCancel(context.Background())
	s.stop = cancel
	s.c.System.Register(actors.Kind{Name: kindName, Restart: reconcile.Restarts, New: func(actors.Identity) actors.Actor {
		return &reconciler{pass: s.runPass, forget: s.runForget, ctx: ctx, log: s.c.Logger}
	}})
	ref, err := s.c.System.Activate(kindName, actorName, 1)
	if err != nil { // the actor system is closing, and so is the node
		return
	}
	s.reconciler.Store(&ref)
	s.watching.Go(func() { reconcile.TellChanges(ctx, s.c.NextTable, ref, tableChanged{}) })
}

// Close stops the reconciler, and cancels a write in progress; closing the actor system waits for that. The Service may be nil, or
// not started.
func (s *Service) Close() {
	if s == nil || s.stop == nil {
		return
	}
	<-s.c.System.Stop(kindName, actorName) // first, so that the cancellation is neither logged nor sent to a caller as a failure
	s.stop()
	s.watching.Wait()
}

// forget has the reconciler remove a job of which no instance responds. It blocks until that is done, or ctx ends.
func (s *Service) forget(ctx context.Context, name string) error {
	ctx, cancel := bounded(ctx)
	defer cancel()
	until, _ := ctx.Deadline()
	deadline := s.c.Now().Add(time.Until(until))
	errs := make(chan error, 1)
	s.reconciler.Load().Ask(deadline, forgetJob{name, deadline}, func(m any, err error) {
		switch {
		case err == nil:
			err = m.(forgotten).err
		case fault.CodeOf(err) != fault.RequestTimedOut: // it has not started, has crashed, or has stopped; the Port retries this code
			err = fault.New(fault.CoordinatorNotAvailable, "the coordinator of job %q is not ready: %v", name, err)
		}
		errs <- err
	})
	select {
	case err := <-errs:
		return err
	case <-ctx.Done():
		return fault.New(fault.RequestTimedOut, "job %q was not forgotten in time: %v", name, ctx.Err())
	}
}
