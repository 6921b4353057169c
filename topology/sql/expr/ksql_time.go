package expr

import (
	"time"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var ksqlTimes = &class{name: "a TIME", takes: ofKinds(row.Time), cast: row.Of(row.Time)}

var ksqlTimeFunctions = []*builtin{
	{names: "CONVERT_TZ", forms: "(time, from_zone, to_zone) → TIMESTAMP",
		about: "What clocks show in to_zone when they show time in from_zone.",
		takes: []*class{instants, texts, texts}, scalar: ksqlConvertZone},
	{names: "DATESUB TIMESTAMPSUB", forms: "(unit, n, time) → TIMESTAMP or DATE", about: "The time n units earlier.",
		takes: []*class{units, wholes, instants}, scalar: func(c *call) Compiled {
			c.args[1] = c.apply(typeBigInt, c.args[1], negate(typeBigInt, c.fail))
			return dateAdd(c)
		}},
	{names: "TIMEADD", forms: "(unit, n, time_of_day) → TIME", about: "The time of day n units later. It wraps around midnight.",
		takes: []*class{units, wholes, ksqlTimes}, scalar: ksqlShiftTime(1)},
	{names: "TIMESUB", forms: "(unit, n, time_of_day) → TIME", about: "The time of day n units earlier.",
		takes: []*class{units, wholes, ksqlTimes}, scalar: ksqlShiftTime(-1)},
	{names: "FORMAT_DATE", forms: "(date, pattern) → VARCHAR", about: "The date as text.",
		takes: []*class{instants, texts}, scalar: formatTimestamp},
	{names: "FORMAT_TIME", forms: "(time_of_day, pattern) → VARCHAR", about: "The time of day as text.",
		takes: []*class{ksqlTimes, texts}, scalar: formatTimestamp},
	{names: "PARSE_DATE", forms: "(text, pattern) → DATE", about: "Parses a date.",
		takes: []*class{texts, texts}, scalar: ksqlParse(row.Date, ksqlDays)},
	{names: "PARSE_TIME", forms: "(text, pattern) → TIME", about: "Parses a time of day.",
		takes: []*class{texts, texts}, scalar: ksqlParse(row.Time, func(v row.Value) row.Value { return row.FromInt(floorMod(v.Int(), dayMs)) })},
	{names: "FROM_DAYS", forms: "(days) → DATE", about: "The date for days since the Unix epoch.",
		takes: []*class{wholes}, scalar: func(c *call) Compiled { return c.apply(row.Of(row.Date), c.ksqlMidnight(), ksqlDays).Compiled }},
	{names: "UNIX_DATE", forms: "([date]) → INT", about: "The date, or today in UTC, in days since the Unix epoch.",
		takes: []*class{instants}, optional: 1, scalar: func(c *call) Compiled {
			toDays := func(v row.Value) row.Value { return step(ksqlDays).on(c.fail.timestamp(v.Int())) }
			return c.apply(typeInt, operand{unixTimestamp(c), c.e}, toDays).Compiled
		}},
	{names: "DATETOSTRING", forms: "(days, pattern) → VARCHAR", about: "FORMAT_DATE of days since the Unix epoch.",
		takes: []*class{wholes, texts}, scalar: func(c *call) Compiled {
			c.args[0] = c.ksqlMidnight()
			return formatTimestamp(c)
		}},
	{names: "STRINGTODATE", forms: "(text, pattern) → INT", about: "PARSE_DATE, in days since the Unix epoch.",
		takes: []*class{texts, texts}, scalar: ksqlParse(row.Int, ksqlDays)},
	{names: "TIMESTAMPTOSTRING", forms: "(milliseconds, pattern [, zone]) → VARCHAR", about: "The same as FORMAT_TIMESTAMP.",
		takes: []*class{instants, texts, texts}, optional: 1, scalar: formatTimestamp},
	{names: "STRINGTOTIMESTAMP", forms: "(text, pattern [, zone]) → BIGINT", about: "PARSE_TIMESTAMP, in milliseconds since the Unix epoch.",
		takes: []*class{texts, texts, texts}, optional: 1, scalar: ksqlParse(row.BigInt, nil)},
}

func ksqlDays(ms row.Value) row.Value {
	return row.FromInt((ms.Int() - floorMod(ms.Int(), dayMs)) / dayMs)
}

// ksqlMidnight converts the first argument from days to a TIMESTAMP.
func (c *call) ksqlMidnight() operand {
	return c.apply(typeTimestamp, c.args[0], func(days row.Value) row.Value {
		if ms, ok := multiply(days.Int(), dayMs); ok {
			return c.fail.timestamp(ms)
		}
		return c.fail(whyCalendar)
	})
}

func ksqlParse(k row.Kind, convert step) func(*call) Compiled {
	return func(c *call) Compiled {
		parsed := parseTimestamp(c)
		if parsed.bad() {
			return parsed
		}
		return c.apply(row.Of(k), operand{parsed, c.e}, convert).Compiled
	}
}

func ksqlShiftTime(sign int64) func(*call) Compiled {
	return func(c *call) Compiled {
		unit, _, _, ok := c.unit()
		if !ok {
			return Compiled{}
		}
		return c.pair(row.Of(row.Time), c.args[1], c.args[2], func(n, v row.Value) row.Value {
			return row.FromInt(floorMod(v.Int()+sign*(n.Int()%dayMs)*unit.ms, dayMs)).AddMicros(v.SubMillis())
		})
	}
}

func ksqlConvertZone(c *call) Compiled {
	fromZone, fromOK := prepared(c.binder, c.args[1], "time zone", keptZones, loadZone)
	toZone, toOK := prepared(c.binder, c.args[2], "time zone", keptZones, loadZone)
	if !fromOK || !toOK {
		return Compiled{}
	}
	return c.strict(typeTimestamp, func(a values) row.Value {
		from, fromOK := fromZone(a[1].Text)
		to, toOK := toZone(a[2].Text)
		if !fromOK || !toOK || !c.fail.timestamp(a[0].Int()).Set {
			return null
		}
		t := time.UnixMilli(a[0].Int()).UTC()
		t = time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), from).In(to)
		_, offsetSeconds := t.Zone()
		return c.fail.timestamp(t.UnixMilli() + 1000*int64(offsetSeconds)).AddMicros(a[0].SubMillis())
	})
}
