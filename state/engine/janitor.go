package engine

import (
	"fmt"
	"slices"
	"time"
)

// janitorPause is how long the janitor waits after it was asked to look, so that many trims make one walk.
const janitorPause = time.Second

// worthlessPart is the part of BucketBytes from which on an active bucket with nothing alive in it is rolled
// before its age says so; where room is short, leastWorth is enough.
const (
	worthlessPart = 16
	leastWorth    = 256 << 10
)

// short reports whether there is hardly room for the next buckets: then whatever can be given back is.
func (s *Store) short() bool { return s.Free() < 4*s.o.BucketBytes }

// look asks the janitor to see whether space can be given back. It never blocks.
func (s *Store) look() {
	select {
	case s.untidy <- struct{}{}:
	default:
	}
}

// janitor is the goroutine that gives space back. It walks after something died, and rests otherwise: an idle
// store has no timer running.
func (s *Store) janitor() {
	defer s.wg.Done()
	defer s.refuseLate()
	var again <-chan time.Time
	for {
		select {
		case <-s.quit:
			return
		case <-s.untidy:
		case <-again:
		}
		if !s.rest(janitorPause) {
			return
		}
		next, err := s.tidy()
		if err != nil && !s.stopping() {
			s.o.Logger.Warn("space not given back", "err", err)
		}
		again = nil
		if next > 0 {
			again = time.After(next)
		}
	}
}

// refuseLate ends the compactions that wait when there will be no janitor any more. Those that come later are
// refused by Compact: it looks whether the store closes, or is fenced, before it queues them.
func (s *Store) refuseLate() {
	err := s.fencedErr()
	if err == nil {
		err = errClosing()
	}
	s.refuseCompactions(err)
}

// rest waits, and reports false where the store closes meanwhile.
func (s *Store) rest(d time.Duration) bool {
	if s.byHand || d <= 0 {
		return !s.stopping()
	}
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-s.quit:
		return false
	case <-s.broken:
		return false
	case <-t.C:
		return true
	}
}

// stopping reports whether background work should end.
func (s *Store) stopping() bool {
	select {
	case <-s.quit:
		return true
	case <-s.broken:
		return true
	default:
		return false
	}
}

// Reclaim gives back what is dead now, does the compactions that wait, and returns when there is nothing more
// to give: buckets without anything alive are removed, those kept by little rewritten. A Store does the same
// by itself soon after the beginning of a log has moved, a replica has died, or somebody called Compact; a
// Memory removes and rewrites here only. It blocks on the disk. Errors: what kept it from giving everything
// back; fault.StorageError where the store is fenced.
func (s *Store) Reclaim() error {
	_, err := s.tidy()
	return err
}

// tidy removes and rewrites buckets until nothing is left to gain. It returns after which time there may be
// more without a word from outside; 0 for never.
func (s *Store) tidy() (next time.Duration, err error) {
	s.tidying.Lock()
	defer s.tidying.Unlock()
	if lost := s.Damaged(); len(lost) > 0 {
		s.refuseCompactions(lost[0].Err())
		return 0, nil // what seems dead may only be lost
	}
	for !s.stopping() {
		sv, err := s.survey()
		if err != nil {
			s.refuseCompactions(err)
			return 0, err
		}
		done, err := s.gain(sv, true)
		compacted := s.compactWaiting(s.gainMeanwhile) // what cannot be given back is no reason not to
		if err != nil {
			return 0, err
		}
		if !done && !compacted {
			return sv.next, nil
		}
	}
	return 0, s.fencedErr()
}

// gainMeanwhile gives space back between two buckets of a compaction, which may take hours. It merges none: what a compaction has
// behind it must not come in front of it again. An error is met again when the compaction is over.
func (s *Store) gainMeanwhile() {
	if s.idle() != nil {
		return
	}
	if sv, err := s.survey(); err == nil {
		_, _ = s.gain(sv, false)
	}
}

// gain takes one step of each class that has something to give back and reports whether there was one.
func (s *Store) gain(sv *survey, merges bool) (done bool, err error) {
	for _, c := range s.classes {
		// What is removed was dead: the survey still holds without it. Were it the only step, a class that always
		// has something to remove would never rewrite what is kept by little.
		removed, err := c.removeDead(sv)
		if err != nil {
			return done, fmt.Errorf("give back space of class %s: %w", c.id, err)
		}
		done = done || removed
		steps := []func(*survey) (bool, error){c.rollWorthless, c.salvageOne}
		if merges {
			steps = append(steps, c.mergeSmall)
		}
		for _, step := range steps {
			did, err := step(sv)
			if err != nil {
				return done, fmt.Errorf("give back space of class %s: %w", c.id, err)
			}
			if did {
				done = true
				break // what the survey says of the class is out of date
			}
		}
	}
	return done, nil
}

