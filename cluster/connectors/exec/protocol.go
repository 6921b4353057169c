package exec

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

const maxPositionBytes = 16 << 10

// appendRecord appends the input line for a record. Of headers with the same name, the line has the last.
func appendRecord(dst []byte, r *connect.Record, history string) []byte {
	dst = data.AppendJSON(append(dst, `{"topic":`...), data.Text(r.Topic))
	if history != "" {
		dst = data.AppendQuoted(append(dst, `,"history":`...), history)
	}
	if r.Digest != "" {
		dst = data.AppendQuoted(append(dst, `,"digest":`...), r.Digest)
	}
	dst = fmt.Appendf(dst, `,"partition":%d,"offset":%d,"timestamp":%d,"headers":`, r.Place.Number, r.Place.Offset, r.Time.UnixMilli())
	headers := data.Object{}
	for _, h := range r.Headers {
		headers = slices.DeleteFunc(headers, func(m data.Member) bool { return m.Name == h.Key })
		if headers = append(headers, data.Member{Name: h.Key}); h.Value != nil {
			headers[len(headers)-1].Value = string(h.Value)
		}
	}
	dst = data.AppendJSON(dst, data.Value{Tree: headers})
	dst = data.AppendJSON(append(dst, `,"key":`...), r.Key)
	dst = data.AppendJSON(append(dst, `,"value":`...), r.Value)
	return append(dst, "}\n"...)
}

// printed is one object in a program's output.
type printed struct {
	connect.Record

	isRecord bool // it has a value, though that may be null
	position string
}

// errStray is the error of a line that may not be a response at all, such as a log line. Later lines cannot be matched with their
// records.
var errStray = errors.New("print anything else to standard error")

// fields lists the fields that an output object may have. A program may echo all those of its input.
var fields = []string{"value", "key", "headers", "timestamp", "topic", "position", "error", "partition", "offset", "history", "digest"}

// parseLine reads null, an object, or an array of objects. An object with "error" is an error.
func parseLine(line []byte) (all []printed, err error) {
	if len(bytes.TrimSpace(line)) == 0 {
		return nil, nil
	}
	tree, err := data.ParseJSON(line)
	if err != nil {
		return nil, fmt.Errorf("it has printed a line that is not JSON: %w", errStray)
	}
	objects, several := tree.([]any)
	if !several && tree != nil {
		objects = []any{tree}
	}
	for _, o := range objects {
		members, ok := o.(data.Object)
		if !ok {
			return nil, fmt.Errorf(`it has printed something that is no record: print {"value": …}, and %w`, errStray)
		}
		if i := slices.IndexFunc(members, func(m data.Member) bool { return !slices.Contains(fields, m.Name) }); i >= 0 {
			return nil, fmt.Errorf(`it has printed the field %.40q: put your data into "value", and %w`, members[i].Name, errStray)
		}
		var p printed
		for _, m := range members {
			if err := p.take(m); err != nil {
				return nil, err
			}
		}
		all = append(all, p)
	}
	return all, nil
}

func (p *printed) take(m data.Member) error {
	ok, want := true, "a string"
	switch {
	case m.Name == "value":
		p.Value.Tree, p.isRecord = m.Value, true
	case m.Name == "key":
		p.Key.Tree = m.Value
	case m.Value == nil:
	case m.Name == "error":
		return fmt.Errorf("the program rejects it: %.1000s", data.AppendText(nil, data.Value{Tree: m.Value}))
	case m.Name == "topic":
		p.Topic, ok = m.Value.(string)
	case m.Name == "position":
		p.position = string(data.AppendText(nil, data.Value{Tree: m.Value}))
		ok, want = len(p.position) <= maxPositionBytes && !bytes.Contains([]byte(p.position), []byte{0}), "a short text"
	case m.Name == "timestamp":
		ms, whole := m.Value.(int64)
		p.Time, ok, want = time.UnixMilli(ms), whole, "whole milliseconds since 1970"
	case m.Name == "headers":
		headers, object := m.Value.(data.Object)
		ok, want = object, "an object"
		for _, h := range headers {
			p.Headers = append(p.Headers, record.Header{Key: h.Name})
			if h.Value != nil {
				p.Headers[len(p.Headers)-1].Value = data.AppendText([]byte{}, data.Value{Tree: h.Value})
			}
		}
	}
	if !ok {
		return fmt.Errorf("the program has printed a record whose %q is not %s", m.Name, want)
	}
	return nil
}
