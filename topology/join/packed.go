package join

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Packed is a whole record encoded as one value, for waiting in a store or being repartitioned under another key.
//
//	[key][value]{[key of a header][its value]}
//
// Each part is a varint, 0 for null and otherwise its length plus 1, followed by its bytes.
type Packed struct {
	Key, Value []byte // nil: null
	Headers    []record.Header
}

// Append appends the record.
func (p Packed) Append(dst []byte) []byte {
	dst = appendPart(appendPart(dst, p.Key), p.Value)
	for _, h := range p.Headers {
		dst = append(binary.AppendUvarint(dst, uint64(len(h.Key))+1), h.Key...)
		dst = appendPart(dst, h.Value)
	}
	return dst
}

// Unpack is the inverse of Packed.Append; keys and values alias b. The error is fault.CorruptRecord.
func Unpack(b []byte) (p Packed, err error) {
	c := cutter{rest: b}
	p.Key, p.Value = c.part(), c.part()
	for len(c.rest) > 0 {
		p.Headers = append(p.Headers, record.Header{Key: string(c.part()), Value: c.part()})
	}
	if c.short {
		return Packed{}, fault.New(fault.CorruptRecord, "packed record of %d bytes ends within one of its parts", len(b))
	}
	return p, nil
}

func appendPart(dst, part []byte) []byte {
	if part == nil {
		return append(dst, 0)
	}
	return append(binary.AppendUvarint(dst, uint64(len(part))+1), part...)
}

// cutter reads parts from the front of a byte slice.
type cutter struct {
	rest  []byte
	short bool // a part was missing
}

func (c *cutter) part() (part []byte) {
	size, n := binary.Uvarint(c.rest)
	switch {
	case n <= 0 || size > uint64(len(c.rest)-n)+1:
		c.rest, c.short = nil, true
	case size == 0:
		c.rest = c.rest[n:]
	default:
		end := n + int(size) - 1
		part, c.rest = c.rest[n:end:end], c.rest[end:]
	}
	return part
}
