package placement

// Offsets order the records of one partition. The ends of all partitions at one moment also order records of different ones: what is
// below an end was written before all that is above another. SQL needs that when a key has records in two partitions.
//
// No single moment can be observed on several leaders, so each is asked twice, and the moment lies between the two rounds. For example:
//
//	              first round   second round   before the moment   neither   after it
//	partition 0   10            12             0 to 9              10, 11    from 12 on
//	partition 1   no response                  none                all       none
//	partition 2   added later                  none                none      all

import (
	"cmp"
	"math"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// Ends is where a topic's partitions ended at one moment. Both slices have an offset for each partition that it had. It is immutable.
type Ends struct {
	Before []record.Offset // lower offsets were written before the moment
	After  []record.Offset // this offset and higher ones were written after it
}

// A topic keeps the ends of maxEnds moments, or fewer if they would cover more than maxEndPartitions partitions in all. That bounds them
// to 256 KiB up to 4,096 partitions. Forgetting a moment makes some orders unknown, and none wrong.
const (
	minEnds          = 4
	maxEnds          = 32
	maxEndPartitions = 16 << 10
)

// Padded returns a copy for a number of partitions, which says nothing about those that e lacks.
func (e Ends) Padded(partitions int) Ends {
	padded := Ends{make([]record.Offset, partitions), slices.Repeat([]record.Offset{math.MaxInt64}, partitions)}
	copy(padded.Before, e.Before)
	copy(padded.After, e.After)
	return padded
}

// Growth says which records of a partition were written when its topic had fewer partitions. The zero value says that none is known.
type Growth struct {
	At   record.Offset // lower offsets were
	From int           // the partition count at the first of them
	To   int           // the count now
	// Ends has the partition's end at each growth, oldest first. They never decrease, and are 0 before the partition was added.
	Ends   []record.Offset
	Counts []int // of partitions, before each of them
}

// Before returns the partition counts before and after the last growth that precedes an offset, or zeros.
func (g Growth) Before(at record.Offset) (from, to int) {
	switch passed, _ := slices.BinarySearch(g.Ends, at+1); passed {
	case 0:
		return 0, 0
	case len(g.Ends):
		return g.Counts[passed-1], g.To
	default:
		return g.Counts[passed-1], g.Counts[passed]
	}
}

// GrowthOf returns the Growth of one of a topic's partitions.
func GrowthOf(all []Ends, partition record.Partition, partitions int) (g Growth) {
	g.To = partitions
	endAt := func(e Ends) record.Offset {
		if partition < 0 || int(partition) >= len(e.Before) {
			return 0
		}
		return e.Before[partition]
	}
	for _, e := range all {
		if len(e.Before) < partitions && endAt(e) > 0 {
			g.At, g.From = endAt(e), cmp.Or(g.From, len(e.Before))
		}
	}
	var end record.Offset
	for _, e := range Growths(all, partitions) {
		end = max(end, endAt(e))
		g.Ends, g.Counts = append(g.Ends, end), append(g.Counts, len(e.Before))
	}
	return g
}

// Growths omits the ends that were recorded without adding partitions.
func Growths(all []Ends, partitions int) (growths []Ends) {
	for i, e := range all {
		next := partitions
		if i+1 < len(all) {
			next = len(all[i+1].Before)
		}
		if len(e.Before) < next {
			growths = append(growths, e)
		}
	}
	return growths
}

// WithEnds returns a copy of Topic.Ends with one more, and without those that exceed the limits.
func WithEnds(all []Ends, latest Ends) []Ends {
	all = append(slices.Clone(all), latest)
	limit := min(max(maxEndPartitions/max(len(latest.Before), 1), minEnds), maxEnds)
	for len(all) > limit {
		i := leastUseful(all)
		all = slices.Delete(all, i, i+1)
	}
	return all
}

// leastUseful returns the index of the ends that the fewest records separate from the next ones, because only those records lose an
// order. It spares the oldest and the newest, and those of a growth while there are others.
func leastUseful(all []Ends) int {
	least, fewest := 1, int64(math.MaxInt64)
	for i := 1; i < len(all)-1; i++ {
		grew := len(all[i].Before) < len(all[i+1].Before)
		if n := all[i].recordsUntil(all[i+1]); !grew && n <= fewest {
			least, fewest = i, n
		}
	}
	return least
}

// recordsUntil counts the records that are known to be written between two moments.
func (e Ends) recordsUntil(next Ends) (n int64) {
	for p := range min(len(e.After), len(next.Before)) {
		n += int64(max(next.Before[p]-e.After[p], 0))
	}
	return n
}

// WithReusedOffsets returns Topic.Ends for a partition that has lost its end, so that new records may take the offsets from one on.
func WithReusedOffsets(all []Ends, partition int, from record.Offset) []Ends {
	all = slices.Clone(all)
	for i, e := range all {
		if partition < len(e.Before) && from < e.Before[partition] {
			all[i].Before = slices.Clone(e.Before)
			all[i].Before[partition] = from
		}
	}
	return all
}
