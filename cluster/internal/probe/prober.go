package probe

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	// Interval is the default time from one round to the next.
	Interval = 5 * time.Second
	// timeout bounds one probe of a listener.
	timeout = 5 * time.Second
)

// Problem says why clients are not served, and what to try. The zero value is none.
type Problem = placement.Unserved

// Status is the state of one listener or pool.
type Status struct {
	Name     string  // such as "kafka", "kafka/external" or "memory/requests"
	Problem  Problem // zero while it serves
	Answered uint64  // probes that have passed through the listener
}

// subject is a listener or a pool.
type subject interface {
	// check looks once. It blocks until ctx ends at most.
	check(ctx context.Context) (p Problem, answered bool)
}

// watched is a subject with its history, which belongs to the goroutine of the rounds.
type watched struct {
	Status
	subject
	streak
	patience int
	since    time.Time // of the last change to failing
}

// Prober probes the listeners and pools of one node. Add them all, and then call Start. Statuses and Problems are safe for concurrent use
// at any time.
type Prober struct {
	log      *slog.Logger
	subjects []*watched
	statuses atomic.Pointer[[]Status]

	stop    context.CancelFunc
	running sync.WaitGroup
}

// New makes a Prober without subjects.
func New(log *slog.Logger) *Prober { return &Prober{log: log, stop: func() {}} }

// Start begins the rounds, the first after one interval. Zero means Interval.
func (p *Prober) Start(interval time.Duration) {
	interval = cmp.Or(interval, Interval)
	ctx, stop := context.WithCancel(context.Background())
	p.stop = stop
	p.publish()
	p.running.Go(func() {
		for pause := interval; backoff.Sleep(ctx, pause) == nil; {
			began := time.Now()
			p.round(ctx)
			pause = max(0, interval-time.Since(began))
		}
	})
}

// Close ends the rounds and waits for them. Call it before the listeners close.
func (p *Prober) Close() {
	p.stop()
	p.running.Wait()
}

// Statuses returns the state of all subjects, in the order in which they were added. The caller must not change it.
func (p *Prober) Statuses() []Status {
	if all := p.statuses.Load(); all != nil {
		return *all
	}
	return nil
}

// Problems returns those of all subjects that fail, in the same order.
func (p *Prober) Problems() (all []Problem) {
	for _, s := range p.Statuses() {
		if s.Problem != (Problem{}) {
			all = append(all, s.Problem)
		}
	}
	return all
}

// round checks all subjects side by side, so that one that hangs delays no other.
func (p *Prober) round(ctx context.Context) {
	within, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var checks sync.WaitGroup
	for _, w := range p.subjects {
		checks.Go(func() {
			if problem, answered := w.check(within); ctx.Err() == nil {
				w.record(p.log, problem, answered)
			}
		})
	}
	checks.Wait()
	p.publish()
}

// record takes the result of a check, and logs a change of the status.
func (w *watched) record(log *slog.Logger, problem Problem, answered bool) {
	if answered {
		w.Answered++
	}
	failed := problem != Problem{}
	changed := w.step(failed, w.patience)
	if failed && w.failing {
		w.Problem = problem
	}
	switch {
	case changed && w.failing:
		w.since = time.Now()
		log.Error("clients are not served", "probe", w.Name, "err", problem.Cause, "remedy", problem.Remedy)
	case changed:
		w.Problem = Problem{}
		log.Info("clients are served again", "probe", w.Name, "took", time.Since(w.since))
	}
}

func (p *Prober) publish() {
	all := make([]Status, len(p.subjects))
	for i, w := range p.subjects {
		all[i] = w.Status
	}
	p.statuses.Store(&all)
}
