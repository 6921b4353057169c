package task

// An application that begins, or is reset, after its input got more partitions reads the earlier records of a key in one task and the
// later ones in another. (A running one pauses instead.) A task with state tells that from the first keys of its partition:
//
//	the growth is recorded   a common partitioner explains the keys before it, and now puts some of them elsewhere; or none does
//	it is not                a common partitioner explains the first keys only with fewer partitions, and the newest with all of them
//
// Without a record, the first keys alone prove nothing: a custom partitioner may leave some partitions out for good.
//
// For example, a topic has grown from 2 to 4 partitions. All first 32 keys of partition 1 have hash % 2 == 1 with
// murmur2, and 16 of them have hash % 4 == 3. So murmur2 is a suspect that has moved 16 keys.
//   - If the growth is recorded, those 16 count at once, and so does each further record before it whose key has moved.
//   - If it is not, they count only when the task has reached the end that the input had at its start, and 24 distinct
//     keys in a row have hash % 4 == 1.
//
// The counts are warnings: the records are processed all the same. The watch ends as soon as it can find no more.

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/internal/partitioner"
)

const (
	firstKeys = 32 // distinct keys that are sampled at the start
	fewMoved  = 8  // fewer of them that do not fit may be the exceptions of a custom partitioner
	// newestKeys distinct keys in a row must fit today's count. By chance, each does so at most every second time.
	newestKeys = 24
	// sampledOffsets bounds the search for those keys: at the start, and to either side of the end that the input had then.
	sampledOffsets = 1 << 16
	// maxStaleKeys is how often a key after that end may not fit, because its producer has not seen the growth yet.
	maxStaleKeys = 256
)

// keyHashes has a key's hash for each of partitioner.Hashes.
type keyHashes [len(partitioner.Hashes)]uint32

// growthWatch samples the keys of one input partition.
type growthWatch struct {
	partition, partitions uint32
	start, end            record.Offset // of what there was to read when the task started
	grownAt               record.Offset // 0: no growth is recorded after start
	grownFrom             uint32

	first    []keyHashes
	judged   bool      // first is complete
	suspects []suspect // the partitioners that have moved some of those keys

	isUnexplained bool // no partitioner explains the keys before a recorded growth, so each may have moved
}

// suspect is a partitioner that explains the first keys with fewer partitions.
type suspect struct {
	hash   func(key []byte) uint32
	moved  int      // of the first keys
	newest []uint32 // the distinct hashes since the last one that did not fit
	stale  int
}

func (c *Core) watchGrowth(in *inputPartition, p Position) {
	hasState := len(c.sub.Stores) > 0
	isOwnTopic := in.source.Internal || in.source.Mailbox
	if !c.cfg.common.WarnsOfGrowth || !hasState || isOwnTopic || p.Partitions < 2 {
		return
	}
	in.growth = &growthWatch{partition: uint32(c.cfg.ID.Partition), partitions: uint32(p.Partitions), start: in.position, end: p.End}
	if in.position < p.GrownAt && p.GrownFrom > 0 {
		in.growth.grownAt = p.GrownAt
		in.growth.grownFrom = uint32(p.GrownFrom)
	}
}

// checkGrowth counts what the record at an offset shows to have moved, and ends a watch that can find no more. key may be nil.
func (c *Core) checkGrowth(in *inputPartition, at record.Offset, key []byte) {
	w := in.growth
	for range w.add(at, key) {
		switch {
		case in.order.isKept:
			c.drop(in.source, whyReordered, nil)
		case w.isUnexplained:
			c.drop(in.source, whyMayHaveMoved, nil)
		default:
			c.drop(in.source, whyMoved, nil)
		}
	}
	countsEveryKey := w.isUnexplained && at < w.grownAt
	if w.judged && len(w.suspects) == 0 && !countsEveryKey {
		in.growth = nil
	}
}

// settleGrowth judges the keys that were read, also if no record follows them.
func (c *Core) settleGrowth() {
	for _, in := range c.inputs {
		if in.growth != nil {
			c.checkGrowth(in, in.position, nil)
		}
	}
}

// add takes the next record, and returns how many more now count as moved.
func (w *growthWatch) add(at record.Offset, key []byte) (moved int) {
	isRecorded := w.grownAt > 0
	isPastGrowth := isRecorded && at >= w.grownAt
	isOver := isPastGrowth || at >= w.end+sampledOffsets
	hasFewKeys := len(w.first) > 0 && at >= w.start+sampledOffsets // the search for more has found none in time
	if !w.judged && (isOver || len(w.first) == firstKeys || hasFewKeys) {
		w.judge()
		if isRecorded && len(w.suspects) > 0 {
			moved = w.suspects[0].moved
		} else if w.isUnexplained {
			moved = len(w.first)
		}
	}
	proven := slices.IndexFunc(w.suspects, func(s suspect) bool { return len(s.newest) == newestKeys })
	if proven >= 0 && at >= w.end {
		moved = w.suspects[proven].moved
		isOver = true
	}
	switch {
	case isOver:
		w.suspects = nil
	case key == nil, at < w.start:
	case !w.judged:
		w.addFirst(at, key)
	case !isRecorded:
		w.addNewest(at, key)
	case w.isUnexplained, len(w.suspects) > 0 && w.suspects[0].hash(key)%w.partitions != w.partition:
		moved++
	}
	return moved
}

