package streams

import (
	"cmp"
	"log/slog"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// CachePrefix precedes a replica's name in the name of its stream's state database. No task has such a name, so the application
// host leaves these databases alone.
const CachePrefix = "stream:"

// caches are the state databases in which streams keep their indexes. All methods block on the disk.
type caches struct {
	states state.States
	log    *slog.Logger
	slots  sync.Map // of *cacheSlot, by the name of the replica
}

// cacheSlot serializes the incarnations of one stream.
type cacheSlot struct {
	mu          sync.Mutex
	incarnation uint64 // the newest incarnation that has opened it
	db          state.StateDB
}

func (c *caches) slot(name string) *cacheSlot {
	s, _ := c.slots.LoadOrStore(name, new(cacheSlot))
	return s.(*cacheSlot)
}

// open opens a replica's database for an incarnation; with wipe, an empty one. It takes the database from the previous
// incarnation, which may have crashed or may still be running its last job.
func (c *caches) open(name string, incarnation uint64, wipe bool) (state.StateDB, error) {
	s := c.slot(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if incarnation < s.incarnation {
		return nil, fault.New(fault.FencedLeaderEpoch, "the cache of replica %s belongs to a newer incarnation of its stream", name)
	}
	s.incarnation = incarnation
	s.release()
	var err error
	if wipe {
		err = c.states.Wipe(CachePrefix + name)
	}
	if err == nil {
		s.db, err = c.states.Open(CachePrefix + name)
	}
	if err != nil && fault.CodeOf(err) != fault.Closing { // the index works without a cache and does not report it
		c.log.Warn("cache of a stream not opened", "identity", name, "err", err)
	}
	return s.db, err
}

func (s *cacheSlot) release() {
	if s.db != nil {
		_ = s.db.Close() // the next Open reports the problem
		s.db = nil
	}
}

// drop deletes the databases of replicas that are gone.
func (c *caches) drop(gone func(name string) bool) {
	all, err := c.states.List()
	for _, db := range all {
		if name, ok := strings.CutPrefix(db.Task, CachePrefix); ok && gone(name) {
			s := c.slot(name)
			s.mu.Lock()
			s.release()
			err = cmp.Or(err, c.states.Wipe(db.Task))
			c.slots.Delete(name)
			s.mu.Unlock()
		}
	}
	if err != nil && fault.CodeOf(err) != fault.Closing {
		c.log.Warn("caches of streams that are gone not deleted", "err", err)
	}
}
