package workerapps

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
)

// Port wraps a port, so that its requests about applications know workers. It belongs behind the authorizer.
func (s *Service) Port(next broker.Port) broker.Port { return port{next, s} }

type port struct {
	broker.Port
	s *Service
}

// ListApps also lists the applications whose tasks do not run. Their usage includes their workers'.
func (p port) ListApps(who broker.Who) []app.Listing {
	all, revisions := p.Port.ListApps(who), *p.s.revisions.Load()
	if len(revisions) == 0 {
		return all
	}
	sums := p.s.gather(context.Background(), "")
	for name, r := range revisions {
		i, found := slices.BinarySearchFunc(all, name, func(l app.Listing, name string) int { return cmp.Compare(l.Name, name) })
		if !found {
			all = slices.Insert(all, i, app.Listing{Name: name})
		}
		l := &all[i]
		l.State, l.Workers = sums[name].State(l.State), r.status(sums[name])
		for _, w := range l.Workers.Connected {
			l.Usage.CPUSeconds += w.CPUSeconds
			l.Usage.MemoryBytes += w.MemoryBytes
		}
	}
	return all
}

// DescribeApp adds the workers and their failures.
func (p port) DescribeApp(ctx context.Context, who broker.Who, name string, countRows bool) (app.Description, error) {
	d, err := p.Port.DescribeApp(ctx, who, name, countRows)
	r := p.s.revision(name)
	switch {
	case r != nil && errors.Is(err, fault.UnknownApp):
		d = app.Description{Name: name, Subs: []app.Sub{}, Stores: []app.Store{}, Tasks: []app.TaskDetail{}}
	case r == nil || err != nil:
		return d, err
	}
	sum := p.s.gather(ctx, name)[name]
	d.State, d.Workers = sum.State(d.State), r.status(sum)
	return d, nil
}

// PauseApp stores the pause, so that it outlasts new versions and restarts. A resume also retries the blocked actors.
func (p port) PauseApp(ctx context.Context, who broker.Who, name string, paused bool) error {
	if p.s.revision(name) == nil {
		return p.Port.PauseApp(ctx, who, name, paused)
	}
	err := p.s.update(ctx, name, func(s *spec) {
		if s.Paused = paused; !paused {
			s.Resumes++
		}
	})
	if err != nil {
		return err
	}
	if err := p.Port.PauseApp(ctx, who, name, paused); !errors.Is(err, fault.UnknownApp) {
		return err
	}
	return nil
}

// ResetApp treats an application without a connected worker as stopped.
func (p port) ResetApp(ctx context.Context, who broker.Who, name string, execute bool) (app.Reset, error) {
	if p.s.revision(name) == nil {
		return p.Port.ResetApp(ctx, who, name, execute)
	}
	if len(p.s.gather(ctx, name)[name].Connected) > 0 {
		return app.Reset{}, fault.New(fault.NonEmptyGroup, "application %q has connected workers", name).WithHint("stop them first")
	}
	done, err := p.s.stopAndReset(ctx, p.Port, who, name, execute)
	restartErr := p.s.restart(ctx, name) // also after an error, which leaves the application stopped
	return done, cmp.Or(err, restartErr)
}
