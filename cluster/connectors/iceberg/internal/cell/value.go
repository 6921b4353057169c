package cell

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"math/big"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// Value is a value of any type. The zero Value is null.
type Value struct {
	Set bool
	// Unsent marks a null that stands for the value which the row had before.
	Unsent bool
	// Int has a boolean, an integer, days or microseconds, or the bits of a float64. A decimal's digits are Int + High × 2⁶⁴.
	Int, High int64
	Bytes     []byte  // of a string, a UUID, and fixed or binary
	Parts     []Value // a struct's fields, a list's elements, or a map's keys and values in turn
}

// FromInt returns a boolean, an integer, a date or a time.
func FromInt(n int64) Value { return Value{Set: true, Int: n} }

// FromFloat returns a float or a double.
func FromFloat(f float64) Value {
	if math.IsNaN(f) {
		f = math.NaN() // so that all are equal as keys
	}
	return FromInt(int64(math.Float64bits(f)))
}

// FromBytes returns a string, a UUID, or a fixed or binary value. It does not copy b.
func FromBytes(b []byte) Value { return Value{Set: true, Bytes: b} }

// FromDigits returns the decimal whose digits are a big-endian two's complement of at most 16 bytes.
func FromDigits(b []byte) Value {
	var wide [16]byte
	if len(b) > 0 && b[0] >= 0x80 {
		wide = [16]byte(bytes.Repeat([]byte{0xff}, 16))
	}
	copy(wide[16-len(b):], b)
	low := int64(binary.BigEndian.Uint64(wide[8:]))
	return Value{Set: true, Int: low, High: int64(binary.BigEndian.Uint64(wide[:8])) - low>>63}
}

// FromBig returns the decimal with these digits, of which there are at most 38.
func FromBig(n *big.Int) Value {
	if n.IsInt64() {
		return FromInt(n.Int64())
	}
	if n.Sign() < 0 {
		n = new(big.Int).Add(n, new(big.Int).Lsh(big.NewInt(1), 128))
	}
	return FromDigits(n.FillBytes(make([]byte, 16)))
}

// Float returns a float or a double.
func (v Value) Float() float64 { return math.Float64frombits(uint64(v.Int)) }

// Big returns the digits of a decimal.
func (v Value) Big() *big.Int {
	n := new(big.Int).Lsh(big.NewInt(v.High), 64)
	return n.Add(n, big.NewInt(v.Int))
}

// AppendDigits appends the digits of a decimal as a two's complement of a size, or of the least size if that is 0.
func (v Value) AppendDigits(dst []byte, size int) []byte {
	var wide [16]byte
	binary.BigEndian.PutUint64(wide[:8], uint64(v.High+v.Int>>63))
	binary.BigEndian.PutUint64(wide[8:], uint64(v.Int))
	if size > 0 {
		return append(dst, wide[16-size:]...)
	}
	least := wide[:]
	for len(least) > 1 && int8(least[0]) == int8(least[1])>>7 { // the first byte only repeats the sign
		least = least[1:]
	}
	return append(dst, least...)
}

// DecimalBytes returns the size of the two's complement that holds any decimal of a precision.
func DecimalBytes(precision int) int {
	return int(math.Ceil((float64(precision)*math.Log2(10) + 1) / 8))
}

// Part returns a field of a struct, which may be null or may lack later fields.
func (v Value) Part(i int) Value {
	if i < len(v.Parts) {
		return v.Parts[i]
	}
	return Value{}
}

// At follows a path through structs.
func (v Value) At(path []int) Value {
	for _, i := range path {
		v = v.Part(i)
	}
	return v
}

// IsNaN reports whether a value of a kind is NaN.
func (v Value) IsNaN(k iceberg.Kind) bool {
	return (k == iceberg.Float || k == iceberg.Double) && math.IsNaN(v.Float())
}

// Compare orders two values of a primitive kind that are neither null nor NaN. As in Iceberg, -0 is less than 0.
func Compare(k iceberg.Kind, a, b *Value) int {
	switch k {
	case iceberg.Float, iceberg.Double:
		return cmp.Or(cmp.Compare(a.Float(), b.Float()), cmp.Compare(a.Int, b.Int))
	case iceberg.String, iceberg.UUID, iceberg.Fixed, iceberg.Binary:
		return bytes.Compare(a.Bytes, b.Bytes)
	}
	if a.High != b.High {
		return cmp.Compare(a.High, b.High)
	}
	return cmp.Compare(a.Int, b.Int)
}
