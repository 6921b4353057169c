package template

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
)

var tens = [...]int{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6}

// moment has the fields of a time or an interval.
type moment struct {
	year, month, day, clockMs int
	fractionUs                int
	time                      time.Time
}

// Format writes a time in its own zone.
func (t Time) Format(at time.Time) string {
	year, month, day := at.Date()
	hour, minute, second := at.Clock()
	return t.format(&moment{year, int(month), day, ((hour*60+minute)*60+second)*1000 + at.Nanosecond()/1e6, at.Nanosecond() / 1e3, at})
}

// FormatInterval writes an interval.
func (t Time) FormatInterval(i calendar.Interval) string {
	us := int(i.Micros())
	return t.format(&moment{year: int(i.Months / 12), month: int(i.Months % 12), day: int(i.Days), clockMs: us / 1000, fractionUs: us % 1e6})
}

func (t Time) format(m *moment) string {
	dst := make([]byte, 0, 64)
	for i := range t {
		switch p := &t[i]; {
		case p.field == literal:
			dst = append(dst, p.text...)
		case p.field == ignored:
		case p.field == zoneHour || p.field == zoneMinute || p.field >= zoneName:
			dst = append(dst, p.zoneText(m.time)...)
		case len(p.names) > 0:
			name := p.names[m.value(p)-1]
			dst = append(dst, name...)
			for n := len(name); n < p.width && !p.unpadded; n++ {
				dst = append(dst, ' ')
			}
		default:
			dst = p.appendNumber(dst, m.value(p))
		}
	}
	return string(dst)
}

func (p *pattern) appendNumber(dst []byte, n int) []byte {
	width := p.width
	if n < 0 {
		if dst, n = append(dst, '-'), -n; p.field == day || p.field == fraction { // their sign takes the place of a digit
			width--
		}
	}
	if (p.field == year || p.field == isoYear) && width < 4 {
		n %= tens[width]
	}
	for ; width > 1 && n < tens[width-1] && (!p.unpadded || p.field == fraction); width-- {
		dst = append(dst, '0')
	}
	if dst = strconv.AppendInt(dst, int64(n), 10); p.ordinal != "" {
		dst = appendOrdinal(dst, strconv.Itoa(n), p.ordinal)
	}
	return dst
}

func (p *pattern) zoneText(at time.Time) string {
	offset := at.Format("-07:00")
	switch name, _ := at.Zone(); {
	case p.field == zoneHour:
		return offset[:3]
	case p.field == zoneMinute:
		return offset[4:]
	case p.field == zoneOffset:
		return strings.TrimSuffix(offset, ":00")
	case p.text == "tz":
		return strings.ToLower(name)
	default:
		return name
	}
}

func (m *moment) value(p *pattern) int {
	switch p.field {
	case year:
		return m.year
	case month:
		return m.month
	case day:
		return m.day
	case hour:
		return m.clockMs / calendar.HourMs
	case hour12:
		return cmp.Or(m.clockMs/calendar.HourMs%12, 12)
	case meridiem:
		return max(m.clockMs/calendar.HourMs%24/12, 0) + 1
	case minute:
		return m.clockMs / calendar.MinuteMs % 60
	case second:
		return m.clockMs / 1000 % 60
	case fraction:
		return m.fractionUs * tens[p.width] / 1e6
	case secondOfDay:
		return m.clockMs / 1000
	}
	return m.calendarValue(p.field)
}

func (m *moment) calendarValue(f field) int {
	const julianEpoch = 2440588
	weekYear, week := m.time.ISOWeek()
	fromMonday, yearDay := int(m.time.Weekday()+6)%7+1, m.time.YearDay()
	midnight, _ := calendar.Midnight(int64(m.year), int64(m.month), int64(m.day))
	return [...]int{
		weekday: fromMonday%7 + 1, isoWeekday: fromMonday, dayOfYear: yearDay, quarter: (m.month + 2) / 3, isoYear: weekYear, isoWeek: week,
		era: 1, isoDayOfYear: (week-1)*7 + fromMonday, weekOfYear: (yearDay + 6) / 7, weekOfMonth: (m.day + 6) / 7,
		century: (m.year + 99) / 100, julianDay: int(midnight/calendar.DayMs) + julianEpoch,
	}[f]
}
