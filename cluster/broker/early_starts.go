package broker

// A consumer that is told that its group has no offset begins by auto.offset.reset. If it does not join the group, as Flink does not,
// and a mirror then copies an offset, its next commit looks like that of a group that has moved in order. So the group's coordinator
// remembers those responses for mirrored topics, and shows them to the mirror as CommitOffset.Early. The mirror stores what it sees.

import (
	"hash/maphash"
	"sync"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// earlyStartTime is how long a response is remembered at least, unless earlyStartBytes of newer ones follow it.
	earlyStartTime = 24 * time.Hour
	// earlyStartBytes bounds each of the two generations.
	earlyStartBytes = 8 << 20
	// The estimated memory of a group, and of each of its partitions.
	earlyGroupBytes, earlyPartitionBytes = 320, 48
)

// earlyGeneration has partitions by the hash of their group's name, which may be long.
type earlyGeneration struct {
	groups map[uint64]map[record.TopicPartition]bool
	bytes  int // that were ever added
	began  time.Time
}

// earlyStarts remembers the partitions in which a group's consumer has found no offset. It is safe for concurrent use.
type earlyStarts struct {
	mu           sync.Mutex
	newer, older earlyGeneration
}

var groupSeed = maphash.MakeSeed()

// mirroredPartition returns false unless the partition exists, and a mirror copies it.
func mirroredPartition(table *placement.Table, topic string, n record.Partition) (record.TopicPartition, bool) {
	t := table.Topics[topic]
	if t == nil || !t.Mirrored() || n < 0 || int(n) >= len(t.Partitions) {
		return record.TopicPartition{}, false
	}
	return record.TopicPartition{Topic: t.ID, Partition: n}, true
}

// observed returns the response to q with its offsets. It takes a lock only for mirrored topics.
func (b *Broker) observed(q CommittedQuery, offsets []CommitOffset) Committed {
	listsAll := q.Partitions == nil
	for i, o := range offsets {
		if isNone := q.Starting && o.Offset < 0 && !o.Unstable; !listsAll && !isNone {
			continue
		}
		switch p, mirrored := mirroredPartition(b.Table(), o.Topic, o.Partition); {
		case mirrored && listsAll:
			offsets[i].Early = b.early.has(b.c.Now(), q.Group, p)
		case mirrored:
			b.early.add(b.c.Now(), q.Group, p)
		}
	}
	return Committed{Offsets: offsets}
}

func (e *earlyStarts) add(now time.Time, group string, p record.TopicPartition) {
	key := maphash.String(groupSeed, group)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.expire(now); e.newer.groups[key][p] {
		return
	}
	if e.newer.groups == nil {
		e.newer = earlyGeneration{groups: map[uint64]map[record.TopicPartition]bool{}, began: now}
	}
	if e.newer.groups[key] == nil {
		e.newer.groups[key] = map[record.TopicPartition]bool{}
		e.newer.bytes += earlyGroupBytes
	}
	e.newer.groups[key][p] = true
	e.newer.bytes += earlyPartitionBytes
}

func (e *earlyStarts) has(now time.Time, group string, p record.TopicPartition) bool {
	key := maphash.String(groupSeed, group)
	e.mu.Lock()
	defer e.mu.Unlock()
	e.expire(now)
	return e.newer.groups[key][p] || e.older.groups[key][p]
}

// forgetGroup follows the deletion of a group, which makes its mirror copy it again.
func (e *earlyStarts) forgetGroup(group string) {
	key := maphash.String(groupSeed, group)
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.newer.groups, key)
	delete(e.older.groups, key)
}

// forget follows the deletion of one offset.
func (e *earlyStarts) forget(group string, p record.TopicPartition) {
	key := maphash.String(groupSeed, group)
	e.mu.Lock()
	defer e.mu.Unlock()
	delete(e.newer.groups[key], p)
	delete(e.older.groups[key], p)
}

// expire needs the lock.
func (e *earlyStarts) expire(now time.Time) {
	if e.newer.groups != nil && (e.newer.bytes >= earlyStartBytes || now.Sub(e.newer.began) >= earlyStartTime) {
		e.newer, e.older = earlyGeneration{}, e.newer
	}
	if now.Sub(e.older.began) >= 2*earlyStartTime {
		e.older = earlyGeneration{}
	}
}
