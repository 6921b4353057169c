package api

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/cluster/readable"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	asText   = "text"
	asBase64 = "base64"

	// anyPartition is the partition of a record that names none.
	anyPartition record.Partition = -1
)

// shownRecord is one line of a read.
type shownRecord struct {
	Topic         string           `json:"topic"`
	Partition     record.Partition `json:"partition"`
	Offset        record.Offset    `json:"offset"`
	TimestampMs   int64            `json:"timestamp_ms"`
	Key           *string          `json:"key"`
	KeyEncoding   string           `json:"key_encoding"`
	Value         *string          `json:"value"`
	ValueEncoding string           `json:"value_encoding"`
	Headers       []shownHeader    `json:"headers"`
	KeySchema     *decoded         `json:"key_schema,omitempty"`
	ValueSchema   *decoded         `json:"value_schema,omitempty"`

	// With the parameter decode, these replace the two above.
	KeyDecoded   *readable.Payload `json:"key_decoded,omitempty"`
	ValueDecoded *readable.Payload `json:"value_decoded,omitempty"`
}

type shownHeader struct {
	Key         *string `json:"key"`
	KeyEncoding string  `json:"key_encoding,omitempty"` // only if the key is not text
	Value       *string `json:"value"`
	Encoding    string  `json:"encoding"`
}

func show(topic string, p record.Partition, r *record.Record) shownRecord {
	s := shownRecord{Topic: topic, Partition: p, Offset: r.Offset, TimestampMs: r.TimestampMs, Headers: make([]shownHeader, len(r.Headers))}
	s.Key, s.KeyEncoding = encode(r.Key)
	s.Value, s.ValueEncoding = encode(r.Value)
	for i, h := range r.Headers {
		to := &s.Headers[i]
		to.Key, to.KeyEncoding = encode(append([]byte{}, h.Key...))
		if to.KeyEncoding == asText {
			to.KeyEncoding = ""
		}
		to.Value, to.Encoding = encode(h.Value)
	}
	return s
}

func encode(b []byte) (_ *string, encoding string) {
	switch {
	case b == nil:
		return nil, asText
	case utf8.Valid(b):
		return new(string(b)), asText
	}
	return new(base64.StdEncoding.EncodeToString(b)), asBase64
}

// outgoing is a record that is posted.
type outgoing struct {
	record.Record
	partition record.Partition
	line      int // 0: the record is the whole body
}

// postedLine accepts every field of a shownRecord. It ignores the record's former location and its decoded form.
type postedLine struct {
	Partition     *record.Partition            `json:"partition"`
	TimestampMs   *int64                       `json:"timestamp_ms"`
	Key           json.RawMessage              `json:"key"`
	KeyEncoding   string                       `json:"key_encoding"`
	Value         json.RawMessage              `json:"value"`
	ValueEncoding string                       `json:"value_encoding"`
	Headers       router.List[json.RawMessage] `json:"headers"` // of postedHeader

	Topic       string    `json:"topic"`
	Offset      int64     `json:"offset"`
	KeySchema   *decoded  `json:"key_schema"`
	ValueSchema *decoded  `json:"value_schema"`
	Progress    *progress `json:"progress"`

	KeyDecoded   *readable.Payload `json:"key_decoded"`
	ValueDecoded *readable.Payload `json:"value_decoded"`
}

type postedHeader struct {
	Key         json.RawMessage `json:"key"`
	KeyEncoding string          `json:"key_encoding"`
	Value       json.RawMessage `json:"value"`
	Encoding    string          `json:"encoding"`
}

// readLines parses a body of JSON lines. usual has the defaults for fields that a line leaves out.
func readLines(body []byte, usual outgoing) (all []outgoing, _ error) {
	for line := range bytes.Lines(body) {
		usual.line++
		// Concatenated files have a byte order mark at each beginning.
		line = bytes.TrimSpace(bytes.TrimPrefix(line, []byte("\ufeff")))
		if len(line) == 0 {
			continue
		}
		var l postedLine
		err := router.Unmarshal(line, &l, true)
		if err == nil && l.Progress != nil && l.Value == nil {
			continue
		}
		r := usual
		if err == nil {
			err = l.fill(&r)
		}
		if err != nil {
			return nil, invalid("line %d is not a record, and nothing was written: %v", usual.line, err).
				WithHint(`send one object a line, like {"key":"a","value":"b"}; curl keeps the ends of lines with --data-binary`)
		}
		all = append(all, r)
		if len(all) > maxRecords {
			return nil, invalid("the body has more than %d records, and nothing was written", maxRecords).WithHint("send fewer at a time")
		}
	}
	return all, nil
}

func (l *postedLine) fill(r *outgoing) (err error) {
	switch {
	case l.Value == nil:
		return errors.New("it has no value; null deletes the key")
	case l.Partition != nil && *l.Partition < 0:
		return errors.New("its partition is negative")
	case l.TimestampMs != nil && *l.TimestampMs < record.NoTimestamp:
		return errors.New("its time is before 1970")
	}
	if l.Partition != nil {
		r.partition = *l.Partition
	}
	if l.TimestampMs != nil {
		r.TimestampMs = *l.TimestampMs
	}
	if l.Key != nil {
		if r.Key, err = decode("key", l.Key, l.KeyEncoding); err != nil {
			return err
		}
	}
	if l.Headers != nil {
		r.Headers = nil
	}
	for _, text := range l.Headers {
		var h postedHeader
		if err := router.Unmarshal(text, &h, true); err != nil {
			return fmt.Errorf("a header cannot be read: %w", err)
		}
		key, keyErr := decode("key of a header", h.Key, h.KeyEncoding)
		value, valueErr := decode("value of a header", h.Value, h.Encoding)
		switch {
		case keyErr != nil:
			return keyErr
		case valueErr != nil:
			return valueErr
		case key == nil:
			return errors.New("a header has no key")
		}
		r.Headers = append(r.Headers, record.Header{Key: string(key), Value: value})
	}
	r.Value, err = decode("value", l.Value, l.ValueEncoding)
	return err
}

// decode is the inverse of encode. JSON that is not a string stands for its own text.
func decode(what string, raw json.RawMessage, encoding string) ([]byte, error) {
	var text string
	switch {
	case encoding != "" && encoding != asText && encoding != asBase64:
		return nil, fmt.Errorf("the encoding of the %s is %.20q, and neither text nor base64", what, encoding)
	case raw == nil || string(raw) == "null":
		return nil, nil
	case raw[0] != '"' && encoding == asBase64:
		return nil, fmt.Errorf("the %s is not a base64 string", what)
	case raw[0] != '"':
		return raw, nil
	}
	if err := json.Unmarshal(raw, &text); err != nil || encoding != asBase64 {
		return append([]byte{}, text...), err
	}
	b, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "=\r\n"))
	if err != nil {
		return nil, fmt.Errorf("the %s is not base64: %w", what, err)
	}
	return b, nil
}
