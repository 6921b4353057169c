package debezium

// An external Debezium does not describe its tables, but their values show some of what a description would: the padding of char(n), the
// unit of a time that is a plain number, integers that may be a YEAR, and the columns of the key.

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Evidence has the values of some rows.
type Evidence struct {
	Keys   []string            // the different lists of key columns
	values map[string][]string // JSON other than null, by the column's name in lower case
}

// Evidence reads the rows of records. It leaves out those that cannot be decoded, of which their readers are warned.
func (f *Format) Evidence(topic string, records []source.Record) Evidence {
	all := Evidence{values: map[string][]string{}}
	for _, r := range records {
		value, err := f.plain(topic, r.Value)
		if e := split(value); e.op != "" {
			value = e.after
		}
		key, keyErr := f.plain(topic, r.Key)
		if err != nil || keyErr != nil || value == nil {
			continue
		}
		names := strings.Join(slices.Sorted(slices.Values(fieldNames(string(key), 1))), ", ")
		if names != "" && !slices.Contains(all.Keys, names) {
			all.Keys = append(all.Keys, names)
		}
		p := jsonscan.New(string(value))
		for more := p.Peek() == '{' && p.Open('}'); more; more = p.More('}') {
			if name, raw := strings.ToLower(p.Name()), p.Value(1); raw != "null" && !p.Failed() {
				all.values[name] = append(all.values[name], raw)
			}
		}
	}
	return all
}

// Padded reports whether all texts of a column have one length, and some end in a space or did so before.
func (e Evidence) Padded(column string, before bool) bool {
	padded, length := before, -1
	for _, raw := range e.values[strings.ToLower(column)] {
		if !strings.HasPrefix(raw, `"`) {
			return false
		}
		text := jsonscan.Unquote(raw)
		n := utf8.RuneCountInString(text)
		if length >= 0 && n != length {
			return false
		}
		padded, length = padded || strings.HasSuffix(text, " "), n
	}
	return padded
}

// Years reports whether MySQL's YEAR can hold all values of a column, and some are not zero or were not before.
func (e Evidence) Years(column string, before bool) bool {
	years := before
	for _, raw := range e.values[strings.ToLower(column)] {
		n, err := strconv.Atoi(raw)
		isYear := 1901 <= n && n <= 2155
		if err != nil || n != 0 && !isYear {
			return false
		}
		years = years || isYear
	}
	return years
}

// timeUnits has the numbers for the years 2000 to 2050 in days, and for 1980 to 2100 in the other units. The names are stored.
var timeUnits = []struct {
	name     string
	from, to int64
}{{"days", 10_957, 29_220}, {"milliseconds", 315e9, 41e11}, {"microseconds", 315e12, 41e14}, {"nanoseconds", 315e15, 41e17}}

// Units lists the units in which the numbers of a column are recent times, in the order of the rows. It is empty unless most of them are.
func (e Evidence) Units(column string) (units []string) {
	values, times := e.values[strings.ToLower(column)], 0
	for _, raw := range values {
		n, _ := strconv.ParseInt(raw, 10, 64) // anything else is in no range
		for _, u := range timeUnits {
			if u.from <= n && n < u.to {
				if times++; !slices.Contains(units, u.name) {
					units = append(units, u.name)
				}
			}
		}
	}
	if 3*times < 2*len(values) {
		return nil
	}
	return units
}
