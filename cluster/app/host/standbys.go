package host

import (
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// standbyBackoff is the wait before a standby restarts after an error.
const standbyBackoff = 2 * time.Second

// standbyState is the state of a standby on this host. A task has at most one standby here, and none while the task itself runs
// here, because they share a database.
type standbyState struct {
	alive    bool
	halted   bool
	caughtUp bool
	again    time.Time  // earliest restart
	warm     *task.Warm // the in-memory state that it has left for the task
}

// standbyEvent is a report of a standby: caughtUp, *task.Warm or standbyEnded.
type standbyEvent struct {
	task string
	what any
}

type (
	caughtUp     struct{}
	standbyEnded struct{ err error }
)

func (a *application) logged(name string) bool { return a.subs[a.view.id(name).Sub].Logged() }

func (a *application) standsBy(name string) bool {
	return a.phase == following && a.lease.Registered() && a.inputs[name] > 0 && a.table.Follows(a.view.self, name) && a.logged(name)
}

// followStandbys stops and starts standbys until they match the table.
func (a *application) followStandbys() {
	if !a.view.shared {
		return
	}
	var ready []string
	for _, name := range slices.Sorted(maps.Keys(a.standbys)) {
		switch s := a.standbys[name]; {
		case a.standsBy(name):
			if s.caughtUp {
				ready = append(ready, name)
			}
		case !s.alive:
			delete(a.standbys, name)
		case !s.halted:
			a.standbys[name] = standbyState{alive: true, halted: true}
			a.out.standDown = append(a.out.standDown, name)
		}
	}
	a.view.caughtUp.Store(&ready)
	for _, name := range slices.Sorted(maps.Keys(a.table.Tasks)) {
		if s := a.standbys[name]; !s.alive && a.tasks[name] == nil && a.standsBy(name) && a.due(s.again) {
			a.standbys[name] = standbyState{alive: true}
			a.hasRows(name)
			a.out.standBy = append(a.out.standBy, name)
		}
	}
}

func (a *application) takeStandbyEvent(m standbyEvent) {
	s := a.standbys[m.task]
	switch what := m.what.(type) {
	case caughtUp:
		s.caughtUp = !s.halted
	case *task.Warm:
		s.warm = what
	case standbyEnded:
		s = (standbyState{warm: s.warm})
		if what.err != nil {
			s.again = a.now.Add(standbyBackoff)
			a.log.Warn("standby begins again", "task", a.fullName(m.task), "err", what.err)
		}
	}
	a.standbys[m.task] = s
}

// hasRows records that a task has, or is getting, on-disk state here.
func (a *application) hasRows(name string) {
	subs, n := a.view.graph.Subs, a.view.id(name).Sub
	if n < len(subs) && slices.ContainsFunc(subs[n].Stores, func(s *plan.Store) bool { return !s.InMemory }) {
		a.rows[name] = true
	}
}

// rowsHere reports this host's local state for tasks that run elsewhere.
func (a *application) rowsHere() map[string]placement.Rows {
	rows := map[string]placement.Rows{}
	for name := range a.rows {
		if a.tasks[name] == nil {
			rows[name] = placement.OldRows
		}
	}
	for name, s := range a.standbys {
		if s.caughtUp {
			rows[name] = placement.CurrentRows
		}
	}
	return rows
}
