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
	case o.Descending && v.Text != "" && micros.IsTime(t) && v.SubMillis() != 0: // it follows the next millisecond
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

func appendInteger(dst []byte, n int64) []byte {
	size := (bits.Len64(uint64(n)) + 7) / 8
	first := present + size
	if n < 0 {
		size = max((bits.Len64(uint64(^n))+7)/8, 1)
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
		dst, s = append(append(dst, s[:at]...), 0, 0xff), s[at+1:]
	}
}

func orderedBits(f float64) uint64 {
	switch {
	case math.IsNaN(f):
		return math.MaxUint64
	case f < 0:
		return ^math.Float64bits(f)
	}
	return math.Float64bits(f) | 1<<63
}
