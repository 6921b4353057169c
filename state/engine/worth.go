package engine

import (
	"sync"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// A bucket holds many logs, and compaction of one of them copies what is alive of all. So it is weighed what all that
// ask have to gain in the buckets that they lie in, and all whom that pays get their turn together.
const (
	worthPart   = 4                // a bucket is gone over when so large a part of it is dirty, 1/4
	patientPart = 8                // or when its dirt is so old, as a part of BucketAge, 3 h: then a bucket is gone over for less
	worthFixed  = 64 << 10         // bytes of dirt that are worth the work that any pass makes, once they are a minute old
	turnLasts   = time.Minute      // for all to notice that it is their turn
	forgetAsker = 3 * time.Minute  // after its last question
	youngBucket = 20 * time.Second // a bucket is not closed for compaction before: others want to be in the same rewrite
	mostYoung   = 10 * time.Minute // nor before that, at most, in a class where one after the other is closed and none are merged
)

// turns knows who asked whether compaction is worth it.
type turns struct {
	mu     sync.Mutex
	askers map[record.ReplicaID]*asker
}

// asker is a log that should be compacted, and the size of the buckets that it lies in.
type asker struct {
	state.Dirt
	in    map[*handle]int64
	asked time.Time
	until time.Time // it is its turn; the zero time where it is not
}

// Worth implements state.Weigher.
func (s *Store) Worth(d state.Dirt) bool {
	v, err := s.view(d.Replica)
	if err != nil || s.byHand {
		return true // Compact says what is wrong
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
	return s.turns.ask(s.o.Now(), s.o.BucketAge/patientPart, asker{Dirt: d, in: in})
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

// ask notes what a log has to gain, and reports whether it is its turn.
func (t *turns) ask(now time.Time, patience time.Duration, a asker) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, k := range t.askers {
		if now.Sub(k.asked) > forgetAsker {
			delete(t.askers, id)
		}
	}
	if k := t.askers[a.Replica]; k != nil && now.Before(k.until) {
		return true
	}
	a.asked = now
	if t.askers == nil {
		t.askers = map[record.ReplicaID]*asker{}
	}
	t.askers[a.Replica] = &a
	if a.Overdue {
		a.until = now.Add(turnLasts)
		return true
	}
	paid := t.paid(now, patience)
	bytes, oldest := int64(0), now.UnixMilli()
	for _, k := range paid {
		bytes, oldest = bytes+k.Bytes, min(oldest, k.SinceMs)
	}
	waited := time.Duration(now.UnixMilli()-oldest) * time.Millisecond
	if paid[a.Replica] == nil || float64(bytes)*waited.Minutes() < worthFixed {
		return false
	}
	for _, k := range paid {
		k.until = now.Add(turnLasts)
	}
	return true
}

// paid returns those who lie only in buckets that are worth to be gone over for all of them.
func (t *turns) paid(now time.Time, patience time.Duration) map[record.ReplicaID]*asker {
	paid := make(map[record.ReplicaID]*asker, len(t.askers))
	for id, k := range t.askers {
		paid[id] = k
	}
	for dropped := true; dropped; {
		dropped = false
		dirt := map[*handle]int64{}
		for _, k := range paid {
			for h := range k.in {
				dirt[h] += k.Bytes
			}
		}
		for id, k := range paid {
			if now.UnixMilli()-k.SinceMs >= patience.Milliseconds() {
				continue
			}
			for h, bytes := range k.in {
				if worthPart*dirt[h] < bytes {
					delete(paid, id)
					dropped = true
					break
				}
			}
		}
	}
	return paid
}

// served forgets who has had its turn.
func (t *turns) served(id record.ReplicaID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.askers, id)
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

// oldEnough reports whether the active bucket may be closed for a compaction now. Only the class of compacted logs merges small
// buckets. Elsewhere records are erased, and who does that without a pause waits ever longer, so that there are few of them.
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
