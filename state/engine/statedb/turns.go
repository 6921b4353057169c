package statedb

// Databases take turns to build tables, because a compaction needs tens of MiB however small the memtable is.
//
// Badger cannot be told when to compact, but it only has cause to after it has flushed a memtable. So the write that fills a
// memtable waits for one of Options.MaxCompacting turns, and the turn lasts until no compaction is due.
// The limit is approximate, since Badger may flush some writes earlier or later. A database that thus compacts without a turn takes
// one at its next write. Other writes never wait.
//
// Example, with one turn: A fills a memtable and takes the turn. B fills one and waits. A fills its next one and, since B waits,
// has to wait too. A's compactions finish, B gets the turn, and then A again.

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
)

const (
	// turnCheckInterval also gives a flush the time to finish, which Badger does not report.
	turnCheckInterval = 20 * time.Millisecond
	// maxTurn keeps a compaction that fails again and again, as on a full disk, from stopping the other databases.
	maxTurn = 5 * time.Second
)

// turns are shared by the databases of a node.
type turns struct {
	taken    chan struct{} // has an element for each turn; without capacity there is no limit
	waiting  atomic.Int64
	watchers sync.WaitGroup
}

// turn is one database's part. DB.writer guards it.
type turn struct {
	unflushed int64         // bytes that were written since a memtable was last filled
	ended     chan struct{} // closed when the last turn has ended; nil before the first
}

func (t *turn) lasts() bool {
	select {
	case <-t.ended:
		return false
	default:
		return t.ended != nil
	}
}

// awaitTurn returns when size bytes may be written. If it has taken a turn, the caller must call watchTurn after the write.
func (d *DB) awaitTurn(size int64) (taken bool) {
	all := &d.of.turns
	urgent := d.of.o.UrgentPrefix != "" && strings.HasPrefix(d.task, d.of.o.UrgentPrefix)
	if cap(all.taken) == 0 || urgent {
		return false
	}
	if needsTurn := d.fillsMemTable(size) || !d.turn.lasts() && d.compactionDue(); !needsTurn {
		return false
	}
	if d.turn.lasts() {
		if all.waiting.Load() == 0 {
			return false
		}
		<-d.turn.ended
	}
	all.waiting.Add(1)
	all.taken <- struct{}{}
	all.waiting.Add(-1)
	return true
}

// fillsMemTable counts a write. The result is an estimate: it is true once for each memtable's worth of bytes.
func (d *DB) fillsMemTable(size int64) bool {
	d.use.mu.Lock()
	memTable := max(d.use.memory, leastMemTable)
	d.use.mu.Unlock()
	total := d.turn.unflushed + size
	d.turn.unflushed = total % memTable
	return total >= memTable
}

// watchTurn ends the database's turn once its compactions are done.
func (d *DB) watchTurn() {
	all, ended := &d.of.turns, make(chan struct{})
	d.turn.ended = ended
	all.watchers.Go(func() {
		tick := time.NewTicker(turnCheckInterval)
		defer tick.Stop()
		for range maxTurn / turnCheckInterval {
			if <-tick.C; !d.compactionDue() {
				break
			}
		}
		d.releaseBuilders()
		close(ended)
		<-all.taken
	})
}

func (d *DB) compactionDue() bool {
	d.use.mu.Lock()
	defer d.use.mu.Unlock()
	return d.badger != nil && hasFullLevel(d.badger.Levels())
}

// hasFullLevel reports whether a level is being compacted or will be. Below level 0, a score omits the tables under compaction.
func hasFullLevel(levels []badger.LevelInfo) bool {
	for _, l := range levels[1 : len(levels)-1] {
		if l.Size >= l.TargetSize {
			return true
		}
	}
	return levels[0].Score >= 1
}