// rollWorthless rolls an active bucket that has entries and none alive, so that it can be removed: the class
// must not need a write to give space back. Where room is short it also rolls one that is due for the next write, which
// may not come.
func (c *class) rollWorthless(sv *survey) (bool, error) {
	hs := sv.buckets[c.id]
	if len(hs) == 0 {
		return false, nil
	}
	active := hs[len(hs)-1]
	p, short := sv.parts[active], c.s.short()
	if active.isSealed() || p == nil || p.kept || !p.used {
		return false, nil
	}
	worthless, worth := len(p.live) == 0, c.s.o.BucketBytes
	switch {
	case worthless && short:
		worth = min(worth/worthlessPart, leastWorth)
	case worthless:
		worth /= worthlessPart
	case !short:
		return false, nil
	}
	return c.rollNow(active, func() bool {
		bytes, left := int64(c.group.bucketBytes), c.s.o.BucketAge-c.age()
		if bytes < worth && (left > 0 || !worthless) {
			if worthless {
				sv.within(left)
			}
			return false
		}
		return true
	})
}

// rollNow closes the active bucket without waiting for a write, if the committer finds that due, and returns when it is
// sealed.
func (c *class) rollNow(active *handle, due func() bool) (bool, error) {
	rolled, err := false, error(nil)
	wait := c.onCommitter(func() {
		if c.active != active || c.s.fencedErr() != nil || !due() {
			return
		}
		if err = c.s.space.toGain(0); err != nil {
			return // it takes room to give room back; the next look tries again
		}
		if rerr := c.roll(); rerr != nil {
			err = c.s.fatal(rerr)
			return
		}
		rolled = true
	})
	if !wait() || !rolled {
		return false, err
	}
	select {
	case <-active.sealed:
		return true, nil
	case <-c.s.broken:
		return false, c.s.fencedErr()
	case <-c.s.quit:
		return false, nil
	}
}

// onCommitter has the committer run f and returns a function that waits until it has; false where the store
// closes and f will not run.
func (c *class) onCommitter(f func()) (wait func() bool) {
	if c.s.byHand {
		f()
		return func() bool { return true }
	}
	ran := make(chan struct{})
	c.s.mu.Lock()
	defer c.s.mu.Unlock()
	if c.s.closing {
		return func() bool { return false }
	}
	c.push(&item{turn: func() { f(); close(ran) }})
	return func() bool {
		<-ran // the committer settles all that was queued, even when the store closes
		return true
	}
}

// removeDead takes the sealed buckets out of the class in which nothing is alive.
func (c *class) removeDead(sv *survey) (bool, error) {
	done := false
	for _, h := range sv.sealed(c.id) {
		p := sv.parts[h]
		if p.kept || len(p.live) > 0 {
			continue
		}
		bytes, err := c.vol.size(h.id)
		if err != nil {
			return done, err
		}
		gone, err := c.replace([]*handle{h}, nil, p.dead)
		if err != nil || !gone {
			return done, err
		}
		c.s.o.Logger.Debug("log bucket removed", "class", c.id.String(), "bucket", h.id.String(), "bytes", bytes)
		c.s.o.Observer.bucketRemoved(c.id, bytes)
		done = true
	}
	return done, nil
}

// replace takes sealed buckets that stand together out of the class, and puts by in their place unless it is
// nil: in the manifest first; then new readers go elsewhere, the last old one lets go, and the files are
// removed. It reports false where one of the dead replicas in the buckets came back to life.
func (c *class) replace(old []*handle, by *handle, dead deaths) (bool, error) {
	if !c.s.bury(dead) {
		return false, nil
	}
	err := c.rename(func(before []*handle) []*handle {
		var hs []*handle
		for _, h := range before {
			switch {
			case !slices.Contains(old, h):
				hs = append(hs, h)
			case by != nil && h == old[len(old)-1]:
				hs = append(hs, by)
			}
		}
		c.s.removals.Add(1) // before any reader can see the new row
		return hs
	})
	if err != nil {
		return false, c.s.fence(fmt.Errorf("take bucket %s from class %s: %w", old[0].id, c.id, err))
	}
	for _, h := range old {
		if err := h.retire(); err != nil {
			return false, c.s.fence(fmt.Errorf("close bucket %s of class %s: %w", h.id, c.id, err))
		}
		if err := c.discard(h.id.String()); err != nil { // the next start tries again
			c.s.o.Logger.Warn("bucket not removed", "class", c.id.String(), "bucket", h.id.String(), "err", err)
		}
	}
	c.s.space.forget()
	return true, nil
}

// discard removes a bucket that the manifest names no more: little by little where somebody writes.
func (c *class) discard(name string) error {
	var r removal
	for more := true; more && !c.s.byHand && c.s.writersBusy() && !c.s.stopping(); {
		err := c.s.slice(0, func() (err error) {
			more, err = c.vol.shrink(name, c.s.pacer.shrinks(&r))
			return err
		})
		if err != nil {
			return err
		}
	}
	return c.s.slice(0, func() error { return c.vol.remove(name) })
}

// bury forgets dead replicas before their entries go, so that none can come back without them. It reports
// false, and forgets nobody, where one lives again.
func (s *Store) bury(dead deaths) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.o.Now().UnixMilli()
	for id := range dead {
		r := s.replicas[id]
		if s.live[id] || r != nil && r.known && !s.deadLocked(r, now) {
			return false
		}
	}
	for id := range dead {
		if r := s.replicas[id]; r != nil && r.known {
			s.forgetLocked(id, r)
		}
	}
	return true
}
