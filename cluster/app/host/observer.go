package host

import (
	"log/slog"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// taskObserver writes the events of a task attempt to the log and to the application's report. The attempt's Steps call it.
type taskObserver struct {
	h       *Host
	view    *view
	task    string
	epoch   uint64
	attempt *attempt
	passed  *passedNow
}

func (o taskObserver) tell(what any) { o.h.tell(o.view, taskEvent{o.task, o.epoch, what}) }

// Stepped implements task.Observer; single steps are not logged.
func (taskObserver) Stepped(task.ID, int, int) {}

// Late implements task.Observer.
func (o taskObserver) Late(_ task.ID, n *plan.Node) { o.count(n, app.Late) }

// Skipped implements task.Observer.
func (o taskObserver) Skipped(_ task.ID, n *plan.Node, why string) { o.count(n, why) }

// Refused implements task.Observer.
func (o taskObserver) Refused(e *plan.RecordError, d plan.Decision) {
	o.logRefused(e, d)
	if why := e.Passed(d); why != "" {
		o.count(e.Node, why)
	}
	o.h.c.Logger.Warn("record refused", "task", e.Task, "topic", e.Topic, "partition", e.Partition, "offset", e.Offset,
		"decision", d.String(), "err", e.Err)
}

// Reset implements task.Observer.
func (o taskObserver) Reset(id task.ID, topic string, from, to record.Offset) {
	o.h.c.Logger.Warn("input offset out of range", "task", id.String(), "topic", topic, "offset", from, "resumes", to)
}

// Retried implements task.Observer.
func (o taskObserver) Retried(id task.ID, what string, err error) {
	o.logRetried(what, err)
	if fault.CodeOf(err) == fault.DiskFull { // it is retried at every commit interval, and the log may be on that disk
		now := o.h.c.Now()
		if o.passed.noRoom.records++; !o.passed.noRoom.ready(now) {
			return
		}
		o.passed.noRoom.given(now)
	}
	o.h.c.Logger.Warn("task tries again", "task", id.String(), "what", what, "err", err)
}

// Restored implements task.Observer.
func (o taskObserver) Restored(id task.ID, r task.Restored) {
	o.tell(r)
	log := o.h.c.Logger
	switch r.Next {
	case r.End:
		log.Info("store restored", "task", id.String(), "store", r.Store, "offset", r.End, "records", r.Records)
	case r.From:
		log.Info("store is restored", "task", id.String(), "store", r.Store, "offset", r.From, "to", r.End)
	}
}

// Running implements task.Observer.
func (o taskObserver) Running(task.ID) { o.tell(nowRunning{}) }

// Paused implements task.Observer.
func (o taskObserver) Paused(_ task.ID, paused bool) { o.tell(nowPaused(paused)) }

// Wiped implements task.Observer.
func (o taskObserver) Wiped(id task.ID, why error) {
	o.h.c.Logger.Warn("state given up: it is restored from the changelogs", "task", id.String(), "err", why)
}

// standbyObserver logs the events of a standby.
type standbyObserver struct {
	task.Nobody
	log *slog.Logger
}

// Retried implements task.Observer.
func (o standbyObserver) Retried(id task.ID, what string, err error) {
	o.log.Warn("standby tries again", "task", id.String(), "what", what, "err", err)
}

// Wiped implements task.Observer.
func (o standbyObserver) Wiped(id task.ID, why error) {
	o.log.Warn("state of a standby given up: it is restored from the changelogs", "task", id.String(), "err", why)
}
