package row

import (
	"errors"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
)

const (
	dayMs    = 24 * 60 * 60 * 1000
	firstDay = -719162 // 0001-01-01
	lastDay  = 2932896 // 9999-12-31
)

var (
	errNoDate    = errors.New("it is no date; write 2024-01-31 or 2024-01-31T10:15:00Z")
	errNoTime    = errors.New("it is no time of day; write 10:15:00")
	errNoSuchDay = errors.New("the calendar has no such day")
	errShortYear = errors.New("its year has fewer than four digits; write 2024-01-31")
	errZone      = errors.New("its zone is not Z, UTC or an offset such as +01:00, and a short name stands for several zones")
	errNoDays    = errors.New("as a number it is days since 1970, whole and within the years 1 to 9999")
	errNoMs      = errors.New("as a number it is milliseconds since 1970, whole and within the years 1 to 9999")
	errNoMsOfDay = errors.New("as a number it is milliseconds since midnight, whole and less than a day")
)

func appendMoment(dst []byte, k Kind, v Value) []byte {
	n := v.Int()
	switch us := v.SubMillis(); {
	case IsInfinite(k, v) && n < 0:
		return append(dst, "-infinity"...)
	case IsInfinite(k, v):
		return append(dst, "infinity"...)
	case us != 0 && k == Timestamp:
		return time.UnixMicro(v.Micros()).UTC().AppendFormat(dst, "2006-01-02T15:04:05.000000")
	case us != 0:
		return time.UnixMicro(v.Micros()).UTC().AppendFormat(dst, "15:04:05.000000")
	case k == Date:
		return time.UnixMilli(n*dayMs).UTC().AppendFormat(dst, time.DateOnly)
	case k == Timestamp:
		return time.UnixMilli(n).UTC().AppendFormat(dst, "2006-01-02T15:04:05.000")
	case n%1000 == 0:
		return time.UnixMilli(n).UTC().AppendFormat(dst, time.TimeOnly)
	}
	return time.UnixMilli(n).UTC().AppendFormat(dst, "15:04:05.000")
}

// ParseCount parses a DATE, TIME or TIMESTAMP that is written as a number: days since 1970, or milliseconds since midnight or
// 1970. Its errors are like those of ParseText.
func ParseCount(k Kind, s string) (Value, error) {
	from, to, refusal := int64(firstDay*dayMs), int64((lastDay+1)*dayMs), errNoMs
	switch k {
	case Date:
		from, to, refusal = firstDay, lastDay+1, errNoDays
	case Time:
		from, to, refusal = 0, dayMs, errNoMsOfDay
	}
	n, err := parseWhole(s)
	if err != nil || n < from || n >= to {
		return Value{}, refusal
	}
	return FromInt(n), nil
}

// parseMoment parses the common formats of dates and times, and rejects ambiguous text.
func parseMoment(k Kind, s string, micros bool) (Value, error) {
	if _, err := parseNumeral(s); err == nil && (k == Time || !isCompactDate(s)) {
		return ParseCount(k, s)
	}
	t, err := ParseTime(k, s)
	switch {
	case err != nil:
		return Value{}, err
	case k == Date:
		return FromInt(t.UnixMilli() / dayMs), nil
	case micros:
		endMs := int64(calendar.EndMs)
		if k == Time {
			endMs = dayMs
		}
		if us := calendar.RoundMicros(t); us != endMs*1000 { // rounding must not leave the range of the type
			return FromMicros(us), nil
		}
		return FromMicros(t.UnixMicro()), nil
	}
	return FromInt(t.UnixMilli()), nil
}

