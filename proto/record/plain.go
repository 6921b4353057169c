package record

import (
	"encoding/binary"
	"slices"
)

// A plain record has no headers, and its varints take at most three bytes each: its length, its timestamp and offset deltas, and
// the lengths of key and value. Nearly all small records are plain, and for them the varints cost more than the payload. So they
// are encoded and decoded without a call per varint. Everything else, including corrupt data, takes the general path.

// plainLimit is above every number of a plain record, zigzag encoded.
const plainLimit = 1 << 21

// appendPlain is Append for a record without headers that is not the first of its batch. It reports whether the record was plain;
// if not, nothing was added.
func (b *Builder) appendPlain(r *Record) bool {
	timeDelta := r.TimestampMs - b.firstMs
	ms, number := uint64(timeDelta<<1^timeDelta>>63), uint64(b.count)<<1
	key, value := plainLength(r.Key), plainLength(r.Value)
	if ms|number|(key+value)<<1 >= plainLimit {
		return false
	}
	size := 2 + shortLen(ms) + shortLen(number) + shortLen(key) + len(r.Key) + shortLen(value) + len(r.Value)
	at := len(b.frame)
	if room := 3 + size + 3; cap(b.frame)-at < room { // putShort writes beyond a number
		b.frame = slices.Grow(b.frame, room)
	}
	p := b.frame[:cap(b.frame)]
	at = putShort(p, at, uint64(size)<<1)
	p[at] = 0 // attributes
	at = putShort(p, putShort(p, putShort(p, at+1, ms), number), key)
	at += copy(p[at:], r.Key)
	at = putShort(p, at, value)
	at += copy(p[at:], r.Value)
	p[at] = 0 // headers
	b.frame = b.frame[:at+1]
	b.maxMs = max(b.maxMs, r.TimestampMs)
	b.count++
	return true
}

// plainLength is the length of a key or value, zigzag encoded.
func plainLength(b []byte) uint64 {
	if b == nil {
		return 1
	}
	return uint64(len(b)) << 1
}

// shortLen is the size of the varint of u, which is below plainLimit.
func shortLen(u uint64) int {
	switch {
	case u < 1<<7:
		return 1
	case u < 1<<14:
		return 2
	}
	return 3
}

// putShort writes that varint at i, and maybe a byte more, and returns the position after it.
func putShort(p []byte, i int, u uint64) int {
	switch {
	case u < 1<<7:
		p[i] = byte(u)
		return i + 1
	case u < 1<<14:
		p[i+1], p[i] = byte(u>>7), byte(u|0x80)
		return i + 2
	}
	binary.LittleEndian.PutUint32(p[i:], uint32(u&0x7f|u<<1&0x7f00|u<<2&0x7f0000|0x8080))
	return i + 3
}

// plain is the positions of a plain record's parts. A length of -1 is null.
type plain struct {
	timeDelta, number int
	key, keyLen       int
	value, valueLen   int
}

// find parses the record that starts at p[i], and returns the position after it, or 0 unless the record is plain and valid.
func (r *plain) find(p []byte, i int) (end int) {
	size, i := shortAt(p, i)
	end = i + size
	r.timeDelta, i = shortAt(p, i+1)
	r.number, i = shortAt(p, i)
	r.keyLen, r.key = shortAt(p, i)
	r.valueLen, r.value = shortAt(p, r.key+max(0, r.keyLen))
	i = r.value + max(0, r.valueLen)
	if i >= len(p) || p[i] != 0 || i+1 != end || r.keyLen < -1 || r.valueLen < -1 {
		return 0
	}
	return end
}

// shortAt reads a zigzag varint of at most three bytes at i and returns the position after it. The position is beyond p if the
// varint is longer, or fewer than three bytes are left.
func shortAt(p []byte, i int) (v, next int) {
	if i+2 >= len(p) {
		return 0, len(p)
	}
	u := int(p[i])
	if u >= 0x80 {
		i++
		u += int(p[i])<<7 - 0x80
		if u >= 1<<14 {
			i++
			u += int(p[i])<<14 - 1<<14
			if u >= plainLimit {
				i = len(p)
			}
		}
	}
	return u>>1 ^ -(u & 1), i + 1
}

// cutPlain returns n bytes from i on; nil for -1.
func cutPlain(p []byte, i, n int) []byte {
	if n < 0 {
		return nil
	}
	return p[i : i+n : i+n]
}
