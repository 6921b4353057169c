package calendar

import (
	"math"
	"strconv"
	"time"
)

// MonthDays is the length of a month wherever no date decides it.
const MonthDays = 30

const maxIntervalMs = math.MaxInt64 / 1000 // clients count microseconds

// Interval keeps months, days and time apart, since their lengths vary.
type Interval struct{ Months, Days, Ms int64 }

// Valid reports whether the fields are within PostgreSQL's range.
func (i Interval) Valid() bool {
	return i.Months == int64(int32(i.Months)) && i.Days == int64(int32(i.Days)) && -maxIntervalMs <= i.Ms && i.Ms <= maxIntervalMs
}

// SpanMs returns the length by which intervals compare. It cannot overflow for a valid interval.
func (i Interval) SpanMs() int64 { return (i.Months*MonthDays+i.Days)*DayMs + i.Ms }

// Add returns i + j, which may not be Valid.
func (i Interval) Add(j Interval) Interval {
	return Interval{i.Months + j.Months, i.Days + j.Days, i.Ms + j.Ms}
}

// Neg returns -i.
func (i Interval) Neg() Interval { return Interval{-i.Months, -i.Days, -i.Ms} }

// Scale returns i * factor / divisor, which may not be Valid. Fractions of months become days, and fractions of days time.
func (i Interval) Scale(factor, divisor float64) Interval {
	micro := func(f float64) float64 { return math.RoundToEven(f*1e6) / 1e6 }
	months, ofMonth := math.Modf(float64(i.Months) * factor / divisor)
	days, ofDay := math.Modf(float64(i.Days) * factor / divisor)
	moreDays, moreOfDay := math.Modf(micro(ofMonth * MonthDays))
	seconds := micro((ofDay + moreOfDay) * 86400)
	days += moreDays + math.Trunc(seconds/86400)
	ms := float64(i.Ms)*factor/divisor + float64(math.Mod(seconds, 86400)*1000)
	if math.Abs(ms) < 1e12 {
		ms = math.RoundToEven(ms*1000) / 1000
	}
	if size := max(math.Abs(months), math.Abs(days), math.Abs(ms)); size > maxIntervalMs || math.IsNaN(size) {
		return Interval{Months: 1 << 40}
	}
	return Interval{int64(months), int64(days), int64(math.Round(ms))}
}

// After returns the instant that is i after ms, which may be outside the years 1 to 9999. Months and days keep the local time of
// day, and a day that the month lacks becomes its last.
func (i Interval) After(ms int64, zone *time.Location) int64 {
	if i.Months != 0 {
		local := ToLocal(ms, zone)
		year, month, day := time.UnixMilli(local).UTC().Date()
		month += time.Month(i.Months)
		_, clock := Split(local)
		ms = FromLocal(time.Date(year, month, min(day, DaysIn(year, month)), 0, 0, 0, 0, time.UTC).UnixMilli()+clock, zone)
	}
	if i.Days != 0 {
		ms = FromLocal(ToLocal(ms, zone)+i.Days*DayMs, zone)
	}
	return ms + i.Ms
}

// Append appends i as in "1 year 2 mons -3 days +04:05:06.7".
func (i Interval) Append(dst []byte) []byte {
	from, afterNegative := len(dst), false
	begin := func(n int64) {
		if len(dst) > from {
			dst = append(dst, ' ')
		}
		if n < 0 {
			dst = append(dst, '-')
		} else if afterNegative {
			dst = append(dst, '+')
		}
		afterNegative = n < 0
	}
	for field, n := range [...]int64{i.Months / 12, i.Months % 12, i.Days} {
		if n != 0 {
			begin(n)
			if dst = append(strconv.AppendInt(dst, max(n, -n), 10), [...]string{" year", " mon", " day"}[field]...); n != 1 {
				dst = append(dst, 's')
			}
		}
	}
	if i.Ms == 0 && len(dst) > from {
		return dst
	}
	begin(i.Ms)
	return AppendClock(dst, max(i.Ms, -i.Ms))
}

// AppendClock appends milliseconds as in "04:05:06.7".
func AppendClock(dst []byte, ms int64) []byte {
	if ms < 10*HourMs {
		dst = append(dst, '0')
	}
	return time.UnixMilli(ms%HourMs).UTC().AppendFormat(strconv.AppendInt(dst, ms/HourMs, 10), ":04:05.999")
}
