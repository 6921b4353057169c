package source

// Between two partitions, timestamps only suggest which record of a key is the later one: they may be event times, or come from two
// clocks. The topic's growth only suggests it too, since a producer may use the old count for minutes. So an order is trusted if both
// agree, and reported otherwise.
//
// Example: a topic grows from 3 to 4 partitions, and a key with the hash 8 moves from partition 2 to 0. Its record in 0 wins with a later
// timestamp. With an equal one it wins and with an earlier one it loses, and readers are warned. If one query writes the topic, it wins.
//
// Which way a key has moved depends on the partitioner. All those that explain the records that a reader has seen must agree.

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
	GrownFrom         []int32 // the earlier counts, ascending, as far as they are known
	OneWriter         bool    // a query writes it, so a key never goes back to an earlier count
	AppendTime        bool    // the cluster sets the timestamps
	Compacted         bool
	DeleteRetentionMs int64
	Keys              Scatter // what the reader has seen of the topic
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

// IsHome reports whether each partitioner that the topic may have now chooses this partition.
func (p Placement) IsHome(key KeyHashes, partition int32) (home bool) {
	for i, hash := range key {
		if p.mayUse(i) {
			if home = p.chooses(hash, partition); !home {
				break
			}
		}
	}
	return home
}

// mayUse takes an index of KeyHashes. A query has Java's partitioner.
func (p Placement) mayUse(partitioner int) bool {
	return !p.Keys.ruledOut[partitioner] && (partitioner == 0 || !p.OneWriter)
}

func (p Placement) chooses(hash uint32, partition int32) bool {
	return hash%uint32(max(p.Partitions, 1)) == uint32(partition)
}

// counts returns the first and the last partition count under which a hash leads to a partition, or zeros.
func (p Placement) counts(hash uint32, partition int32) (first, last int32) {
	for _, n := range p.GrownFrom {
		if n > 0 && hash%uint32(n) == uint32(partition) {
			first, last = cmp.Or(first, n), n
		}
	}
	if n := int32(p.Partitions); p.chooses(hash, partition) {
		first, last = cmp.Or(first, n), n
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
	byBroker := later && v.AppendTime || !later && w.AppendTime // the setting says nothing about records that are older than it
	if byBroker && !tie && (p.AppendTime || v.AppendTime == w.AppendTime) {
		return later, true
	}
	explained := false
	for i, hash := range key {
		vFirst, vLast := p.counts(hash, v.Partition)
		wFirst, wLast := p.counts(hash, w.Partition)
		if vLast == 0 || wLast == 0 || !p.mayUse(i) {
			continue
		}
		apart := vFirst > wLast || wFirst > vLast // otherwise the key has returned to a partition
		if apart && (tie || p.OneWriter) {
			return vLast > wLast, p.OneWriter
		}
		if explained = apart && later == (vLast > wLast); !explained {
			break
		}
	}
	return later, explained
}

// Scatter rules out the partitioners that do not explain where a topic's keys are, under any of its known partition counts.
type Scatter struct {
	ruledOut [len(KeyHashes{})]bool
	OldestMs int64 // the timestamp of the oldest record that is not where Java's partitioner would have put it
}

// Add takes a record with a key.
func (s *Scatter) Add(p *Placement, key KeyHashes, partition int32, timeMs int64) {
	if p.Partitions <= max(1, int(partition)) {
		return
	}
	for i, hash := range key {
		if i > 0 && s.ruledOut[i] {
			continue
		}
		if _, last := p.counts(hash, partition); last == 0 {
			if i == 0 && (!s.ruledOut[0] || timeMs < s.OldestMs) {
				s.OldestMs = timeMs
			}
			s.ruledOut[i] = true
		}
	}
}

// Found reports whether no partitioner is left, so that any key may be in several partitions.
func (s *Scatter) Found() bool { return !slices.Contains(s.ruledOut[:], false) }

// Mixture finds, within one partition, that producers use several of the common partitioners: each key is where one of them puts it, and
// none explains all. The keys of a custom partitioner are there only by chance.
type Mixture struct {
	scatter Scatter
	seen    [256]bool // by a part of a key's hash
	keys    int       // how many of those
	custom  bool
}

// maxChance bounds the probability that a custom partitioner is taken for a mixture.
const maxChance = 1e-4

// Add takes a record's key, and reports whether a mixture was found.
func (m *Mixture) Add(p *Placement, recordKey []byte, partition int32) bool {
	if m.custom || recordKey == nil {
		return false
	}
	key := HashKey(recordKey)
	m.custom = !slices.ContainsFunc(key[:], func(hash uint32) bool { return p.chooses(hash, partition) })
	if seen := &m.seen[byte(key[0]>>16)]; !*seen {
		*seen, m.keys = true, m.keys+1
	}
	if m.scatter.Add(p, key, partition, 0); m.custom || !m.scatter.Found() {
		return false
	}
	chance := 1 - math.Pow(1-1/float64(p.Partitions), float64(len(key)))
	return math.Pow(chance, float64(m.keys)) < maxChance
}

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
