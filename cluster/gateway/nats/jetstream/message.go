package jetstream

import (
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// sequenceOf is the stream sequence of the record at an offset.
func sequenceOf(o record.Offset) uint64 { return uint64(o) + 1 }

// timeOf is when a record was stored, as far as it tells.
func timeOf(r *record.Record) time.Time { return tellable(time.UnixMilli(r.TimestampMs)) }

// tellable is the nearest time that JetStream's nanoseconds since 1970 can hold; zero stays zero. Producers of other doors give
// records any time, such as microseconds for milliseconds.
func tellable(t time.Time) time.Time {
	if first := time.Unix(0, 0); t.Before(first) && !t.IsZero() {
		t = first
	} else if last := time.Unix(0, math.MaxInt64); t.After(last) {
		t = last
	}
	return t.UTC()
}

// message is a record as clients see it, with more headers behind its own. Subject and header block are appended to buf,
// which is returned; the payload is the record's.
func (st *streamView) message(buf []byte, r *record.Record, more ...record.Header) (nats.Message, []byte) {
	start := len(buf)
	buf = st.appendSubject(buf, r.Key)
	m := nats.Message{Subject: buf[start:len(buf):len(buf)], Payload: r.Value}
	if len(r.Headers)+len(more) > 0 {
		start = len(buf)
		buf = nats.AppendHeader(buf, append(slices.Clip(r.Headers), more...))
		m.Header = buf[start:len(buf):len(buf)]
	}
	return m, buf
}

// appendSubject appends the subject of a key as clients see it. One that is too long for any client to publish to, or to ask for,
// is told as the index knows it.
func (st *streamView) appendSubject(dst, key []byte) []byte {
	start := len(dst)
	if dst = nats.AppendSubject(dst, st.prefix, key); len(dst)-start > nats.MaxLineBytes {
		dst = dst[:start+len(nats.Shorten(dst[start:]))]
	}
	return dst
}

// headerValue finds the first header of a name in a block.
func headerValue(block []byte, name string) (value []byte, found bool) {
	headers, _ := nats.ParseHeader(block, nil)
	for _, h := range headers {
		if h.Key == name {
			return h.Value, true
		}
	}
	return nil, false
}
