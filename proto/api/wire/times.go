package wire

import (
	"math"
	"time"
)

// Ms returns a time in milliseconds since 1970, or 0 for the zero time. The epoch itself is therefore encoded as the millisecond
// before it.
func Ms(t time.Time) int64 {
	switch {
	case t.IsZero():
		return 0
	case t.UnixMilli() == 0:
		return -1
	}
	return t.UnixMilli()
}

// Time is the inverse of Ms.
func Time(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms)
}

// Duration converts milliseconds to a duration, saturating on overflow.
func Duration(ms int64) time.Duration {
	const most = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(min(max(ms, -most), most)) * time.Millisecond
}
