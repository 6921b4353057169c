package row

import "cmp"

// A time keeps its milliseconds, rounded down, in Num. The remaining 1 to 999 microseconds are a third packed value in Text, after the
// months and days of an interval. So a whole millisecond has one form, which is also that of stored state without microseconds.

// subMillisTexts has the Text of each remainder without months and days, so that a time needs no allocation.
var subMillisTexts = func() (texts [1000]string) {
	for us := 1; us < len(texts); us++ {
		texts[us] = Pack(FromInt(0), FromInt(0), FromInt(int64(us))).Text
	}
	return texts
}()

// FromMicros makes a TIME, a TIMESTAMP, or an INTERVAL without months and days, from microseconds.
func FromMicros(us int64) Value { return FromInt(0).AddMicros(us) }

// Micros is Int in microseconds, for a TIME, TIMESTAMP or INTERVAL.
func (v Value) Micros() int64 { return v.Int()*1000 + v.SubMillis() }

// SubMillis returns the 0 to 999 microseconds that a TIME, TIMESTAMP or INTERVAL has beyond Int.
//
// Unstable: it is for the engine; use Micros.
func (v Value) SubMillis() int64 {
	if v.Text == "" {
		return 0
	}
	_, rest, _ := Next(v.Text)
	_, rest, _ = Next(rest)
	us, _, _ := Next(rest)
	return us.Int()
}

// AddMicros adds microseconds to a TIME, TIMESTAMP or INTERVAL. NULL stays NULL.
//
// Unstable: it is for the engine; use FromMicros.
func (v Value) AddMicros(us int64) Value {
	if us == 0 || !v.Set {
		return v
	}
	months, days, ms := v.Interval()
	rest := v.SubMillis() + us%1000 + 1000
	ms, rest = ms+us/1000+rest/1000-1, rest%1000
	switch v = FromInterval(months, days, ms); {
	case v.Text == "":
		v.Text = subMillisTexts[rest]
	case rest != 0:
		v.Text += Pack(FromInt(rest)).Text
	}
	return v
}

// compareTimes orders two times, given their whole milliseconds.
func compareTimes(a, b Value, aMs, bMs int64) int {
	if aMs != bMs {
		return cmp.Compare(aMs, bMs)
	}
	return cmp.Compare(a.SubMillis(), b.SubMillis())
}
