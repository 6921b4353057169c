package source

// Between two partitions, timestamps only suggest which record of a key is the later one: they may be event times, or come from two
// clocks. The topic's growth only suggests it too, since a producer may use the old count for minutes. So an order is trusted if both
// agree, and reported otherwise.
//
// Example: a topic grows from 3 to 4 partitions, and a key with the hash 8 moves from partition 2 to 0. Its record in 0 wins with a later
// or an equal timestamp. With an earlier one it loses, and readers are warned. If one query writes the topic, it always wins.

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"hash/fnv"
	"math"
	"slices"

	records "github.com/millstream-io/millstream/proto/record"
)

// LastingTombstonesMs is a delete.retention.ms that counts as for ever: about 30 years.
const LastingTombstonesMs int64 = 1e12

// Placement is what the metadata says about where the keys of a table's topic can be.
type Placement struct {
	Partitions        int
	GrownFrom         []int32 // the earlier counts, ascending, as far as they were recorded
	OneWriter         bool    // a query writes it, so a key never goes back to an earlier count
	AppendTime        bool    // the cluster sets the timestamps
	Compacted         bool
	DeleteRetentionMs int64
}

// DropsTombstones reports whether compaction can remove a tombstone, and so uncover the key's older row in another partition.
func (p Placement) DropsTombstones() bool {
	return p.Partitions > 1 && p.Compacted && p.DeleteRetentionMs < LastingTombstonesMs
}

// KeyHashes has a key's hash for each common partitioner: that of Java and Millstream, of librdkafka, and of Sarama.
type KeyHashes [3]uint32

// HashKey takes the key of a record.
func HashKey(key []byte) KeyHashes {
	h := fnv.New32a()
	_, _ = h.Write(key) // it cannot fail
	signed := int32(h.Sum32())
	return KeyHashes{uint32(records.PartitionFor(key, math.MaxInt32)), crc32.ChecksumIEEE(key), uint32(max(signed, -signed))}
}

// IsHome reports whether Java's partitioner now chooses this partition.
func (p Placement) IsHome(key KeyHashes, partition int32) bool { return p.chooses(key[0], partition) }

func (p Placement) chooses(hash uint32, partition int32) bool {
	return hash%uint32(max(p.Partitions, 1)) == uint32(partition)
}

// counts returns the first and the last partition count under which a hash leads to a partition, or zeros.
func (p Placement) counts(hash uint32, partition int32) (first, last int32) {
	for _, n := range append(slices.Clip(p.GrownFrom), int32(p.Partitions)) {
		if n > 0 && hash%uint32(n) == uint32(partition) {
			first, last = cmp.Or(first, n), n
		}
	}
	return first, last
}

// Later reports whether v replaces w, a record of the same key in another partition, and whether that is more than a guess.
func (p Placement) Later(key KeyHashes, v, w Version) (later, trusted bool) {
	later = w.Before(v)
	if v.history != 0 && v.history == w.history {
		return later, true
	}
	if byLog := v.compareLogs(w); byLog != 0 && v.history == 0 {
		return later, later == (byLog > 0)
	}
	tie := v.TimeMs == w.TimeMs
	if p.AppendTime && !tie {
		return later, true
	}
	for _, hash := range key {
		vFirst, vLast := p.counts(hash, v.Partition)
		wFirst, wLast := p.counts(hash, w.Partition)
		switch apart := vFirst > wLast || wFirst > vLast; { // otherwise the key has returned to a partition
		case vLast == 0 || wLast == 0:
		case apart && (tie || p.OneWriter):
			return vLast > wLast, true
		default:
			return later, apart && later == (vLast > wLast)
		}
	}
	// Growth does not explain the two, or this node has yet to learn of it. So it is never trusted that v loses.
	return later, later && !tie && p.IsHome(key, v.Partition)
}

// Scatter finds keys that have moved although no growth is recorded: no partitioner explains where all of them are.
type Scatter struct {
	ruledOut [len(KeyHashes{})]bool
	OldestMs int64 // the timestamp of the oldest record that is not where Java's partitioner would put it
}

// Add takes a record of a table with so many partitions.
func (s *Scatter) Add(r *records.Record, partition int32, partitions int) {
	if r.Key == nil || partitions <= max(1, int(partition)) {
		return
	}
	p, key := Placement{Partitions: partitions}, HashKey(r.Key)
	if !p.IsHome(key, partition) && (!s.ruledOut[0] || r.TimestampMs < s.OldestMs) {
		s.OldestMs = r.TimestampMs
	}
	for i, hash := range key {
		s.ruledOut[i] = s.ruledOut[i] || !p.chooses(hash, partition)
	}
}

// Found reports whether keys may be in several partitions.
func (s *Scatter) Found() bool { return !slices.Contains(s.ruledOut[:], false) }

// The warnings have no colons or quotes, at which a query's stored warning is cut.

// TombstoneWarning is for moved keys in a topic that DropsTombstones.
func TombstoneWarning(topic string) string {
	return fmt.Sprintf("keys of topic %s may have moved between partitions, so a deleted row returns once compaction has removed its "+
		"tombstone; set delete.retention.ms to %d on the topic, and delete such rows again", topic, LastingTombstonesMs)
}

// OrderWarning is for an order that is not trusted.
func OrderWarning(topic string) string {
	return "the order of a change of topic " + topic + " is a guess from timestamps in two partitions; write or delete the rows again " +
		"with a later timestamp, if need be under message.timestamp.type=LogAppendTime, or take a snapshot with a truncation"
}
