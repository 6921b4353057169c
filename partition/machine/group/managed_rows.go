package group

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/placement"
)

// rowRole says what a row of a managed group stores. A batch has its rows in this order.
type rowRole uint8

const (
	rowGroup       rowRole = iota // the group epoch
	rowMember                     // a member's profile
	rowTarget                     // a member's target
	rowTargetEpoch                // the epoch of the targets
	rowAssignment                 // a member's epoch and partitions
	rowShareTopics                // the partitions that have queues
	rowPattern                    // the topics that a pattern matches
)

var memberRows = [...]rowRole{rowMember, rowTarget, rowAssignment}

// rowTypes has Kafka's record types, with which keys begin. 0 stands for none.
var rowTypes = [...][rowPattern + 1]uint16{
	KindClassic:  {rowGroup: keyMetadata},
	KindConsumer: {rowGroup: 3, rowMember: 5, rowTargetEpoch: 6, rowTarget: 7, rowAssignment: 8, rowPattern: 16},
	KindShare:    {rowMember: 10, rowGroup: 11, rowTargetEpoch: 12, rowTarget: 13, rowAssignment: 14, rowShareTopics: 15},
}

// rowKey identifies a membership row within its group.
type rowKey struct {
	kind Kind
	role rowRole
	name string // a member id or a pattern
}

// classicRow is the only membership row of a classic group.
var classicRow = rowKey{kind: KindClassic, role: rowGroup}

func (r rowRole) ofMember() bool { return slices.Contains(memberRows[:], r) }
func (r rowRole) hasName() bool  { return r == rowPattern || r.ofMember() }

func compareRowKeys(a, b rowKey) int {
	return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.role, b.role), cmp.Compare(a.name, b.name))
}

func (k rowKey) encode(group string) []byte {
	b := appendString(binary.BigEndian.AppendUint16(nil, rowTypes[k.kind][k.role]), group)
	if k.role.hasName() {
		b = appendString(b, k.name)
	}
	return b
}

// decodeManagedKey reads the rest of a key whose record type is above keyMetadata.
func decodeManagedKey(recordType uint16, d *cursor) (key, error) {
	for _, kind := range []Kind{KindConsumer, KindShare} {
		role := slices.Index(rowTypes[kind][:], recordType)
		if role < 0 {
			continue
		}
		k := key{known: true, ofGroup: true, group: d.string16(), managed: rowKey{kind: kind, role: rowRole(role)}}
		if k.managed.role.hasName() {
			k.managed.name = d.string16()
			d.bad = d.bad || k.managed.name == ""
		}
		if d.bad || len(d.rest) != 0 || k.group == "" {
			return key{}, d.fault("key")
		}
		return k, nil
	}
	return key{}, nil
}

func (k key) isManaged() bool { return k.managed.kind != KindClassic }

// keys lists the group's rows, ascending.
func (s *managedGroup) keys() []rowKey {
	keys := []rowKey{{s.kind, rowGroup, ""}, {s.kind, rowTargetEpoch, ""}}
	if s.kind == KindShare {
		keys = append(keys, rowKey{s.kind, rowShareTopics, ""})
	}
	for id := range s.members {
		for _, role := range memberRows {
			keys = append(keys, rowKey{s.kind, role, id})
		}
	}
	for pattern := range s.matches {
		keys = append(keys, rowKey{s.kind, rowPattern, pattern})
	}
	slices.SortFunc(keys, compareRowKeys)
	return keys
}

// managedRows is how the Machine keeps a managed group: the newest value of each key, validated and immutable. No row depends on
// another, so it does not matter in which order compaction leaves them.
type managedRows map[rowKey][]byte

// checkManagedRow validates a value, and returns a copy.
func checkManagedRow(k rowKey, value []byte) ([]byte, error) {
	return slices.Clone(value), newManagedGroup(k.kind).decode(k, value)
}

// applyManaged stores a row; nil deletes it.
func (m *Machine) applyManaged(k key, value []byte) {
	rows := m.managed[k.group]
	switch {
	case value == nil:
		if delete(rows, k.managed); len(rows) == 0 {
			delete(m.managed, k.group)
		}
	case rows == nil:
		m.managed[k.group] = managedRows{k.managed: value}
	default:
		rows[k.managed] = value
	}
}

// appendManaged appends the rows of all managed groups to a snapshot.
func (m *Machine) appendManaged(b []byte) []byte {
	for _, group := range slices.Sorted(maps.Keys(m.managed)) {
		rows := m.managed[group]
		for _, k := range slices.SortedFunc(maps.Keys(rows), compareRowKeys) {
			for _, field := range [][]byte{k.encode(group), rows[k]} {
				b = append(binary.AppendUvarint(b, uint64(len(field))), field...)
			}
		}
	}
	return b
}

func (m *Machine) restoreManaged(k key, encoded []byte) error {
	value, err := checkManagedRow(k.managed, encoded)
	if err != nil {
		return err
	}
	if m.managed[k.group][k.managed] != nil {
		return damaged("it has a row of group %q twice", k.group)
	}
	m.applyManaged(k, value)
	return nil
}

// decode returns the group without its indexes. With roles, it decodes only those rows.
func (rows managedRows) decode(roles ...rowRole) *managedGroup {
	s := newManagedGroup(KindConsumer)
	for k, value := range rows {
		s.kind = max(s.kind, k.kind)
		if roles == nil || slices.Contains(roles, k.role) {
			err := s.decode(k, value)
			must(err == nil, "decode a validated row: %v", err)
		}
	}
	return s
}

// overview is what the Machine's queries need of a group's stored membership.
type overview struct {
	stored       bool
	kind         Kind
	protocolType string
	members      int
	sinceMs      int64
}

func (m *Machine) overview(group string) overview {
	if about := m.metadata[group]; about != nil {
		return overview{true, KindClassic, about.ProtocolType, len(about.Members), about.SinceMs}
	}
	rows := m.managed[group]
	if rows == nil {
		return overview{}
	}
	s := rows.decode(rowGroup)
	o := overview{stored: true, kind: s.kind, protocolType: s.kind.protocolType(), sinceMs: s.emptiedMs}
	for k := range rows {
		if k.role == rowMember {
			o.members++
		}
	}
	return o
}

// assignedPartitions returns the partitions that a group reads. Those of a share group are the ones with queues.
func (m *Machine) assignedPartitions(group string, table *placement.Table) (parts []TopicPartition) {
	if about := m.metadata[group]; about != nil {
		for _, member := range about.Members {
			own, _ := Assigned(about.ProtocolType, member.Assignment) // an assignment that cannot be decoded names no partition
			parts = append(parts, own...)
		}
	} else if rows := m.managed[group]; rows[rowKey{kind: KindConsumer, role: rowGroup}] != nil {
		for _, member := range rows.decode(rowTarget).members {
			parts = append(parts, flatten(member.target.byName(table))...)
		}
	} else {
		parts = flatten(rows.decode(rowShareTopics).describeShareTopics(table))
	}
	return parts
}
