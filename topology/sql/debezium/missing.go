package debezium

import (
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// OnMissing sets the function that decides about a record without a field for a column that is read. If it returns nil, the column
// is NULL, as in a record from before the column was added. seenMs is the change event's ts_ms, or 0. Call it before Reader.
//
// Unstable: it is for the engine.
func (f *Format) OnMissing(decide func(topic, column string, seenMs int64) error) { f.missing = decide }

// HasColumn reports whether the row in a record's value has a field for a column. ok is false unless it has a row, perhaps unwrapped.
//
// Unstable: it is for the engine.
func (f *Format) HasColumn(topic string, value []byte, column string) (has, ok bool) {
	b, err := f.plain(topic, value)
	event := split(b)
	after := event.after
	if event.op == "" && len(fieldNames(string(b), 0)) > 0 && strings.Trim(rawField(string(b), "__deleted"), `"`) != "true" {
		after = b
	}
	return rawField(string(after), column) != "", err == nil && after != nil
}

// MayOmitNulls reports whether a value is an unwrapped row without a schema. Its writer may leave out the fields that are null.
//
// Unstable: it is for the engine.
func (f *Format) MayOmitNulls(topic string, value []byte) bool {
	v, err := f.decode(topic, value)
	return err == nil && v.Schema == nil && split(value).op == ""
}

// checkPresent looks at the NULLs and infinities that were read from object, which is event or a part of it.
func (f *Format) checkPresent(s format.Spec, slots []int, r row.Row, event, object []byte) error {
	var names []string
	for i, slot := range slots {
		if slot < 0 || r[slot].Set || f.missing == nil {
			continue
		}
		if names == nil {
			names = fieldNames(string(object), len(slots))
		}
		if hasName(names, i, s.Columns[i].Name) {
			continue
		}
		var seenMs int64
		if len(object) < len(event) {
			seenMs, _ = strconv.ParseInt(rawField(string(event), "ts_ms"), 10, 64)
		}
		if err := f.missing(s.Topic, s.Columns[i].Name, seenMs); err != nil {
			return err
		}
	}
	return f.checkInfinite(s.Columns, slots, r)
}

// hasName starts at the index where the name usually is.
func hasName(names []string, from int, name string) bool {
	for i := range names {
		if strings.EqualFold(names[(from+i)%len(names)], name) {
			return true
		}
	}
	return false
}

func fieldNames(object string, expected int) []string {
	p, names := jsonscan.New(object), make([]string, 0, expected)
	for more := p.Peek() == '{' && p.Open('}'); more; more = p.More('}') {
		names = append(names, p.Name())
		p.Value(1)
	}
	return names
}

// rawField returns the JSON text of a field, or "".
func rawField(object, name string) string {
	p := jsonscan.New(object)
	for more := p.Peek() == '{' && p.Open('}'); more; more = p.More('}') {
		if field, raw := p.Name(), p.Value(1); strings.EqualFold(field, name) {
			return raw
		}
	}
	return ""
}
