package expr

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var pgTimeOperators = map[string][]overload{
	"+": slices.Concat(pgCommutative(pgTimeShifts(1)), pgCommutative(pgStrict("date time -> timestamp", func(_ *call, a values) row.Value {
		return row.FromInt(a[0].Int() * dayMs).AddMicros(a[1].Micros())
	}))),
	"-": slices.Concat(pgTimeShifts(-1),
		pgStrict("date date -> int", func(_ *call, a values) row.Value { return row.FromInt(a[0].Int() - a[1].Int()) }),
		pgStrict("time|timestamp|timestamptz: T T -> interval", func(c *call, a values) row.Value {
			return c.fail.interval(intervalOf(a[0]).Add(intervalOf(a[1]).Neg()).JustifyHours())
		})),
	"*": pgCommutative(pgStrict("interval float8 -> interval", func(c *call, a values) row.Value {
		return c.computedInterval(intervalOf(a[0]).Scale(a[1].Float(), 1))
	})),
	"/": pgStrict("interval float8 -> interval", func(c *call, a values) row.Value {
		if a[1].Float() == 0 {
			return c.fail(whyZero)
		}
		return c.computedInterval(intervalOf(a[0]).Scale(1, a[1].Float()))
	}),
}

// pgSwapped returns the overloads of a binary operator with their operands exchanged.
func pgSwapped(overloads []overload) (swapped []overload) {
	for _, o := range overloads {
		swapped = append(swapped, overload{params: []row.Type{o.params[1], o.params[0]}, result: o.result, scalar: func(c *call) Compiled {
			slices.Reverse(c.args)
			return o.scalar(c)
		}})
	}
	return swapped
}

func pgCommutative(overloads []overload) []overload {
	return slices.Concat(overloads, pgSwapped(overloads))
}

// pgTimeShifts adds a length of time for the sign 1, and subtracts it for -1.
func pgTimeShifts(sign int64) []overload {
	by := func(v row.Value) calendar.Interval {
		if sign < 0 {
			return intervalOf(v).Neg()
		}
		return intervalOf(v)
	}
	return slices.Concat(
		pgStrict("date int -> date", func(c *call, a values) row.Value {
			days := a[0].Int() + sign*a[1].Int()
			if days < firstMs/dayMs || days >= endMs/dayMs {
				return c.fail(whyCalendar)
			}
			return row.FromInt(days)
		}),
		pgBuilt("timestamp|timestamptz: T interval -> T; date interval -> timestamp", func(c *call) Compiled {
			zone := c.zoneOf(c.result)
			c.args[0] = c.pgCoerce(c.args[0], c.result)
			return c.strict(c.result, func(a values) row.Value { return c.fail.instant(shifted(a[0], by(a[1]), zone)) })
		}),
		pgStrict("time interval -> time", func(_ *call, a values) row.Value { return timeOfDay(a[0].AddMicros(by(a[1]).Micros())) }),
		pgStrict("interval interval -> interval", func(c *call, a values) row.Value { return c.fail.interval(intervalOf(a[0]).Add(by(a[1]))) }))
}
