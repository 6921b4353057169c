package queuestate

import (
	"bytes"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
)

// emptyStreamBytes is what a stream without rows counts for.
const emptyStreamBytes = 128

// Machine folds the batches of one partition of __queue_state into rows. It is the partition.Machine of that replica and, like
// it, is used by one goroutine at a time.
type Machine struct {
	streams map[Stream]*stream
	bytes   int

	// The appends that were admitted here but not applied yet, and by how much they will grow the partition.
	admitted map[Stream]admitted
	growth   int
}

type stream struct {
	head   head
	rows   map[string][]byte // the values never change
	sorted []string          // the keys, or nil when they have changed
	bytes  int
}

type admitted struct {
	head   head
	growth int
}

// New returns the machine of an empty partition.
func New() *Machine { return &Machine{streams: map[Stream]*stream{}, admitted: map[Stream]admitted{}} }

// Admit rejects a frame that is stale, too large, or not built by this package. Errors: those that OpenFrame and SaveFrame name,
// fault.InvalidRequest, fault.CorruptRecord, fault.UnsupportedVersion.
func (m *Machine) Admit(t state.EntryType, payload []byte) error {
	if t != state.EntryRecords {
		return notAFrame()
	}
	changes, err := decode(payload)
	if err != nil {
		return err
	}
	if len(changes) == 0 || len(changes[0].Key) > 0 {
		return notAFrame()
	}
	id, h, rows := changes[0].stream, changes[0].head, make([]state.StateRow, 0, len(changes)-1)
	for i, c := range changes[1:] {
		if c.stream != id || bytes.Compare(changes[i].Key, c.Key) >= 0 {
			return notAFrame()
		}
		rows = append(rows, c.StateRow)
	}
	if err := checkRows(rows); err != nil {
		return err
	}
	switch {
	case h.Life == dropped || h == head{}:
		return m.admitDrop(id, h, rows)
	case h.number > 0:
		return m.admitSave(id, h, rows)
	case len(rows) > 0:
		return notAFrame()
	}
	return m.admitOpen(id, h)
}

func (m *Machine) admitOpen(id Stream, h head) error {
	if last := m.last(id); h.Life.compare(last.Life) <= 0 || h.Term == dropped.Term {
		return fenced(id, h.Life, last.Life)
	}
	growth := m.admitted[id].growth
	if m.streams[id] == nil {
		growth = emptyStreamBytes
		if err := m.checkRoom(id, growth); err != nil {
			return err
		}
	}
	m.admit(id, admitted{h, growth})
	return nil
}

func (m *Machine) admitSave(id Stream, h head, rows []state.StateRow) error {
	s, last := m.streams[id], m.last(id)
	if s == nil || h.Life != s.head.Life || h.Life != last.Life {
		return fenced(id, h.Life, last.Life)
	}
	if h.number < last.number {
		return fault.New(fault.OutOfOrderSequence, "save %d of stream %s/%d comes after save %d", h.number, id.Topic, id.Partition, last.number).
			WithHint("go on with the later one")
	}
	growth := 0
	for _, r := range rows {
		growth += sizeOf(r.Key, r.Value) - sizeOf(r.Key, s.rows[string(r.Key)])
	}
	if growth > 0 && s.bytes+growth > MaxStreamBytes {
		return fault.New(fault.PolicyViolation, "stream %s/%d and its queues would have to remember %d bytes, more than %d",
			id.Topic, id.Partition, s.bytes+growth, MaxStreamBytes).WithHint("delete queues, or let them have fewer records out or delayed")
	}
	if err := m.checkRoom(id, growth); err != nil {
		return err
	}
	m.admit(id, admitted{h, max(growth, 0)})
	return nil
}

