package schedule

import (
	"testing"
	"time"
	_ "time/tzdata" // where the machine has none

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

func parse(pattern, zone string) (*Schedule, error) {
	return Parse("job", []record.Header{
		{Key: nats.HeaderSchedule, Value: []byte(pattern)}, {Key: nats.HeaderScheduleZone, Value: []byte(zone)},
		{Key: nats.HeaderScheduleTarget, Value: []byte("out")},
	}, time.LoadLocation)
}

// stored is the day before summer time begins in New York.
var stored = time.Date(2030, 3, 9, 12, 0, 0, 400e6, time.UTC)

// Goal: each kind of pattern is due when it should be, and missed times are skipped. Method: the first time, the second, and the one
// after ten days without a leader.
func TestTimes(t *testing.T) {
	text := func(at time.Time, ok bool) string {
		if !ok {
			return "never"
		}
		return at.UTC().Format("01-02 15:04:05")
	}
	for _, c := range []struct {
		pattern, zone string
		want          [3]string
	}{
		{"@at 2030-03-09T14:00:00+01:00", "", [3]string{"03-09 13:00:00", "never", "never"}},
		{"@every 90s", "", [3]string{"03-09 12:01:30", "03-09 12:03:00", "03-19 12:01:30"}},
		{"@daily", "", [3]string{"03-10 00:00:00", "03-11 00:00:00", "03-20 00:00:00"}},
		{"0 0 9 * * *", "America/New_York", [3]string{"03-09 14:00:00", "03-10 13:00:00", "03-19 13:00:00"}},
	} {
		s, err := parse(c.pattern, c.zone)
		if err != nil {
			t.Fatal(err)
		}
		first, ok := s.First(stored)
		got := [3]string{text(first, ok), text(s.Next(first, first)), text(s.Next(first, stored.AddDate(0, 0, 10)))}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.pattern, got, c.want)
		}
	}
}

// Goal: no pattern panics or hangs, and each occurrence is later than the one before. Method: fuzzing.
func FuzzParse(f *testing.F) {
	for _, pattern := range []string{"@at 2030-03-09T14:00:00Z", "@every 1.5s", "@weekly", "*/7 1-5 2,3 ? jan mon", "TZ=UTC", ", * * * * *"} {
		f.Add(pattern, "")
	}
	f.Add("0 30 2 * * *", "America/New_York")
	f.Fuzz(func(t *testing.T, pattern, zone string) {
		s, err := parse(pattern, zone)
		if err != nil {
			return
		}
		if first, ok := s.First(stored); ok {
			if next, ok := s.Next(first, first); ok && !next.After(first) {
				t.Errorf("%v follows %v", next, first)
			}
		}
	})
}
