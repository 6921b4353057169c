package window

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

// Sliding returns windows whose records differ in time by at most apart (KIP-450). A window may start at any millisecond, and
// both bounds are inclusive, so its Size is apart plus a millisecond.
func Sliding(apart time.Duration) Windows {
	return Windows{size: apart + time.Millisecond, advance: time.Millisecond, sliding: true}
}

// Slides reports whether these are sliding windows, whose bounds come from the records and not from the clock.
func (w Windows) Slides() bool { return w.sliding }

// FirstOpen returns the earliest start of a sliding window that is still open at a stream time. Both are in milliseconds.
func (w Windows) FirstOpen(streamTime int64) int64 {
	return max(streamTime-(w.size+w.grace).Milliseconds()+1, 0)
}

// Steps lists the starts at which records of one key enter or leave a sliding window: between two steps, the window holds the
// same records. The row of the window that starts at a step has their result; a step without a row holds no records.
//
// As the value of the row at AppendStepsKey it is a stored format:
//
//	[From, uvarint][number of Starts, uvarint][each start less the one before it or From, uvarint][Edge]
type Steps struct {
	From   int64   // windows that start earlier are closed
	Starts []int64 // ascending, none before From
	Edge   []byte  // the row of a window that would begin at From, before the first step; empty: it holds nothing
}

// AppendStepsKey appends the row key of the Steps of a key: 0xff, 's', key. It sorts after Mark.
func AppendStepsKey(dst, key []byte) []byte { return append(append(dst, markByte, 's'), key...) }

// Append appends the row's value.
func (s *Steps) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(s.From)), uint64(len(s.Starts)))
	before := s.From
	for _, start := range s.Starts {
		dst, before = binary.AppendUvarint(dst, uint64(start-before)), start
	}
	return append(dst, s.Edge...)
}

// Decode is the inverse of Append. It copies the data, reusing the memory of s. The error is fault.CorruptRecord.
func (s *Steps) Decode(row []byte) error {
	rest, sound := row, true
	next := func(base int64) int64 {
		v, n := binary.Uvarint(rest)
		if n <= 0 || v > uint64(math.MaxInt64-base) {
			sound = false
			return base
		}
		rest = rest[n:]
		return base + int64(v)
	}
	s.From, s.Starts = next(0), s.Starts[:0]
	for left, start := next(0), s.From; left > 0 && sound; left-- {
		start = next(start)
		s.Starts = append(s.Starts, start)
	}
	if !sound {
		return fault.New(fault.CorruptRecord, "row of %d bytes is no list of sliding windows", len(row))
	}
	s.Edge = append(s.Edge[:0], rest...)
	return nil
}
