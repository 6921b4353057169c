package txn

import (
	"encoding/binary"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Versions of Kafka's TransactionLogKey and TransactionLogValue, its tagged fields in the latter, and ours.
const (
	keyVersion   = 0
	valueVersion = 1

	tagPrevious = 0
	tagNext     = 1
	tagVersion  = 2
	tagClient   = 0x6d73
	tagFormer   = 0x6d74 // the epoch that belongs to tagPrevious, and the cause
)

var be = binary.BigEndian

// Frame returns a batch that stores the row, or deletes it if it is Dead, after state.FrameRoom free bytes. The row comes from a
// Machine or a Coordinator.
func (r Row) Frame() []byte {
	rec := record.Record{TimestampMs: r.UpdatedMs, Key: encodeKey(r.ID)}
	if r.State != Dead {
		rec.Value = encodeValue(&r)
	}
	var b record.Builder
	err := b.Append(&rec)
	must(err == nil, "append the row of %q: %v", r.ID, err)
	frame, err := b.Build(state.FrameRoom, record.CodecNone)
	must(err == nil, "build the row of %q: %v", r.ID, err)
	return frame
}

func encodeKey(id string) []byte {
	return append(be.AppendUint16(be.AppendUint16(nil, keyVersion), uint16(len(id))), id...)
}

func encodeValue(r *Row) []byte {
	b := be.AppendUint16(make([]byte, 0, 128), valueVersion)
	b = be.AppendUint64(b, uint64(r.Producer.ID))
	b = be.AppendUint16(b, uint16(r.Producer.Epoch))
	b = be.AppendUint32(b, uint32(r.Timeout.Milliseconds()))
	b = append(b, byte(r.State))
	if r.State == Empty && len(r.Partitions) == 0 {
		b = append(b, 0) // null, as Kafka writes it
	} else {
		b = appendPartitions(b, r.Partitions)
	}
	b = be.AppendUint64(b, uint64(r.UpdatedMs))
	b = be.AppendUint64(b, uint64(r.StartMs))

	count := len(b)
	b = append(b, 0)
	tag := func(there bool, tag uint64, body []byte) {
		if there {
			b[count]++
			b = appendSized(binary.AppendUvarint(b, tag), body)
		}
	}
	tag(r.former.ID != record.NoProducer, tagPrevious, be.AppendUint64(nil, uint64(r.former.ID)))
	tag(r.next != record.NoProducer, tagNext, be.AppendUint64(nil, uint64(r.next)))
	tag(r.version != 0, tagVersion, be.AppendUint16(nil, uint16(r.version)))
	tag(r.ClientID != "", tagClient, []byte(r.ClientID))
	tag(r.cause != byNothing || r.former.Epoch != -1, tagFormer, append(be.AppendUint16(nil, uint16(r.former.Epoch)), byte(r.cause)))
	return b
}

// appendPartitions writes ascending partitions as a compact array of topics, each with its numbers.
func appendPartitions(b []byte, all []TopicPartition) []byte {
	var topics [][]TopicPartition
	for from, i := 0, 1; i <= len(all); i++ {
		if i == len(all) || all[i].Topic != all[from].Topic {
			topics, from = append(topics, all[from:i]), i
		}
	}
	b = binary.AppendUvarint(b, uint64(len(topics))+1)
	for _, of := range topics {
		b = append(binary.AppendUvarint(b, uint64(len(of[0].Topic))+1), of[0].Topic...)
		b = binary.AppendUvarint(b, uint64(len(of))+1)
		for _, p := range of {
			b = be.AppendUint32(b, uint32(p.Partition))
		}
		b = append(b, 0) // no tagged fields
	}
	return b
}

func appendSized(b, body []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(body))), body...)
}

