package expr

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	whyTimeField = reason("22008", "a field of the date or time is out of range")
	whyStride    = reason("22008", "the stride is not positive")
	whyMonths    = reason("0A000", "a stride cannot have months or years")
)

var pgTimeFunctions = []*builtin{
	{names: "NOW CURRENT_TIMESTAMP TRANSACTION_TIMESTAMP STATEMENT_TIMESTAMP PROCTIME", forms: "() → TIMESTAMP",
		about: "The current time; fixed within a query that ends.", overloads: pgBuilt("int? -> timestamptz", pgNow)},
	{names: "CLOCK_TIMESTAMP", forms: "() → TIMESTAMP", about: "The node's clock at each call.", volatile: true,
		overloads: pgUnfolded("-> timestamptz", func(*call) row.Value { return row.FromInt(time.Now().UnixMilli()) })},
	{names: "CURRENT_DATE", forms: " → DATE", about: "The day of NOW.", overloads: pgBuilt("-> date", pgNow)},
	{names: "LOCALTIME CURRENT_TIME", forms: " → TIME", about: "The time of day of NOW.", overloads: pgBuilt("int? -> time", pgNow)},
	{names: "LOCALTIMESTAMP", forms: " → TIMESTAMP", about: "NOW without a time zone.", overloads: pgBuilt("int? -> timestamp", pgNow)},
	{names: "DATE", forms: "(x) → DATE", about: "The same as CAST(x AS DATE).",
		overloads: pgBuilt("raw -> date", func(c *call) Compiled { return c.pgConvert(c.e, c.args[0], c.result).Compiled })},
	{names: "EXTRACT", forms: "(field FROM time) → NUMERIC", about: "A field of a time or interval, such as year, dow or epoch.",
		overloads: pgBuilt("date|time|timestamp|timestamptz|interval: text T -> numeric", pgExtract)},
	{names: "DATE_PART", forms: "(field, time) → DOUBLE", about: "EXTRACT as a DOUBLE.",
		overloads: pgBuilt("date|time|timestamp|timestamptz|interval: text T -> float8", pgDatePart)},
	{names: "DATE_BIN", forms: "(stride, time [, origin]) → TIMESTAMP",
		about:     "The start of the bin that has the time. The default origin is 1970.",
		overloads: pgStrict("timestamp|timestamptz: interval T T? -> T", pgDateBin)},
	{names: "AGE", forms: "([later,] earlier) → INTERVAL", about: "The difference in years, months and days; by default from today.",
		overloads: pgBuilt("timestamp|timestamptz: T T? -> interval", pgAge)},
	{names: "TIMEZONE", forms: "(zone, time) → TIMESTAMP", about: "The same as time AT TIME ZONE zone.",
		overloads: pgBuilt("text|interval: T timestamptz -> timestamp; text|interval: T timestamp -> timestamptz", pgAtZone)},
	{names: "ISFINITE", forms: "(time) → BOOLEAN", about: "Whether it is neither infinity nor -infinity.",
		overloads: pgStrict("date|timestamp|timestamptz|interval: T -> bool", pgIsFinite)},
	{names: "MAKE_DATE", forms: "(year, month, day) → DATE", about: "A date from its fields.",
		overloads: pgLax("int int int -> date", pgMakeTime)},
	{names: "MAKE_TIME", forms: "(hour, minute, seconds) → TIME", about: "A time of day from its fields.",
		overloads: pgLax("int int float8 -> time", pgMakeTime)},
	{names: "MAKE_TIMESTAMP", forms: "(year, month, day, hour, minute, seconds) → TIMESTAMP", about: "A time without a zone from its fields.",
		overloads: pgLax("int int int int int float8 -> timestamp", pgMakeTime)},
	{names: "MAKE_TIMESTAMPTZ", forms: "(year, month, day, hour, minute, seconds [, zone]) → TIMESTAMP", about: "An instant from its fields.",
		overloads: pgLax("int int int int int float8 text? -> timestamptz", pgMakeTime)},
	{names: "MAKE_INTERVAL", forms: "([years, months, weeks, days, hours, mins, secs]) → INTERVAL", about: "An interval from its fields.",
		overloads: pgLax("int? int? int? int? int? int? float8? -> interval", pgMakeInterval)},
	{names: "JUSTIFY_HOURS", forms: "(interval) → INTERVAL", about: "Turns 24 hours into a day.",
		overloads: pgStrict("interval -> interval", func(c *call, a values) row.Value {
			return c.fail.interval(intervalOf(a[0]).JustifyHours())
		})},
	{names: "JUSTIFY_DAYS", forms: "(interval) → INTERVAL", about: "Turns 30 days into a month.",
		overloads: pgStrict("interval -> interval", func(c *call, a values) row.Value {
			i := intervalOf(a[0])
			days := i.Months*calendar.MonthDays + i.Days
			return c.fail.interval(calendar.Interval{Months: days / calendar.MonthDays, Days: days % calendar.MonthDays, Ms: i.Ms, Us: i.Us})
		})},
	{names: "JUSTIFY_INTERVAL", forms: "(interval) → INTERVAL", about: "JUSTIFY_HOURS and JUSTIFY_DAYS, with one sign for all fields.",
		overloads: pgStrict("interval -> interval", func(c *call, a values) row.Value {
			return c.fail.interval(intervalOf(pgCanonical(pgInterval)(a[0])))
		})},
}

func (c *call) now() operand {
	return operand{Compiled{Type: typeTimestamp, Eval: func(row.Row) row.Value { return row.FromInt(c.scope.nowMs()) }}, c.e}
}

