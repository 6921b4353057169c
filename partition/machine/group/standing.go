package group

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Standings requests the committed offsets of the partition's groups, as far as the limits allow; the response is Stood.
type Standings struct {
	MaxGroups, MaxPositions int
	Table                   *placement.Table // names the topics that consumer groups are assigned
}

// Stood is the response to Standings.
type Stood struct {
	Groups  []Standing // ascending by name
	LeftOut int
}

// Standing is a group with its committed offsets, ascending by topic and partition. An assigned partition without a commit has
// the offset -1.
type Standing struct {
	Group     string
	Kind      Kind
	Members   int // as of its last stored metadata
	Positions []Committed
}

func (m *Machine) standings(q Standings) (all Stood) {
	for _, name := range m.names() {
		if len(all.Groups) >= q.MaxGroups || len(m.groups[name]) > q.MaxPositions {
			all.LeftOut++
			continue
		}
		s := Standing{Group: name, Positions: m.positions(Question{Group: name})}
		if o := m.overview(name); o.stored {
			s.Kind, s.Members = o.kind, o.members
			s.Positions = append(s.Positions, unread(m.assignedPartitions(name, q.Table), m.groups[name])...)
			slices.SortFunc(s.Positions, func(a, b Committed) int { return compare(a.TopicPartition, b.TopicPartition) })
		}
		all.Groups, q.MaxPositions = append(all.Groups, s), max(0, q.MaxPositions-len(s.Positions))
	}
	return all
}

// unread returns the assigned partitions of a group that have no committed offset.
func unread(assigned []TopicPartition, rows map[TopicPartition]value) []Committed {
	given := map[TopicPartition]Committed{}
	for _, p := range assigned {
		if _, ok := rows[p]; !ok {
			given[p] = Committed{Position: Position{TopicPartition: p, Offset: -1, LeaderEpoch: record.NoEpoch}, Generation: NoGeneration}
		}
	}
	return slices.Collect(maps.Values(given))
}
