package producer

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// The oldest versions that know a snapshot: what began with the format, one with fences and one with transactions, which
// a build that does not know them must not take for less.
const (
	snapshotOfMost         = 1
	snapshotOfFence        = 2
	snapshotOfTransactions = 3
)

const (
	fencedFlag    = 0x80 // beside the count of batches
	transactsFlag = 0x40
	transactsSize = 8 + 4
	producerSize  = 8 + 2 + 8 + 1
	batchSize     = 4 + 4 + 8 + 8
)

// Snapshot encodes what is applied: version, from version 3 on the aborted transactions, then per producer in order of id: id,
// epoch, last append time, count of batches with a flag where it is fenced and one where it has used transactions, for the
// latter the first offset of its open one or -1 and its coordinator's epoch, and its batches oldest first, all big-endian.
func (s *State) Snapshot() []byte {
	b := make([]byte, 1, 1+len(s.applied)*(producerSize+batchSize))
	if b[0] = s.version(); b[0] == snapshotOfTransactions {
		b = s.aborts.append(b)
	}
	for _, id := range s.ids() {
		p := s.applied[id]
		b = binary.BigEndian.AppendUint64(b, uint64(id))
		b = binary.BigEndian.AppendUint16(b, uint16(p.epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(p.lastMs))
		count := byte(p.n)
		if p.fenced {
			count |= fencedFlag
		}
		if p.txn.ever {
			b = p.txn.append(append(b, count|transactsFlag))
		} else {
			b = append(b, count)
		}
		for _, w := range p.window[:p.n] {
			b = binary.BigEndian.AppendUint32(b, uint32(w.First))
			b = binary.BigEndian.AppendUint32(b, uint32(w.Last))
			b = binary.BigEndian.AppendUint64(b, uint64(w.Base))
			b = binary.BigEndian.AppendUint64(b, uint64(w.StampMs))
		}
	}
	return b
}

// version is the oldest that knows all that is applied.
func (s *State) version() byte {
	if s.aborts.Len() > 0 {
		return snapshotOfTransactions
	}
	version := byte(snapshotOfMost)
	for _, p := range s.applied {
		if p.txn.ever {
			return snapshotOfTransactions
		}
		if p.fenced {
			version = snapshotOfFence
		}
	}
	return version
}

func (t transacting) append(b []byte) []byte {
	if !t.open {
		t.first = -1
	}
	b = binary.BigEndian.AppendUint64(b, uint64(t.first))
	return binary.BigEndian.AppendUint32(b, uint32(t.coordinator))
}

// Restore replaces the table by a snapshot; nothing is pending afterwards. Error: fault.CorruptRecord, and
// then the table is unchanged.
func (s *State) Restore(b []byte) (err error) {
	if len(b) < 1 || b[0] < snapshotOfMost || b[0] > snapshotOfTransactions {
		return fault.New(fault.CorruptRecord, "producer snapshot is empty or not of version %d to %d", snapshotOfMost,
			snapshotOfTransactions)
	}
	version, b, t := b[0], b[1:], New()
	if version == snapshotOfTransactions {
		if t.aborts, b, err = decodeAborts(b); err != nil {
			return err
		}
	}
	for last := record.ProducerID(-1); len(b) > 0; {
		id, p, rest, err := decodeProducer(b)
		if err != nil {
			return err
		}
		if id <= last {
			return fault.New(fault.CorruptRecord, "producer snapshot is not ascending at producer %d", id)
		}
		t.applied[id], last, b = p, id, rest
		if p.txn.open {
			t.open = append(t.open, opened{id, p.txn.first})
		}
	}
	if need := t.version(); need != version {
		return fault.New(fault.CorruptRecord, "producer snapshot of version %d with what belongs in version %d", version, need)
	}
	slices.SortFunc(t.open, func(a, b opened) int { return cmp.Compare(a.first, b.first) })
	for i := 1; i < len(t.open); i++ {
		if t.open[i].first == t.open[i-1].first {
			return fault.New(fault.CorruptRecord, "producer snapshot has two transactions that begin at offset %d", t.open[i].first)
		}
	}
	*s = *t
	return nil
}

func decodeProducer(b []byte) (record.ProducerID, producer, []byte, error) {
	if len(b) < producerSize {
		return 0, producer{}, nil, fault.New(fault.CorruptRecord, "producer snapshot ends inside a producer")
	}
	id := record.ProducerID(binary.BigEndian.Uint64(b))
	p := producer{
		epoch:  record.ProducerEpoch(binary.BigEndian.Uint16(b[8:])),
		lastMs: int64(binary.BigEndian.Uint64(b[10:])),
		fenced: b[18]&fencedFlag != 0,
		n:      int(b[18] &^ (fencedFlag | transactsFlag)),
		txn:    transacting{ever: b[18]&transactsFlag != 0},
	}
	b = b[producerSize:]
	if p.txn.ever {
		if len(b) < transactsSize || int64(binary.BigEndian.Uint64(b)) < -1 {
			return 0, producer{}, nil, fault.New(fault.CorruptRecord, "producer snapshot has no whole transaction of producer %d", id)
		}
		first := record.Offset(binary.BigEndian.Uint64(b))
		p.txn.open, p.txn.first, p.txn.coordinator = first >= 0, max(first, 0), record.Epoch(binary.BigEndian.Uint32(b[8:]))
		b = b[transactsSize:]
	}
	if p.n < 1 && !p.fenced && !p.txn.ever || p.n > Window || len(b) < p.n*batchSize {
		return 0, producer{}, nil, fault.New(fault.CorruptRecord, "producer %d has %d batches in %d bytes", id, p.n, len(b))
	}
	for i := range p.n {
		p.window[i] = Batch{
			First:   record.Sequence(binary.BigEndian.Uint32(b)),
			Last:    record.Sequence(binary.BigEndian.Uint32(b[4:])),
			Base:    record.Offset(binary.BigEndian.Uint64(b[8:])),
			StampMs: int64(binary.BigEndian.Uint64(b[16:])),
		}
		b = b[batchSize:]
	}
	return id, p, b, nil
}