// admitDrop admits the fence of a deleted stream. Tombstones may follow once the fence is committed, since no further row can
// come. The head's tombstone is admitted only together with those of all remaining rows.
func (m *Machine) admitDrop(id Stream, h head, rows []state.StateRow) error {
	if h.Life == dropped && len(rows) == 0 {
		m.admit(id, admitted{head: head{Life: dropped}})
		return nil
	}
	s := m.streams[id]
	if s == nil || s.head.Life != dropped {
		return fault.New(fault.FencedLeaderEpoch, "stream %s/%d is not being dropped", id.Topic, id.Partition).WithHint("ask again what is left")
	}
	left := len(s.rows)
	for _, r := range rows {
		if r.Value != nil {
			return notAFrame()
		}
		if s.rows[string(r.Key)] != nil {
			left--
		}
	}
	if h.Life != dropped && left > 0 {
		return notAFrame()
	}
	return nil
}

func (m *Machine) checkRoom(id Stream, growth int) error {
	if size := m.bytes + m.growth - m.admitted[id].growth + growth; growth > 0 && size > MaxPartitionBytes {
		return fault.New(fault.PolicyViolation, "the streams that share a partition of __queue_state with %s/%d would have to remember "+
			"%d bytes, more than %d", id.Topic, id.Partition, size, MaxPartitionBytes).
			WithHint("delete queues, or let them have fewer records out or delayed")
	}
	return nil
}

func (m *Machine) admit(id Stream, a admitted) {
	m.growth += a.growth - m.admitted[id].growth
	m.admitted[id] = a
}

// last returns the newest head that is in the log or may get there.
func (m *Machine) last(id Stream) head {
	h := m.admitted[id].head
	if s := m.streams[id]; s != nil && s.head.compare(h) > 0 {
		return s.head
	}
	return h
}

// Apply takes one committed entry of records; others do nothing. It never returns an error.
func (m *Machine) Apply(e state.Entry) error {
	if e.Type != state.EntryRecords {
		return nil
	}
	changes, err := decode(e.Payload())
	must(err == nil, "entry %d: %v", e.Index, err)
	for _, c := range changes {
		s := m.within(c.stream)
		if len(c.Key) > 0 {
			m.put(s, c.Key, c.Value)
		} else {
			s.head = c.head
			if a, ok := m.admitted[c.stream]; ok && (a.head.compare(c.head) <= 0 || c.Value == nil && a.head.Life == dropped) {
				m.growth -= a.growth
				delete(m.admitted, c.stream)
			}
		}
		if s.head == (head{}) && len(s.rows) == 0 {
			m.bytes -= s.bytes
			delete(m.streams, c.stream)
		}
	}
	return nil
}

func (m *Machine) within(id Stream) *stream {
	s := m.streams[id]
	if s == nil {
		s = &stream{rows: map[string][]byte{}, bytes: emptyStreamBytes}
		m.streams[id] = s
		m.bytes += s.bytes
	}
	return s
}

func (m *Machine) put(s *stream, key, value []byte) {
	old := s.rows[string(key)]
	growth := sizeOf(key, value) - sizeOf(key, old)
	s.bytes += growth
	m.bytes += growth
	if (old == nil) != (value == nil) {
		s.sorted = nil
	}
	if value == nil {
		delete(s.rows, string(key))
	} else {
		s.rows[string(key)] = bytes.Clone(value)
	}
}

func (s *stream) keys() []string {
	if s.sorted == nil {
		s.sorted = slices.Sorted(maps.Keys(s.rows))
	}
	return s.sorted
}

func sizeOf(key, value []byte) int {
	if value == nil {
		return 0
	}
	return len(key) + len(value) + RowBytes
}

func fenced(id Stream, incarnation, last Life) error {
	return fault.New(fault.FencedLeaderEpoch, "incarnation %d of stream %s/%d, in term %d, is fenced: the last is %d, in term %d",
		incarnation.Count, id.Topic, id.Partition, incarnation.Term, last.Count, last.Term).WithHint("ask the partition's leader again")
}

func notAFrame() error {
	return fault.New(fault.InvalidRequest, "the log of the state of queues takes only what streams save").
		WithHint("topic __queue_state is internal: write to another one")
}
