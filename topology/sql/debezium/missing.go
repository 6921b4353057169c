package debezium

import (
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// Missing describes a record without a field for a column that is read.
//
// Unstable: it is for the engine.
type Missing struct {
	Topic, Column string
	SeenMs        int64 // the change event's ts_ms, or 0
	InKey         bool
	// Had means that the same reader has read a change with that field which the database made earlier, so the record is not just older
	// than the column. The two may have been read in either order.
	Had bool
}

// OnMissing sets the function that decides about such a record. If it returns nil, the column is NULL, as in a record from before the
// column was added. Call it before Reader.
//
// Unstable: it is for the engine.
func (f *Format) OnMissing(decide func(Missing) error) { f.missing = decide }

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

// rowText is the JSON of a row. object is event, or a part of it. source is "" unless event is a change event.
type rowText struct {
	event, object []byte
	source        string
}

// presence has the database's times of the earliest change that has a column, and of the latest that lacks it. 0 means none. Debezium's
// own time would not do, since it repeats old changes after a restart.
type presence struct{ hadMs, lackedMs atomic.Int64 }

// note takes a change, and reports whether it shows that the column has gone at some time.
func (p *presence) note(has bool, ms int64) (gone bool) {
	bound := &p.lackedMs
	if has {
		bound = &p.hadMs
	}
	for {
		was := bound.Load()
		if extends := was == 0 || has && ms < was || !has && ms > was; !extends || bound.CompareAndSwap(was, ms) {
			break
		}
	}
	if has {
		return ms < p.lackedMs.Load()
	}
	had := p.hadMs.Load()
	return had > 0 && had < ms
}

// checkRow looks at the NULLs, the times and the infinities that were read from a row. history is by column, and nil for a key.
func (f *Format) checkRow(s format.Spec, slots []int, r row.Row, text rowText, history []presence) error {
	var names []string
	changedMs, _ := strconv.ParseInt(rawField(text.source, "ts_ms"), 10, 64) // 0 if it is missing
	for i, slot := range slots {
		if slot < 0 || f.missing == nil {
			continue
		}
		if names == nil && !r[slot].Set {
			names = fieldNames(string(text.object), len(slots))
		}
		has := r[slot].Set || hasName(names, i, s.Columns[i].Name)
		gone := changedMs > 0 && history[i].note(has, changedMs)
		if has && !gone {
			continue
		}
		m := Missing{Topic: s.Topic, Column: s.Columns[i].Name, InKey: s.IsKey, Had: gone}
		if len(text.object) < len(text.event) {
			m.SeenMs, _ = strconv.ParseInt(rawField(string(text.event), "ts_ms"), 10, 64)
		}
		if err := f.missing(m); err != nil {
			return err
		}
	}
	if err := f.checkDays(s, slots, r, text.object); err != nil {
		return err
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
