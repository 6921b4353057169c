package calendar

import (
	"regexp"
	"strings"
	"sync"
	"time"
)

// Lengths, and the range [FirstMs, EndMs) of the years 1 to 9999.
const (
	MinuteMs = 60_000
	HourMs   = 60 * MinuteMs
	DayMs    = 24 * HourMs
	FirstMs  = -719162 * DayMs
	EndMs    = 2932897 * DayMs
)

const keptZones = 1024

// zones caches the zones that were loaded from files. There are a few hundred.
var zones = struct {
	sync.Mutex
	named map[string]*time.Location
}{named: map[string]*time.Location{}}

var zoneName = regexp.MustCompile(`^[A-Z][\w/+-]{0,63}$`)

// Load returns a zone of the IANA database, or nil.
func Load(name string) *time.Location {
	zones.Lock()
	zone := zones.named[name]
	zones.Unlock()
	if zone != nil || name == "Local" || !zoneName.MatchString(name) {
		return zone
	}
	name = strings.Clone(name) // it may be a substring of a whole record
	zone, err := time.LoadLocation(name)
	if err != nil {
		return nil
	}
	zones.Lock()
	defer zones.Unlock()
	if len(zones.named) < keptZones {
		zones.named[name] = zone
	}
	return zone
}

// OffsetMs returns how far a zone is ahead of UTC at an instant.
func OffsetMs(ms int64, zone *time.Location) int64 {
	if zone == nil || zone == time.UTC {
		return 0
	}
	_, seconds := time.UnixMilli(ms).In(zone).Zone()
	return int64(seconds) * 1000
}

// ToLocal returns the local time of an instant.
func ToLocal(ms int64, zone *time.Location) int64 { return ms + OffsetMs(ms, zone) }

// FromLocal returns the instant of a local time. A repeated time takes the offset after the change, a skipped one that before it.
func FromLocal(local int64, zone *time.Location) int64 {
	if after := OffsetMs(local+DayMs, zone); OffsetMs(local-after, zone) == after {
		return local - after
	}
	return local - OffsetMs(local-DayMs, zone)
}

// Split returns whole days, rounded down, and the remaining milliseconds.
func Split(ms int64) (days, rest int64) {
	if days, rest = ms/DayMs, ms%DayMs; rest < 0 {
		return days - 1, rest + DayMs
	}
	return days, rest
}

// Midnight returns the local time at which a day begins. It reports false if the years 1 to 9999 have no such day.
func Midnight(year, month, day int64) (int64, bool) {
	t := time.Date(int(year), time.Month(month), int(day), 0, 0, 0, 0, time.UTC)
	const shortestMonth = 28
	exists := month >= 1 && month <= 12 && day >= 1 && (day <= shortestMonth || int64(t.Day()) == day)
	return t.UnixMilli(), year >= 1 && year <= 9999 && exists
}

// DaysIn returns the length of a month.
func DaysIn(year int, month time.Month) int {
	return time.Date(year, month+1, 0, 0, 0, 0, 0, time.UTC).Day()
}