// decodeRow decodes a record, and does not retain its bytes; without a value the row is Dead. Errors: fault.CorruptRecord,
// fault.UnsupportedVersion.
func decodeRow(key, value []byte) (Row, error) {
	k := fields{rest: key}
	if version := k.number(2); version != keyVersion {
		return Row{}, tooNew("the key of a row", version, keyVersion)
	}
	r := absent(string(k.bytes(k.number(2))))
	if !k.whole() || CheckID(r.ID) != nil {
		return Row{}, corrupt("the key of a row")
	}
	if value == nil {
		return r, nil
	}
	f := fields{rest: value}
	if version := f.number(2); !f.short && version != valueVersion {
		return Row{}, tooNew("a row", version, valueVersion)
	}
	r.Producer = Producer{record.ProducerID(f.number(8)), record.ProducerEpoch(f.number(2))}
	r.Timeout = time.Duration(int32(f.number(4))) * time.Millisecond
	r.State = State(f.number(1))
	r.Partitions = f.partitions()
	r.UpdatedMs, r.StartMs = int64(f.number(8)), int64(f.number(8))
	f.tagged(r.takeTag)
	if !f.whole() || r.State >= Dead || r.Producer.ID < 0 || r.Producer.Epoch < 0 || r.cause > byAbort ||
		r.State == Ongoing && r.Producer.Epoch == lastEpoch {
		return Row{}, corrupt("a row")
	}
	return r, nil
}

// takeTag reads a tagged field, or skips an unknown one.
func (r *Row) takeTag(tag uint64, f *fields) {
	switch tag {
	case tagPrevious:
		r.former.ID = record.ProducerID(f.number(8))
	case tagNext:
		r.next = record.ProducerID(f.number(8))
	case tagVersion:
		r.version = int16(f.number(2))
	case tagFormer:
		r.former.Epoch, r.cause = record.ProducerEpoch(f.number(2)), cause(f.number(1))
	case tagClient:
		r.ClientID, f.rest = string(f.rest), nil
	default:
		f.rest = nil
	}
}

// fields decodes the fields of a row or a snapshot. Once the input is truncated, short is set and all further reads return zero.
type fields struct {
	rest  []byte
	short bool
}

func (f *fields) whole() bool { return !f.short && len(f.rest) == 0 }

func (f *fields) bytes(n uint64) (b []byte) {
	if n > uint64(len(f.rest)) {
		*f = fields{short: true}
		return nil
	}
	b, f.rest = f.rest[:n], f.rest[n:]
	return b
}

// number reads size bytes, big-endian.
func (f *fields) number(size uint64) (v uint64) {
	for _, b := range f.bytes(size) {
		v = v<<8 | uint64(b)
	}
	return v
}

func (f *fields) varint() uint64 {
	v, n := binary.Uvarint(f.rest)
	if n <= 0 {
		*f = fields{short: true}
		return 0
	}
	f.rest = f.rest[n:]
	return v
}

func (f *fields) partitions() (all []TopicPartition) {
	for topics := f.varint(); topics > 1 && !f.short; topics-- {
		topic := string(f.bytes(f.varint() - 1))
		for n := f.varint(); n > 1 && !f.short; n-- {
			all = append(all, TopicPartition{topic, record.Partition(f.number(4))})
		}
		f.tagged(func(_ uint64, body *fields) { body.rest = nil })
	}
	slices.SortFunc(all, TopicPartition.compare)
	return slices.Compact(all)
}

// tagged gives each tagged field to take, which must read all of it.
func (f *fields) tagged(take func(tag uint64, body *fields)) {
	least := uint64(0)
	for n := f.varint(); n > 0 && !f.short; n-- {
		tag := f.varint()
		body := fields{rest: f.bytes(f.varint())}
		take(tag, &body)
		if !body.whole() || tag < least || tag > math.MaxInt32 {
			*f = fields{short: true}
		}
		least = tag + 1
	}
}

func corrupt(what string) error {
	return fault.New(fault.CorruptRecord, "transactional ids: %s is cut short or malformed", what).
		WithHint("restore the partition from another replica or a copy")
}

func tooNew(what string, version, known uint64) error {
	return fault.New(fault.UnsupportedVersion, "transactional ids: %s has version %d, this build reads %d", what, version, known).
		WithHint("start a build that is not older than the data directory")
}
