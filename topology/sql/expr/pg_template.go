package expr

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/template"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var pgTemplateFunctions = []*builtin{
	{names: "TO_CHAR", forms: "(x, template) → VARCHAR",
		about: "A time, interval or number as text, by a template such as YYYY-MM-DD or FM990.00.",
		overloads: slices.Concat(pgBuilt("timestamp|timestamptz|interval: T text -> text", pgTimeToChar),
			pgBuilt("int|int8|numeric|float8: T text -> text", pgNumberToChar))},
	{names: "TO_TIMESTAMP", forms: "(text, template) → TIMESTAMP; (seconds) → TIMESTAMP",
		about: "Reads a time, or converts seconds since 1970.",
		overloads: slices.Concat(pgBuilt("text text -> timestamptz", pgFromChar),
			pgStrict("float8 -> timestamptz", pgFromSeconds))},
	{names: "TO_DATE", forms: "(text, template) → DATE", about: "Reads a date.", overloads: pgBuilt("text text -> date", pgFromChar)},
}

func pgFromSeconds(c *call, a values) row.Value {
	switch seconds := a[0].Float(); {
	case !(math.Abs(seconds) < endMs/1000):
		return c.fail(whyCalendar)
	case c.scope.Times == RoundedMillis:
		return c.fail.timestamp(int64(math.Round(seconds * 1000)))
	default:
		us := int64(math.RoundToEven((seconds-postgresEpochUs/1e6)*1e6)) + postgresEpochUs
		return c.fail.instant(c.scope.Times.Fit(c.result, row.FromMicros(us)))
	}
}

func pgTimeToChar(c *call) Compiled {
	t := c.args[0].Type
	zone, compile := c.zoneOf(t), template.ForTime
	if t.Kind == row.Interval {
		compile = template.ForInterval
	} else if t.Postgres == "timestamp" {
		zone = time.FixedZone("", 0)
	}
	return withPrepared(c, 1, "template", compile, func(p template.Time, a values) row.Value {
		switch {
		case a[1].Text == "":
			return null
		case t.Kind == row.Interval:
			return row.FromText(p.FormatInterval(intervalOf(a[0])))
		}
		return row.FromText(p.Format(goTime(a[0]).In(zone)))
	})
}

func pgNumberToChar(c *call) Compiled {
	return withPrepared(c, 1, "template", template.ForNumber, func(p *template.Number, a values) row.Value {
		if c.args[0].Type.Kind != row.Double {
			return row.FromText(p.Format(numberOf(a[0]).Round(p.Places).String()))
		}
		if !finite(a[0].Float()) {
			return c.fail(whyDomain)
		}
		return row.FromText(p.Format(strconv.FormatFloat(a[0].Float(), 'f', p.Places, 64)))
	})
}

func pgFromChar(c *call) Compiled {
	return withPrepared(c, 1, "template", template.ForParsing, func(p template.Time, a values) row.Value {
		us, stated, err := p.Parse(a[0].Text)
		local := c.scope.Times.Fit(typeTimestamp, row.FromMicros(us))
		if days, _ := calendar.Split(local.Int()); err != nil || c.result.Kind == row.Date {
			return c.fail.unless(row.FromInt(days), err)
		}
		return c.fail.timestamp(calendar.FromLocal(local.Int(), cmp.Or(stated, c.scope.Zone))).AddMicros(local.SubMillis())
	})
}
