package pgtext

import (
	"cmp"
	"errors"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	errTime      = sqlstate.Define("22007", "it is no date or time; write 2024-01-31, 10:15:00 or 2024-01-31 10:15:00+01")
	errTimeField = sqlstate.Define("22008", "a field of the date or time is out of range")
	errDayFirst  = sqlstate.Define("22007", row.ErrDayFirst.Error())
	errDayOrder  = sqlstate.Define("22007", row.ErrDayOrder.Error())
	errZone      = sqlstate.Define("22023", "the time zone is unknown; write one such as UTC or Europe/Berlin")
)

var (
	isoTime = regexp.MustCompile(`^(?:(\d{4,6})-(\d\d?)-(\d\d?)[Tt ]? *)?(?:(\d\d?):(\d\d?)(?::(\d\d?)(\.\d*)?)?)?` +
		` *([+-][\d:]+|[Zz]|[A-Za-z]{3}[\w/+:-]*|US/\w+)?$`)
	zoneOffset = regexp.MustCompile(`^(?:[A-Za-z]{3,}|<[^>]*>)?([+-]?)(\d\d?)(?::?([0-5]\d)(?::([0-5]\d))?)?$`)
	statedZone = regexp.MustCompile(`(?i)\dZ|\b(Z|UTC?|GMT)\b|\+|:\d\d[\d. apm]*-\d|T\d+-`)
	zoneWord   = regexp.MustCompile(`[a-z]+`)
)

const maxTimeBytes = 128

func parseTime(t row.Type, s string, zone *time.Location) (row.Value, error) {
	switch {
	case t.Kind == row.Time:
	case t.RefusesDayFirst && row.BeginsWithDay(s):
		return row.Value{}, errDayFirst
	case strings.EqualFold(s, "infinity"):
		return row.Infinity(t.Kind, 1), nil
	case strings.EqualFold(s, "-infinity"):
		return row.Infinity(t.Kind, -1), nil
	}
	us, stated, err := parseLocal(t.Kind, s, t.Millis)
	v := row.FromMicros(us)
	local := v.Int()
	switch {
	case err != nil:
		return row.Value{}, err
	case t.Kind == row.Date:
		return row.FromInt(local / calendar.DayMs), nil
	case t.Kind == row.Timestamp && t.Postgres != "timestamp":
		local = calendar.FromLocal(local, cmp.Or(stated, zone))
	}
	if local < calendar.FirstMs || local >= calendar.EndMs || t.Kind == row.Time && local >= calendar.DayMs {
		return row.Value{}, errTimeField
	}
	return row.FromInt(local).AddMicros(v.SubMillis()), nil
}

// parseLocal returns the fields that a kind uses as a local time in microseconds, and the zone if the text has one. Further digits
// are rounded, or with truncate dropped.
func parseLocal(k row.Kind, s string, truncate bool) (local int64, stated *time.Location, err error) {
	if local, stated, ok := parseUsualTime(k, s); ok {
		return local, stated, nil
	}
	return parseAnyTime(k, s, truncate)
}

func parseAnyTime(k row.Kind, s string, truncate bool) (local int64, stated *time.Location, err error) {
	switch {
	case len(s) > maxTimeBytes:
		return 0, nil, errTime
	case strings.EqualFold(s, "epoch") && k != row.Time:
		return 0, time.UTC, nil
	}
	m := isoTime.FindStringSubmatch(s)
	if m == nil { // names of months, AM and PM, and other orders of the fields
		t, err := row.ParseTime(k, s)
		if errors.Is(err, row.ErrDayOrder) {
			return 0, nil, errDayOrder
		} else if err != nil {
			return 0, nil, errTime
		}
		if statedZone.MatchString(s) {
			stated = time.UTC
		}
		if truncate {
			t = t.Truncate(time.Microsecond)
		}
		return calendar.RoundMicros(t), stated, nil
	}
	if k == row.Time && m[4] == "" || k != row.Time && m[1] == "" {
		return 0, nil, errTime
	}
	if seconds, ok := offsetSeconds(m[8]); ok && m[8][0] < 'A' {
		stated = time.FixedZone("", seconds)
	} else if m[8] != "" {
		if stated, err = Zone(m[8]); err != nil {
			return 0, nil, errTime
		}
	}
	midnight, exists := calendar.Midnight(digits(m[1]), digits(m[2]), digits(m[3]))
	if truncate {
		m[7] = m[7][:min(len(m[7]), len(".123456"))]
	}
	fraction, _ := strconv.ParseFloat("0"+m[7], 64) // the pattern has checked it
	clock := ((digits(m[4])*60+digits(m[5]))*60+digits(m[6]))*1e6 + int64(math.RoundToEven(fraction*1e6))
	switch {
	case m[1] != "" && !exists || digits(m[5]) > 59 || digits(m[6]) > 60 || clock > calendar.DayMs*1000:
		return 0, nil, errTimeField
	case k == row.Date:
		return midnight * 1000, stated, nil
	case k == row.Time:
		return clock, stated, nil
	}
	return midnight*1000 + clock, stated, nil
}

// digits reads a few decimal digits; none are 0.
func digits(s string) (n int64) {
	for i := range len(s) {
		n = n*10 + int64(s[i]-'0')
	}
	return n
}

func offsetSeconds(s string) (int, bool) {
	m := zoneOffset.FindStringSubmatch(s)
	if m == nil || digits(m[2]) > 15 {
		return 0, false
	}
	seconds := int(digits(m[2])*3600 + digits(m[3])*60 + digits(m[4]))
	if m[1] == "-" {
		seconds = -seconds
	}
	return seconds, true
}

// abbreviations has the hours east of UTC.
var abbreviations = map[string]int{
	"EST": -5, "EDT": -4, "CST": -6, "CDT": -5, "MST": -7, "MDT": -6, "PST": -8, "PDT": -7, "HST": -10,
	"WET": 0, "BST": 1, "CET": 1, "CEST": 2, "EET": 2, "EEST": 3, "HKT": 8, "JST": 9, "KST": 9, "AEST": 10, "AEDT": 11,
}

// Zone resolves a name as AT TIME ZONE does: an abbreviation, an IANA name, or a POSIX offset such as UTC+2 or +02:00, which counts
// westwards. The error is an *Error.
func Zone(name string) (*time.Location, error) {
	upper := strings.ToUpper(name)
	if slices.Contains([]string{"UTC", "GMT", "Z", "ZULU", "ETC/UTC"}, upper) {
		return time.UTC, nil
	}
	if hours, ok := abbreviations[upper]; ok {
		return time.FixedZone(upper, hours*3600), nil
	}
	if seconds, ok := offsetSeconds(name); ok {
		return time.FixedZone(upper, -seconds), nil
	}
	zone := calendar.Load(name)
	if zone == nil {
		capitalized := func(word string) string { return strings.ToUpper(word[:1]) + word[1:] }
		zone = calendar.Load(zoneWord.ReplaceAllStringFunc(strings.ToLower(name), capitalized))
	}
	if zone == nil {
		return nil, errZone
	}
	return zone, nil
}
