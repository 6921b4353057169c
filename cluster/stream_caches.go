package cluster

import (
	"log/slog"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// cachePrefix stands before the name of a replica in that of its stream's state database. No task has such a name, so the host of
// applications leaves these alone.
const cachePrefix = "stream:"

// streamsApp is the application that those databases count for in metrics.
const streamsApp = "(streams)"

// streamCaches are the state databases in which streams keep their indexes. All methods block on the disk.
type streamCaches struct {
	states state.States
	log    *slog.Logger
	slots  sync.Map // of *cacheSlot, by the name of the replica
}

// cacheSlot lets the lives of one stream take turns.
type cacheSlot struct {
	mu   sync.Mutex
	life uint64 // the newest that has opened it
	db   state.StateDB
}

func (c *streamCaches) slot(name string) *cacheSlot {
	s, _ := c.slots.LoadOrStore(name, new(cacheSlot))
	return s.(*cacheSlot)
}

// open opens the database of a replica for a life, with wipe an empty one. It is taken away from the life before, whose last job
// may still run, or which has crashed.
func (c *streamCaches) open(name string, life uint64, wipe bool) (state.StateDB, error) {
	s := c.slot(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if life < s.life {
		return nil, fault.New(fault.FencedLeaderEpoch, "the cache of replica %s belongs to a newer life of its stream", name)
	}
	s.life = life
	s.release()
	var err error
	if wipe {
		err = c.states.Wipe(cachePrefix + name)
	}
	if err == nil {
		s.db, err = c.states.Open(cachePrefix + name)
	}
	if err != nil && fault.CodeOf(err) != fault.Closing { // the index goes on without, and says nothing
		c.log.Warn("cache of a stream not opened", "identity", name, "err", err)
	}
	return s.db, err
}

func (s *cacheSlot) release() {
	if s.db != nil {
		_ = s.db.Close() // who opens it next meets what is wrong
		s.db = nil
	}
}

// drop deletes the databases of replicas that are gone.
func (c *streamCaches) drop(gone func(name string) bool) {
	all, err := c.states.List()
	for _, db := range all {
		if name, ok := strings.CutPrefix(db.Task, cachePrefix); ok && gone(name) {
			s := c.slot(name)
			s.mu.Lock()
			s.release()
			err = firstError(err, c.states.Wipe(db.Task))
			c.slots.Delete(name)
			s.mu.Unlock()
		}
	}
	if err != nil && fault.CodeOf(err) != fault.Closing {
		c.log.Warn("caches of streams that are gone not deleted", "err", err)
	}
}
