package wire

import (
	"math"
	"time"
)

// Ms is a time in milliseconds since 1970, 0 for the zero time. The beginning of 1970 itself is told as the moment before it.
func Ms(t time.Time) int64 {
	switch {
	case t.IsZero():
		return 0
	case t.UnixMilli() == 0:
		return -1
	}
	return t.UnixMilli()
}

// Time is the way back from Ms.
func Time(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// Duration is so many milliseconds, or as many as a duration holds.
func Duration(ms int64) time.Duration {
	const most = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(min(max(ms, -most), most)) * time.Millisecond
}
