package copier

// pack turns the response for one partition into one append. For a copy that ends at offset 12:
//
//	fetched   10–14 data    15–17 aborted    18 marker    19–20 committed    21 marker    22–… cut off
//	frame     12–14                                       19–20              21 empty
//
// A batch that begins below the copy's end is encoded anew. Any other keeps its records' bytes, and loses only its producer. Kafka's delete
// horizon (KIP-534) stays too: it takes the place of the base timestamp, from which the records' timestamps still count.

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// runBytes limits the records of a batch that is encoded anew, before compression.
	runBytes = 1 << 20
	// maxUnfinished limits the transactions that are remembered for a partition.
	maxUnfinished = 256
)

// fetchedPartition is one partition of a fetch response.
type fetchedPartition = kmsg.FetchResponseTopicPartition

// frame is an append that takes a partition's end from one offset to another.
type frame struct {
	bytes    []byte // a mirror.Copy.Frame; nil if from equals to
	from, to record.Offset
	records  int64
	newestMs int64        // the timestamp of its last batch with records
	epoch    record.Epoch // in the other cluster, of the offset before to
	holes    bool         // compaction has removed some of its offsets in the other cluster
	decoded  bool         // its records are known to be readable
	skips    bool         // the other cluster no longer has these offsets
}

var (
	frameRoom  [mirror.FrameRoom]byte
	emptyBatch = newEmptyBatch()
)

// newEmptyBatch has no timestamp, so that no search by time finds it.
func newEmptyBatch() record.Batch {
	var b record.Builder
	_ = b.Append(&record.Record{TimestampMs: record.NoTimestamp}) // only a record of gigabytes fails
	return record.Batch(b.Frame()).AppendEmptied(nil)
}

// gapTo returns a batch without records that ends a partition at an offset.
func gapTo(end record.Offset) record.Batch {
	b := slices.Clone(emptyBatch)
	b.SetBaseOffset(end - 1)
	return b
}

func skipFrame(from, to record.Offset) frame {
	return frame{bytes: slices.Concat(frameRoom[:], []byte(gapTo(to))), from: from, to: to, epoch: record.NoEpoch, skips: true}
}

// pack returns the frame of the batches that fit into one append, and the batch that has ended it if that cannot be copied. It changes
// the response's bytes, but the frame shares none. With careful it also decodes the records, to find one that this cluster has rejected.
func pack(p *fetchedPartition, from record.Offset, careful bool, open *unfinished) (f frame, bad *site.BadBatch) {
	f = frame{from: from, to: from, epoch: record.NoEpoch, decoded: careful}
	pieces, size, piecesEnd := [][]byte{frameRoom[:]}, 0, from
	for b, unreadable := range site.Batches(p, from) {
		if bad = unreadable; bad != nil {
			break
		}
		next := piece{end: piecesEnd, to: b.LastOffset() + 1}
		transactional, producer := b.Transactional(), b.ProducerID()
		if !b.Hidden && b.Count() > 0 {
			if next, bad = prepare(b.Batch, f.to, careful); bad != nil {
				break
			}
		}
		if next.bytes == nil {
			next.end = piecesEnd
		}
		if size+next.room() > mirror.MaxBatchBytes {
			break
		}
		if b.BaseOffset() > f.to || b.Count() <= b.LastOffsetDelta() {
			f.holes, *open = true, nil // a marker may be among the removed
		}
		if transactional {
			open.see(producer, b.Control(), record.Offset(p.HighWatermark))
		}
		if next.bytes != nil {
			pieces, size, piecesEnd = append(pieces, next.bytes), size+len(next.bytes), next.end
			f.records, f.newestMs = f.records+next.records, b.MaxTimestampMs()
		}
		if f.to, f.epoch = next.to, b.LeaderEpoch(); f.to <= b.LastOffset() {
			break
		}
	}
	if piecesEnd < f.to {
		pieces = append(pieces, gapTo(f.to))
	}
	if f.to > from {
		f.bytes = bytes.Join(pieces, nil) // unlike make, it does not clear what it then writes
	}
	open.passed(f.to)
	return f, bad
}

// piece is what is appended for one fetched batch.
type piece struct {
	bytes   []byte
	records int64
	end     record.Offset // after its last batch
	to      record.Offset // where the next fetch would begin
}

// room returns the bytes that it needs as the last piece of a frame.
func (p piece) room() int {
	if p.end < p.to {
		return len(p.bytes) + record.HeaderSize
	}
	return len(p.bytes)
}

