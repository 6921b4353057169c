package cell

import (
	"bytes"
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// Range collects what a manifest says about the values of a column or a partition field.
type Range struct {
	Kind               iceberg.Kind
	Count, Nulls, NaNs int64
	lowest, highest    Value // they own their bytes
}

// Add counts a value.
func (r *Range) Add(v *Value) {
	r.Count++
	switch {
	case !v.Set:
		r.Nulls++
	case (r.Kind == iceberg.Float || r.Kind == iceberg.Double) && v.IsNaN(r.Kind): // the call copies v
		r.NaNs++
	case !r.lowest.Set:
		r.lowest.keep(v)
		r.highest.keep(v)
	case Compare(r.Kind, v, &r.highest) > 0:
		r.highest.keep(v)
	case Compare(r.Kind, v, &r.lowest) < 0:
		r.lowest.keep(v)
	}
}

func (v *Value) keep(other *Value) {
	v.Set, v.Int, v.High, v.Bytes = true, other.Int, other.High, append(v.Bytes[:0], other.Bytes...)
}

// Bounds returns the lower and the upper bound as appendix D of the specification encodes them, or nil for a bound that there is not.
// Strings and binary values are cut to a length, unless that is 0.
func (r *Range) Bounds(length int) (lower, upper []byte) {
	if !r.lowest.Set {
		return nil, nil
	}
	lower, upper = singleValue(r.Kind, r.lowest), singleValue(r.Kind, r.highest)
	if length == 0 || r.Kind != iceberg.String && r.Kind != iceberg.Binary {
		return lower, upper
	}
	cut := prefix(r.Kind, upper, length)
	if len(cut) < len(upper) {
		cut = successor(r.Kind, cut)
	}
	return bytes.Clone(prefix(r.Kind, lower, length)), bytes.Clone(cut)
}

func singleValue(k iceberg.Kind, v Value) []byte {
	switch k {
	case iceberg.Boolean:
		return []byte{byte(v.Int)}
	case iceberg.Int, iceberg.Date:
		return binary.LittleEndian.AppendUint32(nil, uint32(v.Int))
	case iceberg.Float:
		return binary.LittleEndian.AppendUint32(nil, math.Float32bits(float32(v.Float())))
	case iceberg.Decimal:
		return v.AppendDigits(nil, 0)
	case iceberg.String, iceberg.UUID, iceberg.Fixed, iceberg.Binary:
		return append([]byte{}, v.Bytes...)
	}
	return binary.LittleEndian.AppendUint64(nil, uint64(v.Int))
}

// prefix returns the first characters of a string, or the first bytes of another value.
func prefix(k iceberg.Kind, b []byte, length int) []byte {
	if k != iceberg.String {
		return b[:min(len(b), length)]
	}
	end := 0
	for ; length > 0 && end < len(b); length-- {
		_, size := utf8.DecodeRune(b[end:])
		end += size
	}
	return b[:end]
}

// successor returns a value above all that begin with b, or nil if there is none. It changes b.
func successor(k iceberg.Kind, b []byte) []byte {
	for len(b) > 0 {
		if k != iceberg.String {
			if b[len(b)-1]++; b[len(b)-1] != 0 {
				return b
			}
			b = b[:len(b)-1]
			continue
		}
		last, size := utf8.DecodeLastRune(b)
		if b = b[:len(b)-size]; utf8.ValidRune(last + 1) {
			return utf8.AppendRune(b, last+1)
		}
	}
	return nil
}
