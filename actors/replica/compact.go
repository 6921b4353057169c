package replica

import (
	"errors"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/compaction"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

const (
	learnChunk = 1 << 20 // bytes of one read of a pass, and of one job on the pool, which others need too

	// After each job a pass pauses for so many times as long as it took, within bounds: it has an eighth of the time,
	// and never asks more than 160 MB/s of the disk.
	learnPauses = 7
	leastPause  = 6 * time.Millisecond
	mostPause   = 100 * time.Millisecond

	// maxLearners is how many passes of a node read their logs at a time, which bounds their sum of that load, and their buffers.
	maxLearners = 4
)

// pass is one pass over the log: first it learns the newest offset of each key, then the store drops the
// rest.
type pass struct {
	partition.Compact
	by     state.Incarnation
	at     uint64 // the next entry to learn from
	back   bool   // it has turned back to the clean entries
	keys   *compaction.Builder
	memory *lease
	turn   *lease // as one of maxLearners
}

func (p *pass) abandon() {
	p.turn.back.once()
	p.memory.back.once()
}

// learned says that a pass has read some of the log, and has more to read; rested that it may.
type learned struct {
	pass  *pass
	began time.Time
}
type rested struct{ pass *pass }

// pause is how long the pass rests.
func (l learned) pause(now time.Time) time.Duration {
	return min(max(learnPauses*now.Sub(l.began), leastPause), mostPause)
}

// planned says that a pass knows what stays.
type planned struct {
	pass *pass
	plan *compaction.Plan
}

// compact begins a pass.
func (s *shell) compact(c actors.Context, k partition.Compact) {
	s.learn(c, &pass{
		Compact: k, by: s.by, at: max(k.First, k.Cleaned+1), memory: newLease(s.p.Keys), turn: newLease(s.learners.acquire),
	})
}

// beginLearning returns false if the pass waits for its turn, or has ended because others have all the memory.
func (s *shell) beginLearning(c actors.Context, p *pass) bool {
	if !p.turn.take(1) {
		spread := time.Duration(s.p.Config.ID) * time.Millisecond % mostPause // logs that became due together ask at different times
		c.After(mostPause+spread, rested{p})
		return false
	}
	s.learning = p.turn.back
	if !p.memory.grow() {
		p.abandon()
		s.post(partition.Compacted{By: p.by, Err: errNoKeyMemory()})
		return false
	}
	p.keys = p.Builder(p.memory.bytes)
	p.keys.GrowIf(p.memory.grow)
	return true
}

// learn goes on with a pass on the pool, one chunk after the other so that others come in between.
func (s *shell) learn(c actors.Context, p *pass) {
	if s.core == nil {
		p.abandon()
		return
	}
	if p.keys == nil && !s.beginLearning(c, p) {
		return
	}
	store, id := s.p.Store, s.p.Config.ID
	began := c.Now()
	c.Go(func() any {
		more, err := p.read(store, id)
		if err == nil && p.memory.isStarved {
			err = errNoKeyMemory()
		}
		switch {
		case err != nil:
			p.abandon()
			return partition.Compacted{By: p.by, Err: err}
		case more:
			return learned{p, began}
		}
		p.turn.back.once()
		return planned{p, p.keys.Plan(p.Tombstones, p.End)}
	})
}

// read reads a chunk of the log and reports whether there is more to learn.
func (p *pass) read(store state.LogStore, id record.ReplicaID) (more bool, err error) {
	if p.back {
		return p.recall(store, id)
	}
	if more, err = p.readDirty(store, id); more || err != nil || !p.keys.TurnBack() {
		return more, err
	}
	p.back, p.at = true, p.First
	return true, nil
}

// recall reads a chunk of the clean entries.
func (p *pass) recall(store state.LogStore, id record.ReplicaID) (more bool, err error) {
	if p.at > p.Cleaned {
		return false, nil
	}
	entries, err := store.Entries(id, p.at, p.Cleaned+1, learnChunk, nil)
	if errors.Is(err, fault.OffsetOutOfRange) { // the log start moves while the pass rests, and it must come to an end all the same
		if tail, _, lost := store.Load(id); lost == nil && tail.First > p.at {
			p.at = tail.First
			return true, nil
		}
	}
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		if err := p.keys.Recall(e); err != nil {
			return false, err
		}
		p.at = e.Through() + 1
	}
	return p.at <= p.Cleaned, nil
}

// readDirty reads a chunk of the entries behind the clean ones.
func (p *pass) readDirty(store state.LogStore, id record.ReplicaID) (more bool, err error) {
	if p.at > p.Through {
		return false, nil
	}
	entries, err := store.Entries(id, p.at, p.Through+1, learnChunk, nil)
	if err != nil {
		return false, err
	}
	for _, e := range entries {
		if full, err := p.keys.Add(e); full || err != nil {
			return false, err
		}
		p.at = e.Through() + 1
	}
	return p.at <= p.Through, nil
}

// rewrite lets the store drop what a plan does not keep.
func (s *shell) rewrite(p planned) {
	k := state.Compaction{Replica: s.p.Config.ID, Through: p.plan.Through(), Seal: true, Keep: p.plan.Keep}
	post, by, memory := s.post, p.pass.by, p.pass.memory
	s.p.Store.Compact(k, func(r state.CompactionResult, err error) {
		memory.back.once()
		post(partition.Compacted{
			By: by, Through: r.Through, Facts: p.plan.Facts(), Before: r.Before, After: r.After, Err: err,
		})
	})
}

// erase lets the store take single records out.
func (s *shell) erase(k partition.Rewrite) {
	work, eraser := k.Compaction(s.p.Config.ID)
	post, by := s.post, s.by
	s.p.Store.Compact(work, func(r state.CompactionResult, err error) {
		post(partition.Rewritten{By: by, Through: r.Through, Tombstone: eraser.Tombstone(), Err: err})
	})
}
