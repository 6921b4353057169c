package host

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// Apps reports the applications that run here, ordered by name. It may block on the disk to find the sizes of their state stores.
func (h *Host) Apps(caller.Who) []app.Report { return h.reports(h.findSizes()) }

// App reports one application that runs here, as Apps does. Error: fault.UnknownApp.
func (h *Host) App(_ caller.Who, name string) (app.Report, error) {
	return h.reportOf(name, h.findSizes)
}

// Reports is Apps with the last known sizes, and refreshes them in the background. It does not block.
func (h *Host) Reports() []app.Report { return h.reports(h.lastSizes()) }

// Report is Reports for one application. Error: fault.UnknownApp.
func (h *Host) Report(name string) (app.Report, error) { return h.reportOf(name, h.lastSizes) }

func (h *Host) reports(s *sizes) []app.Report {
	reports := []app.Report{}
	for _, v := range h.all() {
		reports = append(reports, h.whole(v, s))
	}
	return reports
}

func (h *Host) reportOf(name string, find func() *sizes) (app.Report, error) {
	v, err := h.running(name)
	if err != nil {
		return app.Report{}, err
	}
	return h.whole(v, find()), nil
}

func (h *Host) whole(v *view, s *sizes) app.Report {
	r := v.counted(s)
	r.Degraded = v.degraded(h.c.wall())
	return r
}

// ListApps lists the applications that run here, by name, as Apps does.
func (h *Host) ListApps(who caller.Who) []app.Listing { return Listings(h.Apps(who)) }

// Listings summarizes reports.
func Listings(reports []app.Report) []app.Listing {
	out := []app.Listing{}
	for _, r := range reports {
		l := app.Listing{Name: r.Name, State: stateOf(r.Paused), Tasks: len(r.Tasks), Usage: r.Usage, Degraded: r.Degraded}
		if r.Job != nil {
			l.Job, l.State = r.Job, r.Job.State
		}
		for _, t := range r.Tasks {
			switch t.State {
			case app.TaskRunning, app.TaskPaused:
				l.Running++
			case app.TaskFailed:
				l.Failed++
			}
		}
		l.BlockedActors, l.PauseReason = BlockedActors(r.Tasks), r.PauseReason
		l.State = withBlocked(l.State, l.BlockedActors)
		out = append(out, l)
	}
	return out
}

func stateOf(paused bool) string {
	if paused {
		return app.Paused
	}
	return app.Running
}

func (v *view) report() app.Report {
	r := app.Report{Name: v.graph.App, Paused: v.paused.Load(), Tasks: []app.Task{}}
	if why := v.blocked.Load(); why != nil {
		r.PauseReason = *why
	}
	for name, t := range v.each {
		r.Tasks = append(r.Tasks, Located(t.report(v.graph.App, name), v.table.Load()))
	}
	return r
}

// Located adds a task's placement from the table, if several nodes may host it.
func Located(t app.Task, a *placement.App) app.Task {
	if at := a.Tasks[t.Task]; len(a.Hosts) > 0 {
		t.Member, t.MovesTo, t.Standbys = at.Member, at.Next, slices.Clone(a.Standbys[t.Task])
	}
	return t
}

func (t *shown) report(of, name string) app.Task {
	r := app.Task{Task: name, State: t.state, Epoch: t.epoch, Restarts: t.restarts, LastErrors: t.errors.Last()}
	if t.attempt != nil {
		r.Load = t.attempt.load.Load(time.Now())
		r.BlockedActors, r.WaitingMessages = t.attempt.blockedActors.Load(), t.attempt.waitingMessages.Load()
	}
	if t.state == app.TaskRunning && t.paused {
		r.State = app.TaskPaused
	}
	if t.state == app.TaskRestoring {
		for _, store := range slices.Sorted(maps.Keys(t.restored)) {
			if p := t.restored[store]; p.Next < p.End {
				r.Restoring = append(r.Restoring, app.Restoring{Store: store, Next: p.Next, End: p.End, Records: p.Records})
			}
		}
	}
	t.times(&r, of)
	if t.last == nil {
		return r
	}
	r.Error = t.last.Error()
	r.Topic, r.Partition, r.Offset = FailedAt(t.last)
	return r
}

// FailedAt returns the record at which an attempt failed. topic is empty if there was none.
func FailedAt(err error) (topic string, p record.Partition, at record.Offset) {
	var crash *taskactor.Crash
	var refused *plan.RecordError
	switch {
	case errors.As(err, &crash) && crash.Topic != "":
		return crash.Topic, crash.Partition, crash.Offset
	case errors.As(err, &refused):
		return refused.Topic, refused.Partition, refused.Offset
	}
	return "", 0, 0
}

// withSkipHint appends to a record's error how the application can get past that record.
func (v *view) withSkipHint(err error) error {
	topic, p, at := FailedAt(err)
	if topic == "" {
		return err
	}
	if _, _, isMailbox := mailbox.ParseTopic(topic); isMailbox {
		err = fmt.Errorf("%w; with the options actor.FailCalls and actor.BlockOnError, only that call or actor would have failed", err)
	}
	if v.job {
		return fmt.Errorf("%w; to go on after the record: `millstream app skip %s %s/%d@%d` (on Apache Kafka: stop all instances and "+
			"set the offset of group %[2]s in %[3]s/%[4]d to %[6]d), or topology.OnError for all like it", err, v.graph.App, topic, p, at, at+1)
	}
	return fmt.Errorf("%w; to go on after the record: `millstream app skip %s %s/%d@%d`, or topology.OnError for all like it",
		err, v.graph.App, topic, p, at)
}
