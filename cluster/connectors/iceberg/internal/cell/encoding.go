package cell

// A buffer holds a row as a struct in this encoding, which needs no schema. Each value begins with a tag:
//
//	{1, "ab", null, [7]}   open  small 1  bytes 2 "ab"  null  open small 7 close  close
//
// The encoding is never stored, and only this process writes it. So Decode trusts its input.

import (
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

const (
	tagNull = iota
	tagUnsent
	tagSmall // a varint
	tagLarge // 8 bytes
	tagWide  // 16 bytes
	tagBytes // a length, and as many bytes
	tagOpen
	tagClose
)

// AppendNull appends a null.
func AppendNull(dst []byte) []byte { return append(dst, tagNull) }

// AppendUnsent appends a null that is Unsent.
func AppendUnsent(dst []byte) []byte { return append(dst, tagUnsent) }

// AppendInt appends a Value that has only an Int.
func AppendInt(dst []byte, n int64) []byte {
	if small := n > -1<<27 && n < 1<<27; small {
		return binary.AppendVarint(append(dst, tagSmall), n)
	}
	return binary.LittleEndian.AppendUint64(append(dst, tagLarge), uint64(n))
}

// AppendBytes appends a Value that has Bytes.
func AppendBytes[T string | []byte](dst []byte, b T) []byte {
	return append(binary.AppendUvarint(append(dst, tagBytes), uint64(len(b))), b...)
}

// Open begins a struct, a list or a map. Its parts follow, and then Close.
func Open(dst []byte) []byte { return append(dst, tagOpen) }

// Close ends what Open has begun.
func Close(dst []byte) []byte { return append(dst, tagClose) }

// Append appends any value.
func Append(dst []byte, v Value) []byte {
	switch {
	case v.Unsent:
		return AppendUnsent(dst)
	case !v.Set:
		return AppendNull(dst)
	case len(v.Parts) > 0:
		dst = Open(dst)
		for _, part := range v.Parts {
			dst = Append(dst, part)
		}
		return Close(dst)
	case len(v.Bytes) > 0:
		return AppendBytes(dst, v.Bytes)
	case v.High != 0:
		return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(append(dst, tagWide), uint64(v.Int)), uint64(v.High))
	}
	return AppendInt(dst, v.Int) // also what is empty, since that is the same Value as 0
}

// Decode reads the first value of b into v, and returns the rest. It reuses the memory of v's parts, and v's bytes are those of b.
func (v *Value) Decode(b []byte) (rest []byte) {
	tag, b := b[0], b[1:]
	v.Set, v.Unsent, v.Int, v.High, v.Bytes, v.Parts = tag > tagUnsent, tag == tagUnsent, 0, 0, nil, v.Parts[:0]
	switch tag {
	case tagSmall:
		n, size := binary.Varint(b)
		v.Int, b = n, b[size:]
	case tagLarge:
		v.Int, b = int64(binary.LittleEndian.Uint64(b)), b[8:]
	case tagWide:
		v.Int, v.High, b = int64(binary.LittleEndian.Uint64(b)), int64(binary.LittleEndian.Uint64(b[8:])), b[16:]
	case tagBytes:
		n, size := binary.Uvarint(b)
		end := size + int(n)
		v.Bytes, b = b[size:end:end], b[end:]
	case tagOpen:
		for i := 0; b[0] != tagClose; i++ {
			if i == cap(v.Parts) {
				v.Parts = append(v.Parts, Value{})
			}
			v.Parts = v.Parts[:i+1]
			b = v.Parts[i].Decode(b)
		}
		b = b[1:]
	}
	return b
}

// DecodeFields is Decode for the first fields of a struct. It leaves the others out.
func (v *Value) DecodeFields(b []byte, count int) {
	v.Set, v.Parts, b = true, slices.Grow(v.Parts[:0], count), b[1:]
	for i := 0; i < count && b[0] != tagClose; i++ {
		v.Parts = v.Parts[:i+1]
		b = v.Parts[i].Decode(b)
	}
}

// AppendKey appends a field's value so that the bytes of two keys are equal only if their values are. A null adds nothing, so a key
// stays the same when its struct gains a field. Integers keep their order.
func AppendKey(dst []byte, f *iceberg.Field, v *Value) []byte {
	if !v.Set {
		return dst
	}
	dst = binary.AppendUvarint(dst, uint64(f.ID)+1) // 0 ends a nested value
	switch t := &f.Type; t.Kind {
	case iceberg.Struct:
		for i := range min(len(v.Parts), len(t.Fields)) {
			dst = AppendKey(dst, &t.Fields[i], &v.Parts[i])
		}
		return append(dst, 0)
	case iceberg.List, iceberg.Map:
		dst = binary.AppendUvarint(dst, uint64(len(v.Parts)))
		for i := range v.Parts {
			dst = append(AppendKey(dst, &t.Fields[i%len(t.Fields)], &v.Parts[i]), 0)
		}
		return dst
	case iceberg.String, iceberg.UUID, iceberg.Fixed, iceberg.Binary:
		return append(binary.AppendUvarint(dst, uint64(len(v.Bytes))), v.Bytes...)
	case iceberg.Decimal:
		dst = binary.AppendVarint(dst, v.High)
	}
	return binary.BigEndian.AppendUint64(dst, uint64(v.Int)^1<<63)
}
