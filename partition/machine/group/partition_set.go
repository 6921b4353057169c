package group

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// partitionSet is a set of partitions by topic id. For partitions that a member holds, the value is the member epoch in which they
// were assigned (KIP-1251); otherwise it is 0.
type partitionSet map[record.TopicPartition]int32

// setOf converts the partitions of a request; nil stays nil.
func setOf(topics []TopicPartitions) partitionSet {
	if topics == nil {
		return nil
	}
	set := partitionSet{}
	for _, t := range topics {
		for _, n := range t.Partitions {
			set[record.TopicPartition{Topic: t.ID, Partition: record.Partition(n)}] = 0
		}
	}
	return set
}

// setByName converts the partitions of a classic member, and leaves out unknown topics. The result is not nil.
func setByName(table *placement.Table, parts []TopicPartition, epoch int32) partitionSet {
	set := partitionSet{}
	for _, p := range parts {
		if t, ok := table.Topic(p.Topic); ok {
			set[record.TopicPartition{Topic: t.ID, Partition: p.Partition}] = epoch
		}
	}
	return set
}

func (s partitionSet) has(p record.TopicPartition) bool {
	_, ok := s[p]
	return ok
}

func (s partitionSet) equal(other partitionSet) bool {
	return maps.EqualFunc(s, other, func(_, _ int32) bool { return true })
}

func (s partitionSet) overlaps(other partitionSet) bool {
	for p := range s {
		if other.has(p) {
			return true
		}
	}
	return false
}

// without returns a new set of the partitions that other lacks.
func (s partitionSet) without(other partitionSet) partitionSet {
	rest := partitionSet{}
	for p, epoch := range s {
		if !other.has(p) {
			rest[p] = epoch
		}
	}
	return rest
}

// byID lists the set, ascending by topic id and partition. The result is not nil.
func (s partitionSet) byID() []TopicPartitions {
	sorted := slices.SortedFunc(maps.Keys(s), func(a, b record.TopicPartition) int {
		return cmp.Or(compareIDs(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	topics := []TopicPartitions{}
	for i, p := range sorted {
		if i == 0 || p.Topic != sorted[i-1].Topic {
			topics = append(topics, TopicPartitions{ID: p.Topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, int32(p.Partition))
	}
	return topics
}

// byName lists the set, ascending by topic name and partition, without deleted topics.
func (s partitionSet) byName(table *placement.Table) (topics []TopicPartitions) {
	for _, t := range s.byID() {
		if topic, ok := table.TopicByID(t.ID); ok {
			t.Topic = topic.Name
			topics = append(topics, t)
		}
	}
	slices.SortFunc(topics, func(a, b TopicPartitions) int { return cmp.Compare(a.Topic, b.Topic) })
	return topics
}

func compareIDs(a, b record.TopicID) int { return bytes.Compare(a[:], b[:]) }
