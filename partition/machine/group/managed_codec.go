package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The values of managed groups have the schemas of Kafka 4.4's ConsumerGroup…Value and ShareGroup…Value records.
const (
	managedValueVersion = 0

	kafkaTag = 0 // no structure has more than one tagged field of Kafka's

	// Kafka's readers skip these.
	emptiedTag   = 0x6d75
	principalTag = 0x6d76
	hiddenTag    = 0x6d77
)

// Kafka's member states. They are written for its tools; the coordinator derives them.
const (
	memberStable = iota
	memberUnrevoked
	memberUnreleased
)

// encode returns the current value of a row, or nil if the group has no such row. s may be nil.
func (s *managedGroup) encode(k rowKey) []byte {
	if s == nil || k.kind != s.kind || k.role.ofMember() && s.members[k.name] == nil {
		return nil
	}
	b := flexible{0, managedValueVersion}
	switch m := s.members[k.name]; k.role {
	case rowGroup:
		return b.group(s)
	case rowMember:
		return b.profile(s.kind, &m.profile)
	case rowTarget:
		return b.partitions(m.target, false).end()
	case rowTargetEpoch:
		return b.int32(s.targetEpoch).end()
	case rowAssignment:
		return b.assignment(s.kind, m)
	case rowShareTopics:
		return b.shareTopics(s.shareTopics)
	case rowPattern:
		if match, ok := s.matches[k.name]; ok {
			return b.match(match)
		}
	}
	return nil
}

// decode reads a row into the group; nothing aliases value. Errors: fault.CorruptRecord, fault.UnsupportedVersion.
func (s *managedGroup) decode(k rowKey, value []byte) error {
	d := &cursor{rest: value}
	if version := d.uint16(); version != managedValueVersion {
		return fault.New(fault.UnsupportedVersion, "a row of a %s group has version %d, this build reads %d", k.kind, version,
			managedValueVersion).WithHint("start a build that is not older than the data directory")
	}
	if k.role.ofMember() && s.members[k.name] == nil {
		s.members[k.name] = &managedMember{id: k.name}
	}
	switch m := s.members[k.name]; k.role {
	case rowGroup:
		d.group(k.kind, s)
	case rowMember:
		d.profile(k.kind, &m.profile)
	case rowTarget:
		m.target = d.partitions(0)
		d.end(nil)
	case rowTargetEpoch:
		s.targetEpoch = int32(d.uint32())
		d.end(nil)
	case rowAssignment:
		d.assignment(k.kind, m)
	case rowShareTopics:
		d.shareTopics(s.shareTopics)
	case rowPattern:
		s.matches[k.name] = d.match()
	}
	if d.bad || len(d.rest) != 0 {
		return fault.New(fault.CorruptRecord, "a row of record type %d is truncated or malformed", rowTypes[k.kind][k.role])
	}
	return nil
}

func (b flexible) group(s *managedGroup) flexible {
	if s.kind == KindShare {
		return b.int32(s.epoch).int64(int64(s.topicsHash)).end()
	}
	var emptied flexible
	if s.emptiedMs != 0 {
		emptied = emptied.int64(s.emptiedMs)
	}
	return b.int32(s.epoch).end(tagged{kafkaTag, flexible{}.int64(int64(s.topicsHash))}, tagged{emptiedTag, emptied})
}

func (d *cursor) group(kind Kind, s *managedGroup) {
	s.epoch = int32(d.uint32())
	if kind == KindShare {
		s.topicsHash = d.uint64()
		d.end(nil)
		return
	}
	d.end(tagReaders{
		kafkaTag:   func(d *cursor) { s.topicsHash = d.uint64() },
		emptiedTag: func(d *cursor) { s.emptiedMs = int64(d.uint64()) },
	})
}

func (b flexible) profile(kind Kind, p *profile) flexible {
	if kind == KindConsumer {
		b = b.nullable(p.instance)
	}
	b = b.nullable(p.rack).string(p.clientID).string(p.clientHost).strings(p.topics)
	if kind == KindShare {
		return b.end()
	}
	var classic, principal flexible
	if p.isClassic() {
		classic = flexible{1}.int32(int32(p.session.Milliseconds())).length(len(p.protocols)) // 1: the structure is not null
		for _, protocol := range p.protocols {
			classic = classic.string(protocol.Name).string(string(protocol.Metadata)).end()
		}
		classic = classic.end()
	}
	if p.principal != (Principal{}) {
		principal = principal.string(p.principal.Name).string(p.principal.Host)
	}
	b = b.nullable(p.pattern).int32(int32(p.rebalance.Milliseconds())).nullable(p.assignor)
	return b.end(tagged{kafkaTag, classic}, tagged{principalTag, principal})
}