func prepare(b record.Batch, from record.Offset, careful bool) (piece, *site.BadBatch) {
	at := max(from, b.BaseOffset())
	switch {
	case b.Codec() > record.CodecZstd:
		return piece{}, &site.BadBatch{Offset: at, Why: fmt.Sprintf("is compressed with the unknown codec %d", b.Codec())}
	case b.BaseOffset() < from:
		return reencode(b, from)
	case len(b) > mirror.MaxBatchBytes:
		return piece{}, tooLarge(at, len(b))
	}
	if careful {
		for _, err := range b.Records(0) {
			if err != nil {
				return piece{}, undecodable(at, err)
			}
		}
	}
	if b.Transactional() {
		b.Settle()
	}
	// The ID of an idempotent producer could be that of one in this cluster.
	if b.ProducerID() != record.NoProducer || b.BaseSequence() != record.NoSequence {
		b.StampProducer(record.NoProducer, -1, record.NoSequence)
	}
	return piece{bytes: b, records: int64(b.Count()), end: b.LastOffset() + 1, to: b.LastOffset() + 1}, nil
}

func tooLarge(at record.Offset, size int) *site.BadBatch {
	return &site.BadBatch{Offset: at, Why: fmt.Sprintf("has %d bytes, and this cluster takes at most %d", size, mirror.MaxBatchBytes)}
}

func undecodable(at record.Offset, err error) *site.BadBatch {
	return &site.BadBatch{Offset: at, Why: "cannot be decoded: " + err.Error()}
}

// reencode makes a batch of each run of consecutive offsets. record.Filter would keep the base offset, which is below the copy's end. If
// the runs exceed an append, the piece ends before the batch does, and the next fetch brings the batch again.
func reencode(b record.Batch, from record.Offset) (piece, *site.BadBatch) {
	out := piece{end: from, to: b.LastOffset() + 1}
	var (
		run     record.Builder
		runBase record.Offset
		bad     *site.BadBatch
	)
	flush := func() (fits bool) {
		built, err := run.Build(0, b.Codec())
		if err != nil {
			bad = undecodable(runBase, err)
			return false
		}
		if len(out.bytes)+len(built)+record.HeaderSize > mirror.MaxBatchBytes {
			if out.to = out.end; out.bytes == nil {
				bad = tooLarge(runBase, len(built)+record.HeaderSize)
			}
			return false
		}
		if record.Batch(built).SetBaseOffset(runBase); b.LogAppendTime() {
			record.Batch(built).StampAppendTime(b.MaxTimestampMs())
		}
		out.bytes, out.records, out.end = append(out.bytes, built...), out.records+int64(run.Count()), runBase+record.Offset(run.Count())
		run.Reset()
		return true
	}
	for r, err := range b.Records(0) {
		if err != nil {
			return piece{}, undecodable(from, err)
		}
		if r.Offset < from {
			continue
		}
		continues := r.Offset == runBase+record.Offset(run.Count()) && run.Size()+record.RecordSize(&r) <= runBytes
		if run.Count() > 0 && !continues && !flush() {
			return out, bad
		}
		if run.Count() == 0 {
			runBase = r.Offset
		}
		if err := run.Append(&r); err != nil {
			return piece{}, undecodable(r.Offset, err)
		}
	}
	if run.Count() > 0 {
		flush()
	}
	return out, bad
}

// unfinished has the producers whose marker is still to be fetched, each with an offset below which the marker lies. A fetch with
// read_committed returns only transactions that have ended, so the high watermark of that fetch is such an offset.
type unfinished map[record.ProducerID]record.Offset

func (u *unfinished) see(producer record.ProducerID, marker bool, highWatermark record.Offset) {
	_, known := (*u)[producer]
	switch {
	case marker:
		delete(*u, producer)
	case *u == nil:
		*u = unfinished{producer: highWatermark}
	case !known && len(*u) < maxUnfinished:
		(*u)[producer] = highWatermark
	}
}

func (u *unfinished) passed(next record.Offset) {
	maps.DeleteFunc(*u, func(_ record.ProducerID, below record.Offset) bool { return below <= next })
}

// fill reports whether the markers must take up all offsets from the next one to be fetched up to start.
func (u unfinished) fill(next, start record.Offset) bool {
	for _, below := range u {
		if below <= start {
			next++
		}
	}
	return next == start
}
