package jobs

// The reconciler is the supervised actor jobs/reconciler. It orders all that writes entries: passes, which bring the entries
// of all jobs up to date, and requests to forget a job. It runs one of them at a time on the actor system's pool, and
// schedule decides which and when. storing.go has what they do.
//
// The order matters because both first decide and then write. A forget drops the entry of a failed job, and then evicts the
// job from memory; a pass between those two steps would find a job without an entry, and store it again.
//
// A crash loses nothing. The statuses belong to the Service and the entries to the metadata, and each incarnation begins
// with a pass, which makes up for the notices that were dropped meanwhile. A request to forget fails with an error that
// makes the Port repeat it.

import (
	"context"
	"log/slog"
	"time"

	"github.com/millstream-io/millstream/actors"
)

// The messages of the reconciler.
type (
	statusChanged struct{} // an instance has started or ended
	tableChanged  struct{}
	alarmRang     struct{}

	// forgetJob is a request. Its response is forgotten.
	forgetJob struct {
		name     string
		deadline time.Time
	}
	forgotten struct{ err error }

	// The results of the work on the pool.
	passEnded struct {
		hasJobs bool
		err     error
	}
	forgetEnded struct {
		asker actors.Asker
		err   error
	}
)

type reconciler struct {
	// These block, and run only on the pool. ctx ends when the Service closes.
	pass   func(context.Context) passEnded
	forget func(ctx context.Context, name string) error
	ctx    context.Context
	log    *slog.Logger

	schedule schedule
	forgets  []waitingForget // oldest first
	alarm    actors.Alarm
	failing  bool // the last pass has failed
}

type waitingForget struct {
	forgetJob
	asker actors.Asker
}

// Receive implements actors.Actor.
func (r *reconciler) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started, statusChanged:
		r.schedule.statusChanged = true
	case tableChanged:
		r.schedule.tableChanged = true
	case alarmRang:
		r.alarm.Rang()
	case forgetJob:
		r.forgets = append(r.forgets, waitingForget{m, c.Asker()})
	case passEnded:
		r.endPass(c.Now(), m)
	case forgetEnded:
		r.endForget(c, m)
	case actors.Stopping:
		return
	default:
		c.Unknown(m)
	}
	r.advance(c)
}

// advance starts the next work, or sets the alarm for it.
func (r *reconciler) advance(c actors.Context) {
	for len(r.forgets) > 0 && !r.forgets[0].asker.Open() { // its deadline has passed
		r.forgets = r.forgets[1:]
	}
	work, wakeAt := r.schedule.next(c.Now(), len(r.forgets) > 0)
	r.alarm.Set(c, wakeAt, alarmRang{})
	switch work {
	case passWork:
		c.Go(func() any { return r.pass(r.ctx) })
	case forgetWork:
		r.startForget(c)
	case noWork:
	}
}

func (r *reconciler) endPass(now time.Time, m passEnded) {
	if m.err != nil && !r.failing { // once for each outage, and not for each pass
		r.log.Warn("the list of jobs is not updated", "err", m.err)
	}
	r.failing = m.err != nil
	r.schedule.passEnded(now, m.hasJobs)
}

func (r *reconciler) startForget(c actors.Context) {
	f := r.forgets[0]
	r.forgets = r.forgets[1:]
	timeout := f.deadline.Sub(c.Now())
	c.Go(func() any {
		ctx, cancel := context.WithTimeout(r.ctx, timeout)
		defer cancel()
		return forgetEnded{f.asker, r.forget(ctx, f.name)}
	})
}

func (r *reconciler) endForget(c actors.Context, m forgetEnded) {
	r.schedule.forgetEnded()
	c.ReplyTo(m.asker, forgotten{m.err})
}
