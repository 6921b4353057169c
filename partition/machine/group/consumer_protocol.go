package group

import (
	"encoding/binary"
	"math"

	"github.com/millstream-io/millstream/proto/record"
)

// The versions of Kafka's ConsumerProtocolSubscription that added a field. Assignments are the same in all of them.
const (
	subscriptionOwned = 1
	subscriptionRack  = 3
)

// classicSubscription is a decoded ConsumerProtocolSubscription.
type classicSubscription struct {
	version uint16
	topics  []string
	owned   []TopicPartition // empty for an eager member, which revokes everything before it joins
	rack    string
}

func decodeSubscription(b []byte) (s classicSubscription, ok bool) {
	d := cursor{rest: b}
	s.version = d.uint16()
	for n := d.uint32(); n > 0 && !d.bad; n-- {
		s.topics = append(s.topics, d.string16())
	}
	d.userData()
	if s.version >= subscriptionOwned && len(d.rest) > 0 { // some clients send version 1 with the fields of version 0
		s.owned = d.namedPartitions()
	}
	if s.version >= subscriptionRack {
		d.uint32() // the generation
		s.rack = d.nullable()
	}
	return s, !d.bad
}

// decodeAssignment reads a ConsumerProtocolAssignment; no bytes are no partitions.
func decodeAssignment(b []byte) (parts []TopicPartition, userData []byte, ok bool) {
	if len(b) == 0 {
		return nil, nil, true
	}
	d := cursor{rest: b}
	d.uint16()
	parts, userData = d.namedPartitions(), d.userData()
	return parts, userData, !d.bad
}

func encodeAssignment(version uint16, topics []TopicPartitions) []byte {
	b := binary.BigEndian.AppendUint16(nil, min(version, subscriptionRack))
	b = binary.BigEndian.AppendUint32(b, uint32(len(topics)))
	for _, t := range topics {
		b = binary.BigEndian.AppendUint32(appendString(b, t.Topic), uint32(len(t.Partitions)))
		for _, n := range t.Partitions {
			b = binary.BigEndian.AppendUint32(b, uint32(n))
		}
	}
	return binary.BigEndian.AppendUint32(b, math.MaxUint32) // null user data
}

func (d *cursor) namedPartitions() (parts []TopicPartition) {
	for n := d.uint32(); n > 0 && !d.bad; n-- {
		topic := d.string16()
		for k := d.uint32(); k > 0 && !d.bad; k-- {
			parts = append(parts, TopicPartition{topic, record.Partition(int32(d.uint32()))})
		}
	}
	return parts
}

func (d *cursor) userData() []byte {
	if n := d.uint32(); n != math.MaxUint32 {
		return d.take(uint64(n))
	}
	return nil
}