func (w *growthWatch) addFirst(at record.Offset, key []byte) {
	if len(w.first) == 0 { // sampledOffsets counts from the first key, which a compacted topic may have far from its start
		w.start = at
	}
	var hashes keyHashes
	for i, hash := range partitioner.Hashes {
		hashes[i] = hash(key)
	}
	if !slices.Contains(w.first, hashes) {
		w.first = append(w.first, hashes)
	}
}

// misfits returns the keys that a partitioner puts into another partition, among count.
func (w *growthWatch) misfits(keys []keyHashes, hash int, count uint32) []keyHashes {
	return slices.DeleteFunc(slices.Clone(keys), func(k keyHashes) bool { return k[hash]%count == w.partition })
}

// judge finds the suspects. If no partitioner explains the first keys with the recorded count, the topic may have grown more than once.
func (w *growthWatch) judge() {
	w.judged = true
	if w.grownAt == 0 {
		w.findSuspects(func(hash int, moved []keyHashes) bool {
			return len(moved) >= fewMoved && w.fitFewer(moved[:fewMoved], hash, w.partition+1) && w.scatters(hash)
		})
		return
	}
	strays := len(w.first) / 8 // such as records that were written with another client
	if w.findSuspects(func(hash int, _ []keyHashes) bool { return len(w.misfits(w.first, hash, w.grownFrom)) <= strays }) {
		return
	}
	w.isUnexplained = !w.findSuspects(func(hash int, _ []keyHashes) bool {
		fewest := max(w.partition+1, 2) // one partition explains all keys
		if w.fitFewer(w.first, hash, fewest) {
			return true
		}
		// An earlier growth may lie among the first keys, and then one half of them still fits. Fewer keys would fit by
		// chance.
		older := w.first[:(len(w.first)+1)/2]
		newer := w.first[len(w.first)/2:]
		return len(w.first) == firstKeys && (w.fitFewer(older, hash, fewest) || w.fitFewer(newer, hash, fewest))
	})
}

// scatters reports whether a partitioner often puts successive first keys into different partitions, as it does after a growth.
// Otherwise a run of newest keys that fit proves nothing: the low bit of FNV is the same for 128 even integers in a row.
func (w *growthWatch) scatters(hash int) bool {
	place := func(k keyHashes) uint32 { // Sarama drops the hash's sign, which mirrors the partition
		p := k[hash] % w.partitions
		return min(p, w.partitions-p)
	}
	changes := 0
	for i := 1; i < len(w.first); i++ {
		if place(w.first[i]) != place(w.first[i-1]) {
			changes++
		}
	}
	return changes >= len(w.first)/5
}

// findSuspects reports whether any partitioner passes a test, and keeps those of them that have moved a key.
func (w *growthWatch) findSuspects(explains func(hash int, moved []keyHashes) bool) (isExplained bool) {
	for i, hash := range partitioner.Hashes {
		moved := w.misfits(w.first, i, w.partitions)
		if !explains(i, moved) {
			continue
		}
		isExplained = true
		if len(moved) > 0 {
			w.suspects = append(w.suspects, suspect{hash: hash, moved: len(moved)})
		}
	}
	return isExplained
}

// fitFewer reports whether a partitioner puts all keys into this partition, for some count from fewest on that is below today's.
func (w *growthWatch) fitFewer(keys []keyHashes, hash int, fewest uint32) bool {
	for count := fewest; count < w.partitions; count++ {
		if !slices.ContainsFunc(keys, func(k keyHashes) bool { return k[hash]%count != w.partition }) {
			return true
		}
	}
	return false
}

// addNewest extends or breaks each suspect's run of keys that fit today's count. A suspect whose misfits go on is
// dropped.
func (w *growthWatch) addNewest(at record.Offset, key []byte) {
	if at < w.end-sampledOffsets {
		return
	}
	for i := range w.suspects {
		s := &w.suspects[i]
		hash := s.hash(key)
		switch {
		case hash%w.partitions != w.partition:
			s.newest = s.newest[:0]
			if at >= w.end {
				s.stale++
			}
		case len(s.newest) < newestKeys && !slices.Contains(s.newest, hash):
			s.newest = append(s.newest, hash)
		}
	}
	w.suspects = slices.DeleteFunc(w.suspects, func(s suspect) bool { return s.stale > maxStaleKeys })
}
