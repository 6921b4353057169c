package schedule

import (
	"testing"
	"time"
)

// Goal: a schedule that has fired elsewhere goes on in its own rhythm, and a one-time schedule does not. Method: 150 s after it was due.
func TestAfter(t *testing.T) {
	due := time.Date(2030, 1, 1, 12, 0, 10, 0, time.UTC)
	for pattern, want := range map[string]time.Duration{
		"@every 1m": 3 * time.Minute, "@every 30s": 3 * time.Minute, "10 0 * * * *": time.Hour, "@at 2030-01-01T12:00:10Z": 0,
	} {
		var s Schedule
		s.parsePattern(pattern, nil)
		if next, ok := s.After(due, due.Add(150*time.Second)); ok != (want > 0) || ok && next.Sub(due) != want {
			t.Errorf("%s: %v, %t", pattern, next, ok)
		}
	}
}
