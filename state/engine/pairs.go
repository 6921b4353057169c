package engine

// A task writes its changelog and its offsets at the same moment, and so does a coordinator with their markers. But they take different
// ways, so the first would begin a sync alone, and the second would wait for two.
//
// So the class of compacted logs notes which replicas' writes find it idle, and are followed by another within half a sync. After that
// has happened twice in a row, the replica's next such write waits for its partner, for at most that long.

import (
	"time"

	"github.com/millstream-io/millstream/state"
)

const (
	pairsToWait = 2
	// maxPartnerWait keeps a single slow sync from delaying the next write as well.
	maxPartnerWait = 5 * time.Millisecond
)

// pairing is guarded by the lock of its class.
type pairing struct {
	streaks  [1024]uint8 // by replica; several may share one
	first    *uint8      // the streak of a write that has found the class idle, until the next one comes
	deadline time.Time   // for its partner
	syncTime time.Duration
}

// arrive takes a write that somebody waits for.
func (p *pairing) arrive(w state.Write, isAlone bool, now time.Time) {
	switch {
	case p.first == nil:
	case isAlone || !now.Before(p.deadline):
		*p.first = 0
	default:
		*p.first = min(*p.first+1, pairsToWait)
	}
	if p.first = nil; isAlone {
		p.first, p.deadline = &p.streaks[uint64(w.Replica)%uint64(len(p.streaks))], now.Add(min(p.syncTime/2, maxPartnerWait))
	}
}

func (p *pairing) expectsPartner() bool { return p.first != nil && *p.first == pairsToWait }

// awaitPartnerLocked returns when the queue is worth a sync.
func (c *class) awaitPartnerLocked() {
	if !c.pairs.expectsPartner() {
		return
	}
	isOver := false
	timer := time.AfterFunc(min(c.pairs.deadline.Sub(c.s.o.Now()), maxPartnerWait), func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		isOver = true
		c.cond.Signal()
	})
	defer timer.Stop()
	for c.urgent == 1 && c.flight == nil && !isOver && !c.stopped {
		c.cond.Wait()
	}
}

func (c *class) noteSync(took time.Duration) {
	if c.id == state.ClassCompact {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.pairs.syncTime += (took - c.pairs.syncTime) / 4
	}
}
