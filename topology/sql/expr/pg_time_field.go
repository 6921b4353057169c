package expr

import (
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	errUnit       = sqlstate.Define("22023", "it is unknown; write one such as year, month, day, hour, minute or second")
	errUnitOfType = sqlstate.Define("0A000", "the type does not have that unit of time")
)

// julianEpoch is the Julian day of 1970-01-01.
const julianEpoch = 2440588

const minuteUs = calendar.MinuteMs * 1000

// clockFields reads the microseconds of a day or of an interval.
var clockFields = map[string]func(us int64) numeric.Number{
	"microsecond": func(us int64) numeric.Number { return numeric.New(us%minuteUs, 0) },
	"millisecond": func(us int64) numeric.Number { return numeric.New(us%minuteUs, 3) },
	"second":      func(us int64) numeric.Number { return numeric.New(us%minuteUs, 6) },
	"minute":      func(us int64) numeric.Number { return numeric.New(us/minuteUs%60, 0) },
	"hour":        func(us int64) numeric.Number { return numeric.New(us/minuteUs/60, 0) },
}

var dateFields = map[string]func(time.Time) int{
	"day": time.Time.Day, "doy": time.Time.YearDay, "year": time.Time.Year,
	"dow":        func(t time.Time) int { return int(t.Weekday()) },
	"isodow":     func(t time.Time) int { return int(t.Weekday()+6)%7 + 1 },
	"week":       func(t time.Time) int { _, week := t.ISOWeek(); return week },
	"isoyear":    func(t time.Time) int { year, _ := t.ISOWeek(); return year },
	"month":      func(t time.Time) int { return int(t.Month()) },
	"quarter":    func(t time.Time) int { return int(t.Month()+2) / 3 },
	"decade":     func(t time.Time) int { return t.Year() / 10 },
	"century":    func(t time.Time) int { return (t.Year() + 99) / 100 },
	"millennium": func(t time.Time) int { return (t.Year() + 999) / 1000 },
	"julian":     func(t time.Time) int { return int((t.UnixMilli() + julianEpoch*dayMs) / dayMs) },
}

var zoneFields = map[string]func(offsetMs int64) int64{
	"timezone":        func(ms int64) int64 { return ms / 1000 },
	"timezone_hour":   func(ms int64) int64 { return ms / calendar.HourMs },
	"timezone_minute": func(ms int64) int64 { return ms / calendar.MinuteMs % 60 },
}

// timeField reads one field of a value.
type timeField func(row.Value) numeric.Number

func pgExtract(c *call) Compiled {
	t := c.args[1].Type
	return withPrepared(c, 0, "field of "+pgtext.TypeName(t), func(word string) (field timeField, err error) {
		unit := calendar.Unit(word)
		switch {
		case clockFields[unit] == nil && dateFields[unit] == nil && zoneFields[unit] == nil && unit != "epoch":
			return nil, errUnit
		case t.Kind == row.Date:
			field = fieldOfDate(unit)
		case t.Kind == row.Timestamp && (zoneFields[unit] == nil || t.Postgres == ""):
			field = fieldOfTimestamp(unit, c.zoneOf(t))
		case t.Kind == row.Interval, t.Kind == row.Time && dateFields[unit] == nil:
			field = fieldOfInterval(unit)
		}
		if field == nil {
			err = errUnitOfType
		}
		return field, err
	}, func(field timeField, a values) row.Value {
		if c.result.Kind == row.Double {
			return row.FromFloat(field(a[1]).Float())
		}
		return row.FromText(field(a[1]).String())
	})
}

func pgDatePart(c *call) Compiled {
	if c.args[1].Type.Kind == row.Date {
		c.args[1] = c.pgCoerce(c.args[1], pgLocal)
	}
	return pgExtract(c)
}

func fieldOfDate(unit string) timeField {
	if unit == "epoch" {
		return func(v row.Value) numeric.Number { return numeric.New(v.Int()*(dayMs/1000), 0) }
	}
	if f := dateFields[unit]; f != nil {
		return func(v row.Value) numeric.Number { return numeric.New(int64(f(time.UnixMilli(v.Int()*dayMs).UTC())), 0) }
	}
	return nil
}

