package calendar

import (
	"math"
	"strconv"
	"time"
)

// MonthDays is the length of a month wherever no date decides it.
const MonthDays = 30

const maxIntervalMs = math.MaxInt64 / 1000 // clients count microseconds

// Interval keeps months, days and time apart, since their lengths vary. The time is Ms, rounded down, and 0 to 999 microseconds.
type Interval struct{ Months, Days, Ms, Us int64 }

// Micros returns the time of a valid interval.
func (i Interval) Micros() int64 { return i.Ms*1000 + i.Us }

// WithMicros returns i with another time.
func (i Interval) WithMicros(us int64) Interval {
	return Interval{Months: i.Months, Days: i.Days}.Add(Interval{Ms: us / 1000, Us: us % 1000})
}

// JustifyHours turns each 24 hours into a day, and gives the days and the time one sign.
func (i Interval) JustifyHours() Interval {
	if i.Days, i.Ms = Split(i.Days*DayMs + i.Ms); i.Days < 0 && i.Ms+i.Us > 0 {
		i.Days, i.Ms = i.Days+1, i.Ms-DayMs
	}
	return i
}

// RoundMicros returns microseconds since 1970. It rounds the fraction as a float64, since PostgreSQL does.
func RoundMicros(t time.Time) int64 {
	return t.Unix()*1e6 + int64(math.RoundToEven(float64(t.Nanosecond())/1e9*1e6))
}

// Valid reports whether the fields are within PostgreSQL's range.
func (i Interval) Valid() bool {
	return i.Months == int64(int32(i.Months)) && i.Days == int64(int32(i.Days)) && -maxIntervalMs <= i.Ms && i.Ms+min(i.Us, 1) <= maxIntervalMs
}

// SpanMs returns the length by which intervals compare, without Us. It cannot overflow for a valid interval.
func (i Interval) SpanMs() int64 { return (i.Months*MonthDays+i.Days)*DayMs + i.Ms }

// Add returns i + j, which may not be Valid.
func (i Interval) Add(j Interval) Interval {
	us := i.Us + j.Us + 1000 // j.Us may be negative
	return Interval{i.Months + j.Months, i.Days + j.Days, i.Ms + j.Ms + us/1000 - 1, us % 1000}
}

// Neg returns -i.
func (i Interval) Neg() Interval { return Interval{}.Add(Interval{-i.Months, -i.Days, -i.Ms, -i.Us}) }

// Scale returns i * factor / divisor, which may not be Valid. Fractions of months become days, and fractions of days time.
func (i Interval) Scale(factor, divisor float64) Interval {
	micro := func(f float64) float64 { return math.RoundToEven(f*1e6) / 1e6 }
	months, ofMonth := math.Modf(float64(i.Months) * factor / divisor)
	days, ofDay := math.Modf(float64(i.Days) * factor / divisor)
	moreDays, moreOfDay := math.Modf(micro(ofMonth * MonthDays))
	seconds := micro((ofDay + moreOfDay) * 86400)
	days += moreDays + math.Trunc(seconds/86400)
	us := float64(i.Ms) * 1000 // a sum that is divided may not be Valid
	if i.Valid() {
		us = float64(i.Micros())
	}
	us = math.RoundToEven(us*factor/divisor + float64(math.Mod(seconds, 86400)*1e6))
	if size := max(math.Abs(months), math.Abs(days), math.Abs(us)/1000); size >= maxIntervalMs || math.IsNaN(size) {
		return Interval{Months: 1 << 40}
	}
	return Interval{Months: int64(months), Days: int64(days)}.WithMicros(int64(us))
}

// After returns the instant that is i after ms, which may be outside the years 1 to 9999. Months and days keep the local time of
// day, and a day that the month lacks becomes its last. The caller adds Us.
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
	us := i.Micros()
	if us == 0 && len(dst) > from {
		return dst
	}
	begin(us)
	return AppendClock(dst, max(us, -us))
}

// AppendClock appends microseconds as in "04:05:06.7".
func AppendClock(dst []byte, us int64) []byte {
	const hour = HourMs * 1000
	if us < 10*hour {
		dst = append(dst, '0')
	}
	return time.UnixMicro(us%hour).UTC().AppendFormat(strconv.AppendInt(dst, us/hour, 10), ":04:05.999999")
}
