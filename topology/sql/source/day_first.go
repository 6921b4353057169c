package source

// Formats know nothing of warnings. So a record is first read with types that refuse a date which begins with the day, and only after
// that error with the declared types. A program's own format never gets such types, since it may take the error for a bad value.

import (
	"errors"
	"slices"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// dayFirstReporter is a format whose readers return row.ErrDayFirst, perhaps wrapped.
type dayFirstReporter interface{ ReportsDayFirst() }

func reportsDayFirst(f format.Format) bool {
	_, reports := f.(dayFirstReporter)
	return reports
}

// dayOrder has the readers that refuse such dates. Each is nil if it would read no date.
type dayOrder struct {
	value format.Reader
	key   *keyReader
}

// newDayOrder takes the slots of NewDecoder.
func newDayOrder(s Source, formats format.Formats, slots []int, readsKey bool) (o dayOrder, err error) {
	var inKey, inValue bool
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		if refusing, hasDates := row.RefusingDayFirst(c.Type); hasDates {
			s.Columns[i].Type, inKey = refusing, inKey || c.Key
			inValue = inValue || slots[i] >= 0 && !c.OnlyInKey
		}
	}
	if inKey && readsKey && reportsDayFirst(formats[s.KeyFormat]) {
		if o.key, err = uncheckedKeyReader(s, formats); err != nil {
			return o, err
		}
	}
	if inValue && reportsDayFirst(formats[s.ValueFormat]) {
		o.value, err = formats[s.ValueFormat].Reader(s.ValueSpec(), valueSlots(s, slots))
	}
	return o, err
}

// readValue also reports whether a date of the value, or its event time, begins with the day.
func (d *Decoder) readValue(b []byte, dst row.Row) (dayFirst bool, err error) {
	if d.refusing.value == nil {
		err = d.read(b, dst)
	} else if err = d.refusing.value(b, dst); errors.Is(err, row.ErrDayFirst) {
		clear(dst)
		dayFirst, err = true, d.read(b, dst)
	}
	return err == nil && (dayFirst || d.timeBeginsWithDay(dst)), err
}

// timeBeginsWithDay is for an event time that is a text without a pattern.
func (d *Decoder) timeBeginsWithDay(r row.Row) bool {
	return d.clock != nil && d.Columns[d.timeColumn].Type.Kind == row.Varchar && d.TimestampFormat == "" &&
		row.BeginsWithDay(r[d.timeSlot].Text)
}

// KeyBeginsWithDay reports whether a record's key has a date for which row.BeginsWithDay holds, if the Decoder uses keys.
//
// Unstable: it is for the engine's scans.
func (d *Decoder) KeyBeginsWithDay(key []byte) bool {
	if d.refusing.key == nil || !mayHaveDayFirst(key) {
		return false
	}
	k := Key{string(key), true}
	if _, _, _, err := d.refusing.key.SplitKey(k); err == nil || errors.Is(err, serde.ErrUnavailable) {
		return false
	}
	_, _, _, err := d.SplitKey(k) // the first error may be that of another reading, as of a wrapped key
	return err == nil
}

// mayHaveDayFirst spares ordinary keys a second decoding. In the project's formats such a date is text, in which one or two digits stand
// between a number and a year. A colon nearby means a time, or another field of JSON.
func mayHaveDayFirst(key []byte) bool {
	var numbers, previous, width int // the numbers since a colon; the digits of the last, and of the current one
	for i, c := range key {
		if '0' <= c && c <= '9' {
			if width++; width == len("yyyy") && numbers >= 2 && previous <= len("mm") {
				return true
			}
			continue
		}
		if width > 0 {
			numbers, previous, width = numbers+1, width, 0
		}
		if c == ':' {
			numbers = 0
		} else if c == 'u' && i > 0 && key[i-1] == '\\' { // JSON may escape digits
			return true
		}
	}
	return false
}

// warningReader returns the reader of values for a continuous query.
func (d *Decoder) warningReader(warn func(why string)) format.Reader {
	if d.refusing.value == nil && d.clock == nil {
		return d.read
	}
	return func(b []byte, dst row.Row) error {
		dayFirst, err := d.readValue(b, dst)
		if dayFirst {
			warn(pgtext.DayFirstWarning)
		}
		return err
	}
}

// watchedKeys is the serde of keys for such a query. It checks a key before its conversion.
type watchedKeys struct {
	unwrappingKeys
	decoder *Decoder
	warn    func(why string)
}

func (k watchedKeys) Decode(b []byte, info serde.Info) (Key, error) {
	if k.decoder.KeyBeginsWithDay(b) {
		k.warn(pgtext.DayFirstWarning)
	}
	return k.unwrappingKeys.Decode(b, info)
}
