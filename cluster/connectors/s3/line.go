package s3

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// maxBrackets keeps a line below the nesting that readers of JSON take.
const maxBrackets = 9000

// appendRecord appends a line from which parseRecord restores every byte.
func appendRecord(dst []byte, r *connect.Record) []byte {
	dst = data.AppendJSON(append(dst, `{"topic":`...), data.Text(r.Topic))
	dst = strconv.AppendInt(append(dst, `,"partition":`...), int64(r.Place.Number), 10)
	dst = strconv.AppendInt(append(dst, `,"offset":`...), int64(r.Place.Offset), 10)
	if !r.Time.IsZero() {
		dst = strconv.AppendInt(append(dst, `,"timestamp":`...), r.Time.UnixMilli(), 10)
	}
	dst = appendField(append(dst, ','), "key", messages.Bytes(r.Key))
	dst = appendField(append(dst, ','), "value", messages.Bytes(r.Value))
	dst = append(dst, `,"headers":[`...)
	for i, h := range r.Headers {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = appendField(append(dst, '{'), "key", append([]byte{}, h.Key...))
		dst = append(appendField(append(dst, ','), "value", h.Value), '}')
	}
	return append(dst, "]}\n"...)
}

// appendField embeds a JSON object or array unchanged, so that queries on the bucket see its fields.
func appendField(dst []byte, name string, b []byte) []byte {
	dst = append(append(dst, '"'), name...)
	switch {
	case b == nil:
		return append(dst, `":null`...)
	case !utf8.Valid(b):
	case embeds(b):
		return append(append(dst, `":`...), b...)
	default:
		// A control character takes six bytes in a string. Millions of them would make a line that is too long to be read back.
		if quoted := data.AppendQuoted(append(dst, `":`...), string(b)); len(quoted) <= maxLineBytes/2+len(b)/2 {
			return quoted
		}
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, `_base64":"`...), b), '"')
}

func embeds(b []byte) bool {
	n := len(b) - 1
	return n > 0 && (b[0] == '{' && b[n] == '}' || b[0] == '[' && b[n] == ']') && !bytes.ContainsAny(b, "\r\n") &&
		bytes.Count(b, []byte("{"))+bytes.Count(b, []byte("[")) < maxBrackets && json.Valid(b)
}

// appendValue appends a line with only the value, and nothing for a null or empty value.
func appendValue(dst []byte, r *connect.Record) ([]byte, error) {
	b := messages.Bytes(r.Value)
	if bytes.ContainsAny(b, "\r\n") {
		var compact bytes.Buffer
		if json.Compact(&compact, b) != nil {
			return dst, errors.New("the value has a line's end in it: format records keeps such values")
		}
		b = compact.Bytes()
	}
	if len(b) == 0 {
		return dst, nil
	}
	return append(append(dst, b...), '\n'), nil
}

type pair struct {
	Key         json.RawMessage `json:"key"`
	Value       json.RawMessage `json:"value"`
	KeyBase64   []byte          `json:"key_base64"`
	ValueBase64 []byte          `json:"value_base64"`
}

func (p pair) bytes() (key, value []byte) {
	return fieldBytes(p.Key, p.KeyBase64), fieldBytes(p.Value, p.ValueBase64)
}

func fieldBytes(raw json.RawMessage, binary []byte) []byte {
	var text string
	switch {
	case raw == nil || string(raw) == "null":
		return binary
	case raw[0] == '"' && json.Unmarshal(raw, &text) == nil:
		return append([]byte{}, text...)
	}
	return raw
}

// parseRecord returns the value separately, as bytes. No result shares memory with line.
func parseRecord(line []byte) (r connect.Record, value []byte, err error) {
	var l struct {
		pair
		Topic     string `json:"topic"`
		Timestamp *int64 `json:"timestamp"`
		Headers   []pair `json:"headers"`
	}
	if json.Unmarshal(line, &l) != nil || l.Value == nil && l.ValueBase64 == nil {
		return r, nil, errors.New("the line is not a record as s3-sink writes it: format values takes lines as they are")
	}
	key, value := l.bytes()
	r.Topic, r.Key = l.Topic, data.Bytes(key)
	if l.Timestamp != nil {
		r.Time = time.UnixMilli(*l.Timestamp)
	}
	for _, h := range l.Headers {
		name, value := h.bytes()
		r.Headers = append(r.Headers, record.Header{Key: string(name), Value: value})
	}
	return r, value, nil
}
