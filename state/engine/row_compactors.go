package engine

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/state/interrupt"
)

// Badger's compactors each poll for work 20 times a second, which would be most of the CPU time of an idle node. They find no
// work until an index has several tables, which most indexes never have. So an index runs without compactors until there is work,
// and again once that is done and writes have stopped. Badger takes this option only when it is opened, so each change closes and
// reopens it, while readers and the writer wait.

const (
	compactorsLook   = memTableBytes / 8 // bytes of rows between two checks for work
	compactorsLinger = 10 * time.Second  // they stay until no row has come for so long
)

// compactors is the state of an index's Badger compactors.
type compactors struct {
	running bool         // under rowStore.mu
	linger  *time.Timer  // under rowStore.mu; nil before they ran
	put     atomic.Int64 // bytes of rows since the last check
	may     func() bool  // whether the disk allows to close and open Badger now; nil: always
}

func (c *compactors) mayChange() bool { return c.may == nil || c.may() }

// lacksCompactors reports whether there is work for compactors, and they may be started. It checks only now and then.
func (s *rowStore) lacksCompactors() bool {
	c := &s.compactors
	if c.put.Load() < compactorsLook || s.enter() != nil {
		return false
	}
	defer s.leave()
	if c.running {
		return false
	}
	if s.needsCompaction() && c.mayChange() {
		return true
	}
	c.put.Store(0)
	return false
}

// startCompactors is called by the writer. If the index is in use, it leaves the start to the next call. An error is final.
func (s *rowStore) startCompactors() error {
	if !s.mu.TryLock() {
		return nil
	}
	defer s.mu.Unlock()
	s.compactors.linger = time.AfterFunc(compactorsLinger, s.stopCompactors)
	return s.reopen(true)
}

// stopCompactors stops the compactors if no row has come since it ran last and they are done. Else it runs again.
func (s *rowStore) stopCompactors() {
	c := &s.compactors
	if !s.mu.TryLock() {
		s.mu.RLock()
		defer s.mu.RUnlock()
		if s.closed == nil {
			c.linger.Reset(compactorsLinger)
		}
		return
	}
	defer s.mu.Unlock()
	switch {
	case s.closed != nil:
	case c.put.Swap(0) > 0 || s.needsCompaction() || !c.mayChange():
		c.linger.Reset(compactorsLinger)
	default:
		if err := s.reopen(false); err != nil {
			s.options.Logger.Errorf("%v", err) // logged like errors of Badger's own goroutines
		}
	}
}

// needsCompaction reports whether compactors would merge the tables that came from memory: a reader has to look into
// each of these, and into one of each other level.
func (s *rowStore) needsCompaction() bool {
	return s.db.Levels()[0].NumTables >= s.options.NumLevelZeroTables
}

// reopen closes Badger and opens it with or without compactors. The caller has locked mu.
func (s *rowStore) reopen(compact bool) error {
	err := s.db.Close()
	if err == nil || interrupt.Is(err) { // all rows are in tables by then
		err = s.open(compact)
	}
	if err == nil {
		s.log.next = ""
		_ = s.log.take(s.options.Dir, s.log.last) // for the pending rows; the next group gets any error
	}
	if err != nil {
		s.closed = fmt.Errorf("open rows %s again: %w", s.options.Dir, err)
	}
	return s.closed
}
