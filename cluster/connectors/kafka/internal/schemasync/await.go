package schemasync

// A producer registers a schema before it writes the first record with it. So a record that existed at a time needs only schemas that
// the other registry had at any later time:
//
//	a task has records   →   it asks the other registry for its position   →   it waits until this registry has stored that position
//
// Only the first task copies. The others need no message from it, since the position is stored with the schemas.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	// copyTimeout is how long Await waits for the copy before it says why.
	copyTimeout = 5 * time.Second
	// restInterval is the least time between two checks of a hosted registry, which limits the rate of requests.
	restInterval = 250 * time.Millisecond
	// stateFor is how long a state of this registry is trusted not to have stopped.
	stateFor = time.Second
)

var stateBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: 50 * time.Millisecond}

// Await returns when this cluster has the schemas of all records that existed at a time of Task.Now. Concurrent calls share their
// requests. An error is temporary, and has a remedy.
func (s *Syncer) Await(ctx context.Context, fetchedAt time.Time) error {
	if !s.enabled || s.passes(fetchedAt) {
		return nil
	}
	calledAt := s.env.Task.Now()
	select {
	case g := <-s.gate:
		defer func() { s.gate <- g }()
		return g.await(ctx, fetchedAt, calledAt)
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s *Syncer) passes(fetchedAt time.Time) bool {
	passed := s.passed.Load()
	return passed != nil && passed.After(fetchedAt)
}

func (s *Syncer) closeGate() {
	g := <-s.gate
	if g.from != nil {
		g.from.close()
	}
	s.gate <- g
}

// gate makes the checks of Await, one at a time.
type gate struct {
	*Syncer
	from source // nil until the first check

	began, ended time.Time // the last check
	err          error     // its result

	here   mirror.SchemaState
	hereAt time.Time
}

func (g *gate) await(ctx context.Context, fetchedAt, calledAt time.Time) error {
	switch {
	case g.passes(fetchedAt):
		return nil
	case g.err != nil && g.ended.After(calledAt): // the callers that have queued behind a failed check share it
		return g.err
	}
	if g.env.Task.Config[keyURL] != "" {
		if err := backoff.Sleep(ctx, min(restInterval, g.began.Add(restInterval).Sub(g.env.Task.Now()))); err != nil {
			return err
		}
	}
	began := g.env.Task.Now()
	err := g.check(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	g.began, g.ended, g.err = began, g.env.Task.Now(), nil
	if err != nil {
		g.err = waitError(err)
		return g.err
	}
	g.passed.Store(&began)
	return nil
}

func waitError(err error) error {
	return fmt.Errorf("records wait for their schemas: %w; %s", err, withoutSchemas)
}

func (g *gate) check(ctx context.Context) (err error) {
	if g.from == nil {
		if g.from, err = newSource(g.env); err != nil {
			return err
		}
	}
	end, err := g.from.end(ctx, g.here)
	if errors.Is(err, errUndisclosed) {
		_ = g.readState(ctx) // a node without a registry has never copied a schema
	}
	switch {
	case holdsRecords(err, g.here):
		return err
	case end.origin == "":
		return nil
	}
	return g.awaitCopy(ctx, end)
}

// readState does nothing if the state is recent.
func (g *gate) readState(ctx context.Context) error {
	now := g.env.Task.Now()
	if now.Sub(g.hereAt) < stateFor {
		return nil
	}
	here, err := g.env.Target.Schemas.State(ctx)
	if err == nil {
		g.here, g.hereAt = here, now
	}
	return err
}

func (g *gate) awaitCopy(ctx context.Context, end mark) error {
	deadline := g.env.Task.Now().Add(copyTimeout)
	for attempt := 0; ; attempt++ {
		if err := g.readState(ctx); err != nil || end.reachedBy(g.here) {
			return err
		}
		g.hereAt = time.Time{}
		switch failed, late := g.status.Load().err, g.env.Task.Now().After(deadline); {
		case attempt == 0: // the state may be a second old
			g.wakeCopy()
		case g.here.Stopped != "":
			return conflictError(g.env.Task.Connector, g.here.Stopped, g.here)
		case late && failed != nil:
			return failed
		case late:
			return errors.New("they are not copied yet; if that lasts, a warning of the mirror says why")
		}
		if err := stateBackoff.Wait(ctx, attempt); err != nil {
			return err
		}
	}
}

func (s *Syncer) wakeCopy() {
	select {
	case s.wake <- struct{}{}:
	default:
	}
}
