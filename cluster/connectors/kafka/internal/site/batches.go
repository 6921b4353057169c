package site

// A response to a fetch with read_committed still has the batches of aborted transactions, and lists where each of those transactions
// begins (KIP-98). A producer's transactional batches are aborted from such an offset up to its next marker:
//
//	batches   0: data of 7    3: data of 9    5: marker of 7    6: data of 7    aborted: producer 7 from offset 0
//	hidden    yes             no              yes               no
//
// Any control batch of the producer counts as that marker, because compaction may have left only its header.

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/record"
)

// Every message format has its offset, its length and its number at these positions.
const (
	atLength, afterLength = 8, 12
	atFormat              = 16
	batchFormat           = 2
)

// Batch is an intact batch of the other cluster. It is a view of the response.
type Batch struct {
	record.Batch
	Hidden bool // a marker, or part of an aborted transaction
}

// BadBatch is a batch that cannot be read or copied.
type BadBatch struct {
	Offset record.Offset
	Why    string // follows "the batch at offset N"
	// Damaged means that another fetch, or another replica, may have it intact.
	Damaged bool
}

// Error names the offset, and reveals no record.
func (b *BadBatch) Error() string { return fmt.Sprintf("the batch at offset %d %s", b.Offset, b.Why) }

// Batches iterates over the batches of a fetch with read_committed that end at or after from. It ends at a batch that is cut off or
// not stable, and after the first BadBatch.
func Batches(p *kmsg.FetchResponseTopicPartition, from record.Offset) iter.Seq2[Batch, *BadBatch] {
	return func(yield func(Batch, *BadBatch) bool) {
		aborted := newAborted(p.AbortedTransactions)
		var previousEnd record.Offset
		for rest := p.RecordBatches; ; {
			b, bad := cut(rest, max(from, previousEnd))
			if bad == nil && b != nil && b.BaseOffset() < previousEnd {
				bad = &BadBatch{max(from, previousEnd), "begins before the end of the previous one", true}
			}
			if bad != nil {
				yield(Batch{}, bad)
				return
			}
			// Kafka notes its offsets before it reads, so such a batch comes again with the next fetch. The checksum does not
			// cover the base offset, and this keeps a damaged one from moving the position far ahead.
			if b == nil || b.BaseOffset() >= StableOf(p) {
				return
			}
			rest, previousEnd = rest[len(b):], b.LastOffset()+1
			if hidden := aborted.hides(b); b.LastOffset() >= from && !yield(Batch{b, hidden}, nil) {
				return
			}
		}
	}
}

// StableOf returns the last stable offset of a response. Some servers without transactions leave it out.
func StableOf(p *kmsg.FetchResponseTopicPartition) record.Offset {
	if p.LastStableOffset < 0 {
		return record.Offset(p.HighWatermark)
	}
	return record.Offset(p.LastStableOffset)
}

// cut returns the first batch, or nil if it is not all there. An error names the offset at.
func cut(rest []byte, at record.Offset) (record.Batch, *BadBatch) {
	if len(rest) <= atFormat {
		return nil, nil
	}
	if format := rest[atFormat]; format != batchFormat {
		return nil, &BadBatch{at, fmt.Sprintf("has message format %d, and only format 2 (since Kafka 0.11) can be copied", format), false}
	}
	size := int64(int32(binary.BigEndian.Uint32(rest[atLength:]))) + afterLength
	if size < record.HeaderSize {
		return nil, &BadBatch{at, "is damaged: it is shorter than its header", true}
	}
	if size > int64(len(rest)) {
		return nil, nil
	}
	b := record.Batch(rest[:size:size])
	if err := b.Check(); err != nil {
		return nil, &BadBatch{at, "is damaged: " + err.Error(), true}
	}
	if b.BaseOffset() < 0 || b.LastOffset()+1 <= 0 {
		return nil, &BadBatch{at, "is damaged: its offsets are negative", true}
	}
	return b, nil
}

type abortedTransaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// aborted follows the aborted transactions through the batches of one response.
type aborted struct {
	ahead []abortedTransaction // ascending
	open  map[record.ProducerID]bool
}

func newAborted(all []abortedTransaction) aborted {
	if len(all) == 0 {
		return aborted{}
	}
	byOffset := func(a, b abortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) }
	return aborted{slices.SortedFunc(slices.Values(all), byOffset), map[record.ProducerID]bool{}}
}

func (a *aborted) hides(b record.Batch) bool {
	for ; len(a.ahead) > 0 && record.Offset(a.ahead[0].FirstOffset) <= b.LastOffset(); a.ahead = a.ahead[1:] {
		a.open[record.ProducerID(a.ahead[0].ProducerID)] = true
	}
	if b.Control() {
		delete(a.open, b.ProducerID())
		return true
	}
	return b.Transactional() && a.open[b.ProducerID()]
}

// SameHeader reports whether a batch here, which may be nil, was copied from one of the other cluster, whatever records have been erased
// from it since. The empty batch that stands for a marker has no time, and so matches none.
func SameHeader(here, there record.Batch) bool {
	switch {
	case here == nil || here.BaseOffset() < there.BaseOffset() || here.LastOffset() > there.LastOffset():
		return false
	case here.Count() == 0 && here.LastOffsetDelta() == 0 && here.MaxTimestampMs() == record.NoTimestamp:
		return false
	case here.LastOffset() == there.LastOffset() && here.MaxTimestampMs() == there.MaxTimestampMs():
		return true
	}
	// The copy has its own header if it took only a part of the batch, or if the time in the original's was too low.
	var newestMs int64 = record.NoTimestamp
	for r, err := range there.Records(0) {
		if err != nil {
			return false
		}
		if here.BaseOffset() <= r.Offset && r.Offset <= here.LastOffset() {
			newestMs = max(newestMs, r.TimestampMs)
		}
	}
	return newestMs == here.MaxTimestampMs()
}
