package cluster

import (
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"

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
	db   *cache
}

func (c *streamCaches) slot(name string) *cacheSlot {
	s, _ := c.slots.LoadOrStore(name, new(cacheSlot))
	return s.(*cacheSlot)
}

// open opens the database of a replica for a life. It is taken away from the one before, whose last job may still run, or which
// has crashed. One that is damaged begins empty, and so does any with wipe.
func (c *streamCaches) open(name string, life uint64, wipe bool) (state.StateDB, error) {
	s := c.slot(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if life < s.life {
		return nil, fault.New(fault.FencedLeaderEpoch, "the cache of replica %s belongs to a newer life of its stream", name)
	}
	s.life = life
	var db state.StateDB
	var err error = fault.CorruptRecord
	if sound := s.release(); sound && !wipe {
		db, err = c.states.Open(cachePrefix + name)
	}
	if fault.CodeOf(err) == fault.CorruptRecord {
		c.log.Warn("cache of a stream is damaged: it is made again from the log", "identity", name)
		if err = c.states.Wipe(cachePrefix + name); err == nil {
			db, err = c.states.Open(cachePrefix + name)
		}
	}
	if err != nil {
		return nil, fmt.Errorf("open the cache of replica %s: %w", name, err)
	}
	s.db = &cache{StateDB: db}
	return s.db, nil
}

// release closes what is open, and reports false where damage was met in it.
func (s *cacheSlot) release() (sound bool) {
	db := s.db
	if s.db = nil; db == nil {
		return true
	}
	_ = db.Close() // who opens it next meets what is wrong
	return !db.damaged.Load()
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

// cache is a state database that remembers damage.
type cache struct {
	state.StateDB
	damaged atomic.Bool
}

func (c *cache) noted(err error) error {
	if err != nil && fault.CodeOf(err) == fault.CorruptRecord {
		c.damaged.Store(true)
	}
	return err
}

// Get implements state.StateDB.
func (c *cache) Get(dst, key []byte) ([]byte, bool, error) {
	value, ok, err := c.StateDB.Get(dst, key)
	return value, ok, c.noted(err)
}

// Range implements state.StateDB.
func (c *cache) Range(lo, hi []byte, reverse bool, fn func(key, value []byte) bool) error {
	return c.noted(c.StateDB.Range(lo, hi, reverse, fn))
}

// Apply implements state.StateDB.
func (c *cache) Apply(rows []state.StateRow, mark []byte) error {
	return c.noted(c.StateDB.Apply(rows, mark))
}
