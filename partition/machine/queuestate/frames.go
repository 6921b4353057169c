package queuestate

import (
	"bytes"
	"cmp"
	"hash/crc32"
	"math"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Limits, in bytes of keys and values and RowBytes for each row. All rows of a partition must fit one snapshot, which is one
// message between nodes.
const (
	MaxKeyBytes       = 1 << 10
	MaxValueBytes     = 256 << 10
	MaxSaveBytes      = 32 << 20 // including its deletions
	MaxStreamBytes    = 32 << 20
	MaxPartitionBytes = 56 << 20 // of all streams that share a partition of __queue_state
	RowBytes          = 40
)

// batchBytes is where a frame begins its next batch, so that each is below the default of max.message.bytes.
const batchBytes = 512 << 10

// Stream names a stream.
type Stream = record.TopicPartition

// PartitionOf returns the partition that holds the rows of a stream, of n > 0.
func PartitionOf(s Stream, n int32) record.Partition {
	return record.Partition(crc32.ChecksumIEEE(appendStream(nil, s)) % uint32(n))
}

// Life is an incarnation of a stream's actor, and its fencing token: it may save the stream's rows until a later one is opened.
// The zero Life is before all others.
type Life struct {
	Term  record.Epoch // of the stream's partition
	Count uint64       // of the stream's incarnations
}

// dropped is the incarnation that fences a deleted stream, after all others.
var dropped = Life{Term: math.MaxInt32, Count: math.MaxInt64}

// Next returns the incarnation to open in a term, where l is the response to Last.
func (l Life) Next(term record.Epoch) Life { return Life{Term: term, Count: l.Count + 1} }

func (l Life) compare(o Life) int {
	return cmp.Or(cmp.Compare(l.Term, o.Term), cmp.Compare(l.Count, o.Count))
}

// OpenFrame returns the frame that starts an incarnation, and fences those of earlier terms and the earlier ones of its own term.
// Like all frames it has state.FrameRoom free bytes in front, and is appended with acks -1. Only a caller whose append is
// acknowledged owns the incarnation: after an unknown outcome, query Last again. The append fails with fault.FencedLeaderEpoch if
// that incarnation or a later one has started, and with fault.PolicyViolation if the partition is full.
func OpenFrame(s Stream, incarnation Life, nowMs int64) []byte {
	return frame(s, &head{Life: incarnation}, nil, nowMs)
}

// SaveFrame returns the frame that stores rows atomically. A nil Value deletes, and of two rows with one key the later wins.
// Without rows it proves that the incarnation is not fenced. number rises with each save of an incarnation, from 1. To retry a
// save, build its frame again with the same number and rows, or put its rows into the next save. Error: fault.RecordTooLarge
// beyond the limits of a key, a value or a save.
//
// The append fails with fault.FencedLeaderEpoch if the incarnation is fenced, with fault.OutOfOrderSequence after a save with a
// higher number, and with fault.PolicyViolation if it takes the stream or the partition over its limit.
func SaveFrame(s Stream, incarnation Life, number uint64, rows []state.StateRow, nowMs int64) ([]byte, error) {
	rows = slices.Clone(rows)
	slices.Reverse(rows)
	slices.SortStableFunc(rows, func(a, b state.StateRow) int { return bytes.Compare(a.Key, b.Key) })
	rows = slices.CompactFunc(rows, func(a, b state.StateRow) bool { return bytes.Equal(a.Key, b.Key) })
	if err := checkRows(rows); err != nil {
		return nil, err
	}
	return frame(s, &head{Life: incarnation, number: number}, rows, nowMs), nil
}

func checkRows(rows []state.StateRow) error {
	size := 0
	for _, r := range rows {
		if len(r.Key) == 0 || len(r.Key) > MaxKeyBytes || len(r.Value) > MaxValueBytes {
			return fault.New(fault.RecordTooLarge, "a row of a stream has a key of %d bytes and a value of %d", len(r.Key), len(r.Value)).
				WithHint("a key has 1 to %d bytes, a value at most %d", MaxKeyBytes, MaxValueBytes)
		}
		size += len(r.Key) + len(r.Value) + RowBytes
	}
	if size > MaxSaveBytes {
		return fault.New(fault.RecordTooLarge, "a stream saves %d bytes at once, more than %d", size, MaxSaveBytes).
			WithHint("let its queues have fewer records out")
	}
	return nil
}

// frame makes the batches of an append. Without a head it deletes the stream's head.
func frame(s Stream, h *head, rows []state.StateRow, nowMs int64) []byte {
	var (
		b   record.Builder
		out = make([]byte, state.FrameRoom)
	)
	add := func(key, value []byte) {
		if b.Size() >= batchBytes {
			out = append(out, b.Frame()...)
			b.Reset()
		}
		err := b.Append(&record.Record{TimestampMs: nowMs, Key: key, Value: value})
		must(err == nil, "append a row of %v: %v", s, err)
	}
	key := appendStream([]byte{formatVersion}, s)
	if h == nil {
		add(key, nil)
	} else {
		add(key, h.append([]byte{formatVersion}))
	}
	for _, r := range rows {
		key = append(key[:headKeyBytes], r.Key...)
		add(key, r.Value)
	}
	return append(out, b.Frame()...)
}
