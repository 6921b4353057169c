package source

import (
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/proto/jsonscan"
	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// HeaderMicros carries the microseconds of a record whose fields have milliseconds. For each column that has any, it lists the fraction
// of the second of each time that is not NULL: {"at":[123456]} goes with a field that ends in 123 milliseconds.
//
// Applications pass headers on while they change values. So the header reveals no whole time, and a fraction counts only if it
// starts with the milliseconds of its field.
const HeaderMicros = "ms-micros"

func isMicrosHeader(h records.Header) bool { return h.Key == HeaderMicros }

// fraction returns the microseconds after the second. They are negative for a negative interval.
func fraction(t row.Type, v row.Value) int64 {
	if t.Kind == row.Interval {
		return v.Micros() % 1e6
	}
	return (v.Int()%1000+1000)%1000*1000 + v.SubMillis()
}

// fineColumn is a column with microseconds, and its place in a row.
type fineColumn struct {
	row.Column
	slot int
}

type fineColumns []fineColumn

// newFineColumns takes the slot of each column, or -1.
func newFineColumns(s Source, slots []int) (all fineColumns) {
	for i, c := range s.Columns {
		if slots[i] >= 0 && micros.Any(c.Type, micros.Fine) {
			all = append(all, fineColumn{c.Column, slots[i]})
		}
	}
	return all
}

// Headers returns the headers of the record for a row, which is nil for a deletion. It does not change inherited.
func (e *Encoder) Headers(inherited []records.Header, r row.Row) []records.Header {
	inherited = e.documents.headers(inherited, r)
	if slices.ContainsFunc(inherited, isMicrosHeader) {
		inherited = slices.DeleteFunc(slices.Clone(inherited), isMicrosHeader)
	}
	var text []byte
	for _, c := range e.fine {
		if r == nil || r[c.slot].Text == "" {
			continue
		}
		start, needed := len(text), false
		text = append(row.AppendQuoted(append(text, ','), c.Name), ":["...)
		micros.Map(c.Type, r[c.slot], func(t row.Type, v row.Value) row.Value {
			text, needed = append(strconv.AppendInt(text, fraction(t, v), 10), ','), needed || v.SubMillis() != 0
			return v
		})
		if text[len(text)-1] = ']'; !needed {
			text = text[:start]
		}
	}
	if len(text) == 0 {
		return inherited
	}
	text[0] = '{'
	return append(slices.Clip(inherited), records.Header{Key: HeaderMicros, Value: append(text, '}')})
}

// restore adds the microseconds of a record's header to its decoded row.
func (all fineColumns) restore(headers []records.Header, r row.Row) {
	if len(all) == 0 {
		return
	}
	at := slices.IndexFunc(headers, isMicrosHeader)
	if at < 0 {
		return
	}
	p := jsonscan.New(string(headers[at].Value))
	for more := p.Peek() == '{' && p.Open('}'); more; more = p.More('}') {
		name, list := p.Name(), p.Value(1)
		for _, c := range all {
			if strings.EqualFold(c.Name, name) && !p.Failed() {
				r[c.slot] = withFractions(c.Type, r[c.slot], strings.Trim(list, "[]"))
			}
		}
	}
}

func withFractions(t row.Type, v row.Value, list string) row.Value {
	return micros.Map(t, v, func(t row.Type, v row.Value) row.Value {
		var number string
		number, list, _ = strings.Cut(list, ",")
		us, err := strconv.ParseInt(strings.TrimSpace(number), 10, 32)
		if finer := v.AddMicros(us % 1000); err == nil && t.Micros && fraction(t, finer) == us && micros.Truncate(t, finer) == v {
			return finer
		}
		return v
	})
}

// inField returns a time as a format gets it. Formats write the microseconds of a TIME or TIMESTAMP only where the schema of another
// producer has room for them. An interval is text, which would always show them; only a captured one has always had them.
func inField(t row.Type, v row.Value) row.Value {
	if t.Kind == row.Interval && t.Rules == nil {
		return micros.Truncate(t, v)
	}
	return micros.ForColumn(t, v)
}

// changingTimes returns a writer that changes each time with microseconds before it is written.
func changingTimes(write format.Writer, columns []row.Column, change func(row.Type, row.Value) row.Value) format.Writer {
	timed := slices.DeleteFunc(format.AllSlots(len(columns)), func(i int) bool { return !micros.Any(columns[i].Type, micros.IsTime) })
	if len(timed) == 0 {
		return write
	}
	return func(dst []byte, r row.Row) ([]byte, error) {
		shared := true
		for _, i := range timed {
			if r[i].Text == "" {
				continue
			}
			if v := micros.Map(columns[i].Type, r[i], change); v != r[i] {
				if shared {
					r, shared = slices.Clone(r), false
				}
				r[i] = v
			}
		}
		return write(dst, r)
	}
}
