package segment

import (
	"github.com/millstream-io/millstream/proto/record"
)

// Selection collects the batches of one read from the chunks of a remote segment, by the rules of View.Read.
type Selection struct{ cut cut }

// Select begins a read of the batches with offsets in [from, to): at most maxBytes, but at least one batch.
func Select(from, to record.Offset, maxBytes int) Selection {
	return Selection{cut{from: from, to: to, left: maxBytes}}
}

// Add takes what fits of a chunk of whole batches, without a copy. whole reports that it has reached the end of the chunk.
// Error: fault.CorruptRecord.
func (s *Selection) Add(chunk []byte) (whole bool, err error) { return s.cut.addBatches(chunk) }

// Full reports whether no further batch can fit.
func (s *Selection) Full() bool { return len(s.cut.out) > 0 && s.cut.left < record.HeaderSize }

// Batches returns what was collected.
func (s *Selection) Batches() [][]byte { return s.cut.batches() }

// SeekTimeIn is View.SeekTime for the records from an offset on in a chunk of whole batches.
func SeekTimeIn(chunk []byte, from record.Offset, ms int64) (record.Offset, int64) {
	v := View{LogStart: from}
	for b, rest := first(chunk); b != nil; b, rest = first(rest) {
		if b.MaxTimestampMs() < ms || b.LastOffset() < from {
			continue
		}
		if offset, timestampMs, ok := v.firstIn(b, ms); ok {
			return offset, timestampMs
		}
	}
	return NoOffset, -1
}

// MaxTimeIn is View.MaxTime for the records from an offset on in a chunk of whole batches.
func MaxTimeIn(chunk []byte, from record.Offset) (record.Offset, int64) {
	v, best := View{LogStart: from}, newest{NoOffset, -1}
	for b, rest := first(chunk); b != nil; b, rest = first(rest) {
		if b.LastOffset() >= from && b.MaxTimestampMs() > best.timestampMs {
			v.newestOf(b, &best)
		}
	}
	return best.offset, best.timestampMs
}
