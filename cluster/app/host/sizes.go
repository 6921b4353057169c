package host

import (
	"time"

	"github.com/millstream-io/millstream/topology/task"
)

const (
	// diskEvery is how long sizes on the disk count: to find them, every file is looked at.
	diskEvery = 5 * time.Second
	// sizesEvery is how often, at most, those who do not wait have the sizes found anew.
	sizesEvery = 250 * time.Millisecond
)

// sizes is what the state databases took at one time, by application. It is immutable.
type sizes struct {
	at, diskAt   time.Time
	apps, tasks  int // that ran, and that had rows, at diskAt
	memory, disk map[string]int64
}

// lastSizes returns those that were found last, and has them found anew for who asks next. It does not block.
func (h *Host) lastSizes() *sizes {
	s := h.sizes.Load()
	if len(h.appSet.Load().running) > 0 && time.Since(s.at) >= sizesEvery {
		_ = h.sizing.Submit(func() { h.findSizes() }) // another is about to, or the host is closed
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
	databases, _ := h.c.States.List() // the tasks tell of a disk that fails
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
