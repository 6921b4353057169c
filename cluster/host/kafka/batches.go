package kafka

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Where the length and the magic byte are, in all of Kafka's message formats.
const (
	lengthAt  = 8
	lengthEnd = 12
	magicAt   = 16
)

type abortedTransaction = kmsg.FetchResponseTopicPartitionAbortedTransaction

// readable returns the complete batches of a fetched partition, reducing aborted batches to their headers. The other batches are
// not copied. It stops before a truncated or unreadable batch. An unreadable first batch is an error: fault.CorruptRecord or
// fault.UnsupportedFormat.
func readable(sent []byte, aborted []abortedTransaction) ([][]byte, error) {
	s := newAbortFilter(aborted)
	var out [][]byte
	var headers []byte // of the aborted batches since the last retained one
	from, at := 0, 0
	flush := func() {
		if len(headers) > 0 {
			out, headers = append(out, headers), nil
		}
		if at > from {
			out = append(out, sent[from:at:at])
		}
	}
	for {
		b, err := whole(sent[at:])
		if err != nil && at == 0 {
			return nil, err
		}
		if b == nil {
			flush()
			return out, nil
		}
		if s.drops(b) {
			if at > from {
				flush()
			}
			headers, from = b.AppendEmptied(headers), at+len(b)
		}
		at += len(b)
	}
}

// whole returns the first batch, validated, or nil if it is truncated.
func whole(sent []byte) (record.Batch, error) {
	if len(sent) <= magicAt {
		return nil, nil
	}
	offset := int64(binary.BigEndian.Uint64(sent))
	if magic := sent[magicAt]; magic < 2 {
		return nil, fault.New(fault.UnsupportedFormat, "the records at offset %d have message format %d, of Kafka before 0.11", offset, magic).
			WithHint("copy them to a new topic with a Kafka client, or start after them")
	}
	if int(int32(binary.BigEndian.Uint32(sent[lengthAt:]))) > len(sent)-lengthEnd {
		return nil, nil
	}
	b, _, err := record.Next(sent)
	if err == nil {
		err = b.Check()
	}
	if err != nil {
		return nil, fault.New(fault.CodeOf(err), "the batch at offset %d: %w", offset, err)
	}
	return b, nil
}

// abortFilter identifies aborted batches, which it must see in log order: all batches of a producer from the first offset of an aborted
// transaction up to its marker (KIP-98).
type abortFilter struct {
	ahead []abortedTransaction // ascending
	open  map[record.ProducerID]bool
}

func newAbortFilter(aborted []abortedTransaction) abortFilter {
	if len(aborted) == 0 {
		return abortFilter{}
	}
	byOffset := func(a, b abortedTransaction) int { return cmp.Compare(a.FirstOffset, b.FirstOffset) }
	return abortFilter{ahead: slices.SortedFunc(slices.Values(aborted), byOffset), open: map[record.ProducerID]bool{}}
}

func (s *abortFilter) drops(b record.Batch) bool {
	for ; len(s.ahead) > 0 && record.Offset(s.ahead[0].FirstOffset) <= b.LastOffset(); s.ahead = s.ahead[1:] {
		s.open[record.ProducerID(s.ahead[0].ProducerID)] = true
	}
	if !b.Transactional() || !s.open[b.ProducerID()] {
		return false
	}
	if !b.Control() {
		return true
	}
	if m, err := b.Marker(); err == nil && !m.Commit {
		delete(s.open, b.ProducerID())
	}
	return false
}
