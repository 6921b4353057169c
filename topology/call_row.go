package topology

import (
	"bytes"
	"encoding/binary"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// callRow is an unfinished record of an Async. It is a stored format. The row key is its sequence number, from 1, as 8 bytes,
// big-endian. The value is
//
//	event time | hold | topic | offset | record | 0, or 1 and timestamp, or 2 and timestamp and the input record
//
// The event time has 8 bytes, as in every row; other numbers are signed varints, times in milliseconds since 1970. Byte strings
// are prefixed with their length, -1 for null. A record is key, value, the number of headers, and the key and value of each. The
// input record is what a dead letter is made of: 0 means that there is none, and 1 that it equals the record.
//
// The row with number 0 holds only a time, in 8 bytes: the stream time if no record held it back.
type callRow struct {
	bytes  []byte // the whole row; the other fields point into it, and it never changes
	holdMs int64  // stream time stays at or before it
	topic  string
	offset record.Offset
	rec    record.Record // as it reached the operator, with its event time
	raw    record.Record // as it was read; equal to rec if that is not known
}

// What follows the record in a row.
const (
	noInput = iota
	sameInput
	otherInput
)

func callKey(number uint64) []byte { return binary.BigEndian.AppendUint64(nil, number) }

// appendCallRow appends the value of a row; raw may be nil.
func appendCallRow(b []byte, m *Meta, holdMs int64, key, value []byte, raw *record.Record) []byte {
	rec := record.Record{Key: key, Value: value, Headers: m.Headers}
	b = binary.AppendVarint(appendTime(b, m.Time.UnixMilli()), holdMs)
	b = append(binary.AppendVarint(b, int64(len(m.Topic))), m.Topic...)
	b = appendCallRecord(binary.AppendVarint(b, int64(m.Offset)), &rec)
	switch {
	case raw == nil:
		return binary.AppendVarint(b, noInput)
	case sameCallRecord(raw, &rec):
		return binary.AppendVarint(binary.AppendVarint(b, sameInput), raw.TimestampMs)
	}
	return appendCallRecord(binary.AppendVarint(binary.AppendVarint(b, otherInput), raw.TimestampMs), raw)
}

func appendCallRecord(b []byte, r *record.Record) []byte {
	field := func(f []byte) {
		if f == nil {
			b = binary.AppendVarint(b, -1)
		} else {
			b = append(binary.AppendVarint(b, int64(len(f))), f...)
		}
	}
	field(r.Key)
	field(r.Value)
	b = binary.AppendVarint(b, int64(len(r.Headers)))
	for _, h := range r.Headers {
		b = append(binary.AppendVarint(b, int64(len(h.Key))), h.Key...)
		field(h.Value)
	}
	return b
}

func sameCallRecord(a, b *record.Record) bool {
	same := func(x, y []byte) bool { return (x == nil) == (y == nil) && bytes.Equal(x, y) }
	return same(a.Key, b.Key) && same(a.Value, b.Value) &&
		slices.EqualFunc(a.Headers, b.Headers, func(x, y record.Header) bool { return x.Key == y.Key && same(x.Value, y.Value) })
}

// decodeCallRow reads a copy of the value of a row. Error: fault.CorruptRecord.
func decodeCallRow(value []byte) (callRow, error) {
	row := callRow{bytes: bytes.Clone(value)}
	ms, rest, err := splitTime(row.bytes)
	if err != nil {
		return callRow{}, err
	}
	r := callRowReader{rest: rest}
	row.holdMs, row.topic, row.offset = r.number(), string(r.field()), record.Offset(r.number())
	row.rec = r.record(ms)
	switch row.raw = row.rec; r.number() {
	case noInput:
	case sameInput:
		row.raw.TimestampMs = r.number()
	case otherInput:
		row.raw = r.record(r.number())
	default:
		r.broken = true
	}
	if r.broken || len(r.rest) > 0 {
		return callRow{}, fault.New(fault.CorruptRecord, "row of %d bytes is no record that waits for a call", len(value))
	}
	return row, nil
}

// callRowReader parses a row. Once broken is set, its results are meaningless.
type callRowReader struct {
	rest   []byte
	broken bool
}

func (r *callRowReader) number() int64 {
	v, n := binary.Varint(r.rest)
	if n <= 0 {
		r.broken = true
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *callRowReader) field() []byte {
	n := r.number()
	if n < 0 || n > int64(len(r.rest)) {
		r.broken = r.broken || n != -1
		return nil
	}
	f := r.rest[:n:n]
	r.rest = r.rest[n:]
	return f
}

func (r *callRowReader) record(ms int64) record.Record {
	rec := record.Record{TimestampMs: ms, Key: r.field(), Value: r.field()}
	for n := r.number(); n > 0 && !r.broken; n-- {
		rec.Headers = append(rec.Headers, record.Header{Key: string(r.field()), Value: r.field()})
	}
	return rec
}

// meta returns the record's metadata, with copied headers.
func (r *callRow) meta(p record.Partition) Meta {
	m := Meta{Time: time.UnixMilli(r.rec.TimestampMs), Topic: r.topic, Partition: p, Offset: r.offset}
	if len(r.rec.Headers) > 0 {
		m.Headers = ownHeaders(r.rec.Headers)
	}
	return m
}

func (r *callRow) origin() plan.Origin {
	return plan.Origin{Topic: r.topic, Offset: r.offset, Record: &r.raw}
}
