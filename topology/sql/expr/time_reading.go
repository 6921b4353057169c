package expr

import (
	"errors"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
)

// reading is a time that is being parsed from rest.
type reading struct {
	rest                       string
	year, month, day, yearDay  int
	hour, minute, second, nano int
	halfDay, afternoon         bool
	offset                     int // seconds east, if zone is nil
	zone                       *time.Location
}

// parse parses s, which is in zone unless it names its own. Fields that the pattern lacks default to 1970-01-01 00:00.
func (p timePattern) parse(s string, zone *time.Location) (ms int64, ok bool) {
	r := reading{rest: s, year: 1970, month: 1, day: 1, zone: zone}
	if _, ok := r.section(p); !ok || r.rest != "" {
		return 0, false
	}
	if r.halfDay && r.afternoon {
		r.hour += 12
	}
	day := time.Date(r.year, time.Month(r.month), max(r.day, r.yearDay), 0, 0, 0, 0, time.UTC)
	if day.Year() != r.year || r.yearDay == 0 && day.Day() != r.day {
		return 0, false
	}
	if r.zone == nil {
		r.zone = time.UTC
	} else {
		r.offset = 0
	}
	ms = time.Date(r.year, day.Month(), day.Day(), r.hour, r.minute, r.second-r.offset, r.nano, r.zone).UnixMilli()
	return ms, ms >= firstMs && ms < endMs
}

// section parses by p up to a ']', and returns the rest of the pattern.
func (r *reading) section(p timePattern) (behind timePattern, ok bool) {
	for ok = true; len(p) > 0; {
		piece := p[0]
		switch p = p[1:]; piece.letter {
		case ']':
			return p, ok
		case '[':
			before, there := *r, false
			if p, there = r.section(p); !there {
				*r = before
			}
		default:
			ok = ok && r.piece(piece)
		}
	}
	return nil, ok
}

func (r *reading) piece(p timePiece) (ok bool) {
	switch p.letter {
	case 0:
		r.rest, ok = strings.CutPrefix(r.rest, p.text)
	case 'y', 'u':
		if p.width != 2 {
			return r.number(&r.year, p.width, 4, 1, 9999)
		}
		ok = r.number(&r.year, 2, 2, 0, 99)
		r.year += 2000
	case 'M', 'L':
		if p.width <= 2 {
			return r.number(&r.month, p.width, 2, 1, 12)
		}
		r.month, ok = r.name(p.width, 1, 12, func(i int) string { return time.Month(i).String() })
	case 'E':
		_, ok = r.name(p.width, 0, 6, func(i int) string { return time.Weekday(i).String() })
	case 'd':
		return r.number(&r.day, p.width, 2, 1, 31)
	case 'D':
		return r.number(&r.yearDay, p.width, 3, 1, 366)
	case 'a':
		r.afternoon = r.take("PM")
		return r.afternoon || r.take("AM")
	case 'H', 'k', 'h', 'K':
		return r.hours(p)
	case 'm':
		return r.number(&r.minute, p.width, 2, 0, 59)
	case 's':
		return r.number(&r.second, p.width, 2, 0, 59)
	case 'S':
		before := len(r.rest)
		ok = r.number(&r.nano, 1, p.width, 0, 999_999_999)
		r.nano *= int(tens[9-(before-len(r.rest))])
	case 'z', 'V':
		return r.zoneName()
	default:
		return r.zoneOffset()
	}
	return ok
}

func (r *reading) hours(p timePiece) bool {
	hours, first := 24, 0
	r.halfDay = p.letter == 'h' || p.letter == 'K'
	if r.halfDay {
		hours = 12
	}
	if p.letter == 'h' || p.letter == 'k' {
		first = 1
	}
	ok := r.number(&r.hour, p.width, 2, first, first+hours-1)
	r.hour %= hours
	return ok
}

// number reads from fewest to most digits, whose value has to lie between low and high.
func (r *reading) number(into *int, fewest, most, low, high int) bool {
	n, width := 0, 0
	for ; width < most && width < len(r.rest) && isDigit(r.rest[width]); width++ {
		n = n*10 + int(r.rest[width]-'0')
	}
	*into, r.rest = n, r.rest[width:]
	return width >= fewest && n >= low && n <= high
}

// name reads one of the names from first to last: whole for a width of 4, or else its three first letters.
func (r *reading) name(width, first, last int, of func(int) string) (int, bool) {
	for i := first; i <= last; i++ {
		if name := of(i); width == 4 && r.take(name) || width < 4 && r.take(name[:3]) {
			return i, true
		}
	}
	return 0, false
}

func (r *reading) take(word string) bool {
	if len(r.rest) < len(word) || !strings.EqualFold(r.rest[:len(word)], word) {
		return false
	}
	r.rest = r.rest[len(word):]
	return true
}

// zoneOffset reads Z, +01, +0100 and +01:00, whichever the pattern has.
func (r *reading) zoneOffset() bool {
	r.zone, r.offset = nil, 0
	if r.take("Z") {
		return true
	}
	var hours, minutes int
	west := r.take("-")
	if !west && !r.take("+") || !r.number(&hours, 2, 2, 0, 18) {
		return false
	}
	if (r.take(":") || r.rest != "" && isDigit(r.rest[0])) && !r.number(&minutes, 2, 2, 0, 59) {
		return false
	}
	r.offset = hours*3600 + minutes*60
	if west {
		r.offset = -r.offset
	}
	return true
}

func (r *reading) zoneName() bool {
	end := len(r.rest) - len(strings.TrimLeftFunc(r.rest, isOfZoneName))
	zone, err := loadZone(r.rest[:end])
	r.zone, r.rest = zone, r.rest[end:]
	return err == nil
}

func isOfZoneName(c rune) bool {
	return c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.ContainsRune("/_+-:", c)
}

var errNoZone = errors.New(`write one such as UTC, +01:00 or Europe/Berlin; where the machine has no time zones, import _ "time/tzdata"`)

// loadZone rejects the machine's local zone, since all nodes must agree.
func loadZone(name string) (*time.Location, error) {
	r := reading{rest: name}
	if (r.take("UTC") || r.take("GMT")) && r.rest == "" {
		return time.UTC, nil
	}
	if r.zoneOffset() && r.rest == "" {
		return time.FixedZone(name, r.offset), nil
	}
	if zone := calendar.Load(name); zone != nil {
		return zone, nil
	}
	return nil, errNoZone
}