// ParseTime is the parser of dates and times that SQL's formats and the sinks share. It parses text as a DATE, TIME or TIMESTAMP
// with nanoseconds, and returns it in UTC. A DATE is the day as written, regardless of the zone; a TIME is on 1970-01-01. It
// rejects 01/02/2024; for 01.02.2024 and 13/02/2024 see BeginsWithDay. Its errors are like those of ParseText.
func ParseTime(k Kind, s string) (time.Time, error) {
	m := moment{rest: s}
	if k == Time {
		if !m.clock() || m.zone() != nil || m.rest != "" {
			return time.Time{}, errNoTime
		}
		return time.UnixMilli((m.ms - m.offsetMs + dayMs) % dayMs).UTC().Add(m.remainder), nil
	}
	if err := m.whole(); err != nil {
		return time.Time{}, err
	}
	midnight := m.midnight()
	if !m.isAt(midnight) {
		return time.Time{}, errNoSuchDay
	}
	if k == Date {
		return midnight, nil
	}
	return midnight.Add(time.Duration(m.ms-m.offsetMs)*time.Millisecond + m.remainder), nil
}

// isCompactDate recognizes 20240131 and 20240131101500, which are never meant as counts.
func isCompactDate(s string) bool {
	digits, rest := cutDigits(s)
	return rest == "" && (len(digits) == 8 || len(digits) == 14) && (s[:2] == "19" || s[:2] == "20")
}

// moment is a date, a time and a zone that are being parsed from rest.
type moment struct {
	rest             string
	year, month, day int
	ms, offsetMs     int64
	remainder        time.Duration
	dayFirst         bool // the order of two numbers has decided the date
}

func (m *moment) midnight() time.Time {
	return time.Date(m.year, time.Month(m.month), m.day, 0, 0, 0, 0, time.UTC)
}

// isAt is false if the calendar has no such day, so that its midnight is that of another.
func (m *moment) isAt(midnight time.Time) bool {
	return m.year != 0 && int(midnight.Month()) == m.month && midnight.Day() == m.day
}

func (m *moment) whole() error {
	if m.name(weekdays) > 0 {
		m.skip(",. ")
	}
	if err := m.date(); err != nil {
		return err
	}
	if m.rest != "" && m.rest[0] != 'Z' && m.rest[0] != '+' {
		m.skip("Tt_:, ")
		m.rest = strings.TrimPrefix(m.rest, "at ")
		if !m.clock() {
			return errNoDate
		}
	}
	if err := m.zone(); err != nil {
		return err
	}
	if m.year < 0 { // Wed Jan 31 10:15:00 UTC 2024
		m.skip(" ")
		if year, width := m.number(4); width == 4 {
			m.year = year
		}
	}
	if m.rest != "" || m.year < 0 {
		return errNoDate
	}
	return nil
}

// date leaves the year at -1 if it stands after the time.
func (m *moment) date() error {
	if digits, _ := cutDigits(m.rest); len(digits) >= 8 {
		m.year, _ = m.number(4)
		m.month, _ = m.number(2)
		m.day, _ = m.number(2)
		return nil
	}
	a, aWidth := m.part()
	dotted := strings.HasPrefix(m.rest, ".")
	m.skip("-/. ")
	b, bWidth := m.part()
	m.skip("-/., ")
	before := m.rest
	c, cWidth := m.part()
	switch {
	case aWidth == 0 || bWidth == 0 || bWidth > 2 || cWidth <= 0 || aWidth == named && bWidth == named:
		return errNoDate
	case aWidth == 4 && cWidth <= 2:
		m.year, m.month, m.day = a, b, c
	case aWidth > 2:
		return errNoDate
	case aWidth == named && cWidth <= 2 && strings.HasPrefix(m.rest, ":"):
		m.year, m.month, m.day, m.rest = -1, a, b, before
	case cWidth < 4:
		return errShortYear
	case aWidth == named || bWidth != named && !dotted && b > 12:
		m.year, m.month, m.day = c, a, b
	case bWidth == named || dotted || a > 12 || a == b:
		m.year, m.month, m.day, m.dayFirst = c, b, a, bWidth != named && a != b
	default:
		return ErrDayOrder
	}
	return nil
}

// named is the width of a month that is written as a word.
const named = -1

var (
	months = []string{
		"January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December",
	}
	weekdays = []string{"Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"}
)

