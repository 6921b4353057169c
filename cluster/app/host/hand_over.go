package host

import (
	"sync/atomic"

	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/task"
)

// handOver is the rows of a standby on their way to a life of its task. The database is open: whoever takes it first, by Open or
// by drop, closes it.
type handOver struct {
	state.States
	warm *task.Warm
	disk atomic.Pointer[state.StateDB]
}

func newHandOver(states state.States, warm *task.Warm, disk state.StateDB) *handOver {
	h := &handOver{States: states, warm: warm}
	if disk != nil {
		h.disk.Store(&disk)
	}
	return h
}

// into returns cfg with these rows to begin with. h may be nil.
func (h *handOver) into(cfg task.Config) task.Config {
	if h == nil {
		return cfg
	}
	cfg.States = h
	return h.warm.Into(cfg)
}

// Open implements state.States for the one task.
func (h *handOver) Open(name string) (state.StateDB, error) {
	if db := h.disk.Swap(nil); db != nil {
		return *db, nil
	}
	return h.States.Open(name)
}

// drop closes what nobody has taken. It blocks on the disk.
func (h *handOver) drop() {
	if db := h.disk.Swap(nil); db != nil {
		_ = (*db).Close() // whoever opens it next finds what is wrong, and the changelogs have it all
	}
}
