package jetstream

import (
	"bytes"
	"iter"
	"time"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// headerVersion begins every header block, and lineEnd ends each of its lines.
const (
	headerVersion = "NATS/1.0"
	lineEnd       = "\r\n"
)

// sequenceOf is the stream sequence of the record at an offset.
func sequenceOf(o record.Offset) uint64 { return uint64(o) + 1 }

// timeOf is when a record was stored, as far as it tells.
func timeOf(r *record.Record) time.Time { return time.UnixMilli(r.TimestampMs).UTC() }

// message is a record as clients see it, with more headers behind its own. Subject and header block are appended to buf,
// which is returned; the payload is the record's.
func (st *streamView) message(buf []byte, r *record.Record, more ...record.Header) (nats.Message, []byte) {
	start := len(buf)
	buf = nats.AppendSubject(buf, st.prefix, r.Key)
	m := nats.Message{Subject: buf[start:len(buf):len(buf)], Payload: r.Value}
	if len(r.Headers)+len(more) > 0 {
		start = len(buf)
		buf = append(buf, headerVersion+lineEnd...)
		buf = append(appendHeaders(appendHeaders(buf, r.Headers), more), lineEnd...)
		m.Header = buf[start:len(buf):len(buf)]
	}
	return m, buf
}

// status is a message of headers only; line is such as "404 No Messages".
func status(line string, headers ...record.Header) nats.Message {
	return nats.Message{Header: append(appendHeaders([]byte(headerVersion+" "+line+lineEnd), headers), lineEnd...)}
}

// appendHeaders writes headers as lines. Other doors take any bytes: those that would end a line or a name, or that clients
// refuse in a name, are written as %XX. A header without a name has no line.
func appendHeaders(dst []byte, headers []record.Header) []byte {
	for i := range headers {
		h := &headers[i]
		if h.Key == "" {
			continue
		}
		for j := range len(h.Key) {
			c := h.Key[j]
			dst = appendByte(dst, c, c <= ' ' || c > '~' || c == ':')
		}
		dst = append(dst, ": "...)
		if bytes.ContainsAny(h.Value, lineEnd) {
			for _, c := range h.Value {
				dst = appendByte(dst, c, c == '\r' || c == '\n')
			}
		} else {
			dst = append(dst, h.Value...)
		}
		dst = append(dst, lineEnd...)
	}
	return dst
}

func appendByte(dst []byte, c byte, escaped bool) []byte {
	const digits = "0123456789ABCDEF"
	if escaped {
		return append(dst, '%', digits[c>>4], digits[c&15])
	}
	return append(dst, c)
}

// eachHeader yields the names and values of a header block, which they alias. Lines that are no header are left out, as
// clients do.
func eachHeader(block []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		_, rest, _ := bytes.Cut(block, []byte{'\n'})
		for line := range bytes.Lines(rest) {
			name, value, ok := bytes.Cut(line, []byte{':'})
			if !ok || len(name) == 0 {
				continue
			}
			value = bytes.TrimSuffix(bytes.TrimSuffix(value, []byte{'\n'}), []byte{'\r'})
			for len(value) > 0 && (value[0] == ' ' || value[0] == '\t') {
				value = value[1:]
			}
			if !yield(name, value) {
				return
			}
		}
	}
}

// headerValue finds the first header of a name in a block.
func headerValue(block []byte, name string) (value []byte, found bool) {
	for n, v := range eachHeader(block) {
		if string(n) == name {
			return v, true
		}
	}
	return nil, false
}
