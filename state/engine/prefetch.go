package engine

// The entries of one partition are far apart in a frame file, but those of all partitions of a fetch are mostly neighbours: they came
// with the same produce requests. So a fetch names its partitions first, and what is not in memory is read in file order, with one
// direct read for each stretch of neighbours. The entries go to the entry cache, or without room there to the page cache.

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

const (
	prefetchBytes      = 64 << 20  // of one call, at most
	leastPrefetchBytes = 128 << 10 // a smaller read gains more from lookAhead
	stretchBytes       = 512 << 10 // of one read, unless an entry is larger
	stretchReaders     = 16
)

var _ state.Prefetcher = (*Store)(nil)

// missingValues is what a fetch needs from the frame file of one bucket.
type missingValues struct {
	wants []wantedValue
	logs  int
}

// Prefetch implements state.Prefetcher.
func (s *Store) Prefetch(reads []state.PlannedRead, maxBytes int) {
	if s.blocks == nil || s.cache == nil && len(reads) < 2 { // the store is in memory, or lookAhead does as well
		return
	}
	missing, left := map[*handle]missingValues{}, min(maxBytes, prefetchBytes)
	for _, r := range reads {
		if r.MaxBytes = min(r.MaxBytes, left); r.MaxBytes > 0 {
			left -= s.findMissing(r, missing)
		}
	}
	for h, m := range missing {
		h.withFrames(func(b *frameBucket) { b.prefetch(m) })
	}
}

// findMissing adds what a read will need from the disk. It returns the bytes that fit into the read, as far as it has looked.
func (s *Store) findMissing(r state.PlannedRead, missing map[*handle]missingValues) (fitting int) {
	v, err := s.view(r.Replica)
	if err != nil || !v.known {
		return 0
	}
	left := r.MaxBytes
	lo, exact := v.places.find(v, r.From)
	if !exact { // Seek will search from the hint on
		if lo, err = s.offsetHint(v, r.From); err != nil {
			return 0
		}
		lo, left = max(lo, v.tail.First), left+min(left, hintEvery)
	}
	for hi := min(r.Before, v.tail.Last+1); lo < hi && left > 0; {
		h, end, err := s.locateUntil(v, lo)
		if err != nil || h == nil {
			break
		}
		var wants []wantedValue
		h.withFrames(func(b *frameBucket) {
			key, last := makeKey(v.id, kindEntry, lo), min(hi, end)-1
			if b.seemsInMemory(key, last) {
				return
			}
			wants, _, _ = b.want(key, last, func(have, _ int) bool { return have < left })
			m := missing[h]
			if more := b.cached.appendMissing(m.wants, v.id, wants); len(more) > len(m.wants) {
				missing[h] = missingValues{more, m.logs + 1}
			}
		})
		if len(wants) == 0 {
			break
		}
		for _, w := range wants {
			if left -= w.size; fitting == 0 || fitting+w.size <= r.MaxBytes {
				fitting += w.size
			}
		}
		lo += uint64(len(wants))
	}
	return fitting
}

// seemsInMemory judges a log by its first entries from key on: they are so small that the index has them, or cached since they were
// written. The later ones nearly always are too, and a walk of the index to make sure would cost a third as much as the whole fetch.
func (b *frameBucket) seemsInMemory(key []byte, last uint64) bool {
	found := false
	wants, _, _ := b.want(key, last, func(have, size int) bool {
		more := !found && have < frameBlock
		found = isLarge(size)
		return more
	})
	if len(wants) == 0 || wants[len(wants)-1].small != nil {
		return true
	}
	if b.cached == nil {
		return false
	}
	c := b.cached.cache
	c.mu.Lock()
	defer c.mu.Unlock()
	s, ok := b.cached.findLocked(wants[len(wants)-1])
	return ok && c.chunks[s.place].origin == fromWrite
}

// appendMissing appends the wanted values of a log that are only in the frame file, and notes that they are being fetched. f may be nil.
func (f *cachedFile) appendMissing(dst []wantedValue, id record.ReplicaID, wants []wantedValue) []wantedValue {
	var slots map[int64]slot
	var before askedFor
	if f != nil && len(wants) > 0 {
		f.cache.mu.Lock()
		defer f.cache.mu.Unlock()
		slots, before = f.slots, f.fetched[id]
		first, last := wants[0].index, wants[len(wants)-1].index
		f.fetched[id] = askedFor{min(cmp.Or(before.from, first), first), max(before.through, last)}
	}
	if cap(dst)-len(dst) < len(wants) {
		dst = slices.Grow(dst, len(dst)+len(wants))
	}
	for _, w := range wants {
		if _, has := slots[w.at]; has || w.small != nil || w.size > chunkBytes-2*frameBlock {
			continue
		}
		if w.origin = fromDisk; before.from <= w.index && w.index <= before.through {
			w.origin = fromDiskAgain
		}
		dst = append(dst, w)
	}
	return dst
}

