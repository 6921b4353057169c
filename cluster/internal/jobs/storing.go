package jobs

// A pass compares the stored entry of each job with the one that job.judge wants, and writes the differences at once. Each
// change is a compare-and-set, so a former coordinator cannot overwrite what it has not seen. After an error, the next pass
// decides anew.
//
// Example: "shop" reports, and a pass creates its entry. It then runs for a day without a write. Its last instance stops, and a
// pass drops the entry. The next pass finds a job that has no entry and needs none, and evicts it from memory.
//
// Special cases:
//   - An entry is rewritten only when its failure changes. Its topics are needed only without instances, and a failure stores
//     the newest.
//   - A failed job's statuses are evicted after keptEnded. Its entry then stands for it, until keptFailed.
//   - A pass writes maxChanges at most, and leaves the rest to the next.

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
		return c, fault.CodeOf(err) == fault.UnknownApp // any other error is a change of coordinator since the check above
	case !stored:
		c.Owner.Name = shorten(j.user, maxNameBytes)
	case was.Failure.AtMs == e.Failure.AtMs:
		failedLongAgo := e.failed() && s.c.Now().Sub(time.UnixMilli(e.Failure.AtMs)) > keptEnded
		if failedLongAgo && len(j.instances) > 0 {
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
