package jobs

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	storeTimeout = 5 * time.Second
	maxChanges   = 256 // in one write
)

// names lists the jobs in the metadata and in memory, ascending.
func (s *Service) names() []string {
	s.mu.Lock()
	names := slices.Collect(maps.Keys(s.jobs))
	s.mu.Unlock()
	for _, d := range s.c.Table().Definitions[definitionKind] {
		names = append(names, d.Name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// runPass brings the entries up to date. Only the reconciler calls it.
func (s *Service) runPass(ctx context.Context) passEnded {
	names := s.names()
	return passEnded{hasJobs: len(names) > 0, err: s.reconcile(ctx, names)}
}

func (s *Service) reconcile(ctx context.Context, names []string) error {
	var changes []definition.Change
	for _, name := range names {
		if c, needed := s.changeOf(name); needed {
			changes = append(changes, c)
		}
	}
	if len(changes) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return s.c.Define(ctx, first(changes, maxChanges))
}

// changeOf returns the change that a job's entry needs. It also frees the memory of a job that is gone, or has another coordinator.
func (s *Service) changeOf(name string) (c definition.Change, needed bool) {
	t, before := s.c.Table(), s.last(name)
	if _, err := s.c.Coordinates(name); err != nil {
		s.evict(before)
		return c, false
	}
	d, _ := t.Definition(definitionKind, name)
	c.Kind, c.Name, c.Owner, c.Expect = definitionKind, name, d.Owner, d.Version
	was, stored := storedEntry(t, name)
	j, e, err := s.find(name)
	switch {
	case err != nil && !stored:
		s.evict(before)
		return c, false
	case err != nil:
		c.Drop = true
		return c, fault.CodeOf(err) == fault.UnknownApp
	case !stored:
		c.Owner.Name = shorten(j.user, maxNameBytes)
	case was.Failure.AtMs == e.Failure.AtMs:
		if e.failed() && len(j.instances) > 0 && s.c.Now().Sub(time.UnixMilli(e.Failure.AtMs)) > keptEnded {
			s.evict(j)
		}
		return c, false
	}
	c.Body = e.encode()
	return c, true
}

// evict removes a job from memory, unless a status has come meanwhile.
func (s *Service) evict(j *job) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.jobs[j.name] == j {
		s.put(j.name, nil)
	}
}

// runForget removes a job of which no instance responds. Only the reconciler calls it.
func (s *Service) runForget(ctx context.Context, name string) error {
	j, _, err := s.find(name)
	if err != nil {
		return err
	}
	if len(j.responsive(s.c.Now())) > 0 {
		return fault.New(fault.NonEmptyGroup, "job %q is running", name).WithHint("stop its processes; it then leaves the list by itself")
	}
	if d, stored := s.c.Table().Definition(definitionKind, name); stored {
		if err := s.c.Define(ctx, []definition.Change{{Definition: d, Drop: true, Expect: d.Version}}); err != nil {
			return err
		}
	}
	s.evict(j)
	return nil
}
