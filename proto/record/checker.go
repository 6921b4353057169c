package record

import (
	"math"
	"unsafe"

	"github.com/millstream-io/millstream/proto/fault"
)

// NoTimestamp is the timestamp of a record that has none.
const NoTimestamp = -1

// Checker validates the records of batches that producers have sent, so that no batch that readers cannot decode gets into a log.
// It decodes and copies nothing, and decompresses into a buffer that it reuses for the next batch. The zero value is ready. It is
// not safe for concurrent use.
type Checker struct{ opened []byte }

// Contents is what a walk over all records of a batch has seen.
type Contents struct {
	OldestMs int64 // the lowest timestamp, NoTimestamp not counted; math.MaxInt64 if no record has any
	NewestMs int64 // the highest timestamp
	Keyless  bool  // a record has no key: null, not empty
}

// Check walks the records of b, which passed Batch.Check, and may decompress to limit bytes (0: MaxDecompressedBytes, which is also
// the most). Records must be numbered in ascending order within the offsets of the batch, each record's length must match its
// key, value and headers, and nothing may follow the last. Errors: fault.CorruptRecord, fault.RecordTooLarge beyond the limit,
// fault.UnsupportedCompression.
func (c *Checker) Check(b Batch, limit int) (Contents, error) {
	if limit <= 0 || limit > MaxDecompressedBytes {
		limit = MaxDecompressedBytes
	}
	records := []byte(b[HeaderSize:])
	if b.Codec() != CodecNone {
		opened, err := decompress(b.Codec(), c.opened[:0], records, limit)
		if err != nil {
			return Contents{}, err
		}
		c.opened, records = opened, opened
	}
	return walk(records, b.Count(), int64(b.LastOffsetDelta())+1-int64(b.Count()), b.BaseTimestampMs())
}

// maxHeaders is how many headers the records of a batch may have in total. No Reader accepts more.
const maxHeaders = MaxDecompressedBytes / int(unsafe.Sizeof(Header{}))

// beyond is a position outside every batch. Truncated varints and lengths yield it.
const beyond = math.MaxInt

// walk validates count records. It is on the hot path of every produced record, so it works with positions in p and leaves rare
// cases to other functions. The records may skip up to gaps offsets.
func walk(p []byte, count int32, gaps, baseMs int64) (Contents, error) {
	c := Contents{OldestMs: math.MaxInt64, NewestMs: math.MinInt64}
	at, headerRoom := 0, int64(maxHeaders)
	small, headed := plain{}, false // a record with headers is usually followed by another
	for n, skipped := int64(0), int64(0); n < int64(count); n++ {
		if !headed {
			if end := small.find(p, at); end > 0 && int64(small.number) == n+skipped {
				c.saw(baseMs+int64(small.timeDelta), small.keyLen < 0)
				at = end
				continue
			}
		}
		size, body := varintAt(p, at)
		if body > len(p) || size < minRecordBytes-1 || size > int64(len(p)-body) {
			return c, damaged(n, "is longer or shorter than what is left")
		}
		end := body + int(size)
		r := p[:end] // so that nothing reaches into the next record
		delta, i := varintAt(r, body+1)
		number, i := varintAt(r, i)
		key, i := varintAt(r, i)
		if number < n+skipped || number > n+gaps {
			return c, damaged(n, "has another number")
		}
		skipped = number - n
		i = skip(r, i, key)
		value, i := varintAt(r, i)
		i = skip(r, i, value)
		headers, i := varintAt(r, i)
		headed = headers != 0
		if headed {
			i = skipHeaders(r, i, headers)
			headerRoom -= headers
			if headerRoom < 0 && i == end {
				return c, fault.New(fault.RecordTooLarge, "the batch has more than %d headers", maxHeaders)
			}
		}
		if i != end {
			return c, damaged(n, "does not end where its key, value and headers do")
		}
		c.saw(baseMs+delta, key < 0)
		at = end
	}
	if at != len(p) {
		return c, fault.New(fault.CorruptRecord, "batch has %d bytes after its %d records", len(p)-at, count)
	}
	return c, nil
}

func (c *Contents) saw(ms int64, keyless bool) {
	c.NewestMs = max(c.NewestMs, ms)
	if ms < c.OldestMs && ms != NoTimestamp {
		c.OldestMs = ms
	}
	c.Keyless = c.Keyless || keyless
}

func damaged(n int64, how string) error {
	return fault.New(fault.CorruptRecord, "record %d of the batch %s", n, how)
}

// skip returns the position after n bytes from i; n = -1 is null. The position is beyond p if those bytes are missing.
func skip(p []byte, i int, n int64) int {
	if uint64(n) <= uint64(len(p)-i) && i <= len(p) {
		return i + int(n)
	}
	if n == -1 {
		return i
	}
	return beyond
}

// skipHeaders returns the position after n headers. Their keys may not be null.
func skipHeaders(p []byte, i int, n int64) int {
	if i > len(p) || n < 0 || n > int64(len(p)-i)/minHeaderBytes {
		return beyond
	}
	for ; n > 0; n-- {
		key, at := varintAt(p, i)
		if key < 0 {
			return beyond
		}
		value, at := varintAt(p, skip(p, at, key))
		i = skip(p, at, value)
	}
	return i
}

// varintAt reads a zigzag varint at i and returns the position after it, which is beyond p if the varint is truncated.
func varintAt(p []byte, i int) (int64, int) {
	if i < len(p) && p[i] < 0x80 {
		return int64(p[i]>>1) ^ -int64(p[i]&1), i + 1
	}
	return longVarintAt(p, i)
}

func longVarintAt(p []byte, i int) (int64, int) {
	if i < len(p)-1 && p[i+1] < 0x80 { // two bytes, as nearly all long varints are
		u := uint64(p[i]&0x7f) | uint64(p[i+1])<<7
		return int64(u>>1) ^ -int64(u&1), i + 2
	}
	if i >= len(p) {
		return 0, beyond
	}
	v, rest, ok := longVarint(p[i:])
	if !ok {
		return 0, beyond
	}
	return v, len(p) - len(rest)
}
