package nats

import (
	"bytes"
	"strconv"

	"github.com/millstream-io/millstream/proto/record"
)

const headerVersion = "NATS/1.0"

// ParseHeader appends the headers of a block to dst, in order and including repeats. Values alias block and are never nil; blanks
// in front of them, a status in the first line and headers without a name are dropped. An empty block has no headers. If block is
// not a header block, ok is false and dst is returned unchanged.
//
// A name is reused if dst's spare capacity has it in the same place, so parsing many messages into the same dst[:0] does not
// allocate.
func ParseHeader(block []byte, dst []record.Header) (headers []record.Header, ok bool) {
	if len(block) == 0 {
		return dst, true
	}
	line, rest, ok := cutLine(block)
	if !ok || !bytes.HasPrefix(line, []byte(headerVersion)) {
		return dst, false
	}
	for headers = dst; ; {
		if line, rest, ok = cutLine(rest); !ok {
			return dst, false
		}
		if len(line) == 0 {
			return headers, true
		}
		colon := bytes.IndexByte(line, ':')
		if colon < 0 {
			return dst, false
		}
		if colon == 0 {
			continue
		}
		h := record.Header{Value: line[colon+1 : len(line) : len(line)]}
		for len(h.Value) > 0 && spaceOrTab(h.Value[0]) {
			h.Value = h.Value[1:]
		}
		if n := len(headers); n < cap(headers) {
			h.Key = headers[:n+1][n].Key
		}
		if h.Key != string(line[:colon]) {
			h.Key = string(line[:colon])
		}
		headers = append(headers, h)
	}
}

// AppendHeader appends the block of headers, in order and including repeats, or nothing if there are none.
//
// What a block cannot hold is written as % and two hexadecimal digits: in a name, the colon and every byte that is not
// visible ASCII; in a value, CR, LF and a blank in front. An empty name is "%", and a null value is empty. A % is left as it
// is and ParseHeader undoes nothing, so what a NATS client has sent is what every client gets.
func AppendHeader(dst []byte, headers []record.Header) []byte {
	if len(headers) == 0 {
		return dst
	}
	return appendFields(append(dst, headerVersion+LineEnd...), headers)
}

// AppendStatus appends the header block of a status message: "NATS/1.0 408 Request Timeout". The text may be empty.
func AppendStatus(dst []byte, code int, text string, headers ...record.Header) []byte {
	dst = strconv.AppendInt(append(dst, headerVersion+" "...), int64(code), 10)
	if text != "" {
		dst = appendValue(append(dst, ' '), text)
	}
	return appendFields(append(dst, LineEnd...), headers)
}

func appendFields(dst []byte, headers []record.Header) []byte {
	for _, h := range headers {
		dst = append(appendName(dst, h.Key), ": "...)
		dst = append(appendValue(dst, h.Value), LineEnd...)
	}
	return append(dst, LineEnd...)
}

func appendName(dst []byte, name string) []byte {
	if name == "" {
		return append(dst, '%')
	}
	for i := range len(name) {
		if c := name[i]; c <= ' ' || c > '~' || c == ':' {
			dst = appendPercent(dst, c)
		} else {
			dst = append(dst, c)
		}
	}
	return dst
}

func appendValue[T string | []byte](dst []byte, value T) []byte {
	from := 0
	for i := range len(value) {
		if c := value[i]; c == '\r' || c == '\n' || i == 0 && spaceOrTab(c) {
			dst = appendPercent(append(dst, value[from:i]...), c)
			from = i + 1
		}
	}
	return append(dst, value[from:]...)
}

func appendPercent(dst []byte, c byte) []byte {
	return append(dst, '%', hexDigits[c>>4], hexDigits[c&15])
}

// cutLine cuts the first line off b. As for every NATS peer, the CR before its LF may be missing.
func cutLine(b []byte) (line, rest []byte, ok bool) {
	end := bytes.IndexByte(b, '\n')
	if end < 0 {
		return nil, b, false
	}
	line, rest = b[:end], b[end+1:]
	if end > 0 && line[end-1] == '\r' {
		line = line[:end-1]
	}
	return line, rest, true
}

func spaceOrTab(c byte) bool { return c == ' ' || c == '\t' }