func (d *cursor) profile(kind Kind, p *profile) {
	if kind == KindConsumer {
		p.instance = d.compactNullable()
	}
	p.rack, p.clientID, p.clientHost, p.topics = d.compactNullable(), d.compactString(), d.compactString(), d.compactStrings()
	if kind == KindShare {
		d.end(nil)
		return
	}
	p.pattern, p.rebalance, p.assignor = d.compactNullable(), d.milliseconds(), d.compactNullable()
	d.end(tagReaders{
		kafkaTag: func(d *cursor) {
			if d.uvarint() == 0 {
				return
			}
			p.session = d.milliseconds()
			d.each(func() {
				p.protocols = append(p.protocols, Protocol{d.compactString(), []byte(d.compactString())})
				d.end(nil)
			})
			d.end(nil)
		},
		principalTag: func(d *cursor) { p.principal = Principal{d.compactString(), d.compactString()} },
	})
}

func (b flexible) partitions(set partitionSet, withEpochs bool) flexible {
	topics := set.byID()
	b = b.length(len(topics))
	for _, t := range topics {
		var epochs flexible
		if withEpochs {
			epochs = epochs.length(len(t.Partitions))
			for _, n := range t.Partitions {
				epochs = epochs.int32(set[record.TopicPartition{Topic: t.ID, Partition: record.Partition(n)}])
			}
		}
		b = b.topicID(t.ID).int32s(t.Partitions).end(tagged{kafkaTag, epochs})
	}
	return b
}

// partitions reads a set. Partitions that are stored without an assignment epoch get epoch.
func (d *cursor) partitions(epoch int32) partitionSet {
	set := partitionSet{}
	d.each(func() {
		id, numbers := d.topicID(), d.int32s()
		epochs := slices.Repeat([]int32{epoch}, len(numbers))
		d.end(tagReaders{kafkaTag: func(d *cursor) { copy(epochs, d.int32s()) }})
		for i, n := range numbers {
			set[record.TopicPartition{Topic: id, Partition: record.Partition(n)}] = epochs[i]
		}
	})
	return set
}

func (b flexible) assignment(kind Kind, m *managedMember) flexible {
	b = b.int32(m.epoch).int32(m.previousEpoch)
	switch {
	case kind == KindShare:
		return append(b, memberStable).partitions(m.assigned, false).end()
	case len(m.revoking) > 0:
		b = append(b, memberUnrevoked)
	case len(m.assigned) < len(m.target):
		b = append(b, memberUnreleased)
	default:
		b = append(b, memberStable)
	}
	return b.partitions(m.assigned, true).partitions(m.revoking, true).end()
}

func (d *cursor) assignment(kind Kind, m *managedMember) {
	m.epoch, m.previousEpoch = int32(d.uint32()), int32(d.uint32())
	d.take(1) // the state
	m.assigned = d.partitions(m.epoch)
	if kind == KindConsumer {
		m.revoking = d.partitions(m.epoch)
	}
	d.end(nil)
}

// shareTopics writes Kafka's three lists: initializing, initialized and deleting. A topic that is being deleted is in the first.
func (b flexible) shareTopics(topics map[record.TopicID]*shareTopic) flexible {
	var lists [2][]TopicPartitions
	for _, id := range slices.SortedFunc(maps.Keys(topics), compareIDs) {
		q := topics[id]
		for i, numbers := range [][]int32{partitionRange(q.ready, q.planned), partitionRange(0, q.ready)} {
			if len(numbers) > 0 {
				lists[i] = append(lists[i], TopicPartitions{q.name, id, numbers})
			}
		}
	}
	for _, list := range lists {
		b = b.length(len(list))
		for _, t := range list {
			b = b.topicID(t.ID).string(t.Topic).int32s(t.Partitions).end()
		}
	}
	return b.length(0).end()
}

func (d *cursor) shareTopics(topics map[record.TopicID]*shareTopic) {
	for _, initialized := range []bool{false, true} {
		d.each(func() {
			id, name, n := d.topicID(), d.compactString(), record.Partition(len(d.int32s()))
			d.end(nil)
			if topics[id] == nil {
				topics[id] = &shareTopic{name: name}
			}
			if topics[id].planned += n; initialized {
				topics[id].ready += n
			}
		})
	}
	d.each(func() { d.bad = true }) // the third list is never written
	d.end(nil)
}

func (b flexible) match(m patternMatch) flexible {
	var hidden flexible
	if len(m.hidden) > 0 {
		hidden = hidden.length(len(m.hidden))
	}
	byName := func(a, b Principal) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.Host, b.Host)) }
	for _, p := range slices.SortedFunc(maps.Keys(m.hidden), byName) {
		hidden = hidden.string(p.Name).string(p.Host).strings(m.hidden[p])
	}
	if len(hidden) > patternBatchBytes { // the next coordinator then matches again before it assigns
		hidden = nil
	}
	return b.strings(m.topics).int64(int64(m.version)).int64(m.atMs).end(tagged{hiddenTag, hidden})
}

func (d *cursor) match() patternMatch {
	m := patternMatch{topics: d.compactStrings(), version: d.uint64(), atMs: int64(d.uint64()), hidden: map[Principal][]string{}}
	d.end(tagReaders{hiddenTag: func(d *cursor) {
		d.each(func() {
			p := Principal{d.compactString(), d.compactString()}
			m.hidden[p] = d.compactStrings()
		})
	}})
	return m
}