// part takes a day, a month or a year. Its width is 0 if there is none.
func (m *moment) part() (n, width int) {
	if n, width = m.number(4); width > 0 {
		if word := m.word(); word == "st" || word == "nd" || word == "rd" || word == "th" {
			m.rest = m.rest[2:]
		}
		return n, width
	}
	if n = m.name(months); n > 0 {
		return n, named
	}
	return 0, 0
}

// clock takes 10:15, 10:15:00.123, 101500 and 10:15 PM. Digits below a nanosecond are dropped.
func (m *moment) clock() bool {
	digits, _ := cutDigits(m.rest)
	compact := len(digits) == 4 || len(digits) == 6
	hour, width := m.number(2)
	if width == 0 || !compact && !m.take(':') {
		return false
	}
	minute, width := m.number(2)
	second, ns := 0, 0
	if width == 2 && (len(digits) == 6 || m.take(':')) {
		if second, width = m.number(2); m.take('.') || m.take(',') {
			var places int
			for ns, places = m.number(9); places < 9; places++ {
				ns *= 10
			}
			_, m.rest = cutDigits(m.rest)
		}
	}
	m.skip(" \u00a0\u202f")
	if half := m.word(); strings.EqualFold(half, "AM") || strings.EqualFold(half, "PM") {
		if hour > 12 {
			return false
		}
		hour, m.rest = hour%12, m.rest[2:]
		if half[0]|0x20 == 'p' {
			hour += 12
		}
	}
	m.ms, m.remainder = int64(((hour*60+minute)*60+second)*1000+ns/1e6), time.Duration(ns%1e6)
	return width == 2 && hour < 24 && minute < 60 && second <= 60
}

// zone consumes Z, UTC, +01, +0100, +01:00 or GMT+1, and the zone name that some languages add after an offset.
func (m *moment) zone() error {
	m.skip(" ")
	word := m.word()
	if word != "" && !strings.EqualFold(word, "Z") && !strings.EqualFold(word, "UTC") && word != "GMT" && word != "UT" {
		return errZone
	}
	m.rest = m.rest[len(word):]
	if west := m.take('-'); west || m.take('+') {
		hours, width := m.number(2)
		colon := m.take(':')
		minutes, minutesWidth := m.number(2)
		if width == 0 || hours > 18 || minutes > 59 || minutesWidth == 1 || colon && minutesWidth == 0 {
			return errZone
		}
		m.offsetMs = int64(hours*60+minutes) * 60_000
		if west {
			m.offsetMs = -m.offsetMs
		}
		m.skip(" ")
		m.rest = m.rest[len(m.word()):]
	} else if word == "" {
		return nil
	}
	if n := len(m.rest); n > 2 && (m.rest[0] == '[' && m.rest[n-1] == ']' || m.rest[0] == '(' && m.rest[n-1] == ')') {
		m.rest = ""
	}
	return nil
}

func (m *moment) number(most int) (n, width int) {
	for ; width < most && width < len(m.rest) && m.rest[width]-'0' <= 9; width++ {
		n = n*10 + int(m.rest[width]-'0')
	}
	m.rest = m.rest[width:]
	return n, width
}

// word returns the next letters without consuming them.
func (m *moment) word() string {
	i := 0
	for i < len(m.rest) && m.rest[i]|0x20-'a' < 26 {
		i++
	}
	return m.rest[:i]
}

// name takes one of names, or three or more of its first letters. It counts from 1; 0 is none.
func (m *moment) name(names []string) int {
	word := m.word()
	for i := 0; i < len(names) && len(word) >= 3; i++ {
		if len(word) <= len(names[i]) && strings.EqualFold(word, names[i][:len(word)]) {
			m.rest = m.rest[len(word):]
			return i + 1
		}
	}
	return 0
}

func (m *moment) take(c byte) bool {
	if m.rest == "" || m.rest[0] != c {
		return false
	}
	m.rest = m.rest[1:]
	return true
}

func (m *moment) skip(marks string) { m.rest = strings.TrimLeft(m.rest, marks) }
