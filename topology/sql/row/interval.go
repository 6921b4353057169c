package row

import (
	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
)

// FromInterval makes an INTERVAL. months and days must fit 32 bits, and ms as microseconds 64 bits.
func FromInterval(months, days, ms int64) Value {
	v := FromInt(ms)
	if months != 0 || days != 0 {
		v.Text = Pack(FromInt(months), FromInt(days)).Text
	}
	return v
}

// Interval returns the fields of an INTERVAL.
func (v Value) Interval() (months, days, ms int64) {
	first, rest, _ := Next(v.Text)
	second, _, _ := Next(rest)
	return first.Int(), second.Int(), v.Int()
}

func (v Value) interval() (i calendar.Interval) {
	i.Months, i.Days, i.Ms = v.Interval()
	i.Us = v.SubMillis()
	return i
}

func parseInterval(s string, micros bool) (Value, error) {
	i, err := calendar.ParseInterval(s)
	if err != nil {
		return Value{}, err
	}
	if !micros {
		return FromInterval(i.Months, i.Days, i.Micros()/1000), nil
	}
	return FromInterval(i.Months, i.Days, i.Ms).AddMicros(i.Us), nil
}
