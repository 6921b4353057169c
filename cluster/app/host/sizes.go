package host

import (
	"time"

	"github.com/millstream-io/millstream/topology/task"
)

const (
	// diskEvery is how long disk sizes are cached. Finding them examines every file.
	diskEvery = 5 * time.Second
	// sizesEvery is the minimum interval between background refreshes.
	sizesEvery = 250 * time.Millisecond
)

// sizes holds the sizes of the state databases at one time, by application. It is immutable.
type sizes struct {
	at, diskAt   time.Time
	apps, tasks  int // running applications and tasks with state, at diskAt
	memory, disk map[string]int64
}

// lastSizes returns the last known sizes, and refreshes them in the background. It does not block.
func (h *Host) lastSizes() *sizes {
	s := h.sizes.Load()
	if len(h.appSet.Load().running) > 0 && time.Since(s.at) >= sizesEvery {
		_ = h.sizing.Submit(func() { h.findSizes() }) // a refresh is already queued, or the host is closed
	}
	return s
}

// findSizes may wait for the disk, and for a database that is being opened or closed.
func (h *Host) findSizes() *sizes {
	s, here := *h.sizes.Load(), h.appSet.Load()
	if len(here.running) == 0 {
		return &s
	}
	s.at = time.Now()
	if h.c.StateMemory != nil {
		s.memory = h.c.StateMemory()
	}
	if apps, tasks := len(here.running), here.tasksWithRows(); apps != s.apps || tasks != s.tasks || s.at.Sub(s.diskAt) >= diskEvery {
		s.diskAt, s.apps, s.tasks, s.disk = s.at, apps, tasks, h.onDisk()
	}
	h.sizes.Store(&s)
	return &s
}

func (h *Host) onDisk() map[string]int64 {
	bytes := map[string]int64{}
	databases, _ := h.c.States.List() // the tasks report a failing disk
	for _, d := range databases {
		if of, _, global := task.ParseGlobalName(d.Task); global {
			bytes[of] += d.Bytes
		} else if id, err := task.ParseID(d.Task); err == nil {
			bytes[id.App] += d.Bytes
		}
	}
	return bytes
}

func (r *appSet) tasksWithRows() (n int) {
	for _, v := range r.running {
		for _, t := range *v.tasks.Load() {
			if t.Load().rows() != nil {
				n++
			}
		}
	}
	return n
}
