package sortkey

import (
	"encoding/binary"
	"math"
	"math/bits"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// A key begins with a byte that places NULL before or after all values. The rest is built so that bytes compare as
// values do:
//
//	NULL               01 or fe
//	-257, -1           7e fe ff, 7f ff     an integer's first byte has its sign and length, so longer ones sort further out
//	0, 5, 256          80, 81 05, 82 01 00
//	'a'                80 61 00 01         the end sorts before any further character
//	ARRAY[5]           80 81 05 00         likewise before any further element, even NULL
//	5 ms and 300 µs    81 05 ff 01 2c
//
// A descending key is the ascending one with all bits inverted, except for NULL, whose place Order gives separately.
//
// Special cases:
//   - Microseconds are an appendix, so that a whole millisecond keeps the key that stored state has. Its ff sorts after
//     whatever follows a key. Inverted it would not, so a descending time is written as the next millisecond and the
//     distance to that: 5.3 ms is the descending key of 6 ms, then ff and 700.
//   - Equal values must have equal keys. So text is first mapped by its collation, an interval becomes its length, and
//     a value that the database compares as a float4 is rounded to one.

// Order is the direction of a key. The zero Order is ascending, with NULL last.
type Order struct{ Descending, NullsFirst bool }

// The first byte of a key. An integer has its length in that byte: it is present plus or minus 8 at most.
const (
	endOfParts = 0x00
	nullFirst  = 0x01
	present    = 0x80
	nullLast   = 0xfe
)

// Append appends the key of v.
func Append(dst []byte, t row.Type, v row.Value, o Order) []byte {
	switch {
	case !v.Set && o.NullsFirst:
		return append(dst, nullFirst)
	case !v.Set:
		return append(dst, nullLast)
	}
	if followsNextMillisecond := o.Descending && v.Text != "" && micros.IsTime(t) && v.SubMillis() != 0; followsNextMillisecond {
		us := 1000 - v.SubMillis()
		return appendSubMillis(Append(dst, t, v.AddMicros(us), o), us)
	}
	from := len(dst)
	dst = appendValue(dst, &t, v)
	for i := from; o.Descending && i < len(dst); i++ {
		dst[i] = ^dst[i]
	}
	return dst
}

// appendValue appends the ascending key of a value that is not NULL.
func appendValue(dst []byte, t *row.Type, v row.Value) []byte {
	switch t.Kind {
	case row.Varchar, row.Bytes:
		return appendText(append(dst, present), t.Rules.Key(v.Text))
	case row.Double:
		if t.Rules.IsReal() {
			v = row.FromFloat(float64(float32(v.Float())))
		}
		return binary.BigEndian.AppendUint64(append(dst, present), orderedBits(v.Float()))
	case row.Decimal, row.Numeric:
		return numeric.AppendKey(append(dst, present), v.Text)
	case row.JSON:
		return append(append(dst, present), jsonb.AppendKey(nil, v.Text)...)
	case row.Interval:
		months, days, ms := v.Interval()
		return appendSubMillis(appendInteger(dst, calendar.Interval{Months: months, Days: days, Ms: ms}.SpanMs()), v.SubMillis())
	case row.Time, row.Timestamp:
		return appendSubMillis(appendInteger(dst, v.Int()), v.SubMillis())
	case row.Array, row.Map, row.Struct:
		dst = append(dst, present)
		for i, rest := 0, v.Text; rest != ""; i++ {
			v, rest, _ = row.Next(rest)
			dst = Append(dst, t.Part(i), v, Order{})
		}
		return append(dst, endOfParts)
	}
	return appendInteger(dst, v.Int())
}

// appendSubMillis extends the key of a whole millisecond, which stored state has, with a byte that no key or packed row starts with.
func appendSubMillis(dst []byte, us int64) []byte {
	if us == 0 {
		return dst
	}
	return append(dst, 0xff, byte(us>>8), byte(us))
}

// appendInteger writes n in two's complement, without its leading bytes of 00, or of ff if it is negative.
func appendInteger(dst []byte, n int64) []byte {
	size := (bits.Len64(uint64(n)) + 7) / 8
	first := present + size
	if n < 0 {
		size = max((bits.Len64(uint64(^n))+7)/8, 1) // without a byte, -1 would have the key of 0
		first = present - size
	}
	var room [8]byte
	binary.BigEndian.PutUint64(room[:], uint64(n))
	return append(append(dst, byte(first)), room[8-size:]...)
}

// appendText ends a text with 00 01, and writes a zero byte within it as 00 ff.
func appendText(dst []byte, s string) []byte {
	for {
		at := strings.IndexByte(s, 0)
		if at < 0 {
			return append(append(dst, s...), 0, 1)
		}
		dst = append(append(dst, s[:at]...), 0, 0xff)
		s = s[at+1:]
	}
}

// orderedBits returns a number that sorts as f does. The bits of a negative float grow with its magnitude, so they are
// inverted. Those of the others get the highest bit, which also makes -0 equal to 0. NaN is greater than all numbers,
// as in PostgreSQL.
func orderedBits(f float64) uint64 {
	switch {
	case math.IsNaN(f):
		return math.MaxUint64
	case f < 0:
		return ^math.Float64bits(f)
	}
	return math.Float64bits(f) | 1<<63
}
