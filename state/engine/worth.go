package engine

import (
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// A bucket holds many logs, and compacting one of them copies the live data of all. So the store weighs the combined gain of all
// candidate logs in their buckets, and all logs for which that pays off get their turn together.
const (
	worthPart       = 4                // a bucket is rewritten when this fraction of it is dirty, 1/4
	patientPart     = 8                // or, however little is dirty, when that is as old as this fraction of BucketAge, 3 h
	worthFixed      = 64 << 10         // dirty bytes that justify the fixed cost of a pass, once they are a minute old
	turnLasts       = time.Minute      // time for all candidates to notice their turn
	forgetCandidate = 3 * time.Minute  // after its last call of Worth
	youngBucket     = 20 * time.Second // minimum age of a bucket sealed for compaction, so that other logs can join the rewrite
	mostYoung       = 10 * time.Minute // upper limit of that age in a class that keeps sealing buckets and merges none
)

// turns tracks the logs that are candidates for compaction.
type turns struct {
	mu         sync.Mutex
	candidates map[record.ReplicaID]*candidate
}

// candidate is a log that should be compacted, and the sizes of its buckets.
type candidate struct {
	state.Dirt
	in    map[*handle]int64
	asked time.Time
	until time.Time // end of its turn; zero if it is not its turn
}

// Worth implements state.Weigher.
func (s *Store) Worth(d state.Dirt) bool {
	v, err := s.view(d.Replica)
	if err != nil || s.byHand {
		return true // Compact reports the error
	}
	at, err := s.holding(v)
	if err != nil {
		return true
	}
	in := make(map[*handle]int64, len(at))
	for _, p := range at {
		if n, err := s.sizeOf(p.h); err == nil { // one that is gone costs nothing
			in[p.h] = n
		}
	}
	return s.turns.ask(s.o.Now(), s.o.BucketAge/patientPart, candidate{Dirt: d, in: in})
}

// sizeOf returns the bytes of a bucket. The files of one that is written to are larger than what is in them.
func (s *Store) sizeOf(h *handle) (int64, error) {
	for _, c := range s.classes {
		if hs := c.handles(); len(hs) > 0 && hs[len(hs)-1] == h {
			return c.filled.Load(), nil
		}
	}
	return h.vol.size(h.id)
}

// ask records what a log would gain, and reports whether it is its turn.
func (t *turns) ask(now time.Time, patience time.Duration, a candidate) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, k := range t.candidates {
		if now.Sub(k.asked) > forgetCandidate {
			delete(t.candidates, id)
		}
	}
	if k := t.candidates[a.Replica]; k != nil && now.Before(k.until) {
		return true
	}
	a.asked = now
	if t.candidates == nil {
		t.candidates = map[record.ReplicaID]*candidate{}
	}
	t.candidates[a.Replica] = &a
	if a.Overdue {
		a.until = now.Add(turnLasts)
		return true
	}
	worthwhile := t.worthwhile(now, patience)
	bytes, oldest := int64(0), now.UnixMilli()
	for _, k := range worthwhile {
		bytes, oldest = bytes+k.Bytes, min(oldest, k.SinceMs)
	}
	waited := time.Duration(now.UnixMilli()-oldest) * time.Millisecond
	if worthwhile[a.Replica] == nil || float64(bytes)*waited.Minutes() < worthFixed {
		return false
	}
	for _, k := range worthwhile {
		k.until = now.Add(turnLasts)
	}
	return true
}

// worthwhile returns the candidates whose buckets are all worth rewriting for those candidates together.
func (t *turns) worthwhile(now time.Time, patience time.Duration) map[record.ReplicaID]*candidate {
	worthwhile := make(map[record.ReplicaID]*candidate, len(t.candidates))
	for id, k := range t.candidates {
		worthwhile[id] = k
	}
	for dropped := true; dropped; {
		dropped = false
		dirt := map[*handle]int64{}
		for _, k := range worthwhile {
			for h := range k.in {
				dirt[h] += k.Bytes
			}
		}
		for id, k := range worthwhile {
			if now.UnixMilli()-k.SinceMs >= patience.Milliseconds() {
				continue
			}
			for h, bytes := range k.in {
				if worthPart*dirt[h] < bytes {
					delete(worthwhile, id)
					dropped = true
					break
				}
			}
		}
	}
	return worthwhile
}

// served forgets a candidate that has had its turn.
func (t *turns) served(id record.ReplicaID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.candidates, id)
}

// sealFor closes the active buckets in which compactions want to change something, unless they are too young.
func (s *Store) sealFor(ks []*compaction) error {
	for _, c := range s.classes {
		hs := c.handles()
		if len(hs) == 0 {
			continue
		}
		active := hs[len(hs)-1]
		wanted := false
		for _, k := range ks {
			sp, err := active.span(k.Replica)
			wanted = wanted || k.Seal && err == nil && sp.lo != 0 && sp.lo <= k.Through
		}
		if !wanted {
			continue
		}
		if _, err := c.rollNow(active, func() bool { return s.byHand || c.oldEnough() }); err != nil {
			return err
		}
	}
	return nil
}

// oldEnough reports whether the active bucket may be sealed for a compaction now. Only the class of compacted logs merges small
// buckets. In other classes the rewrites are erasures, and continuous erasures wait longer each time, so that there are few small
// buckets.
func (c *class) oldEnough() bool {
	age, least := c.age(), max(c.young, youngBucket)
	if age < least {
		return false
	}
	c.young = 0
	if c.id != state.ClassCompact && age < 2*least {
		c.young = min(2*least, mostYoung)
	}
	return true
}
