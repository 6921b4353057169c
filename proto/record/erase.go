package record

import (
	"bytes"
	"encoding/binary"
)

// Erasure says how much of a record is erased.
type Erasure uint8

// The erasures: nothing; value and headers, which leaves a tombstone; all of it.
const (
	NotErased Erasure = iota
	ErasedButKey
	ErasedWhole
)

// AppendErased appends b to dst, with its records erased as how says: b itself if nothing changes, and only its header if no
// record remains. Otherwise it behaves like Append.
func (f *Filter) AppendErased(dst []byte, b Batch, limit int, how func(Record) Erasure) ([]byte, error) {
	r := &f.reader
	if err := r.OpenBare(b, limit); err != nil {
		return dst, err
	}
	var rec Record
	all, kept := r.rest, int32(0)
	f.records = f.records[:0]
	for before := all; r.Next(&rec); before = r.rest {
		switch raw := before[:len(before)-len(r.rest)]; how(rec) {
		case NotErased:
			f.records, kept = append(f.records, raw...), kept+1
		case ErasedButKey:
			f.records, kept = appendTombstone(f.records, raw), kept+1
		}
	}
	switch {
	case r.Err() != nil:
		return dst, r.Err()
	case bytes.Equal(f.records, all):
		return append(dst, b...), nil
	case kept == 0:
		return b.AppendEmptied(dst), nil
	}
	return b.appendWith(dst, f.records, kept)
}

// appendTombstone appends a record that a Reader has accepted, up to the end of its key, with a null value and no headers.
func appendTombstone(dst, raw []byte) []byte {
	_, body, _ := varint(raw)
	_, rest, _ := varint(body[1:]) // after the attributes: the timestamp
	_, rest, _ = varint(rest)      // the offset
	_, rest, _ = sized(rest)       // the key
	head := body[:len(body)-len(rest)]
	dst = append(binary.AppendVarint(dst, int64(len(head)+2)), head...)
	return binary.AppendVarint(binary.AppendVarint(dst, -1), 0)
}
