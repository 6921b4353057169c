package pgtext

// Most input has the form in which PostgreSQL writes it. These functions read that form without an allocation or a regular expression,
// and leave any other text, valid or not, to the general parsers.

import (
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/row"
)

func trimSpace(s string) string {
	if s != "" && s[0] > ' ' && s[len(s)-1] > ' ' {
		return s
	}
	return strings.Trim(s, whiteSpace)
}

// hasShape compares s with a pattern in which 9 is a decimal digit, and x a hexadecimal digit in lower case.
func hasShape(s, pattern string) bool {
	if len(s) != len(pattern) {
		return false
	}
	for i := range len(s) {
		switch b, want := s[i], pattern[i]; {
		case want == '9' && isDigit(b), want == 'x' && (isDigit(b) || b >= 'a' && b <= 'f'):
		case want == 'x' || b != want:
			return false
		}
	}
	return true
}

func isDigit(b byte) bool { return b >= '0' && b <= '9' }

func cutDigits(s string) (digits, rest string) {
	n := 0
	for n < len(s) && isDigit(s[n]) {
		n++
	}
	return s[:n], s[n:]
}

// canonicalDigits counts the digits on each side of the point, if s is a number as a row.Value holds it.
func canonicalDigits(s string) (whole, scale int, ok bool) {
	unsigned, negative := strings.CutPrefix(s, "-")
	before, rest := cutDigits(unsigned)
	rest, point := strings.CutPrefix(rest, ".")
	after, rest := cutDigits(rest)
	switch {
	case rest != "", before == "", point && after == "":
		return 0, 0, false
	case before == "0":
		return 0, len(after), !negative || strings.Trim(after, "0") != ""
	}
	return len(before), len(after), before[0] != '0'
}

// parseUsualTime is parseLocal for 2024-01-31, 10:15:00.25 and 2024-01-31 10:15:00.25+01.
func parseUsualTime(k row.Kind, s string) (local int64, stated *time.Location, ok bool) {
	const date = "9999-99-99"
	if k == row.Time {
		local, rest, ok := cutClock(s)
		return local, nil, ok && rest == ""
	}
	if !hasShape(s[:min(len(s), len(date))], date) {
		return 0, nil, false
	}
	midnight, exists := calendar.Midnight(digits(s[:4]), digits(s[5:7]), digits(s[8:10]))
	if s = s[len(date):]; s == "" || !exists {
		return midnight * 1000, nil, exists
	}
	clock, zone, ok := cutClock(s[1:])
	if !ok || k == row.Date || s[0] != ' ' && s[0] != 'T' {
		return 0, nil, false
	}
	if zone != "" {
		stated = usualZones[zone]
	}
	return midnight*1000 + clock, stated, stated != nil || zone == ""
}

// cutClock reads 10:15:00 with up to six digits of a fraction, as microseconds.
func cutClock(s string) (us int64, rest string, ok bool) {
	const clock = "99:99:99"
	if !hasShape(s[:min(len(s), len(clock))], clock) {
		return 0, "", false
	}
	hour, minute, second := digits(s[:2]), digits(s[3:5]), digits(s[6:8])
	var fraction string
	if rest, ok = strings.CutPrefix(s[len(clock):], "."); ok {
		fraction, rest = cutDigits(rest)
	}
	us = digits(fraction)
	for range 6 - len(fraction) {
		us *= 10
	}
	return us + ((hour*60+minute)*60+second)*1e6, rest, hour < 24 && minute < 60 && second < 60 && len(fraction) <= 6
}

// usualZones has Z, and the offsets in quarters of an hour, such as +01 and -03:30.
var usualZones = func() map[string]*time.Location {
	zones := map[string]*time.Location{}
	for quarters := -14 * 4; quarters <= 14*4; quarters++ {
		zone := time.FixedZone("", quarters*15*60)
		offset := time.Time{}.In(zone).Format("-07:00")
		zones[offset], zones[strings.TrimSuffix(offset, ":00")] = zone, zone
	}
	zones["Z"], zones["+00"], zones["+00:00"] = time.UTC, time.UTC, time.UTC
	return zones
}()
