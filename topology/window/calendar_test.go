package window_test

import (
	"strings"
	"testing"
	"time"
	_ "time/tzdata" // where the machine has none

	"pgregory.net/rapid"

	"github.com/millstream-io/millstream/topology/window"
)

// zones are of all kinds: whole hours and others, with and without changes of the clock, by day, by night and at
// midnight, forth and back over it, and with days that were left out.
var zones = []string{
	"UTC", "Europe/Berlin", "Europe/London", "Europe/Dublin", "Europe/Lisbon", "Europe/Istanbul", "Europe/Moscow",
	"America/New_York", "America/Los_Angeles", "America/Sao_Paulo", "America/Asuncion", "America/Santiago",
	"America/Havana", "America/St_Johns", "America/Goose_Bay", "America/Scoresbysund", "America/Nuuk",
	"America/Caracas", "Asia/Kolkata", "Asia/Kathmandu", "Asia/Tehran", "Asia/Amman", "Asia/Beirut", "Asia/Gaza", "Asia/Pyongyang",
	"Asia/Manila", "Asia/Shanghai", "Africa/Cairo", "Africa/Casablanca", "Africa/Monrovia", "Africa/Juba",
	"Australia/Lord_Howe", "Australia/Sydney", "Antarctica/Troll", "Antarctica/Casey", "Antarctica/Vostok",
	"Pacific/Apia", "Pacific/Fakaofo", "Pacific/Kwajalein", "Pacific/Kiritimati", "Pacific/Chatham",
	"Pacific/Marquesas", "Pacific/Auckland", "Etc/GMT+12", "Etc/GMT-14",
}

func zoneOf(t interface{ Fatal(...any) }, name string) *time.Location {
	zone, err := time.LoadLocation(name)
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

// date is the day that clocks show, as a time that can be compared.
func date(ms int64, zone *time.Location) time.Time {
	y, m, d := time.UnixMilli(ms).In(zone).Date()
	return time.Date(y, m, d, 0, 0, 0, 0, time.UTC)
}

// Goal: days, weeks and months follow each other without a gap and share nothing, in every zone; each begins with the
// first instant of its first day, and holds no other days. Method: random zones and times from 1970 to 2100, against
// what the clocks there show, minute by minute before a window begins.
func TestCalendarPartitionsTime(t *testing.T) {
	last := time.Date(2100, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom(zones).Draw(t, "zone")
		zone, first := zoneOf(t, name), time.Weekday(rapid.IntRange(0, 6).Draw(t, "first"))
		ms := rapid.Int64Range(0, last).Draw(t, "ms")
		for kind, w := range map[string]window.Windows{
			"day": window.Daily(name), "week": window.Weekly(name).FirstDay(first), "month": window.Monthly(name),
		} {
			start := w.First(ms)
			end := w.End(start)
			if start > ms || ms >= end || w.Next(start) != end || w.First(end) != end || w.First(end-1) != start ||
				!w.Begins(start) || w.Begins(start+1) || !w.Begins(end) {
				t.Fatalf("%s in %s: %d is in [%d, %d)", kind, name, ms, start, end)
			}
			if start == 0 {
				continue // the first window is cut off there
			}
			begins, closing := date(start, zone), date(end, zone)
			for at := start - 1; at > start-36*time.Hour.Milliseconds(); at -= time.Minute.Milliseconds() {
				if !date(at, zone).Before(begins) {
					t.Fatalf("%s in %s begins at %d, but its first day at %d or before", kind, name, start, at)
				}
			}
			if want := nextDay(kind, begins, first); closing.Before(want) || closing.Sub(want) > 24*time.Hour {
				t.Fatalf("%s in %s from %s ends on %s, expected %s", kind, name, begins, closing, want)
			}
		}
	})
}

// nextDay is the first day after a day that a window can begin with.
func nextDay(kind string, day time.Time, first time.Weekday) time.Time {
	for day = day.AddDate(0, 0, 1); kind == "week" && day.Weekday() != first || kind == "month" && day.Day() != 1; {
		day = day.AddDate(0, 0, 1)
	}
	return day
}

