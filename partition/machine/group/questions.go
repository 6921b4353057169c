package group

import (
	"maps"
	"slices"
)

// Load asks for everything that is stored of one group; answered by Stored.
type Load struct{ Group string }

// Stored is what the log knows of a group. Metadata is nil where it never had members; it is not to be
// changed. Positions are ascending by topic and partition, those of open transactions among them.
type Stored struct {
	Metadata  *Metadata
	Positions []StoredPosition

	// Fences are the generations below which the log takes no position, where tasks have set one. A group that takes over from them
	// commits under the same: their former lives stay shut out, and a later one gets in.
	Fences map[TopicPartition]int32

	managed managedRows
}

// StoredPosition says that a position is stored, since when (milliseconds since 1970), and whether it is
// fenced by a generation: then it belongs to a task, and its group's coordinator never forgets it. ExpiresMs is
// as in Commit.
type StoredPosition struct {
	TopicPartition
	TimeMs    int64
	Fenced    bool
	ExpiresMs int64

	bytes  int32 // see offsetBytes
	copied bool  // see CopiedEpoch
}

// List asks for all groups of the partition; answered by a []Listed, ascending by name.
type List struct{}

// Listed is one group of a List.
type Listed struct {
	Group        string
	ProtocolType string // empty for a group that never had members
	Members      int    // when its metadata was stored
	Positions    int
	Kind         Kind
}

// Aged asks for the groups without members that have positions from before BeforeMs, or such that expire at
// NowMs, or nothing any more; answered by a []string, ascending, of at most Limit names. A position that
// an open transaction is about to move is as old as its row there, and where that is too old its group is left out.
type Aged struct {
	BeforeMs int64
	NowMs    int64
	Limit    int
}

// TopicsRead asks which groups have positions in which topics, those of tasks left out; answered by a
// map[string][]string, groups by topic, ascending.
type TopicsRead struct{}

func (m *Machine) topicsRead() map[string][]string {
	read := map[string][]string{}
	for _, name := range m.names() {
		for p, v := range m.foreseen(name) {
			if of := read[p.Topic]; v.generation == NoGeneration && (len(of) == 0 || of[len(of)-1] != name) {
				read[p.Topic] = append(of, name)
			}
		}
	}
	return read
}

func (m *Machine) load(group string) Stored {
	s := Stored{Metadata: m.metadata[group], managed: maps.Clone(m.managed[group])}
	rows := m.foreseen(group)
	for _, p := range slices.SortedFunc(maps.Keys(rows), compare) {
		k := rows[p].kept()
		s.Positions = append(s.Positions, StoredPosition{p, k.timeMs, k.fenced, k.expiresMs, k.bytes, k.copied})
	}
	for _, p := range slices.AppendSeq(slices.Collect(maps.Keys(rows)), maps.Keys(m.pending[group])) {
		if fence := m.generation(key{group: group, TopicPartition: p}); fence != NoGeneration {
			if s.Fences == nil {
				s.Fences = map[TopicPartition]int32{}
			}
			s.Fences[p] = fence
		}
	}
	return s
}

func (m *Machine) list() []Listed {
	all := make([]Listed, 0, len(m.groups)+len(m.metadata))
	for _, name := range m.names() {
		o := m.overview(name)
		all = append(all, Listed{Group: name, ProtocolType: o.protocolType, Members: o.members, Positions: len(m.groups[name]), Kind: o.kind})
	}
	return all
}

// names returns the names of all groups, ascending.
func (m *Machine) names() []string {
	names := slices.AppendSeq(make([]string, 0, len(m.groups)+len(m.metadata)), maps.Keys(m.groups))
	names = slices.AppendSeq(names, maps.Keys(m.metadata))
	names = slices.AppendSeq(names, maps.Keys(m.stage.rows))
	names = slices.AppendSeq(names, maps.Keys(m.managed))
	slices.Sort(names)
	return slices.Compact(names)
}

func (m *Machine) aged(q Aged) []string {
	var old []string
	for _, name := range m.names() {
		if len(old) >= q.Limit {
			break
		}
		o := m.overview(name)
		if o.members > 0 || o.kind == KindShare {
			continue
		}
		a := age{nowMs: q.NowMs, beforeMs: q.BeforeMs, lately: o.stored && o.sinceMs >= q.BeforeMs}
		if m.stagedOver(name, a) {
			continue
		}
		rows := slices.Collect(maps.Values(m.foreseen(name)))
		if len(rows) == 0 && !a.lately || slices.ContainsFunc(rows, func(v value) bool { return a.over(v.kept()) }) {
			old = append(old, name)
		}
	}
	return old
}

// stagedOver reports whether a group's coordinator, which does not hear of markers, would let a position of an open transaction
// expire.
func (m *Machine) stagedOver(group string, a age) bool {
	for _, rows := range m.stage.rows[group] {
		if a.over(rows[len(rows)-1].kept()) {
			return true
		}
	}
	return false
}
