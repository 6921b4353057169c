package host

import (
	"cmp"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/topology/task"
)

// sweepsPerDelay is how often the local state is checked within Config.CleanupDelay.
const sweepsPerDelay = 10

type (
	// sweep requests a check of the state on disk. It holds, by task, the time since which the state is known to be unused.
	sweep map[string]time.Time
	// swept is the result of a sweep, and the input of the next.
	swept sweep
	// wiped notifies an application that a task's local state has been deleted.
	wiped struct{ task string }
)

// sweep deletes the state of tasks that have run elsewhere for long enough. The state of an application that runs nowhere stays,
// because the application may come back. It blocks on the disk.
func (h *Host) sweep(before sweep) swept {
	states, err := h.c.States.List()
	if err != nil {
		h.c.Logger.Warn("local state of tasks not checked", "err", err)
		return swept(before)
	}
	now, left := h.c.Now(), swept{}
	for _, s := range states {
		id, err := task.ParseID(s.Task)
		if err != nil || s.Open {
			continue
		}
		a, name := h.c.Port.App(id.App), taskPart(id)
		if len(a.Hosts) == 0 || a.Tasks[name].Member == h.c.Self || a.Follows(h.c.Self, name) {
			continue
		}
		left[s.Task] = cmp.Or(before[s.Task], now)
		if now.Sub(left[s.Task]) < h.c.CleanupDelay {
			continue
		}
		if err := h.c.States.Wipe(s.Task); err != nil {
			h.c.Logger.Warn("rows of a task that lives elsewhere not deleted", "task", s.Task, "err", err)
			continue
		}
		h.c.Logger.Info("rows deleted: their task lives elsewhere", "task", s.Task, "bytes", s.Bytes)
		if v := h.find(id.App); v != nil {
			h.tell(v, wiped{name})
		}
	}
	return left
}

// rowsOf lists the tasks of an application that have local state, and the databases of its global tables. It blocks on the disk.
func (h *Host) rowsOf(name string) (tasks, globals []string, err error) {
	states, err := h.c.States.List()
	for _, s := range states {
		if id, err := task.ParseID(s.Task); err == nil && id.App == name {
			tasks = append(tasks, taskPart(id))
		} else if of, _, ok := task.ParseGlobalName(s.Task); ok && of == name {
			globals = append(globals, s.Task)
		}
	}
	return tasks, globals, err
}

// WipeRows deletes an application's local state on this node, and returns the names of the affected tasks and global tables.
// Without execute it only returns the names. It blocks on the disk. Error: fault.StorageError, also for state that is in use.
func (h *Host) WipeRows(_ caller.Who, name string, execute bool) ([]string, error) {
	tasks, globals, err := h.rowsOf(name)
	all := make([]string, 0, len(tasks)+len(globals))
	for _, t := range tasks {
		all = append(all, name+"/"+t)
	}
	all = append(all, globals...)
	for _, rows := range all {
		if execute && err == nil {
			err = h.c.States.Wipe(rows)
		}
	}
	return all, err
}
