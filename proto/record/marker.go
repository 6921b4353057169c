package record

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/fault"
)

// Marker is a transaction marker (KIP-98), which ends the open transaction of a producer in one partition. It is the one record
// of a control batch, and takes an offset.
type Marker struct {
	Producer         ProducerID
	Epoch            ProducerEpoch
	Commit           bool  // else the transaction is aborted
	CoordinatorEpoch Epoch // of the deciding coordinator; NoEpoch for a manual abort

	// Bumped means that Epoch is higher than that of the transaction that the marker ends (KIP-890). A transaction open in Epoch
	// itself is then the next one, so the marker is late and must be rejected. Bumped is not stored in the batch.
	Bumped bool
}

// Aborted is a transaction that was aborted, in one partition: what Producer wrote from First up to its marker at Last.
type Aborted struct {
	Producer    ProducerID
	First, Last Offset
}

// The key of a control record is a version and a type, the value of a marker a version and the coordinator's epoch.
const (
	controlKeySize  = 4
	markerValueSize = 6
	controlAbort    = 0
	controlCommit   = 1
)

// Frame returns the marker's control batch after room free bytes, in a new buffer.
func (m Marker) Frame(room int, timeMs int64) []byte {
	key, value := make([]byte, controlKeySize), make([]byte, markerValueSize)
	if m.Commit {
		binary.BigEndian.PutUint16(key[2:], controlCommit)
	}
	binary.BigEndian.PutUint32(value[2:], uint32(m.CoordinatorEpoch))
	var b Builder
	err := b.Append(&Record{TimestampMs: timeMs, Key: key, Value: value})
	must(err == nil, "append a marker: %v", err)
	frame, err := b.Build(room, CodecNone)
	must(err == nil, "build a marker: %v", err)
	batch := Batch(frame[room:])
	binary.BigEndian.PutUint16(batch[atAttributes:], bitControl)
	batch.StampTransactional(m.Producer, m.Epoch, NoSequence)
	return frame
}

// Marker reads the marker of a control batch. Error: fault.CorruptRecord for any other batch, and for one of which log
// compaction left only the header.
func (b Batch) Marker() (Marker, error) {
	if b.Control() && b.Count() == 1 {
		for r, err := range b.Records(0) {
			if err != nil {
				return Marker{}, err
			}
			if len(r.Key) < controlKeySize || len(r.Value) < markerValueSize {
				break
			}
			if kind := binary.BigEndian.Uint16(r.Key[2:]); kind == controlAbort || kind == controlCommit {
				return Marker{
					Producer: b.ProducerID(), Epoch: b.ProducerEpoch(), Commit: kind == controlCommit,
					CoordinatorEpoch: Epoch(binary.BigEndian.Uint32(r.Value[2:])),
				}, nil
			}
		}
	}
	return Marker{}, fault.New(fault.CorruptRecord, "%s holds no marker of a transaction", b)
}

// StampTransactional is StampProducer for a batch that belongs to the producer's open transaction.
func (b Batch) StampTransactional(id ProducerID, epoch ProducerEpoch, seq Sequence) {
	binary.BigEndian.PutUint16(b[atAttributes:], b.attributes()|bitTransactional)
	b.StampProducer(id, epoch, seq)
}
