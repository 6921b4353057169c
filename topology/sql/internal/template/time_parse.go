package template

import (
	"cmp"
	"math"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

var (
	errMismatch = sqlstate.Define("22007", "the text does not match the template")
	errRange    = sqlstate.Define("22008", "a field of the date or time is out of range")
)

// reading is the state of Parse. Fields that the text lacks are 0.
type reading struct {
	text                       string
	at                         int
	values                     [zoneOffset]int64
	halfDay, hasZone, westward bool
}

// Parse returns a local time in microseconds, and the zone if the text has one. As in PostgreSQL, any separator matches any other,
// and either the text or the template may end early.
func (t Time) Parse(s string) (local int64, zone *time.Location, err error) {
	r := reading{text: strings.TrimSpace(s)}
	for i := 0; i < len(t) && r.at < len(r.text); i++ {
		switch p := &t[i]; p.field {
		case ignored:
		case literal:
			r.skip(p.text)
		default:
			adjacent := i+1 < len(t) && t[i+1].field > ignored && len(t[i+1].names) == 0 && !p.unpadded && p.ordinal == ""
			if !r.field(p, adjacent) {
				return 0, nil, errMismatch
			}
		}
	}
	if offset := int(r.values[zoneHour]*3600 + r.values[zoneMinute]*60); r.westward {
		zone = time.FixedZone("", -offset)
	} else if r.hasZone {
		zone = time.FixedZone("", offset)
	}
	local, err = r.local()
	return local, zone, err
}

func isSeparator(r rune) bool {
	return r < utf8.RuneSelf && !unicode.IsLetter(r) && !unicode.IsDigit(r)
}

func (r *reading) skip(text string) {
	for _, wanted := range text {
		if wanted != ' ' && isSeparator(wanted) {
			r.skipSpaces()
		}
		if found, size := utf8.DecodeRuneInString(r.text[r.at:]); isSeparator(found) || !isSeparator(wanted) {
			r.at += size
		}
	}
}

func (r *reading) skipSpaces() { r.at = len(r.text) - len(strings.TrimLeft(r.text[r.at:], " \t")) }

// field reads a name or a number. A number that is adjacent to the next has a fixed width.
func (r *reading) field(p *pattern, adjacent bool) bool {
	r.skipSpaces()
	r.halfDay = r.halfDay || p.field == hour12 || p.field == meridiem
	if p.field == zoneHour {
		sign, _ := cutAny(r.text[r.at:], "+", "-") // or a separator has taken it
		r.at += len(sign)
		r.hasZone, r.westward = true, strings.HasSuffix(r.text[:r.at], "-")
	}
	rest, size, n := r.text[r.at:], 0, int64(0)
	for i, name := range p.names {
		if len(name) > size && len(name) <= len(rest) && strings.EqualFold(rest[:len(name)], name) {
			size, n = len(name), int64(i+1)
		}
	}
	for ; len(p.names) == 0 && size < len(rest) && rest[size]-'0' <= 9 && (!adjacent || size < p.width); size++ {
		n = min(n*10+int64(rest[size]-'0'), math.MaxInt32)
	}
	switch {
	case p.field == fraction: // as microseconds
		n = n * 1e6 / int64(tens[min(size, p.width)])
	case (p.field == year || p.field == isoYear) && p.width < 4 && size < 4: // the year nearest to 2020
		if n < 100 {
			n = 1970 + (n+30)%100
		} else {
			n = 1520 + (n+480)%1000
		}
	}
	old := r.values[p.field]
	r.values[p.field], r.at = n, min(r.at+size+len(p.ordinal), len(r.text))
	return size > 0 && (old == 0 || old == n)
}

func (r *reading) local() (int64, error) {
	v := &r.values
	hours := cmp.Or(v[hour], v[hour12])
	if r.halfDay {
		if hours < 1 || hours > 12 {
			return 0, errMismatch
		}
		hours = hours%12 + 12*max(v[meridiem]-1, 0)
	}
	years := cmp.Or(v[year], v[isoYear], 1)
	midnight, ok := calendar.Midnight(years, cmp.Or(v[month], 1), cmp.Or(v[day], 1))
	switch {
	case v[isoYear]+v[isoWeek] != 0 && v[year]+v[month]+v[day]+v[dayOfYear] != 0:
		return 0, errMismatch
	case v[isoWeek] != 0: // the first week has January 4
		fourth := time.UnixMilli(midnight).UTC().AddDate(0, 0, 3)
		midnight = fourth.AddDate(0, 0, int(v[isoWeek]-1)*7+int(max(v[isoWeekday]-1, 0))-int(fourth.Weekday()+6)%7).UnixMilli()
	case v[dayOfYear] != 0 && v[month]+v[day] == 0:
		midnight += (v[dayOfYear] - 1) * calendar.DayMs
		ok = ok && int64(time.UnixMilli(midnight).UTC().Year()) == years
	}
	seconds := cmp.Or((hours*60+v[minute])*60+v[second], v[secondOfDay])
	if !ok || midnight >= calendar.EndMs || v[era] > 1 || seconds >= 86400 || max(v[minute], v[second], v[zoneMinute]) > 59 ||
		v[fraction] >= 1e6 || v[zoneHour] > 15 {
		return 0, errRange
	}
	return (midnight+seconds*1000)*1000 + v[fraction], nil
}
