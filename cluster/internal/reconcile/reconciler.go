package reconcile

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
)

// actorName is the name of the one activation of a reconciler's kind.
const actorName = "reconciler"

// Restarts is the policy of a reconciler. It never gives up, because no other node can do the work of this one.
var Restarts = supervise.Policy{
	Restarts: math.MaxInt, Within: 10 * time.Minute, Pause: 100 * time.Millisecond, MaxPause: 30 * time.Second, Jitter: 0.2,
}

// Job is something that should run.
type Job struct {
	Key any                   // comparable; the run is replaced when it changes
	Run func(context.Context) // blocks until its context ends; it is started again if it returns earlier
}

// Config holds a Reconciler's dependencies.
type Config struct {
	System *actors.System
	Kind   string // of the actor

	// Changed returns a channel that is closed at the next change of the metadata.
	Changed func() <-chan struct{}
	// Desired returns the jobs by name. It may block, and is not called concurrently.
	Desired func() map[string]Job
}

// Reconciler runs the desired jobs, each on its own goroutine. A pass cancels the runs whose job is gone or has another key, and starts
// the jobs that have no run. The end of a run requests the next pass.
//
// Example: the key of "q" changes from 1 to 2. The first pass only cancels the run. When that has returned, a second pass starts key 2,
// so the two never overlap.
//
// The runs belong to the Reconciler and not to an incarnation of its actor, so that a crash stops none. For the same reason a run notes
// its end in done: its message is dropped while the actor restarts.
type Reconciler struct {
	c      Config
	ctx    context.Context
	cancel context.CancelFunc
	active map[string]*run // only the actor's mailbox uses it
	wg     sync.WaitGroup
}

type run struct {
	key    any
	cancel context.CancelFunc
	done   atomic.Bool
}

// pass requests a pass. Requests that arrive during one share the next.
type pass struct{}

// New registers the actor's kind. Nothing runs until Start, and the caller must call Stop.
func New(c Config) *Reconciler {
	r := &Reconciler{c: c, active: map[string]*run{}}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	c.System.Register(actors.Kind{Name: c.Kind, New: r.newActor, Restart: Restarts})
	return r
}

// Start activates the actor.
func (r *Reconciler) Start() error {
	ref, err := r.c.System.Activate(r.c.Kind, actorName, 1)
	if err == nil {
		r.wg.Go(func() { TellChanges(r.ctx, r.c.Changed, ref, pass{}) })
	}
	return err
}

// Stop cancels all runs, and does not block. The returned function waits until they have ended.
func (r *Reconciler) Stop() (wait func()) {
	r.cancel()
	stopped := r.c.System.Stop(r.c.Kind, actorName)
	return func() {
		<-stopped // no run starts after this
		r.wg.Wait()
	}
}

// TellChanges tells an actor m at once and after each change of the metadata, until ctx ends. next is as Config.Changed. m is dropped
// while the actor restarts, so each incarnation must begin by reading the metadata.
func TellChanges(ctx context.Context, next func() <-chan struct{}, to actors.Ref, m any) {
	for {
		changed := next() // first, so that a change after the actor's reading is not missed
		to.Tell(m)
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

func (r *Reconciler) newActor(actors.Identity) actors.Actor {
	var stepper *actors.Stepper[pass, map[string]Job]
	stepper = actors.NewStepper(actors.Steps[pass, map[string]Job]{
		Receive: func(c actors.Context, m any) {
			switch m.(type) {
			case actors.Started, pass:
				stepper.Push(pass{})
			default:
				c.Unknown(m)
			}
		},
		Step: func(_ time.Time, _ []pass, desired *map[string]Job) error {
			*desired = r.c.Desired()
			return nil
		},
		Apply: r.apply,
		OnPanic: func(reason any, stack []byte) error {
			return fmt.Errorf("panic while reconciling %s: %v\n%s", r.c.Kind, reason, stack)
		},
		Close: func() error { return nil }, // a pass holds nothing open
	})
	return stepper
}

func (r *Reconciler) apply(c actors.Context, desired map[string]Job, err error) {
	if err != nil {
		c.Fail(err)
		return
	}
	maps.DeleteFunc(r.active, func(_ string, r *run) bool { return r.done.Load() })
	stop, start := planRuns(r.active, desired)
	for _, name := range stop {
		r.active[name].cancel()
	}
	for _, name := range start {
		if r.ctx.Err() == nil {
			r.active[name] = r.startRun(desired[name], c.Self())
		}
	}
}

// planRuns decides which runs to stop and which to start. It is pure. A job whose key has changed is only stopped: it starts in a
// later pass, after its old run has ended.
func planRuns(active map[string]*run, desired map[string]Job) (stop, start []string) {
	for _, name := range slices.Sorted(maps.Keys(active)) {
		if job, ok := desired[name]; !ok || job.Key != active[name].key {
			stop = append(stop, name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(desired)) {
		if active[name] == nil {
			start = append(start, name)
		}
	}
	return stop, start
}

func (r *Reconciler) startRun(job Job, self actors.Ref) *run {
	ctx, cancel := context.WithCancel(r.ctx)
	started := &run{key: job.Key, cancel: cancel}
	r.wg.Go(func() {
		defer cancel()
		job.Run(ctx)
		started.done.Store(true)
		self.Tell(pass{})
	})
	return started
}
