package debezium

import (
	"bytes"
	"errors"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Format reads the keys and values of a captured table. It is safe for concurrent use.
type Format struct {
	auto connect.Format
	json format.Format

	missing  func(Missing) error              // see OnMissing
	days     func(topic, column string) error // see OnDays
	infinite func() error                     // see OnInfinite

	// A converter serves one goroutine at a time. A sync.Pool would drop the schemas that it has cached.
	mu   sync.Mutex
	idle []connect.Converter
}

// New returns the format. auto is the converter of that name, which decodes everything but plain JSON.
func New(auto connect.Format) *Format {
	return &Format{auto: auto, json: format.BuiltIn()[source.JSONFormat]}
}

// ReportsDayFirst marks a format whose readers return row.ErrDayFirst.
//
// Unstable: it is for the engine.
func (*Format) ReportsDayFirst() {}

// Writer implements format.Format, and always fails.
func (*Format) Writer(format.Spec) (format.Writer, error) {
	return nil, errors.New("the format DEBEZIUM is only read; change a captured table in its database")
}

// Reader implements format.Format. The reader of values returns source.ErrDeleted for a delete event, and
// source.ErrTruncated for a truncation.
func (f *Format) Reader(s format.Spec, slots []int) (format.Reader, error) {
	if s.IsKey {
		return f.keyReader(s, slots)
	}
	read, err := f.json.Reader(s, slots)
	history := make([]presence, len(slots))
	return func(b []byte, dst row.Row) error {
		b, err := f.plain(s.Topic, b, s.Columns...)
		if err != nil {
			return err
		}
		event, e := b, split(b)
		switch {
		case e.op == change.OpDelete:
			return source.ErrDeleted
		case e.op == change.OpTruncate:
			return source.ErrTruncated
		case e.op != "":
			b = e.after
		}
		if err := read(b, dst); err != nil {
			return err
		}
		if err := f.checkRow(s, slots, dst, rowText{event, b, e.source}, history); err != nil {
			return err
		}
		return checkAvailable(s.Columns, slots, dst)
	}, err
}

// keyReader reads an object with the key columns, or the value of the only one. The column source.RowKey gets the whole key.
func (f *Format) keyReader(s format.Spec, slots []int) (format.Reader, error) {
	s.Unwrapped = len(s.Columns) == 1
	whole, err1 := f.json.Reader(s, slots)
	s.Unwrapped = s.Unwrapped && s.Columns[0].Name == source.RowKey
	fields, err2 := f.json.Reader(s, slots)
	return func(b []byte, dst row.Row) error {
		b, err := f.plain(s.Topic, b)
		switch {
		case err != nil:
			return err
		case bytes.HasPrefix(b, []byte("{")):
			if err := fields(b, dst); err != nil {
				return err
			}
			return f.checkRow(s, slots, dst, rowText{event: b, object: b}, nil)
		}
		return whole(b, dst)
	}, errors.Join(err1, err2)
}

// plain returns a key or value as JSON without a schema. Plain JSON is not decoded, so its decimals keep all their digits.
func (f *Format) plain(topic string, b []byte, columns ...row.Column) ([]byte, error) {
	if bytes.HasPrefix(b, []byte("{")) && !bytes.Contains(b, []byte(`"payload"`)) {
		return b, nil
	}
	v, err := f.decode(topic, b)
	if err != nil || v.Schema == nil && bytes.HasPrefix(b, []byte("{")) {
		return b, err
	}
	keepJSONNulls(v, columns)
	return data.AppendJSON(nil, v), nil
}

func (f *Format) decode(topic string, b []byte) (data.Value, error) {
	c := f.acquire()
	defer f.release(c)
	v, err := c.Decode(topic, b)
	if _, binary := v.Tree.([]byte); binary && !convert.HasSchemaID(b) {
		return v, errors.New("it is binary, and has no schema id")
	}
	return v, err
}

func (f *Format) acquire() (c connect.Converter) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if last := len(f.idle) - 1; last >= 0 {
		c, f.idle = f.idle[last], f.idle[:last]
		return c
	}
	c, _ = f.auto.New(connect.Config{}, false) // it has no settings
	return c
}

func (f *Format) release(c connect.Converter) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.idle = append(f.idle, c)
}

// envelope is a change event. op is empty for anything else, including a row with a column "op".
type envelope struct {
	op     string
	after  []byte
	source string
}

// split applies the rules of change.Of to JSON text.
func split(b []byte) (e envelope) {
	p, before, origin := jsonscan.New(string(b)), false, false
	for more := p.Peek() == '{' && p.Open('}'); more; more = p.More('}') {
		name, raw := p.Name(), p.Value(1)
		switch object := strings.HasPrefix(raw, "{"); {
		case p.Failed():
		case name == "op":
			e.op = strings.Trim(raw, `"`)
		case name == "after" && object:
			e.after = b[p.Offset()-len(raw) : p.Offset()]
		case name == "before":
			before = object
		case name == "source":
			origin, e.source = object, raw
		}
	}
	var valid bool
	switch e.op {
	case change.OpRead, change.OpCreate, change.OpUpdate:
		valid = e.after != nil
	case change.OpDelete:
		valid = before || origin
	case change.OpTruncate:
		valid = origin
	}
	if !valid || p.End() != nil {
		return envelope{}
	}
	return e
}

var errUnavailable = errors.New("the database did not send its value; set REPLICA IDENTITY FULL on the table")

// checkAvailable rejects the placeholder for a large value that an update did not change. JSON and arrays add a few bytes to it.
func checkAvailable(columns []row.Column, slots []int, r row.Row) error {
	for i, slot := range slots {
		if slot >= 0 && len(r[slot].Text) <= len(change.Unavailable)+4 && strings.Contains(r[slot].Text, change.Unavailable) {
			return format.Misfit(columns[i].Name, columns[i].Type, errUnavailable)
		}
	}
	return nil
}
