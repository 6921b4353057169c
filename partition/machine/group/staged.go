package group

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// stage holds the pending offset commits of open transactions. Of two rows for one group and partition, the later one in the log
// wins, whenever their transactions end. Kafka does the same, and log compaction keeps that row. A row that can no longer win is
// dropped.
type stage struct {
	rows map[string]map[TopicPartition][]staged // in log order, one for each producer
	keys map[record.ProducerID]map[key]struct{} // the keys for which each producer has a row
}

// staged is an offset commit that takes effect when the open transaction of its producer commits.
type staged struct {
	producer record.ProducerID
	value
}

func newStage() stage {
	return stage{rows: map[string]map[TopicPartition][]staged{}, keys: map[record.ProducerID]map[key]struct{}{}}
}

// of returns the rows of a key, oldest first. They are valid until the stage changes.
func (s *stage) of(k key) []staged { return s.rows[k.group][k.TopicPartition] }

// find returns the index of a producer's row among the rows of a key, or -1.
func (s *stage) find(k key, id record.ProducerID) int {
	return slices.IndexFunc(s.of(k), func(r staged) bool { return r.producer == id })
}

// add appends a row to those of its key, and removes an earlier row of the same producer.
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

// remove removes the rows [from, to) of a key.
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

// end applies a transaction marker. Keys are independent of each other, so their order does not matter.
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

// foreseen returns the offsets that a group will have if all open transactions commit. The result is read-only.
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
