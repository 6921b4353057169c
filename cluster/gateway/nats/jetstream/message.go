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

// timeOf returns a record's timestamp, which stands in for the time it was stored.
func timeOf(r *record.Record) time.Time { return clampTime(time.UnixMilli(r.TimestampMs)) }

// clampTime clamps a time to the range of JetStream's nanoseconds since 1970; zero stays zero. Producers on other gateways may
// give records any timestamp, such as microseconds instead of milliseconds.
func clampTime(t time.Time) time.Time {
	if first := time.Unix(0, 0); t.Before(first) && !t.IsZero() {
		t = first
	} else if last := time.Unix(0, math.MaxInt64); t.After(last) {
		t = last
	}
	return t.UTC()
}

// message converts a record to a NATS message, with the headers in more after its own. Subject and header block are appended to
// buf, which is returned; the payload is the record's.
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

// appendSubject appends the subject of a key as clients see it. A subject that is too long for a client to publish to or request
// appears in the shortened form that the index uses.
func (st *streamView) appendSubject(dst, key []byte) []byte {
	start := len(dst)
	dst = nats.AppendSubject(dst, st.prefix, key)
	if len(dst)-start > nats.MaxLineBytes {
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
