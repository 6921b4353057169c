package reverse

import (
	"encoding/binary"
	"hash/crc32"
	"iter"
	"math"

	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// maxWrites limits the batches of a partition that one stored ledger announces.
const maxWrites = 16

// write is a batch for the other cluster.
type write struct {
	intent
	batch record.Batch
	size  int  // before compression, in bytes
	isNew bool // no earlier plan has its intent
}

// base returns the offset that the batch must get.
func (w write) base() record.Offset { return w.There - record.Offset(w.batch.Count()) }

// plan makes batches of what was read from Next on, and adds their intents. A batch with several records has at most limit bytes. The
// ledger needs a Producer, and must be stored before a batch is sent.
func (l *ledger) plan(read mirror.Records, limit int) ([]write, error) {
	p := planner{ledger: l, there: l.last().There, bound: math.MaxInt64, room: maxWrites}
	found := false
	for r, err := range recordsFrom(read.Batches, l.Next) {
		if err != nil {
			return nil, err
		}
		if !found {
			found = true
			p.begin(r)
		}
		if p.builder.Count() > 0 && p.builder.Size()+record.RecordSize(&r.Record) > limit {
			if err := p.flush(); err != nil {
				return nil, err
			}
		}
		if r.Offset >= p.bound || len(p.writes) == p.room {
			break
		}
		if err := p.add(r); err != nil {
			return nil, err
		}
	}
	if !found && read.Next > l.Next {
		l.Next, l.Epoch = read.Next, read.Epoch
	}
	if err := p.flush(); err != nil {
		return nil, err
	}
	for i := range p.writes {
		p.writes[i].isNew = l.intend(p.writes[i].intent)
	}
	return p.writes, nil
}

type planner struct {
	ledger *ledger
	bound  record.Offset // here
	room   int           // for batches
	writes []write

	// The batch being built.
	builder     record.Builder
	codec       record.Codec
	here, there record.Offset // its end
	sum         uint32
	epoch       record.Epoch
}

// begin passes the gap before the first record.
func (p *planner) begin(first codedRecord) {
	if first.Offset > p.ledger.Next {
		p.ledger.Next, p.ledger.Epoch = first.Offset, first.epoch
	}
	for _, in := range p.ledger.Intents {
		if p.room = 1; in.Here > first.Offset {
			p.bound = min(p.bound, in.Here)
		}
	}
}

func (p *planner) add(r codedRecord) error {
	if p.builder.Count() == 0 {
		who := p.ledger.Producer
		p.builder.Stamp(who.ID, who.Epoch, who.sequence(p.there))
		p.codec, p.sum = r.codec, 0 // a record may fit max.message.bytes only when it is compressed
	}
	p.here, p.there, p.sum, p.epoch = r.Offset+1, p.there+1, addToSum(p.sum, r.Record), r.epoch
	return p.builder.Append(&r.Record)
}

func (p *planner) flush() error {
	if p.builder.Count() == 0 {
		return nil
	}
	batch, err := p.builder.Build(0, p.codec)
	if err != nil {
		return err
	}
	p.writes = append(p.writes, write{intent: intent{mark{p.here, p.there}, p.sum, p.epoch}, batch: batch, size: p.builder.Size()})
	p.builder.Reset()
	return nil
}

// codedRecord is a record with the compression and the leader epoch of its batch.
type codedRecord struct {
	record.Record
	codec record.Codec
	epoch record.Epoch
}

func recordsFrom(batches []record.Batch, from record.Offset) iter.Seq2[codedRecord, error] {
	return func(yield func(codedRecord, error) bool) {
		for _, b := range batches {
			for r, err := range b.Records(0) {
				if (err != nil || r.Offset >= from) && !yield(codedRecord{r, b.Codec(), max(0, b.LeaderEpoch())}, err) {
					return
				}
			}
		}
	}
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// addToSum leaves out the time and the compression, which a broker may change. Sums are stored.
func addToSum(sum uint32, r record.Record) uint32 {
	var size [4]byte
	add := func(b []byte) {
		if binary.BigEndian.PutUint32(size[:], uint32(len(b))); b == nil {
			binary.BigEndian.PutUint32(size[:], math.MaxUint32)
		}
		sum = crc32.Update(crc32.Update(sum, castagnoli, size[:]), castagnoli, b)
	}
	add(r.Key)
	add(r.Value)
	for _, h := range r.Headers {
		add([]byte(h.Key))
		add(h.Value)
	}
	return sum
}

func sumOfBatch(b record.Batch) (sum uint32, _ error) {
	for r, err := range b.Records(0) {
		if err != nil {
			return 0, err
		}
		sum = addToSum(sum, r)
	}
	return sum, nil
}
