package workerapps

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// pollInterval is how often a request looks whether an application has started or stopped.
const pollInterval = 50 * time.Millisecond

// Remove deletes the definition of an application, which ends the streams of its workers, and waits until its tasks have stopped. With
// deleteState it first resets the application, and returns what that has deleted. It needs Alter and Delete on the application, and
// for deleteState what a reset needs. deleteState also works for the state that an earlier removal has kept. Error: fault.UnknownApp.
func (s *Service) Remove(ctx context.Context, who caller.Who, name string, deleteState bool) (deleted app.Reset, err error) {
	if err := s.authorize(who, permission{access.Alter, appResource(name)}, permission{access.Delete, appResource(name)}); err != nil {
		return deleted, err
	}
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	if err := s.ports.CatchUp(ctx); err != nil {
		return deleted, err
	}
	_, hasKeptState := s.ports.Cluster.Table().Definition(keptKind, name)
	if s.refresh()[name] == nil && (!hasKeptState || !deleteState) {
		return deleted, unknown(name)
	}
	defer func() { s.audit(who, "remove application", name, fmt.Sprintf("delete state: %t", deleteState), err) }()
	deleted = app.Reset{App: name, Done: deleteState, Topics: []string{}, States: []string{}, Offsets: []app.Offset{}}
	if deleteState {
		port := s.ports.Guarded
		if who.Principal == nil {
			port = s.ports.Cluster
		}
		if done, err := s.stopAndReset(ctx, port, who, name, true); err == nil {
			deleted = done
		} else if !errors.Is(err, fault.UnknownApp) {
			return app.Reset{}, errors.Join(err, s.restart(ctx, name))
		}
	}
	err = s.drop(ctx, name, deleteState)
	for errors.Is(err, fault.ConditionFailed) {
		err = s.drop(ctx, name, deleteState)
	}
	if err != nil {
		return app.Reset{}, err
	}
	s.ports.Logger.Info("application removed", "app", name, "state_deleted", deleteState)
	return deleted, s.awaitStop(ctx, name)
}

// drop deletes a definition, and leaves the sources of its ids with a state that is kept. Error after a concurrent change:
// fault.ConditionFailed.
func (s *Service) drop(ctx context.Context, name string, deleteState bool) error {
	r, t := s.refresh()[name], s.ports.Cluster.Table()
	var changes []definition.Change
	if deleteState {
		changes = keepIDs(t, name, nil)
	} else if r != nil {
		changes = keepIDs(t, name, r.idSources())
	}
	if r != nil {
		d := definition.Definition{Kind: definitionKind, Name: name}
		changes = append(changes, definition.Change{Definition: d, Drop: true, Expect: r.stored.Version})
	}
	if len(changes) == 0 {
		return nil
	}
	defer s.refresh()
	return s.ports.Define(ctx, changes)
}

func unknown(name string) error {
	return fault.New(fault.UnknownApp, "there is no application of workers named %.140q", name).
		WithHint("other applications end with their program, or with TERMINATE in SQL")
}

func (s *Service) awaitStop(ctx context.Context, name string) error {
	for s.runs(name) {
		if err := backoff.Sleep(ctx, pollInterval); err != nil {
			return fault.New(fault.RequestTimedOut, "the tasks of application %q have not stopped yet: %v", name, err)
		}
	}
	return nil
}

// stopAndReset leaves the application stopped for a while, also after an error.
func (s *Service) stopAndReset(ctx context.Context, port broker.Port, who caller.Who, name string, execute bool) (app.Reset, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTime)
	defer cancel()
	until := s.ports.Now().Add(2 * requestTime).UnixMilli()
	if err := s.update(ctx, name, func(s *spec) { s.StoppedUntilMs = until }); err != nil && !errors.Is(err, fault.UnknownApp) {
		return app.Reset{}, err
	}
	if err := s.awaitStop(ctx, name); err != nil {
		return app.Reset{}, err
	}
	return port.ResetApp(ctx, who, name, execute)
}

// restart undoes the stop of stopAndReset, even if the request has been cancelled.
func (s *Service) restart(ctx context.Context, name string) error {
	if s.revision(name) == nil {
		return nil
	}
	return s.update(context.WithoutCancel(ctx), name, func(s *spec) { s.StoppedUntilMs, s.Resumes = 0, s.Resumes+1 })
}

// update changes a definition. After a concurrent change, it calls change again.
func (s *Service) update(ctx context.Context, name string, change func(*spec)) error {
	for {
		r := s.refresh()[name]
		if r == nil {
			return unknown(name)
		}
		next, err := decodeSpec(r.stored)
		if err != nil {
			return err
		}
		change(&next)
		if err := s.store(ctx, r.stored, &next); !errors.Is(err, fault.ConditionFailed) {
			return err
		}
	}
}