// Goal: days that are not 24 hours long are one window, and one that was left out is none. Method: known changes of the
// clock, as local times and lengths.
func TestDaysOfChangedClocks(t *testing.T) {
	for _, c := range []struct{ zone, within, start, end string }{
		{"Europe/Berlin", "2024-03-31T12:00:00+02:00", "2024-03-31T00:00:00+01:00", "2024-04-01T00:00:00+02:00"},
		{"Europe/Berlin", "2024-10-27T12:00:00+01:00", "2024-10-27T00:00:00+02:00", "2024-10-28T00:00:00+01:00"},
		{"America/Sao_Paulo", "2018-11-04T12:00:00-02:00", "2018-11-04T01:00:00-02:00", "2018-11-05T00:00:00-02:00"},
		{"America/Havana", "2024-11-03T12:00:00-05:00", "2024-11-03T00:00:00-04:00", "2024-11-04T00:00:00-05:00"},
		{"America/St_Johns", "2006-10-28T23:30:00-03:30", "2006-10-29T00:00:00-02:30", "2006-10-30T00:00:00-03:30"},
		{"Europe/Berlin", "2076-12-31T12:00:00+01:00", "2076-12-31T00:00:00+01:00", "2077-01-01T00:00:00+01:00"},
		{"America/New_York", "2024-12-31T12:00:00-05:00", "2024-12-31T00:00:00-05:00", "2025-01-01T00:00:00-05:00"},
		{"Australia/Sydney", "2077-01-01T12:00:00+11:00", "2077-01-01T00:00:00+11:00", "2077-01-02T00:00:00+11:00"},
		{"Pacific/Apia", "2011-12-29T23:59:59-10:00", "2011-12-29T00:00:00-10:00", "2011-12-31T00:00:00+14:00"},
	} {
		parse := func(s string) int64 {
			at, err := time.Parse(time.RFC3339, s)
			if err != nil {
				t.Fatal(err)
			}
			return at.UnixMilli()
		}
		w := window.Daily(c.zone)
		start := w.First(parse(c.within))
		if end := w.End(start); start != parse(c.start) || end != parse(c.end) {
			zone := zoneOf(t, c.zone)
			from, to := time.UnixMilli(start).In(zone), time.UnixMilli(end).In(zone)
			t.Errorf("%s of %s is [%s, %s)", c.zone, c.within, from, to)
		}
	}
}

// Goal: what is asked at every record costs no search once it was asked. Method: memory that is taken at one time, for
// which the windows before it are looked for too, in every zone.
func TestCalendarRemembers(t *testing.T) {
	noon := time.Date(2024, 11, 3, 12, 0, 0, 0, time.UTC).UnixMilli()
	for _, name := range zones {
		for _, w := range []window.Windows{window.Daily(name), window.Weekly(name), window.Monthly(name)} {
			ask := func() {
				start := w.First(noon)
				_, over := w.LastOver(noon)
				_, expired := w.LastExpired(noon)
				if w.Over(start, noon) || w.Next(start) != w.End(start) || !over || !expired {
					t.Errorf("%s: the window of now is over", w.Calendar())
				}
			}
			if n := testing.AllocsPerRun(10, ask); n != 0 {
				t.Errorf("%s: %v searches or more", w.Calendar(), n)
			}
		}
	}
}

// Goal: Over, LastOver and LastExpired agree for windows whose sizes differ, and a row lives until its window is over.
// Method: random stream times, against a walk over the windows before.
func TestCalendarOver(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		name := rapid.SampledFrom(zones).Draw(t, "zone")
		grace := time.Duration(rapid.Int64Range(0, 50).Draw(t, "grace")) * time.Hour
		w := window.Daily(name).Grace(grace).Retention(24*time.Hour + grace)
		if err := w.Check(); err != nil {
			t.Fatal(err)
		}
		at := rapid.Int64Range(0, time.Date(2040, 1, 1, 0, 0, 0, 0, time.UTC).UnixMilli()).Draw(t, "at")
		last, ok := w.LastOver(at)
		if ok && (!w.Begins(last) || !w.Over(last, at) || w.Over(w.Next(last), at)) || !ok && w.Over(0, at) {
			t.Fatalf("last over in %s at %d: %d %v", name, at, last, ok)
		}
		if expired, some := w.LastExpired(at); some && (!w.Begins(expired) || !w.Over(expired, at)) {
			t.Fatalf("%d has expired in %s at %d, and is not over", expired, name, at)
		}
	})
}

// Goal: calendars that cannot be are rejected, with what helps; equal ones are the same; times at the end of the numbers have a
// window too. Method: a table.
func TestCalendarCheck(t *testing.T) {
	for _, c := range []struct {
		windows window.Windows
		want    string
	}{
		{window.Daily("Europe/Atlantis"), "time/tzdata"},
		{window.Weekly(""), `time zone ""`},
		{window.Monthly("Local"), `time zone "Local"`},
		{window.Daily("UTC").FirstDay(time.Sunday), "FirstDay is for Weekly"},
		{window.Tumbling(time.Hour).FirstDay(time.Sunday), "FirstDay is for Weekly"},
		{window.Weekly("UTC").FirstDay(7), "weekday 7"},
		{window.Monthly("UTC").Retention(time.Hour), "744h0m0s is the least"},
	} {
		if err := c.windows.Check(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, expected %s", err, c.want)
		}
	}
	sundays := window.Weekly("Europe/Berlin").FirstDay(time.Sunday)
	mondays := window.Weekly("Europe/Berlin")
	if !sundays.Same(mondays.FirstDay(time.Sunday)) || sundays.Same(mondays) ||
		sundays.Same(sundays.Grace(time.Hour)) || sundays.Same(window.Tumbling(7*24*time.Hour)) {
		t.Error("what is the same is wrong")
	}
	if got := sundays.Calendar(); got != "weeks from Sunday in Europe/Berlin" {
		t.Errorf("called %s", got)
	}
	const far = 1<<63 - 1
	for _, w := range []window.Windows{sundays, window.Daily("UTC"), window.Monthly("America/New_York")} {
		if start := w.First(far - 1); start <= 0 || w.End(start) != far {
			t.Errorf("%s: %d to %d", w.Calendar(), start, w.End(start))
		}
	}
}
