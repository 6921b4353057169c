package host

import (
	"errors"
	"fmt"

	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/placement/lease"
)

// heartbeat sends the controller this host's state when a heartbeat is due.
func (a *application) heartbeat() {
	if a.subs == nil || a.drained() && a.withdrawn() {
		return
	}
	a.out.heartbeat = a.lease.Heartbeat(a.now, func() placement.Offer {
		return placement.Offer{
			App: a.view.graph.App, Member: a.view.self, Host: a.host, Subs: a.subs, Lives: a.attemptReports(), Rows: a.rowsHere(),
			Paused: a.paused, Preparing: a.inputs == nil, Gone: a.drained(),
		}
	})
	a.wakeAt(a.lease.Wake(a.now))
}

// attemptReports lists the tasks on this host whose state differs from the table.
func (a *application) attemptReports() map[string]placement.Life {
	reports := map[string]placement.Life{}
	for name := range a.table.Tasks {
		if at, here := a.placed(name); here {
			if l := a.attemptOf(name, at); l.Released || l.Again || l.Crashes != at.Crashes {
				reports[name] = l
			}
		}
	}
	return reports
}

// attemptOf reports whether a placement has ended, and whether its task needs a new attempt: because it has none and may restart,
// or because it has more input partitions now.
func (a *application) attemptOf(name string, at placement.Task) placement.Life {
	l, t := placement.Life{Epoch: at.Epoch, Crashes: at.Crashes}, a.tasks[name]
	switch {
	case t == nil || t.epoch != at.Epoch:
		l.Released, l.Again = at.Release || a.phase == leaving, at.Epoch <= a.usedUp
	case t.stopped != nil:
		l.Released, l.Crashes = true, t.crashes.Crashes()
	default:
		l.Released, l.Crashes = !t.alive, t.crashes.Recent(supervise.Task(), a.now)
		l.Again = t.alive && a.inputs[name] > t.inputCount || !t.alive && a.due(t.retryAt)
	}
	l.Again = l.Again && a.phase == following && a.failed == nil && a.inputs[name] > 0
	return l
}

func (a *application) takeResponse(r lease.Response) {
	switch result := a.lease.Handle(a.now, r); {
	case result.Admitted && a.view.shared:
		a.look()
	case result.Fatal:
		a.leave(fmt.Errorf("place the tasks of %s: %w", a.view.graph.App, r.Err))
	case result.Warn:
		a.log.Warn("tasks not placed yet", "app", a.view.graph.App, "err", r.Err)
	}
}

// publishLease shows the lease's expiry to queries, which run on other goroutines.
func (a *application) publishLease() {
	if expiry := a.lease.Expiry(); !expiry.Equal(*a.view.lease.Load()) {
		a.view.lease.Store(&expiry)
	}
}

// withdrawn reports whether Run, whose tasks have ended, need not wait for the controller any longer.
func (a *application) withdrawn() bool { return a.lease.Leave(a.now, errors.Is(a.end, ErrClosed)) }
