package group

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// Standings asks where the groups of the partition stand, as far as the limits allow; answered by Stood.
type Standings struct{ MaxGroups, MaxPositions int }

// Stood answers Standings.
type Stood struct {
	Groups  []Standing // ascending by name
	LeftOut int
}

// Standing is a group with its positions, ascending by topic and partition. A partition that a member was given, and in which
// nothing is committed, has the offset -1.
type Standing struct {
	Group     string
	Members   int // when its metadata was stored
	Positions []Committed
}

func (m *Machine) standings(q Standings) (all Stood) {
	for _, name := range m.names() {
		if len(all.Groups) >= q.MaxGroups || len(m.groups[name]) > q.MaxPositions {
			all.LeftOut++
			continue
		}
		s := Standing{Group: name, Positions: m.positions(Question{Group: name})}
		if about := m.metadata[name]; about != nil {
			s.Members = len(about.Members)
			s.Positions = append(s.Positions, unread(about, m.groups[name])...)
			slices.SortFunc(s.Positions, func(a, b Committed) int { return compare(a.TopicPartition, b.TopicPartition) })
		}
		all.Groups, q.MaxPositions = append(all.Groups, s), max(0, q.MaxPositions-len(s.Positions))
	}
	return all
}

// unread are the partitions of a group's members that have no position.
func unread(about *Metadata, rows map[TopicPartition]value) []Committed {
	given := map[TopicPartition]Committed{}
	for _, member := range about.Members {
		parts, _ := Assigned(about.ProtocolType, member.Assignment) // bytes that are not understood name none
		for _, p := range parts {
			if _, ok := rows[p]; !ok {
				given[p] = Committed{Position: Position{TopicPartition: p, Offset: -1, LeaderEpoch: record.NoEpoch}, Generation: NoGeneration}
			}
		}
	}
	return slices.Collect(maps.Values(given))
}
