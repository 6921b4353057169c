package row

import (
	"encoding/binary"
	"errors"
)

// A packed value is a byte of these marks, then Num as a zigzag varint if it is not 0, then Text behind its length if it is not empty.
const (
	markSet = 1 << iota
	markNum
	markText
)

// ErrDamaged says that bytes are not packed values.
var ErrDamaged = errors.New("the bytes are no packed row")

// AppendPacked appends values, one behind the other. What is packed can be joined: the result holds the values of both.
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

// Pack makes an ARRAY, MAP or STRUCT of its parts.
func Pack(parts ...Value) Value {
	var room [128]byte
	return FromText(string(AppendPacked(room[:0], parts...)))
}

// Next takes the first value off packed text; its Text is a part of that. ok is false at the end, and where the text is damaged.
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

// Parts is the elements of an ARRAY, the fields of a STRUCT, or the keys and values of a MAP in turn. NULL has none.
func (v Value) Parts() Row {
	parts, _ := Unpack(nil, v.Text) // checksums have guarded what was stored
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
