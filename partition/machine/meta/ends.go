package meta

import (
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	diskv1 "github.com/millstream-io/millstream/proto/disk/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// KnowEnds rejects recording the ends of a topic's partitions while a node has a build that would drop them.
// Error: fault.UnsupportedVersion.
func KnowEnds(t *placement.Table) error {
	return know(t, versionOfProtection, "the ends of partitions are recorded when every node has a build that keeps them")
}

// withEnds adds the ends of a request to the command that grows its topic, unless they are those of an earlier topic with that name.
func withEnds(c Command, topic *placement.Topic, r MorePartitions) Command {
	if r.EndsOf == topic.ID {
		c.stored.GetCreatePartitions().Ends, c.stored.Version = storedEnds(r.Ends.Padded(len(topic.Partitions))), versionOfProtection
	}
	return c
}

// noteReusedOffsets keeps the ends of a topic true when a change of definitions has recorded losses, with numbers above last.
func (m *Machine) noteReusedOffsets(c *diskv1.ChangeDefinitions, last uint64) {
	for _, change := range c.Changes {
		if change.Definition.Kind != lossKind {
			continue
		}
		id, _ := topicOfLosses(definitionOf(change.Definition))
		was := m.table.ByID[id]
		if was == nil || len(was.Ends) == 0 {
			continue
		}
		is := *was
		for _, l := range LossesOf(m.table, id) {
			if l.Number > last {
				is.Ends = l.reuseOffsets(&is)
			}
		}
		m.putTopic(&is)
	}
}

func (l Loss) reuseOffsets(topic *placement.Topic) []placement.Ends {
	ends := topic.Ends
	for _, lost := range l.Ranges {
		for n := range topic.Partitions {
			if lost.To == OpenEnd && (l.Partition == AllPartitions || int(l.Partition) == n) {
				ends = placement.WithReusedOffsets(ends, n, lost.From)
			}
		}
	}
	return ends
}

func wellFormedGrowth(c *diskv1.CreatePartitions, version uint32) bool {
	if len(c.GetTopicId()) != len(record.TopicID{}) || c.GetFrom() <= 0 {
		return false
	}
	if c.Ends == nil {
		return wellFormedPlan(c.Added)
	}
	endsFit := version >= versionOfProtection && wellFormedEnds(c.Ends) && len(c.Ends.Before) == int(c.From)
	return endsFit && (len(c.Added) == 0 || wellFormedPlan(c.Added))
}

func wellFormedEnds(all ...*diskv1.PartitionEnds) bool {
	return !slices.ContainsFunc(all, func(e *diskv1.PartitionEnds) bool { return len(e.GetBefore()) != len(e.GetAfter()) })
}

func storedEnds(e placement.Ends) *diskv1.PartitionEnds {
	return &diskv1.PartitionEnds{Before: convertOffsets[int64](e.Before), After: convertOffsets[int64](e.After)}
}

func storedEndsOfTopic(all []placement.Ends) (stored []*diskv1.PartitionEnds) {
	for _, e := range all {
		stored = append(stored, storedEnds(e))
	}
	return stored
}

func endsOf(s *diskv1.PartitionEnds) placement.Ends {
	return placement.Ends{Before: convertOffsets[record.Offset](s.GetBefore()), After: convertOffsets[record.Offset](s.GetAfter())}
}

func endsOfTopic(stored []*diskv1.PartitionEnds) (all []placement.Ends) {
	for _, s := range stored {
		all = append(all, endsOf(s))
	}
	return all
}

func convertOffsets[To, From ~int64](offsets []From) []To {
	converted := make([]To, len(offsets))
	for i, offset := range offsets {
		converted[i] = To(offset)
	}
	return converted
}
