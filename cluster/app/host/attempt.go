package host

import (
	"context"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/standby"
	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/cluster/app/diagnosis"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/task"
)

// attempt is one run of a task under one epoch. Only its Steps change the values behind the pointers.
type attempt struct {
	Placed
	paused   bool           // at its start
	warm     *task.Warm     // handed over by the preceding standby
	handover *task.Handover // left by the preceding attempt; mostly nil
	ctx      context.Context
	end      context.CancelFunc

	rows     atomic.Pointer[task.View]   // the committed state; nil until it runs
	reported atomic.Pointer[clockReport] // nil until a record has come
	drops    atomic.Pointer[task.Drops]  // nil until it has read its offsets

	blockedActors, waitingMessages atomic.Int64

	memoryBytes atomic.Int64
	load        diagnosis.Meter
	errors      *diagnosis.ErrorLog // of its task
}

func newAttempt(v *view, p Placed, paused bool) *attempt {
	a := &attempt{Placed: p, paused: paused, errors: new(diagnosis.ErrorLog)}
	a.ctx, a.end = context.WithCancel(v.ctx)
	return a
}

// Open returns the dependencies of a task attempt, for the kind of task actors. An attempt that has been superseded, or whose
// application has ended, gets a context that is already cancelled.
func (h *Host) Open(id actors.Identity) taskactor.Ports {
	tid, err := task.ParseID(id.Name)
	must(err == nil, "task actor named %q", id.Name)
	v := h.find(tid.App)
	if v == nil { // the stop is on its way
		return taskactor.Ports{Config: task.Config{ID: tid}}
	}
	part := taskPart(tid)
	a := supersededAttempt(v)
	if t := v.task(part); t != nil && t.attempt != nil && t.epoch == id.Epoch {
		a = t.attempt
	}
	o := taskObserver{h: h, view: v, task: part, epoch: id.Epoch, attempt: a, passed: newPassedNow()}
	var leave func(string, state.StateDB)
	if v.shared {
		leave = h.shelf.Put
	}
	common := task.Common{Globals: v.globals, Run: v.run.Load(), Memory: h.c.memoryOf(tid.App), Drops: o, Actors: o, Handover: a.handover}
	common.WarnsOfGrowth = !strings.HasPrefix(tid.App, "sql-")
	common.ChangelogsExpire = h.changelogsExpire(v)
	if v.job {
		common.Offsets = o
	}
	w := &watcher{view: v, attempt: a}
	p := taskactor.Ports{
		Ports: h.c.tasks(h.Ports(a.ctx, a.Placed)), Stopwatch: w, Ahead: h.c.Ahead,
		Abandoned: func(calls int) {
			h.c.Logger.Error("calls outlive their task: they do not return when their context ends", "task", id.Name, "calls", calls)
		},
		Config: a.warm.Into(common.Into(task.Config{
			ID: tid, Graph: v.graph, Epoch: record.Epoch(id.Epoch), Context: a.ctx, States: h.c.States,
			CommitInterval: h.c.CommitInterval, FrameRoom: state.FrameRoom, MaxTransactionTimeout: h.c.MaxTransactionTimeout,
			Observer: h.c.Observer.task(tid, o), Paused: a.paused, Publish: a.rows.Store, Shared: v.shared, LeaveRows: leave,
		})),
	}
	task.Watch(&p.Config, w)
	return p
}

// OpenStandby returns the dependencies of a standby, for the kind of standby actors.
func (h *Host) OpenStandby(id actors.Identity) standby.Ports {
	tid, err := task.ParseID(id.Name)
	must(err == nil, "standby actor named %q", id.Name)
	v, part := h.find(tid.App), taskPart(tid)
	must(v != nil, "standby %s has outlived its application", id.Name)
	return standby.Ports{
		Ports: h.c.tasks(h.Ports(v.ctx, Placed{App: tid.App, Task: part})),
		Config: task.Common{Memory: h.c.memoryOf(tid.App), ChangelogsExpire: h.changelogsExpire(v)}.Into(task.Config{
			ID: tid, Graph: v.graph, States: h.c.States, Observer: standbyObserver{log: h.c.Logger}, LeaveRows: h.shelf.Put,
		}),
		CaughtUp: func() { h.tell(v, standbyEvent{part, caughtUp{}}) },
		Leaves:   func(w *task.Warm) { h.tell(v, standbyEvent{part, w}) },
	}
}

func supersededAttempt(v *view) *attempt {
	a := newAttempt(v, Placed{App: v.graph.App}, false)
	a.end()
	return a
}

// Stopped takes the end of a task or standby actor. The actor system's OnStopped must call it.
func (h *Host) Stopped(id actors.Identity, err error) {
	tid, parseErr := task.ParseID(id.Name)
	must(parseErr == nil, "task actor named %q", id.Name)
	switch v := h.find(tid.App); {
	case v == nil:
	case id.Kind == standby.KindName:
		h.tell(v, standbyEvent{taskPart(tid), standbyEnded{err}})
	default:
		h.tell(v, ended{taskPart(tid), id.Epoch, err})
	}
}

// taskPart is the name of a task within its application: "<sub>_<partition>".
func taskPart(id task.ID) string { return placement.TaskName(id.Sub, id.Partition) }
