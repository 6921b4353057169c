package host

import (
	"cmp"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/topology/task"
)

// sweepsPerDelay is how often rows are looked at within Config.CleanupDelay.
const sweepsPerDelay = 10

type (
	// sweep asks for a look at the rows on the disk. It has, by task, since when each is known to be of no use here.
	sweep map[string]time.Time
	// swept is the end of one, with what the next needs.
	swept sweep
	// wiped tells an application that the rows of a task are gone.
	wiped struct{ task string }
)

// sweep deletes the rows of tasks that have lived elsewhere for long enough. Those of an application that runs nowhere stay:
// it may come back here. It blocks on the disk.
func (h *Host) sweep(before sweep) swept {
	states, err := h.c.States.List()
	if err != nil {
		h.c.Logger.Warn("rows of tasks not looked at", "err", err)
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

// rowsOf names the tasks of an application that have rows here, and the databases of its global tables. It blocks on the disk.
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

// WipeRows deletes the rows that an application has on this member, and names their tasks and global tables.
// Without execute it only names them. It blocks on the disk. Error: fault.StorageError, also for rows that are in use.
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
