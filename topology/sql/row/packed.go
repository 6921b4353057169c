package row

import (
	"encoding/binary"
	"errors"
	"slices"
)

// A packed value is a byte of these flags, then Num as a zigzag varint if it is not 0, then the length and bytes of Text if it is
// not empty.
const (
	markSet = 1 << iota
	markNum
	markText
)

// ErrDamaged means that bytes are not packed values.
var ErrDamaged = errors.New("the bytes are no packed row")

// AppendPacked appends values in packed form. Packed forms can be concatenated: the result holds the values of both.
func AppendPacked(dst []byte, values ...Value) []byte {
	for _, v := range values {
		at := len(dst)
		dst = append(dst, 0)
		if !v.Set {
			continue
		}
		dst[at] = markSet
		if v.Num != 0 {
			dst[at] |= markNum
			dst = binary.AppendVarint(dst, int64(v.Num))
		}
		if v.Text != "" {
			dst[at] |= markText
			dst = append(binary.AppendUvarint(dst, uint64(len(v.Text))), v.Text...)
		}
	}
	return dst
}

// Pack builds an ARRAY, MAP or STRUCT from its parts.
func Pack(parts ...Value) Value {
	var room [128]byte
	return FromText(string(AppendPacked(room[:0], parts...)))
}

// Next splits the first value off packed text; its Text is a substring of that text. ok is false at the end, and if the text is
// corrupt.
func Next(packed string) (v Value, rest string, ok bool) {
	if packed == "" {
		return Value{}, "", false
	}
	marks, rest := packed[0], packed[1:]
	if marks&markSet == 0 || marks > markSet|markNum|markText {
		return Value{}, rest, marks == 0
	}
	v.Set = true
	var n uint64
	if marks&markNum != 0 {
		if n, rest, ok = uvarint(rest); !ok {
			return Value{}, "", false
		}
		v.Num = n>>1 ^ -(n & 1)
	}
	if marks&markText != 0 {
		if n, rest, ok = uvarint(rest); !ok || n > uint64(len(rest)) {
			return Value{}, "", false
		}
		v.Text, rest = rest[:n], rest[n:]
	}
	return v, rest, true
}

// Unpack appends the values of packed text to dst. Error: ErrDamaged.
func Unpack(dst Row, packed string) (Row, error) {
	for packed != "" {
		v, rest, ok := Next(packed)
		if !ok {
			return dst, ErrDamaged
		}
		dst, packed = append(dst, v), rest
	}
	return dst, nil
}

// Parts returns the elements of an ARRAY, the fields of a STRUCT, or the alternating keys and values of a MAP. NULL has none.
func (v Value) Parts() Row {
	count := 0 // a slice that grows needs twice its size, and a part may take 32 times its packed bytes
	for _, rest, ok := Next(v.Text); ok; _, rest, ok = Next(rest) {
		count++
	}
	parts, _ := Unpack(slices.Grow(Row(nil), count), v.Text) // checksums protect the stored bytes
	return parts
}

func uvarint(s string) (n uint64, rest string, ok bool) {
	for i := 0; i < len(s) && i < binary.MaxVarintLen64; i++ {
		n |= uint64(s[i]&0x7f) << (7 * i)
		if s[i] < 0x80 {
			return n, s[i+1:], true
		}
	}
	return 0, "", false
}
