package group

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// stage holds the positions of open transactions. Of two rows of one position the later one in the log counts, whenever their
// transactions end: so Kafka has it, and so log compaction leaves it. A row that can no longer count is not kept.
type stage struct {
	rows map[string]map[TopicPartition][]staged // in the order of the log, one of each producer
	keys map[record.ProducerID]map[key]struct{} // where each producer has one
}

// staged is a position that counts when the open transaction of its producer commits.
type staged struct {
	producer record.ProducerID
	value
}

func newStage() stage {
	return stage{rows: map[string]map[TopicPartition][]staged{}, keys: map[record.ProducerID]map[key]struct{}{}}
}

// of returns the rows of a position, oldest first. They are valid until the stage changes.
func (s *stage) of(k key) []staged { return s.rows[k.group][k.TopicPartition] }

// find returns the place of a producer's row among those of a position, or -1.
func (s *stage) find(k key, id record.ProducerID) int {
	return slices.IndexFunc(s.of(k), func(r staged) bool { return r.producer == id })
}

// add puts a row behind the others of its position, and takes an earlier one of its producer out.
func (s *stage) add(k key, r staged) {
	if i := s.find(k, r.producer); i >= 0 {
		s.remove(k, i, i+1)
	}
	rows := append(s.of(k), r)
	within(s.rows, k.group)[k.TopicPartition] = rows
	if s.keys[r.producer] == nil {
		s.keys[r.producer] = map[key]struct{}{}
	}
	s.keys[r.producer][k] = struct{}{}
}

// remove takes the rows [from, to) of a position out.
func (s *stage) remove(k key, from, to int) {
	if from == to {
		return
	}
	rows := s.of(k)
	for _, r := range rows[from:to] {
		delete(s.keys[r.producer], k)
		if len(s.keys[r.producer]) == 0 {
			delete(s.keys, r.producer)
		}
	}
	rows = slices.Delete(rows, from, to)
	if len(rows) == 0 {
		drop(s.rows, k.group, k.TopicPartition)
		return
	}
	s.rows[k.group][k.TopicPartition] = rows
}

// end takes a marker in. Positions do not depend on each other, so their order does not matter.
func (m *Machine) end(marker record.Marker) {
	for k := range m.stage.keys[marker.Producer] {
		i := m.stage.find(k, marker.Producer)
		if !marker.Commit {
			m.stage.remove(k, i, i+1)
			continue
		}
		v := m.stage.of(k)[i].value
		m.stage.remove(k, 0, i+1)
		within(m.groups, k.group)[k.TopicPartition] = v
		m.settle(k, v.generation)
	}
}

// foreseen returns the positions of a group as they are when all open transactions commit. It is not to be changed.
func (m *Machine) foreseen(group string) map[TopicPartition]value {
	if len(m.stage.rows[group]) == 0 {
		return m.groups[group]
	}
	all := map[TopicPartition]value{}
	maps.Copy(all, m.groups[group])
	for p, rows := range m.stage.rows[group] {
		all[p] = rows[len(rows)-1].value
	}
	return all
}