func fieldOfTimestamp(unit string, zone *time.Location) timeField {
	ofClock, ofDate, ofZone := clockFields[unit], fieldOfDate(unit), zoneFields[unit]
	return func(v row.Value) numeric.Number {
		switch days, clock := calendar.Split(calendar.ToLocal(v.Int(), zone)); {
		case ofClock != nil:
			return ofClock(clock*1000 + v.SubMillis())
		case ofZone != nil:
			return numeric.New(ofZone(calendar.OffsetMs(v.Int(), zone)), 0)
		case unit == "epoch":
			return numeric.New(v.Int(), 3).Add(numeric.New(v.SubMillis(), 6))
		case unit == "julian":
			return ofDate(row.FromInt(days)).Add(numeric.New(clock*1000+v.SubMillis(), 0).Div(numeric.New(dayMs*1000, 0)))
		default:
			return ofDate(row.FromInt(days))
		}
	}
}

// fieldOfInterval also reads a TIME, which has the form of an interval without days.
func fieldOfInterval(unit string) timeField {
	ofClock, months := clockFields[unit], calendar.Lengths[unit].Months
	if ofClock == nil && months == 0 && unit != "day" && unit != "epoch" {
		return nil
	}
	return func(v row.Value) numeric.Number {
		switch i := intervalOf(v); {
		case ofClock != nil:
			return ofClock(i.Micros())
		case unit == "epoch": // here a year has 365.25 days
			return numeric.New(i.SpanMs()+i.Months/12*(5.25*dayMs), 3).Add(numeric.New(i.Us, 6))
		case unit == "day":
			return numeric.New(i.Days, 0)
		case unit == "month":
			return numeric.New(i.Months%12, 0)
		case unit == "quarter":
			return numeric.New(i.Months%12/3+1, 0)
		default:
			return numeric.New(i.Months/months, 0)
		}
	}
}

func pgDateTrunc(c *call) Compiled {
	session, ofInterval := c.zoneOf(c.result), c.result.Kind == row.Interval
	zoneNamed := func(string) (*time.Location, bool) { return session, true }
	if len(c.args) == 3 {
		var ok bool
		if zoneNamed, ok = prepared(c.binder, c.args[2], "time zone", keptZones, pgtext.Zone); !ok {
			return Compiled{}
		}
	}
	return withPrepared(c, 0, "unit of time", func(word string) (calendar.Interval, error) {
		unit, ok := calendar.Lengths[calendar.Unit(word)]
		switch {
		case !ok:
			return unit, errUnit
		case ofInterval && unit.Days > 1:
			return unit, errUnitOfType
		}
		return unit, nil
	}, func(unit calendar.Interval, a values) row.Value {
		if ofInterval {
			return c.fail.interval(truncateInterval(intervalOf(a[1]), unit))
		}
		if zone, ok := zoneNamed(a[2].Text); ok && unit.Us != 0 {
			return c.fail.instant(a[1])
		} else if ok {
			return c.fail.timestamp(truncateTimestamp(a[1].Int(), unit, zone))
		}
		return null
	})
}

func truncateInterval(i, unit calendar.Interval) calendar.Interval {
	switch {
	case unit.Months != 0:
		return calendar.Interval{Months: i.Months - i.Months%unit.Months}
	case unit.Days != 0:
		return i.WithMicros(0)
	}
	return i.WithMicros(i.Micros() - i.Micros()%unit.Micros())
}

func truncateTimestamp(ms int64, unit calendar.Interval, zone *time.Location) int64 {
	local := calendar.ToLocal(ms, zone)
	switch {
	case unit.Ms != 0:
		return ms - floorMod(local, unit.Ms)
	case unit.Days != 0:
		return calendar.FromLocal(local-floorMod(local-firstMs, unit.SpanMs()), zone) // the year 1 began on a Monday
	}
	firstYear := 1
	if unit == calendar.Lengths["decade"] {
		firstYear = 0
	}
	year, month, _ := time.UnixMilli(local).UTC().Date()
	month -= (time.Month(year-firstYear)*12 + month - 1) % time.Month(unit.Months)
	return calendar.FromLocal(time.Date(year, month, 1, 0, 0, 0, 0, time.UTC).UnixMilli(), zone)
}
