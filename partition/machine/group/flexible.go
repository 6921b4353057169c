package group

import (
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/record"
)

// flexible builds a value in Kafka's flexible encoding (KIP-482), which has compact lengths and tagged fields.
type flexible []byte

// tagged is a tagged field; it is left out if it has no body.
type tagged struct {
	tag  uint64
	body flexible
}

func (b flexible) int32(n int32) flexible             { return binary.BigEndian.AppendUint32(b, uint32(n)) }
func (b flexible) int64(n int64) flexible             { return binary.BigEndian.AppendUint64(b, uint64(n)) }
func (b flexible) length(n int) flexible              { return binary.AppendUvarint(b, uint64(n)+1) }
func (b flexible) string(s string) flexible           { return append(b.length(len(s)), s...) }
func (b flexible) topicID(id record.TopicID) flexible { return append(b, id[:]...) }

// nullable writes the empty string as null.
func (b flexible) nullable(s string) flexible {
	if s == "" {
		return append(b, 0)
	}
	return b.string(s)
}

func (b flexible) strings(list []string) flexible {
	b = b.length(len(list))
	for _, s := range list {
		b = b.string(s)
	}
	return b
}

func (b flexible) int32s(list []int32) flexible {
	b = b.length(len(list))
	for _, n := range list {
		b = b.int32(n)
	}
	return b
}

// end closes a structure with its tagged fields, which must be ascending.
func (b flexible) end(fields ...tagged) flexible {
	at := len(b)
	b = append(b, 0)
	for _, f := range fields {
		if len(f.body) > 0 {
			b[at]++
			b = append(binary.AppendUvarint(binary.AppendUvarint(b, f.tag), uint64(len(f.body))), f.body...)
		}
	}
	return b
}

// each calls read for each element of a compact array. Null reads as empty.
func (d *cursor) each(read func()) {
	for n := d.uvarint(); n > 1 && !d.bad; n-- {
		read()
	}
}

// compactNullable reads null as the empty string.
func (d *cursor) compactNullable() string { return string(d.take(max(d.uvarint(), 1) - 1)) }

func (d *cursor) compactStrings() (list []string) {
	d.each(func() { list = append(list, d.compactString()) })
	return list
}

func (d *cursor) int32s() (list []int32) {
	d.each(func() { list = append(list, int32(d.uint32())) })
	return list
}

func (d *cursor) topicID() (id record.TopicID) {
	copy(id[:], d.take(uint64(len(id))))
	return id
}

// tagReaders has a function for each known tag, which reads the field's body.
type tagReaders map[uint64]func(*cursor)

// end reads the tagged fields that close a structure, and skips unknown ones.
func (d *cursor) end(known tagReaders) {
	for n := d.uvarint(); n > 0 && !d.bad; n-- {
		read := known[d.uvarint()]
		body := cursor{rest: d.take(d.uvarint())}
		if read != nil && !d.bad {
			read(&body)
			d.bad = body.bad || len(body.rest) != 0
		}
	}
}
