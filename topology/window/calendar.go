package window

import (
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"
)

// Daily returns windows of one calendar day in an IANA time zone such as "Europe/Berlin". A day starts at its first instant,
// usually midnight, and lasts 23 or 25 hours when daylight saving time changes. A day that the zone skipped has no window. Check
// returns an error if the machine does not know the zone.
func Daily(zone string) Windows { return inCalendar(unitDay, zone) }

// Weekly returns windows of one calendar week in a time zone; see Daily. Weeks start on Monday, unless FirstDay changes that.
func Weekly(zone string) Windows { return inCalendar(unitWeek, zone) }

// Monthly returns windows of one calendar month in a time zone; see Daily.
func Monthly(zone string) Windows { return inCalendar(unitMonth, zone) }

// FirstDay makes Weekly windows start on a day other than Monday.
func (w Windows) FirstDay(d time.Weekday) Windows {
	c := &calendar{} // without a unit, so Check rejects it
	if w.calendar != nil && w.calendar.unit == unitWeek {
		c.rule, c.zone = w.calendar.rule, w.calendar.zone
	}
	c.first, w.calendar = d, c
	return w
}

// Calendar describes calendar windows, for example "days in Europe/Berlin". For other windows it returns "".
func (w Windows) Calendar() string {
	switch {
	case w.calendar == nil:
		return ""
	case w.calendar.first != time.Monday:
		return fmt.Sprintf("%s from %s in %s", w.calendar.unit, w.calendar.first, w.calendar.name)
	}
	return fmt.Sprintf("%s in %s", w.calendar.unit, w.calendar.name)
}

// unit is the length of a calendar window.
type unit uint8

const (
	unitNone unit = iota
	unitDay
	unitWeek
	unitMonth
)

// String returns the plural name.
func (u unit) String() string { return [...]string{"windows", "days", "weeks", "months"}[u] }

// size is the nominal length, without daylight saving changes; for months, the longest.
func (u unit) size() time.Duration {
	return [...]time.Duration{0, 24 * time.Hour, 7 * 24 * time.Hour, 31 * 24 * time.Hour}[u]
}

// shortest is a lower bound on a window's length in milliseconds, under any clock change. No window is twice as long.
func (u unit) shortest() int64 {
	return (24*[...]int64{0, 1, 7, 28}[u] - 3) * time.Hour.Milliseconds()
}

// rule defines the windows of a calendar. Equal rules have the same windows.
type rule struct {
	unit  unit
	first time.Weekday // of a week
	name  string       // of the zone
}

// calendar finds the windows of a rule. All tasks share it; its cache does not affect results.
type calendar struct {
	rule
	zone   *time.Location           // nil: not known here
	recent [16]atomic.Pointer[span] // a cache by start time: consecutive windows use different slots
}

// span is one window, in milliseconds since 1970.
type span struct{ start, end int64 }

func inCalendar(u unit, zone string) Windows {
	c := &calendar{rule: rule{unit: u, first: time.Monday, name: zone}}
	c.zone, _ = time.LoadLocation(zone) // Check reports the error
	return Windows{size: u.size(), advance: u.size(), calendar: c}
}

func (c *calendar) check() error {
	switch {
	case c.unit == unitNone:
		return errors.New("FirstDay is for Weekly windows")
	case c.first < time.Sunday || c.first > time.Saturday:
		return fmt.Errorf("weeks begin on weekday %d, there are 0, Sunday, to 6", c.first)
	case c.name == "" || c.zone == time.Local:
		return fmt.Errorf(`%s are in time zone %q, which may be another one on each machine: `+
			`name one, such as "Europe/Berlin" or "UTC"`, c.unit, c.name)
	case c.zone == nil:
		return fmt.Errorf(`time zone %q is not known on this machine. Where it has no files of zones, `+
			`as in many containers, import _ "time/tzdata" brings them into the program`, c.name)
	}
	return nil
}

// at returns the window that contains a time, or the first window for a time before 1970. Most times hit the cache.
func (c *calendar) at(ms int64) span {
	ms = max(ms, 0)
	place := func(start int64) *atomic.Pointer[span] { return &c.recent[start&int64(len(c.recent)-1)] }
	slot := ms / c.unit.shortest()
	for back := range int64(3) { // as far as the longest window reaches
		if s := place(slot - back).Load(); s != nil && s.start <= ms && ms < s.end {
			return *s
		}
	}
	s := c.find(ms)
	place(s.start / c.unit.shortest()).Store(&s)
	return s
}

// find is at without the cache. Clocks that go back over midnight repeat the end of a day; that time belongs to the new day, so
// that windows do not overlap.
func (c *calendar) find(ms int64) span {
	t := time.UnixMilli(ms).In(c.zone)
	_, offset := t.Zone()
	day := c.floor(floor(t.Unix()+int64(offset), daySeconds))
	for start := c.begin(day); ; {
		day = c.next(day)
		end := c.begin(day)
		if end > math.MaxInt64/1000 {
			return span{max(start*1000, 0), math.MaxInt64}
		}
		if end*1000 > ms {
			return span{max(start*1000, 0), end * 1000}
		}
		start = end
	}
}

// Days are counted from 1970-01-01, a Thursday, whatever the zone.
const daySeconds = 24 * 60 * 60

// floor returns the first day of the window that a day belongs to.
func (c *calendar) floor(day int64) int64 {
	switch c.unit {
	case unitWeek:
		since := day + int64(time.Thursday) - int64(c.first)
		return day - (since - 7*floor(since, 7))
	case unitMonth:
		return day - int64(time.Unix(day*daySeconds, 0).UTC().Day()) + 1
	}
	return day
}

// next returns the first day of the window after the one that begins with day.
func (c *calendar) next(day int64) int64 { return c.floor(day + int64(c.unit.size()/(24*time.Hour))) }

// begin returns the first instant, in seconds since 1970, at which clocks of the zone show a day, or a later one where
// they never show that. They differ by less than a day from UTC.
func (c *calendar) begin(day int64) int64 {
	midnight := day * daySeconds
	for at := time.Unix(midnight-daySeconds, 0).In(c.zone); ; {
		_, offset := at.Zone()
		from, to := at.ZoneBounds()
		if !to.IsZero() && !to.After(at) { // package time ends leap years on December 31, 0:00 UTC
			to = at.Add(24 * time.Hour)
		}
		first := midnight - int64(offset)
		if !from.IsZero() {
			first = max(first, from.Unix())
		}
		if to.IsZero() || first < to.Unix() {
			return first
		}
		at = to
	}
}

// floor divides, and rounds down.
func floor(a, b int64) int64 {
	q := a / b
	if a%b < 0 {
		q--
	}
	return q
}
