package expr

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// withPattern builds a function of a value, a time pattern and an optional zone.
func (c *call) withPattern(t row.Type, compile func(string) (timePattern, error), f func(row.Value, timePattern, *time.Location) row.Value,
) Compiled {
	pattern, patternOK := prepared(c.binder, c.args[1], "pattern of times", keptPatterns, compile)
	zone, zoneOK := func(string) (*time.Location, bool) { return time.UTC, true }, true
	if len(c.args) == 3 {
		zone, zoneOK = prepared(c.binder, c.args[2], "time zone", keptZones, loadZone)
	}
	if !patternOK || !zoneOK {
		return Compiled{}
	}
	return c.strict(t, func(a values) row.Value {
		if p, ok := pattern(a[1].Text); ok {
			if z, ok := zone(a[2].Text); ok {
				return f(a[0], p, z)
			}
		}
		return null
	})
}

func formatTimestamp(c *call) Compiled {
	return c.withPattern(typeVarchar, compileTimePattern, func(v row.Value, p timePattern, zone *time.Location) row.Value {
		if !c.fail.timestamp(v.Int()).Set {
			return null
		}
		var room [64]byte
		return row.FromText(string(p.format(room[:0], goTime(v).In(zone))))
	})
}

func parseTimestamp(c *call) Compiled {
	return c.withPattern(typeTimestamp, readingPattern, func(v row.Value, p timePattern, zone *time.Location) row.Value {
		ms, ok := p.parse(v.Text, zone)
		if !ok {
			return c.fail("the text is no time of this pattern")
		}
		return row.FromInt(ms)
	})
}

func fromUnixTime(c *call) Compiled {
	return c.apply(typeTimestamp, c.args[0], func(v row.Value) row.Value { return c.fail.timestamp(v.Int()) }).Compiled
}

func unixTimestamp(c *call) Compiled {
	if len(c.args) == 0 {
		return Compiled{Type: typeBigInt, Eval: func(row.Row) row.Value { return row.FromInt(c.scope.nowMs()) }}
	}
	return c.apply(typeBigInt, c.args[0], wholeMillis).Compiled
}

// timeUnit is a number of milliseconds, or a number of months.
type timeUnit struct{ ms, months int64 }

var timeUnits = map[string]timeUnit{
	"MILLISECOND": {ms: 1}, "SECOND": {ms: 1000}, "MINUTE": {ms: 60_000}, "HOUR": {ms: 3_600_000}, "DAY": {ms: dayMs}, "WEEK": {ms: 7 * dayMs},
	"MONTH": {months: 1}, "QUARTER": {months: 3}, "YEAR": {months: 12},
}

// unit reads the first argument. The result is a DATE if the time is one and stays one, or else a TIMESTAMP.
func (c *call) unit() (u timeUnit, t row.Type, result func(ms int64) row.Value, ok bool) {
	x, word := c.args[0], ""
	if x.Constant {
		word = x.Eval(nil).Text
	}
	if u, ok = timeUnits[strings.TrimSuffix(strings.ToUpper(word), "S")]; !ok {
		known := slices.Sorted(maps.Keys(timeUnits))
		hint := syntax.DidYouMean(word, known)
		if hint == "" {
			hint = "; write one of " + strings.Join(known, ", ")
		}
		c.refuse(x.e, "%s is no unit of time%s", shown(x.e), hint)
		return u, t, nil, false
	}
	if !c.day || u.ms%dayMs != 0 {
		return u, typeTimestamp, c.fail.timestamp, true
	}
	toDate, _ := converter{how: casting, fail: c.fail}.step(typeTimestamp, row.Of(row.Date))
	return u, row.Of(row.Date), func(ms int64) row.Value { return toDate.on(c.fail.timestamp(ms)) }, true
}

func dateTrunc(c *call) Compiled {
	u, t, result, ok := c.unit()
	if !ok {
		return Compiled{}
	}
	return c.apply(t, c.args[1], func(v row.Value) row.Value {
		ms := v.Int()
		switch {
		case ms < firstMs || ms >= endMs:
			return c.fail(whyCalendar)
		case u.months == 0:
			return result(ms - (ms-firstMs)%u.ms) // the year 1 began on a Monday
		}
		year, month, _ := time.UnixMilli(ms).UTC().Date()
		return result(time.Date(year, month-(month-1)%time.Month(u.months), 1, 0, 0, 0, 0, time.UTC).UnixMilli())
	}).Compiled
}

func dateAdd(c *call) Compiled {
	u, t, result, ok := c.unit()
	if !ok {
		return Compiled{}
	}
	most := (endMs - firstMs) / max(u.ms, u.months*28*dayMs)
	return c.pair(t, c.args[1], c.args[2], func(count, v row.Value) row.Value {
		n, ms := count.Int(), v.Int()
		switch {
		case ms < firstMs || ms >= endMs || n > most || n < -most:
			return c.fail(whyCalendar)
		case u.months == 0:
			return result(ms + n*u.ms).AddMicros(v.SubMillis())
		}
		year, month, day := time.UnixMilli(ms).UTC().Date()
		last := time.Date(year, month+time.Month(n*u.months)+1, 0, 0, 0, 0, 0, time.UTC) // of the month that is reached
		return result(last.UnixMilli() - int64(max(last.Day()-day, 0))*dayMs + floorMod(ms, dayMs)).AddMicros(v.SubMillis())
	})
}
