package seek

import (
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Position is where reading begins, and perhaps ends, in every partition.
type Position struct {
	Kind  Kind
	N     int64 // offset, count or milliseconds
	Until int64 // for a range: first offset that is not read
}

// Kind says what the N of a position is.
type Kind uint8

// The kinds of positions.
const (
	Start  Kind = iota
	End         // the log end: only new records
	Offset      // N
	Last        // N records before the end
	Time        // N milliseconds since 1970
	Range       // [N, Until)
)

// Parse reads start, end, OFFSET, -10, @-1h, @TIMESTAMP and N:M.
func Parse(text string, now time.Time) (_ Position, ok bool) {
	switch {
	case text == "start" || text == "beginning" || text == "earliest":
		return Position{Kind: Start}, true
	case IsEnd(text):
		return Position{Kind: End}, true
	case strings.HasPrefix(text, "@"):
		t, ok := ParseTime(text[1:], now)
		if !ok {
			return Position{}, false
		}
		return Position{Kind: Time, N: t.UnixMilli()}, true
	}
	if a, b, ok := strings.Cut(text, ":"); ok {
		from, err1 := strconv.ParseInt(a, 10, 64)
		until, err2 := strconv.ParseInt(b, 10, 64)
		if err1 != nil || err2 != nil || from < 0 || until < from {
			return Position{}, false
		}
		return Position{Kind: Range, N: from, Until: until}, true
	}
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
		return Position{}, false
	case strings.HasPrefix(text, "-"):
		return Position{Kind: Last, N: -n}, true
	}
	return Position{Kind: Offset, N: n}, true
}

// In resolves p in a partition that holds [start, end). For a Time, young is the offset of the first record at or after it, or
// end.
func (p Position) In(start, end, young record.Offset) record.Offset {
	switch n := record.Offset(p.N); p.Kind {
	case End:
		return end
	case Offset:
		return min(max(n, start), end)
	case Last:
		return max(end-n, start)
	case Time:
		return max(young, start)
	case Range:
		return max(n, start)
	default:
		return start
	}
}

// Shift moves an offset by some records, and keeps it within [start, end].
func Shift(from record.Offset, by int64, start, end record.Offset) record.Offset {
	const most = 1 << 62 // keeps the sum from overflowing
	return min(max(min(from, most-1)+record.Offset(min(max(by, -most), most)), start), end)
}

// IsEnd reports whether a word stands for the end of a partition.
func IsEnd(text string) bool { return text == "end" || text == "latest" }

// ParseTime reads -1h (before now), RFC 3339, a date, or seconds or milliseconds since 1970.
func ParseTime(text string, now time.Time) (time.Time, bool) {
	if d, err := time.ParseDuration(text); err == nil && d <= 0 {
		return now.Add(d), true
	}
	if n, err := strconv.ParseInt(text, 10, 64); err == nil && n >= 0 {
		if n < 100_000_000_000 { // the year 5138 in seconds, 1973 in milliseconds
			return time.Unix(n, 0), true
		}
		return time.UnixMilli(n), true
	}
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02"} {
		if t, err := time.ParseInLocation(layout, text, now.Location()); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}
