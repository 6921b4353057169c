package workerapps

// refresh turns each stored definition into a revision, and keeps all that it can of the previous one. A revision has four
// parts that last for different times:
//
//	application  until the definition is removed, or has another owner; it has the ledger
//	program      until the actor types change; a new one restarts the tasks
//	generation   until the version changes; its end drains the workers
//	revision     until the definition or the ACLs' decision changes; its end sends waiting batches back to their tasks
//
// Example: version "1" runs, and a worker registers version "2" with the same types. The new revision has the same application
// and program, so no task restarts. It has a new generation, so the workers of "1" drain with WorkerReplaced, and a batch that
// waited for them is offered again under "2". A later pause changes only the revision.
//
// Special cases:
//   - The ACLs are checked at every refresh, since they change without the definition.
//   - A definition that cannot run still has a revision, with held set. So it is listed with its reason, and can be removed.
//   - The new revisions are published before the old ones end, so that a task that is woken finds the new one.

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/reconcile"
	"github.com/millstream-io/millstream/cluster/internal/schemajson"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// runBackoff is the delay before an application runs again after an error.
var runBackoff = backoff.Policy{Min: 100 * time.Millisecond, Max: 10 * time.Second}

// application is what a node keeps of an application for as long as it is defined.
type application struct {
	s    *Service
	name string

	runError      atomic.Pointer[error]
	createdTopics atomic.Int64
	outage        registryOutage

	mu     sync.Mutex
	ledger ledger
}

// revision is an application under one definition and one decision of the ACLs. It is immutable.
type revision struct {
	spec
	*generation
	app     *application
	stored  definition.Definition
	program *program      // nil: it does not compile
	held    error         // why it must not run
	stale   chan struct{} // closed when there is a later revision
	schemas *schemajson.Converter
}

// generation lasts as long as a version is the current one.
type generation struct {
	began   time.Time
	retired chan struct{}
	reason  error // set before retired is closed
}

// refresh publishes revisions for this node's newest metadata.
func (s *Service) refresh() map[string]*revision {
	s.refreshing.Lock()
	defer s.refreshing.Unlock()
	before, after := *s.revisions.Load(), map[string]*revision{}
	for _, d := range s.ports.Cluster.Table().Definitions[definitionKind] {
		after[d.Name] = s.revise(before[d.Name], d)
	}
	s.revisions.Store(&after)
	for name, r := range before {
		if after[name] != r {
			r.supersede(after[name])
		}
	}
	return after
}

// revise returns before, which may be nil, if nothing has changed.
func (s *Service) revise(before *revision, d definition.Definition) *revision {
	if before != nil && before.stored.Version == d.Version {
		sameDecision := before.program == nil || fmt.Sprint(s.permitted(d.Owner, before.program)) == fmt.Sprint(before.held)
		if sameDecision {
			return before
		}
	}
	if before == nil || before.stored.Owner != d.Owner {
		before = &revision{app: &application{s: s, name: d.Name, ledger: newLedger()}}
	}
	r := &revision{app: before.app, stored: d, generation: before.generation, stale: make(chan struct{})}
	r.schemas = schemajson.New(watchedRegistry{s.ports.Registry(d.Owner), &r.app.outage, s.ports.Now}, s.ports.Codecs)
	switch r.spec, r.held = decodeSpec(d); {
	case r.held != nil:
	case before.program != nil && reflect.DeepEqual(before.Types, r.Types):
		r.program = before.program
	default:
		r.program, r.held = compile(r.app, r.Types)
	}
	if r.held == nil {
		r.held = s.permitted(d.Owner, r.program)
	}
	if r.held != nil {
		s.ports.Logger.Warn("application of workers cannot run", "app", d.Name, "err", r.held)
	}
	if r.generation == nil || r.Generation != before.Generation {
		r.generation = &generation{began: time.Now(), retired: make(chan struct{})}
	}
	r.app.mu.Lock()
	defer r.app.mu.Unlock()
	r.app.ledger.begin(r.round())
	return r
}

func (r *revision) round() round { return round{r.Generation, r.Resumes} }

// round returns the round of the current revision.
func (a *application) round() any {
	if r := a.s.revision(a.name); r != nil {
		return r.round()
	}
	return round{}
}

// supersede wakes the tasks that wait under r, and drains its workers if next, which may be nil, has another version.
func (r *revision) supersede(next *revision) {
	close(r.stale)
	switch {
	case next == nil || next.app != r.app:
		r.reason = removed(r.app.name)
	case next.generation == r.generation:
		return
	case next.Version == r.Version: // this node has not seen the version in between
		r.reason = errChanged
	default:
		r.reason = replaced(r.app.name, r.Version, next.Version)
	}
	close(r.retired)
}

var errChanged = fault.New(fault.AppNotRunning, "the definition of the application has just changed").WithHint("connect again")

func (s *Service) desiredRuns() map[string]reconcile.Job {
	type key struct {
		program        *program
		stoppedUntilMs int64
	}
	jobs := map[string]reconcile.Job{}
	for name, r := range s.refresh() {
		if r.held == nil {
			jobs[name] = reconcile.Job{Key: key{r.program, r.StoppedUntilMs}, Run: r.keepRunning}
		}
	}
	return jobs
}

// keepRunning hosts the application's tasks until ctx ends, and restarts them after an error.
func (r *revision) keepRunning(ctx context.Context) {
	s := r.app.s
	defer r.app.runError.Store(nil)
	wait := max(0, time.UnixMilli(r.StoppedUntilMs).Sub(s.ports.Now()))
	for failures := 0; backoff.Sleep(ctx, wait) == nil; failures++ {
		r.app.runError.Store(nil)
		began := time.Now()
		err := r.runOnce(ctx)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) > runBackoff.Max { // it has run for a while, so this error is a new one
			failures = 0
		}
		wait = runBackoff.Delay(failures)
		if errors.Is(err, fault.PolicyViolation) && wait < runBackoff.Max/2 {
			continue // other nodes are still stopping the previous topology
		}
		r.app.runError.Store(&err)
		s.ports.Logger.Warn("application of workers has ended, and is tried again", "app", r.app.name, "in", wait, "err", err)
	}
}

func (r *revision) runOnce(ctx context.Context) error {
	ports := &r.app.s.ports
	for _, topic := range r.program.declaredTopics() { // Run would create them, without any ACL check
		if ports.Cluster.Table().Topics[topic] == nil {
			return fmt.Errorf("topic %s does not exist", topic)
		}
	}
	if err := ports.Run(ctx, r.program.topology); err != nil {
		return err
	}
	return errors.New("its tasks have stopped")
}