// pgNow takes the number of fractional digits.
func pgNow(c *call) Compiled {
	now := c.now()
	if len(c.args) == 1 {
		now.Compiled = c.pair(typeTimestamp, now, c.args[0], func(u, v row.Value) row.Value {
			unit := tens[3-min(max(v.Int(), 0), 3)]
			return row.FromInt((u.Int() + unit/2) / unit * unit)
		})
	}
	return c.pgCoerce(now, c.result).Compiled
}

// withPrepared is strict for a function whose argument at is compiled, as prepared does it.
func withPrepared[T any](c *call, at int, what string, compile func(string) (T, error), f func(T, values) row.Value) Compiled {
	get, ok := prepared(c.binder, c.args[at], what, keptPatterns, compile)
	if !ok {
		return Compiled{}
	}
	return c.strict(c.result, func(a values) row.Value {
		if compiled, ok := get(a[at].Text); ok {
			return f(compiled, a)
		}
		return null
	})
}

func pgDateBin(c *call, a values) row.Value {
	switch stride := intervalOf(a[0]); {
	case stride.Months != 0:
		return c.fail(whyMonths)
	case intervalSign(a[0]) <= 0:
		return c.fail(whyStride)
	default:
		us := min(stride.SpanMs(), endMs-firstMs)*1000 + stride.Us // all longer strides have the same result
		return c.fail.instant(a[1].AddMicros(-floorMod(a[1].Micros()-a[2].Micros(), us)))
	}
}

func intervalSign(v row.Value) int { return row.Compare(pgInterval, v, row.FromInt(0)) }

func pgAge(c *call) Compiled {
	t := c.args[0].Type
	if len(c.args) == 1 {
		c.args = []operand{c.pgCoerce(c.pgCoerce(c.now(), row.Of(row.Date)), t), c.args[0]}
	}
	zone := c.zoneOf(t)
	return c.strict(pgInterval, func(a values) row.Value {
		negative := orderTimes(a[0], a[1]) < 0
		if negative {
			a[0], a[1] = a[1], a[0]
		}
		later, earlier := calendar.ToLocal(a[0].Int(), zone), calendar.ToLocal(a[1].Int(), zone)
		toYear, toMonth, toDay := time.UnixMilli(later).UTC().Date()
		year, month, day := time.UnixMilli(earlier).UTC().Date()
		clock := row.FromInt(floorMod(later, dayMs) - floorMod(earlier, dayMs)).AddMicros(a[0].SubMillis() - a[1].SubMillis())
		borrowed, ms := calendar.Split(clock.Int())
		age := calendar.Interval{Months: int64(toYear-year)*12 + int64(toMonth-month), Days: int64(toDay-day) + borrowed, Ms: ms}
		if age.Us = clock.SubMillis(); age.Days < 0 {
			age = age.Add(calendar.Interval{Months: -1, Days: int64(calendar.DaysIn(year, month))})
		}
		if negative {
			age = age.Neg()
		}
		return c.fail.interval(age)
	})
}

func pgAtZone(c *call) Compiled {
	convert, sign := calendar.FromLocal, int64(-1)
	if c.result.Postgres == "timestamp" {
		convert, sign = calendar.ToLocal, 1
	}
	if c.args[0].Type.Kind == row.Interval {
		return c.strict(c.result, func(a values) row.Value {
			if months, days, _ := a[0].Interval(); months != 0 || days != 0 {
				return c.fail("the offset of a time zone cannot have days or months")
			}
			return c.fail.timestamp(a[1].Int() + sign*a[0].Int()).AddMicros(a[1].SubMillis())
		})
	}
	return withPrepared(c, 0, "time zone", pgtext.Zone, func(zone *time.Location, a values) row.Value {
		return c.fail.timestamp(convert(a[1].Int(), zone)).AddMicros(a[1].SubMillis())
	})
}

// pgMakeTime writes the fields as a literal, so that they are checked in the same way.
func pgMakeTime(c *call, args row.Row) row.Value {
	if slices.Contains(args, null) {
		return null
	}
	var text []byte
	if c.result.Kind != row.Time {
		text, args = fmt.Appendf(text, "%04d-%02d-%02d ", args[0].Int(), args[1].Int(), args[2].Int()), args[3:]
	}
	if len(args) > 0 {
		text = fmt.Appendf(text, "%02d:%02d:%09.6f ", args[0].Int(), args[1].Int(), args[2].Float())
	}
	if len(args) == 4 {
		if _, err := pgtext.Zone(args[3].Text); err != nil {
			return c.fail(err.Error())
		}
		text = append(text, args[3].Text...)
	}
	v, err := pgtext.Parse(c.result, string(text), c.scope.Zone)
	v, err = c.scope.Times.parsed(c.result, v, err)
	if err != nil || slices.ContainsFunc(args, func(v row.Value) bool { return v.Int() < 0 }) || bytes.Contains(text, []byte("--")) {
		return c.fail(whyTimeField)
	}
	return v
}

func pgMakeInterval(c *call, args row.Row) row.Value {
	if slices.Contains(args, null) {
		return null
	}
	var a [7]row.Value
	copy(a[:], args)
	return c.computedInterval(calendar.Interval{
		Months: a[0].Int()*12 + a[1].Int(), Days: a[2].Int()*7 + a[3].Int(), Ms: a[4].Int()*calendar.HourMs + a[5].Int()*calendar.MinuteMs,
	}.Add(calendar.Lengths["second"].Scale(a[6].Float(), 1)))
}
