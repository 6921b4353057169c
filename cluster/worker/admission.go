package worker

import (
	"context"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/crashloop"
)

// idlePoll is how often a newly started task is checked for having no input.
const idlePoll = 50 * time.Millisecond

// admit records that a task starts, and waits first if the task has repeatedly crashed its node. New settings reset the count.
func (w *Worker) admit(ctx context.Context, d *defined, task int, slot *slot) (*crashloop.Attempt, error) {
	name := fmt.Sprintf("task %d of connector %s", task, d.name)
	return w.ports.CrashLoop.Admit(ctx, name, fmt.Sprint(d.ID, d.Generation), slot.hold)
}

// endWhenIdle ends the crash loop guard's attempt if the task turns out to have no input.
func (w *Worker) endWhenIdle(ctx context.Context, attempt *crashloop.Attempt, slot *slot) {
	tick := time.NewTicker(idlePoll)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		switch read, idle := slot.input(w.ports.Now()); {
		case read:
			return // its commit ends the attempt
		case idle:
			attempt.End()
			return
		}
	}
}

// input reports whether the running attempt has read a record, and otherwise whether it is known to have none to read.
func (s *slot) input(now time.Time) (read, idle bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.progress.Status()
	return p.In-p.LeftOut > s.before.In-s.before.LeftOut, p.Opened && (p.LagRecords == 0 || p.LagRecords < 0 && now.Sub(s.began) >= stableTime)
}