// stretch is a part of a frame file that is read at once. It begins and ends at multiples of frameBlock.
type stretch struct {
	at, end int64
	wants   []wantedValue
	wanted  int64 // their bytes
}

// isDense reports whether the stretch is cached as it is, with its gaps, which saves a copy.
func (s stretch) isDense() bool { return 4*s.wanted >= 3*(s.end-s.at) }

// cachedBytes is what the stretch takes in the entry cache.
func (s stretch) cachedBytes() int64 {
	if s.isDense() {
		return s.end - s.at
	}
	return s.wanted
}

// stretchesOf sorts values into file order, and joins neighbours. bytes is what they take in the entry cache.
func stretchesOf(wants []wantedValue) (all []stretch, bytes int64) {
	slices.SortFunc(wants, func(a, b wantedValue) int { return cmp.Compare(a.at, b.at) })
	first := 0
	for i, w := range wants {
		at, end := w.at&^(frameBlock-1), alignUp(w.at+int64(w.size), frameBlock)
		if n := len(all); n == 0 || at-all[n-1].end > scanGap || end-all[n-1].at > stretchBytes {
			all, first = append(all, stretch{at: at}), i
		}
		last := &all[len(all)-1]
		last.end, last.wants, last.wanted = max(last.end, end), wants[first:i+1], last.wanted+int64(w.size)
	}
	for _, s := range all {
		bytes += s.cachedBytes()
	}
	return all, bytes
}

func (b *frameBucket) prefetch(m missingValues) {
	stretches, bytes := stretchesOf(m.wants)
	getsBlocks := dense(m.wants) // which are read ahead of the reader
	if bytes < leastPrefetchBytes || getsBlocks && m.logs == 1 {
		return
	}
	if buffer := b.cached.buffer(bytes); buffer != nil {
		defer buffer.Release()
		b.readStretches(stretches, buffer.bytes())
	} else if !getsBlocks && m.logs > 1 {
		for _, s := range stretches {
			b.frames.willNeed(s.at, s.end-s.at)
		}
	}
}

// readStretches reads as many stretches at a time as fit into the buffer. During writes these are fewer, since a group waits for them.
func (b *frameBucket) readStretches(stretches []stretch, buffer []byte) {
	longest, inFlight := 0, len(buffer)
	for _, s := range stretches {
		longest = max(longest, int(s.end-s.at))
	}
	if b.blocks.ahead() == fewAhead {
		inFlight = aheadBytes
	}
	var next atomic.Int64
	var readers sync.WaitGroup
	for n := range min(max(inFlight/longest, 1), stretchReaders, len(stretches)) {
		readers.Go(func() {
			for i := next.Add(1); i <= int64(len(stretches)); i = next.Add(1) {
				b.readStretch(stretches[i-1], buffer[n*longest:])
			}
		})
	}
	readers.Wait()
}

// readStretch caches the entries of a stretch that verify. The reader of any other one goes to the file, and gets the error.
func (b *frameBucket) readStretch(s stretch, buffer []byte) {
	if s.at >= b.frames.written.Load() {
		return
	}
	if s.isDense() {
		b.cached.putStretch(s, func(to []byte) []wantedValue { return b.readVerified(s, to) })
		return
	}
	for _, w := range b.readVerified(s, buffer[:s.end-s.at]) {
		b.cached.put(w.at, buffer[w.at-s.at:][:w.size], w.origin)
	}
}

// readVerified reads a stretch, and returns its intact values. It overwrites s.wants with them.
func (b *frameBucket) readVerified(s stretch, to []byte) []wantedValue {
	n, err := b.frames.readBlock(to, s.at)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(s.wants, func(w wantedValue) bool {
		if w.at+int64(w.size) > s.at+n {
			return true
		}
		_, err := state.OpenFrame(to[w.at-s.at:][:w.size])
		return err != nil
	})
}
