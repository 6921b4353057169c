package engine

import (
	"bytes"
	"errors"
	"hash/crc32"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// A repair rewrites a bucket with replacements in the place of damaged entries. Unlike other rewrites, it copies all other rows as
// they are, damaged or not: logs share buckets, and damage that cannot be repaired must not block the repair of a neighbour.
//
//	stored   replica 7: 4 5* 6 (7 is missing) 8*    replica 9: 2* 3     (* is damaged)
//	Repair(7, {5, 7})
//	copy     replica 7: 4 5  6 7              8*    replica 9: 2* 3
//
// Repair takes one bucket at a time: it finds the first piece of the log that has a replacement, copies the bucket, and
// swaps the copy in.
//
// Special cases:
//   - A bucket that still takes writes is sealed first, because only a sealed one can be rewritten.
//   - A replacement may be a run of compacted entries that spans buckets. Each bucket gets its part; see clip.
//   - An intact entry is replaced only by one with its term and payload, so a wrong replacement cannot destroy good
//     records.
//   - The copy has damaged frames, so it cannot be verified entry by entry. A checksum over all frames that were
//     written stands in for that.

// Stored returns the frame that is stored under an index of a log, without verifying it; nil if there is none. The bytes are the
// caller's. It blocks on the disk. Errors: as in Load.
func (s *Store) Stored(id record.ReplicaID, index uint64) (frame []byte, err error) {
	for {
		v, err := s.view(id)
		if err != nil || index < v.tail.First || index > v.tail.Last {
			return nil, err
		}
		h, _, err := s.locateUntil(v, index)
		frame = nil
		if err == nil && h != nil {
			err = h.read(func(b bucket) (err error) {
				bypassCache(b)
				frame, err = b.take(makeKey(id, kindEntry, index))
				return err
			})
		}
		switch {
		case !s.sure(v, err): // a bucket was removed during the read, which is repeated
		case errors.Is(err, errNoRow), fault.CodeOf(err) == fault.CorruptRecord:
			return nil, nil
		default:
			return frame, s.readErr(id, err)
		}
	}
}

// Repair durably replaces damaged or missing entries of a log. The replacements are sealed and ascending; those outside the log are
// ignored. Of an intact entry only the offsets and times may change. It runs beside readers and writers, and blocks until the buckets
// are rewritten. Errors: fault.InvalidRequest if an intact entry is in the way, fault.DiskFull, fault.CorruptRecord if a class has lost
// writes or a bucket cannot be rewritten, fault.Closing, fault.StorageError.
func (s *Store) Repair(id record.ReplicaID, replacements []state.Entry) error {
	s.tidying.Lock()
	defer s.tidying.Unlock()
	for len(replacements) > 0 {
		if err := s.idle(); err != nil {
			return err
		}
		sv, err := s.survey()
		if err != nil {
			return err
		}
		log := sv.logs()[id]
		at := slices.IndexFunc(log, func(p piece) bool { return len(clip(replacements, p.lo, p.hi)) > 0 })
		if at < 0 {
			return nil
		}
		p := log[at]
		c := s.classes[p.class]
		if !sv.parts[p.h].shut { // the next turn of the loop finds it sealed
			err = c.sealNow(p.h)
		} else {
			err = c.repair(p.h, sv.parts[p.h], id, clip(replacements, p.lo, p.hi))
			replacements = clip(replacements, p.hi+1, log[len(log)-1].hi)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// clip returns the entries for the indexes [lo, hi]. A run that crosses a border is split, and its last part keeps the
// offsets: of a run of the entries 4 to 9 with the offsets 40 to 99, the part 4 to 6 has no offsets, and the part 7 to
// 9 has all.
func clip(entries []state.Entry, lo, hi uint64) (within []state.Entry) {
	for _, e := range entries {
		overlaps := max(e.Index, lo) <= min(e.Through(), hi)
		if !overlaps {
			continue
		}
		if e.Index < lo || e.Through() > hi {
			first := e
			first.Index = max(e.Index, lo)
			last := e
			if e.Through() > hi {
				last.Type = state.EntryControl // no run, so that it ends at its own index
				last.Index = hi
				last.Last = e.Base - 1
			}
			e = state.Compacted(first, last)
		}
		within = append(within, e)
	}
	return within
}

// sealNow returns when a bucket takes no more writes.
func (c *class) sealNow(h *handle) error {
	if _, err := c.rollNow(h, func() bool { return true }); err != nil {
		return err
	}
	select {
	case <-h.sealed: // a write may have rolled it
		return nil
	case <-c.s.broken:
		return c.s.fencedErr()
	case <-c.s.quit:
		return errClosing()
	}
}

// repair rewrites one sealed bucket.
func (c *class) repair(h *handle, p *part, id record.ReplicaID, replacements []state.Entry) error {
	if p.kept {
		return fault.New(fault.CorruptRecord, "bucket %s of class %s cannot be rewritten: not all of its logs are known", h.id, c.id)
	}
	if err := h.weigh(p.live); err != nil {
		return err
	}
	k := &compaction{Compaction: state.Compaction{Replica: id}, replacements: replacements}
	done, err := c.swap([]source{{h, p.live}}, p.dead, []*compaction{k})
	if err == nil && !done {
		err = fault.New(fault.InvalidRequest, "the replicas in bucket %s of class %s have changed during its repair", h.id, c.id)
	}
	return err
}

// copySteps returns how a rewrite copies a share, and how it checks the share in the finished copy.
func (w *rewriter) copySteps(ks []*compaction) (write func(share) error, verify func(*handle, *Store, share) error) {
	if len(ks) == 0 || ks[0].replacements == nil {
		return w.share, (*handle).verify
	}
	r := &repairer{rewriter: w, sums: map[record.ReplicaID]uint32{}}
	return r.copyShare, r.verifyShare
}

// repairer is a rewriter that tolerates damage.
type repairer struct {
	*rewriter
	sums map[record.ReplicaID]uint32 // of the frames that were written
}

// copyShare merges the stored frames of one log with its replacements, by index. A replacement is written when the walk
// has passed its last index, so it also takes the place of entries that are missing.
func (r *repairer) copyShare(sh share) error {
	var left []state.Entry
	if r.k != nil {
		left = r.k.replacements
	}
	replaceBefore := func(index uint64) (err error) {
		for ; err == nil && len(left) > 0 && left[0].Through() < index; left = left[1:] {
			r.sum(sh.id, left[0].Frame)
			err = r.keep(sh.id, left[0])
		}
		return err
	}
	r.sinceHint = hintEvery
	err := sh.from[0].h.walkStored(r.s, sh, func(index uint64, frame []byte) error {
		if err := replaceBefore(index); err != nil {
			return err
		}
		e, through, damage := openEntry(frame, index, true)
		isReplaced := len(left) > 0 && left[0].Index <= max(index, through)
		if isReplaced {
			if damage == nil && !sameContent(left[0], index, e) {
				return fault.New(fault.InvalidRequest, "entry %d of replica %d is intact, and differs from its replacement", index, sh.id)
			}
			return nil
		}
		r.sum(sh.id, frame)
		if damage == nil {
			return r.keep(sh.id, e)
		}
		// Flushed, because a rebuild of the index takes a last group with a damaged frame for torn.
		return errors.Join(r.add(makeKey(sh.id, kindEntry, index), frame), r.flush())
	})
	if err != nil {
		return err
	}
	if err := replaceBefore(sh.hi + 1); err != nil {
		return err
	}
	key := makeKey(sh.id, kindSpan, 0)
	return r.add(key, encodeSpan(key, sh.span))
}

// sameContent reports whether a replacement differs from the intact entry at an index in nothing but its offsets and
// times.
func sameContent(replacement state.Entry, index uint64, stored state.Entry) bool {
	return replacement.Index == index && replacement.Term == stored.Term && bytes.Equal(replacement.Payload(), stored.Payload())
}

func (r *repairer) sum(id record.ReplicaID, frame []byte) {
	r.sums[id] = crc32.Update(r.sums[id], crc32.IEEETable, frame)
}

func (r *repairer) verifyShare(h *handle, s *Store, sh share) error {
	written := r.sums[sh.id]
	r.sums[sh.id] = 0
	if err := h.walkStored(s, sh, func(_ uint64, frame []byte) error { r.sum(sh.id, frame); return nil }); err != nil {
		return err
	}
	sp, err := h.span(sh.id)
	asWritten := sp == sh.span && r.sums[sh.id] == written
	if err != nil || !asWritten {
		return errors.Join(fault.New(fault.StorageError, "it differs from what was written"), err)
	}
	return nil
}

// walkStored is walk without verification: fn gets the frames that are there, and may keep them.
func (h *handle) walkStored(s *Store, sh share, fn func(index uint64, frame []byte) error) error {
	var from []byte
	if err := h.read(func(b bucket) (err error) { from, err = beginning(b, sh.id, sh.lo); return err }); err != nil {
		return err
	}
	for !s.stopping() {
		var rows []row
		left := walkBytes
		collect := func(key, frame []byte) (bool, error) {
			if keyIndex(key) > sh.hi {
				return false, nil
			}
			rows = append(rows, row{bytes.Clone(key), bytes.Clone(frame)})
			left -= len(frame)
			return left > 0, nil
		}
		err := s.slice(0, func() error { return h.read(func(b bucket) error { return b.scan(from[:keyAtIndex], from, collect) }) })
		if err != nil || len(rows) == 0 {
			return err
		}
		for _, r := range rows {
			if err := fn(keyIndex(r.key), r.value); err != nil {
				return err
			}
		}
		from = makeKey(sh.id, kindEntry, keyIndex(rows[len(rows)-1].key)+1)
	}
	return errClosing()
}

// Replicas lists the replicas that have a log and are not dead, in ascending order. It does not block on the disk.
func (s *Store) Replicas() (ids []record.ReplicaID) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	now := s.o.Now().UnixMilli()
	for id, r := range s.replicas {
		if r.known && id != classRows && !s.deadLocked(r, now) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids
}

// ClassesOf lists the classes that a replica has ever written to, as far as its newest surviving write knows. It does not block on the
// disk.
func (s *Store) ClassesOf(id record.ReplicaID) (used []state.Class) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	r := s.replicas[id]
	if r == nil || !r.known {
		return nil
	}
	for c := range state.ClassCount {
		if r.home == c || r.classes&(1<<c) != 0 {
			used = append(used, c)
		}
	}
	return used
}
