package queuestate

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// formatVersion is the first byte of a record's key, of a head's value and of a snapshot. Numbers are big-endian.
//
//	key       version, topic id, partition (4), and the row's key; with none it is the key of the head
//	head      version, term (4), count of the incarnation (8), number of the save (8)
//	snapshot  version, then for each stream: topic id, partition, the head without a version, and the number of rows (4);
//	          for each row the lengths of key (2) and value (4), key and value. Both are ascending.
const formatVersion = 1

const (
	streamBytes  = 16 + 4
	headKeyBytes = 1 + streamBytes
	headBytes    = 4 + 8 + 8
)

var be = binary.BigEndian

// head identifies the last writer. The number of an Open is 0.
type head struct {
	Life
	number uint64
}

func (h head) compare(o head) int {
	return cmp.Or(h.Life.compare(o.Life), cmp.Compare(h.number, o.number))
}

func (h head) append(b []byte) []byte {
	return be.AppendUint64(be.AppendUint64(be.AppendUint32(b, uint32(h.Term)), h.Count), h.number)
}

func headOf(b []byte) head {
	return head{Life{Term: record.Epoch(be.Uint32(b)), Count: be.Uint64(b[4:])}, be.Uint64(b[12:])}
}

func appendStream(b []byte, s Stream) []byte {
	return be.AppendUint32(append(b, s.Topic[:]...), uint32(s.Partition))
}

func streamOf(b []byte) Stream {
	return Stream{Topic: record.TopicID(b), Partition: record.Partition(be.Uint32(b[16:]))}
}

func compareStreams(a, b Stream) int {
	return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Partition, b.Partition))
}

// change is one record: a row, or the head if it has no Key. A deleted head is zero. Its bytes alias the payload.
type change struct {
	stream Stream
	state.StateRow
	head head
}

// decode reads the batches of a payload, of which compaction may have left any part.
func decode(payload []byte) (changes []change, err error) {
	for len(payload) > 0 {
		var batch record.Batch
		if batch, payload, err = record.Next(payload); err != nil {
			return nil, err
		}
		if batch.ProducerID() != record.NoProducer || batch.Transactional() || batch.Control() {
			return nil, corrupt("a batch")
		}
		for rec, err := range batch.Records(MaxSaveBytes) {
			if err != nil {
				return nil, err
			}
			c, err := decodeRecord(rec.Key, rec.Value)
			if err != nil {
				return nil, err
			}
			changes = append(changes, c)
		}
	}
	return changes, nil
}

func decodeRecord(key, value []byte) (change, error) {
	if err := checkVersion("the key of a row", key, headKeyBytes); err != nil {
		return change{}, err
	}
	c := change{stream: streamOf(key[1:]), StateRow: state.StateRow{Key: key[headKeyBytes:], Value: value}}
	if len(c.Key) > 0 || value == nil {
		return c, nil
	}
	if err := checkVersion("a head", value, 1+headBytes); err != nil {
		return change{}, err
	}
	c.head = headOf(value[1:])
	if len(value) != 1+headBytes || c.head.Term < 0 || c.head.Count == 0 {
		return change{}, corrupt("a head")
	}
	return c, nil
}

// Snapshot returns all that is committed, encoded: equal states give equal bytes.
func (m *Machine) Snapshot() []byte {
	b := append(make([]byte, 0, 1+m.bytes), formatVersion)
	for _, id := range slices.SortedFunc(maps.Keys(m.streams), compareStreams) {
		s := m.streams[id]
		b = be.AppendUint32(s.head.append(appendStream(b, id)), uint32(len(s.rows)))
		for _, key := range s.keys() {
			value := s.rows[key]
			b = append(append(be.AppendUint32(be.AppendUint16(b, uint16(len(key))), uint32(len(value))), key...), value...)
		}
	}
	return b
}

// Restore replaces the state with a snapshot, and does not retain its bytes. After an error the state is unchanged. Errors:
// fault.CorruptRecord, fault.UnsupportedVersion.
func (m *Machine) Restore(snapshot []byte) error {
	if err := checkVersion("a snapshot", snapshot, 1); err != nil {
		return err
	}
	next := New()
	for b := snapshot[1:]; len(b) > 0; {
		if len(b) < streamBytes+headBytes+4 || next.streams[streamOf(b)] != nil {
			return corrupt("a snapshot")
		}
		s := next.within(streamOf(b))
		s.head, b = headOf(b[streamBytes:]), b[streamBytes+headBytes:]
		rows := be.Uint32(b)
		for b = b[4:]; rows > 0; rows-- {
			if len(b) < 6 {
				return corrupt("a snapshot")
			}
			key, value := int64(be.Uint16(b)), int64(be.Uint32(b[2:]))
			b = b[6:]
			if key == 0 || key+value > int64(len(b)) {
				return corrupt("a snapshot")
			}
			next.put(s, b[:key], b[key:key+value])
			b = b[key+value:]
		}
	}
	*m = *next
	return nil
}

func checkVersion(what string, b []byte, leastBytes int) error {
	if len(b) > 0 && b[0] != formatVersion {
		return fault.New(fault.UnsupportedVersion, "state of queues: %s has version %d, this build reads %d", what, b[0], formatVersion).
			WithHint("start a build that is not older than the data directory")
	}
	if len(b) < leastBytes {
		return corrupt(what)
	}
	return nil
}

func corrupt(what string) error {
	return fault.New(fault.CorruptRecord, "state of queues: %s is cut short or malformed", what).
		WithHint("restore the partition from another replica or a copy")
}
