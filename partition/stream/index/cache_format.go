package index

import (
	"encoding/binary"
	"hash/crc32"
	"math"

	"github.com/millstream-io/millstream/proto/record"
)

// cacheVersion begins the mark and each block. A cache of another version is wiped.
const cacheVersion = 1

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// mark identifies the log that a cache belongs to. Its blocks lie in [low, end).
//
//	version, topic id, low, end, prefix
type mark struct {
	topic    record.TopicID
	prefix   string
	low, end record.Offset
}

func (m mark) encode() []byte {
	b := append([]byte{cacheVersion}, m.topic[:]...)
	return appendText(appendNumbers(b, int64(m.low), int64(m.end)), m.prefix)
}

func decodeMark(b []byte) (m mark, ok bool) {
	r := reader{rest: b}
	version := r.byte()
	copy(m.topic[:], r.take(len(m.topic)))
	m.low, m.end, m.prefix = r.offset(), r.offset(), string(r.text())
	return m, version == cacheVersion && r.done() && m.low%blockOffsets == 0
}

func blockKey(base record.Offset) []byte {
	return binary.BigEndian.AppendUint64([]byte{'b'}, uint64(base))
}

// encode appends a block:
//
//	version, base, begin, last id, count of names, names, count of facts, facts, CRC-32C
//	fact: offsets left out before it, slot, size, time since the one before, flags, [id], [two TTLs], [delay]
func (c *facts) encode(b []byte, base record.Offset) []byte {
	b = appendText(appendNumbers(append(b, cacheVersion), int64(base), int64(c.begin)), c.lastID)
	b = appendNumbers(b, int64(len(c.names)))
	for _, name := range c.names {
		b = appendText(b, name)
	}
	b = appendNumbers(b, int64(len(c.list)))
	next, ms := int64(0), int64(0)
	for i := range c.list {
		f := &c.list[i]
		b = appendNumbers(b, int64(f.at)-next, int64(f.slot), int64(f.size))
		b = append(binary.AppendVarint(b, f.ms-ms), byte(f.flags))
		next, ms = int64(f.at)+1, f.ms
		if f.flags&hasID != 0 {
			b = append(b, c.extras[f.extra].id[:]...)
		}
		if f.flags&hasTTL != 0 {
			b = appendNumbers(b, c.extras[f.extra].ttlMs, c.extras[f.extra].natsTTLMs)
		}
		if f.flags&hasDelay != 0 {
			b = appendNumbers(b, c.extras[f.extra].delayMs)
		}
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeFacts does not retain b.
func decodeFacts(base record.Offset, b []byte) (*facts, bool) {
	n := len(b) - crc32.Size
	if n < 0 || binary.BigEndian.Uint32(b[n:]) != crc32.Checksum(b[:n], castagnoli) {
		return nil, false
	}
	r := reader{rest: b[:n]}
	if r.byte() != cacheVersion || r.offset() != base {
		return nil, false
	}
	c := &facts{begin: int(r.number(blockOffsets - 1)), lastID: string(r.text())}
	c.names = r.texts(int(r.number(blockOffsets)))
	c.list = make([]fact, r.number(blockOffsets))
	next, ms := int64(0), int64(0)
	for i := range c.list {
		next += r.number(blockOffsets - 1 - next)
		f := fact{at: uint16(next), slot: uint16(r.number(int64(len(c.names)) - 1)), size: uint32(r.number(math.MaxUint32))}
		ms += r.signed()
		f.ms, f.flags = ms, flags(r.byte())
		if f.flags&hasExtra != 0 {
			f.extra = uint16(len(c.extras))
			c.extras = append(c.extras, r.extra(f.flags))
		}
		c.list[i] = f
		next++
	}
	return c, r.done()
}

func (r *reader) extra(has flags) (more extra) {
	if has&hasID != 0 {
		copy(more.id[:], r.take(len(more.id)))
	}
	if has&hasTTL != 0 {
		more.ttlMs, more.natsTTLMs = r.number(never), r.number(never)
	}
	if has&hasDelay != 0 {
		more.delayMs = r.number(never)
	}
	return more
}
