package api

import (
	"time"
)

// maxDurationMs is a hundred years, well within what a time.Duration holds.
const maxDurationMs = 100 * 365 * 24 * 60 * 60 * 1000

// unixMs returns -1 for the zero time.
func unixMs(t time.Time) int64 {
	if t.IsZero() {
		return -1
	}
	return t.UnixMilli()
}

// durationOf converts a field of a request.
func durationOf(field string, ms int64) (time.Duration, error) {
	if ms < 0 || ms > maxDurationMs {
		return 0, invalid("%s=%d is not from 0 to a hundred years", field, ms).WithHint("give milliseconds")
	}
	return time.Duration(ms) * time.Millisecond, nil
}
