package format

import (
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// The functions here parse the usual spellings as row.ParseText does, but faster. They report false for anything else, valid or not.

// plainInteger parses up to 18 digits, which may follow a minus.
func plainInteger(s string) (n int64, ok bool) {
	s, negative := strings.CutPrefix(s, "-")
	if s == "" || len(s) > 18 {
		return 0, false
	}
	if n = digits(s); negative {
		return -n, n >= 0
	}
	return n, n >= 0
}

// digits returns -1 unless s consists of digits.
func digits(s string) (n int64) {
	for i := range len(s) {
		digit := s[i] - '0'
		if digit > 9 {
			return -1
		}
		n = n*10 + int64(digit)
	}
	return n
}

// twoDigits is so far below 0 for other bytes that a year stays negative too.
func twoDigits(s string, at int) int64 {
	tens, units := s[at]-'0', s[at+1]-'0'
	if tens > 9 || units > 9 {
		return -10_000
	}
	return int64(10*tens + units)
}

// plainTimestamp parses 2024-01-31T10:15:00, also with a space for the T, with up to six decimals, and with a Z.
func plainTimestamp(s string, micros bool) (row.Value, bool) {
	s = strings.TrimSuffix(s, "Z")
	if len(s) < 19 || len(s) > 26 || s[4] != '-' || s[7] != '-' || s[10] != 'T' && s[10] != ' ' || s[13] != ':' || s[16] != ':' {
		return row.Value{}, false
	}
	var us int64
	if len(s) > 19 {
		if s[19] != '.' {
			return row.Value{}, false
		}
		us = digits(s[20:])
		for range 26 - len(s) {
			us *= 10
		}
	}
	days, ok := daysSince1970(100*twoDigits(s, 0)+twoDigits(s, 2), twoDigits(s, 5), twoDigits(s, 8))
	hour, minute, second := twoDigits(s, 11), twoDigits(s, 14), twoDigits(s, 17)
	if !ok || hour|minute|second|us < 0 || hour > 23 || minute > 59 || second > 59 {
		return row.Value{}, false
	}
	v := row.FromInt((((days*24+hour)*60+minute)*60+second)*1000 + us/1000)
	if micros && us%1000 != 0 {
		v = v.AddMicros(us % 1000)
	}
	return v, true
}

// daysBefore has the days before each month of a common year, and before its end.
var daysBefore = [...]int64{0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365}

// daysSince1970 reports false for a day that not every year has.
func daysSince1970(year, month, day int64) (int64, bool) {
	if year < 1 || month < 1 || month > 12 || day < 1 || day > daysBefore[month]-daysBefore[month-1] {
		return 0, false
	}
	const leapDaysBefore1970 = 477
	februaries := year
	if month <= 2 {
		februaries--
	}
	leapDays := februaries/4 - februaries/100 + februaries/400 - leapDaysBefore1970
	return (year-1970)*365 + leapDays + daysBefore[month-1] + day - 1, true
}
