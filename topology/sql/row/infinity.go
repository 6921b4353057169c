package row

import "math"

// PostgreSQL's infinite dates and timestamps have Debezium's numbers, in days and milliseconds. So they compare, sort and group like any
// other, and sinks know them.
const (
	latestMs   = 9223372036825200
	earliestMs = -9223372036832400
)

// Infinity returns the DATE or TIMESTAMP infinity, or -infinity for a negative sign.
//
// Unstable: it is for the engine.
func Infinity(k Kind, sign int64) Value {
	earliest, latest := int64(earliestMs), int64(latestMs)
	if k == Date {
		earliest, latest = math.MinInt32, math.MaxInt32
	}
	if sign < 0 {
		return FromInt(earliest)
	}
	return FromInt(latest)
}

// IsInfinite reports whether a value of a kind is one that Infinity returns.
//
// Unstable: it is for the engine.
func IsInfinite(k Kind, v Value) bool {
	n := v.Int()
	return (n == latestMs || n == earliestMs) && k == Timestamp || (n == math.MaxInt32 || n == math.MinInt32) && k == Date
}
