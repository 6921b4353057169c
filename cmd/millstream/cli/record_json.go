package cli

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// jsonRecord is one line of `consume --output json` and of `produce --input json`: it represents any record without loss. Keys
// and values are strings, null, or {"base64": "…"} where they are not UTF-8.
type jsonRecord struct {
	Topic     string           `json:"topic"`
	Partition record.Partition `json:"partition"`
	Offset    record.Offset    `json:"offset"`
	Timestamp int64            `json:"timestamp"` // milliseconds since 1970
	Key       any              `json:"key"`
	Value     any              `json:"value"`
	Headers   []jsonHeader     `json:"headers"`
}

type jsonHeader struct {
	Key   any `json:"key"`
	Value any `json:"value"`
}

func jsonBytes(b []byte) any {
	switch {
	case b == nil:
		return nil
	case utf8.Valid(b):
		return string(b)
	}
	return map[string]string{"base64": base64.StdEncoding.EncodeToString(b)}
}

// appendJSON writes one record as one line.
func appendJSON(dst []byte, r *client.Record) []byte { return appendJSONLine(dst, jsonRecordOf(r)) }

func jsonRecordOf(r *client.Record) jsonRecord {
	j := jsonRecord{
		Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, Timestamp: r.TimestampMs,
		Key: jsonBytes(r.Key), Value: jsonBytes(r.Value), Headers: []jsonHeader{},
	}
	for _, h := range r.Headers {
		j.Headers = append(j.Headers, jsonHeader{jsonBytes([]byte(h.Key)), jsonBytes(h.Value)})
	}
	return j
}

func appendJSONLine(dst []byte, j any) []byte {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if err := e.Encode(j); err != nil {
		return append(dst, fmt.Sprintf("{\"error\":%q}\n", err)...)
	}
	return append(dst, b.String()...)
}

// The values of fields that a line omits.
const (
	noPartition = record.Partition(-1)
	noTime      = math.MinInt64
)

type notSaid struct{}

// readJSON parses what appendJSON writes. Only the value is required. A missing timestamp means now, and a missing partition is
// noPartition.
func readJSON(line []byte) (client.Record, error) {
	j := jsonRecord{Partition: noPartition, Timestamp: noTime, Value: notSaid{}}
	d := json.NewDecoder(bytes.NewReader(line))
	d.DisallowUnknownFields()
	if err := d.Decode(&j); err != nil {
		if wrong := (*json.UnmarshalTypeError)(nil); errors.As(err, &wrong) {
			return client.Record{}, fmt.Errorf("%s cannot be a %s", cmp.Or(wrong.Field, "a record"), wrong.Value)
		}
		return client.Record{}, errors.New(strings.TrimPrefix(err.Error(), "json: "))
	}
	if !utf8.Valid(line) {
		return client.Record{}, errors.New("it is not UTF-8")
	}
	if len(bytes.TrimSpace(line[d.InputOffset():])) > 0 {
		return client.Record{}, errors.New("there is more after the object")
	}
	r := client.Record{Partition: j.Partition}
	if j.Timestamp != noTime {
		r = r.Timed(j.Timestamp)
	}
	var err error
	if r.Key, err = bytesOf("key", j.Key); err != nil {
		return r, err
	}
	if r.Value, err = bytesOf("value", j.Value); err != nil {
		return r, err
	}
	for _, h := range j.Headers {
		key, err := bytesOf("key of a header", h.Key)
		if err == nil && key == nil {
			err = errors.New("a header has no key")
		}
		if err != nil {
			return r, err
		}
		value, err := bytesOf("value of a header", h.Value)
		if err != nil {
			return r, err
		}
		r.Headers = append(r.Headers, record.Header{Key: string(key), Value: value})
	}
	return r, nil
}

// bytesOf is the inverse of jsonBytes.
func bytesOf(what string, v any) ([]byte, error) {
	switch v := v.(type) {
	case nil:
		return nil, nil
	case string:
		return []byte(v), nil
	case notSaid:
		return nil, fmt.Errorf("it has no %s; null deletes the key", what)
	case map[string]any:
		if text, ok := v["base64"].(string); ok && len(v) == 1 {
			b, err := base64.StdEncoding.DecodeString(text)
			if err != nil {
				return nil, fmt.Errorf("the %s is not base64: %w", what, err)
			}
			return b, nil
		}
	}
	return nil, fmt.Errorf(`the %s is no string, null or {"base64": "…"}`, what)
}
