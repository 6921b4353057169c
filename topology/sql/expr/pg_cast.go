package expr

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

var (
	whyUnderflow = reason("22003", "the number is too close to zero for its type")
	whyJSONKind  = reason("22023", "the JSON value is not of the kind that this needs")
)

func (b *binder) pgCast(e *syntax.Cast) Compiled {
	inner := e.X
	if array, ok := inner.(*syntax.Construct); ok && array.Kind == row.Array && e.Type.Kind == row.Array {
		each := *array // the cast types the elements, which need no common type of their own
		each.Parts = nil
		for _, part := range array.Parts {
			t := *e.Type.Element
			if nested, ok := part.(*syntax.Construct); ok && nested.Kind == row.Array && t.Kind != row.Array {
				t = e.Type
			}
			each.Parts = append(each.Parts, &syntax.Cast{Pos: e.Pos, X: part, Type: t})
		}
		inner = &each
	}
	x := b.bind(inner)
	if x.bad() {
		return Compiled{}
	}
	return b.pgConvert(e, x, withDimensionsOf(x, e.Type)).Compiled
}

// withDimensionsOf nests an array type as deeply as x is, since int[] stands for arrays of any number of dimensions.
func withDimensionsOf(x operand, to row.Type) row.Type {
	const mostInLiteral = 6 // PostgreSQL's limit
	if to.Kind != row.Array || to.Element.Kind == row.Array {
		return to
	}
	for t := x.Type; t.Kind == row.Array && t.Element.Kind == row.Array; t = *t.Element {
		to = row.ArrayOf(to)
	}
	for n := 2; x.quoted && n <= mostInLiteral && strings.HasPrefix(x.Eval(nil).Text, strings.Repeat("{", n)); n++ {
		to = row.ArrayOf(to)
	}
	return to
}

// pgConvert is CAST by PostgreSQL's rules.
func (b *binder) pgConvert(at syntax.Expr, x operand, to row.Type) operand {
	x = b.adopt(x, to)
	s, ok := pgConverter{b, b.failure(at)}.step(x.Type, to)
	if !ok {
		return operand{b.refuseAs(codeNoCast, at, "%s cannot be cast to %s", pgtext.TypeName(x.Type), pgtext.TypeName(to)), x.e}
	}
	if x.Type.Millis && micros.IsTime(to) && !x.Constant {
		to.Micros, to.Millis = false, true
	}
	return b.rounded(b.apply(pgWithoutLength(to), x, s), b.failure(at))
}

// pgCoerce converts x to a type that it is known to convert to.
func (b *binder) pgCoerce(x operand, to row.Type) operand {
	x = b.adopt(x, to)
	s, _ := pgConverter{b, b.failure(x.e)}.step(x.Type, to)
	return b.apply(to, x, s)
}

// pgAssignable reports whether INSERT converts without a cast.
func pgAssignable(from, to row.Type) bool {
	if from.Kind == to.Kind && from.Element != nil {
		return pgAssignable(*from.Element, *to.Element)
	}
	_, common := pgCommon(from, to)
	_, asKSQL := converter{how: assigning}.step(from, to)
	return common || asKSQL || to.Kind == row.Varchar || from.Kind == row.Timestamp && to.Kind == row.Time
}

// pgReader returns the input function of a type.
func (b *binder) pgReader(t row.Type, times Precision) func(row.Value) (row.Value, error) {
	byName, as := b.scope.signature(t.Postgres+"in"), times.parsedAs(t)
	return func(v row.Value) (row.Value, error) {
		parsed, err := pgtext.Parse(as, v.Text, b.scope.Zone)
		if err != nil && byName != nil {
			b.poll()
			return byName.Eval(row.Row{v})
		}
		return times.parsed(t, parsed, err)
	}
}

type pgConverter struct {
	*binder
	fail failure
}

// then returns the step that applies s and next. Either may be nil.
func (s step) then(next step) step {
	if s == nil {
		return next
	}
	if next == nil {
		return s
	}
	return func(v row.Value) row.Value { return next.on(s(v)) }
}

// step returns nil if a value needs no conversion.
func (c pgConverter) step(from, to row.Type) (s step, ok bool) {
	if s, ok = c.ruledStep(from, to); ok {
		return s, true
	}
	switch {
	case from.Kind == row.Unknown, from.Kind == row.JSON && to.Kind == row.JSON,
		!from.Nested() && from.Equal(to) && from.Postgres == to.Postgres:
		return nil, true
	case pgIsNumber(from) && pgIsNumber(to):
		return c.number(from, to), true
	case to.Kind == row.Varchar && !isParsed(to):
		return c.text(from).then(c.limit(to)), true
	case from.Kind == row.Varchar:
		read := c.pgReader(to, c.scope.Times)
		return func(v row.Value) row.Value {
			if len(v.Text) > maxOperandBytes {
				return c.fail(whyLargeOperand)
			}
			parsed, err := read(v)
			if err != nil && c.scope.QuotesTexts && !c.folding && syntax.Errors(err) == nil {
				err = syntax.Codef(SQLState(err.Error()), syntax.Pos{}, "%.100q is not valid for the type %s: %v", v.Text, pgtext.TypeName(to), err)
			}
			if parsed = c.fail.unless(parsed, err); parsed.Set {
				c.checkText(&to, v.Text)
			}
			return parsed
		}, true
	case from.Kind == row.JSON:
		return c.fromJSON(to)
	case to.Kind == row.JSON:
		return func(v row.Value) row.Value {
			if !c.fail.printable(&from, v) {
				return null
			}
			return c.fail.json(pgtext.JSON(from, v, c.scope.Zone))
		}, from.Nested()
	case from.Kind == row.Struct && to.Kind == row.Struct:
		return c.fields(from, to)
	case from.Nested() && from.Kind == to.Kind:
		each, ok := c.step(*from.Element, *to.Element)
		return c.fail.eachElement(from.Kind, each), ok
	case isDay(from) && isMoment(to):
		return c.moment(from, to), from.Kind != row.Date || to.Kind != row.Time
	case to.Kind == row.Interval && (from.Kind == row.Time || isWhole(from) && !c.scope.postgres()):
		return func(v row.Value) row.Value { return c.fail.interval(intervalOf(v)) }, true
	case from.Kind == row.Interval && to.Kind == row.Time:
		return timeOfDay, true
	}
	return converter{how: casting, fail: c.fail}.step(from, to)
}

// json returns JSON that an expression has assembled from parts in normal form, or fails if it could not be read back.
func (fail failure) json(doc string) row.Value {
	if len(doc) > MaxResultBytes {
		return fail(whyLarge)
	}
	return fail.checkedJSON(doc)
}

func (fail failure) checkedJSON(doc string) row.Value {
	if strings.Count(doc, "[")+strings.Count(doc, "{") > jsonb.MaxDepth || strings.Contains(doc, `\u0000`) {
		return fail.unless(row.ParseText(pgJSON, doc))
	}
	return row.FromText(doc)
}

// text is the cast to text. It differs from output for booleans and character(n).
func (c pgConverter) text(from row.Type) step {
	switch {
	case from.Kind == row.Boolean:
		return func(v row.Value) row.Value { return row.FromText(strconv.FormatBool(v.True())) }
	case from.Postgres == "bpchar":
		return func(v row.Value) row.Value { return row.FromText(strings.TrimRight(v.Text, " ")) }
	}
	return c.output(from)
}

// output returns the output function of a type.
func (c pgConverter) output(from row.Type) step {
	if from.Kind == row.Varchar || from.Kind == row.JSON || pgIsExact(from) {
		return printed(from)
	}
	if name := c.scope.signature(from.Postgres + "out"); name != nil {
		return func(v row.Value) row.Value { return c.fail.unless(name.Eval(row.Row{v})) }
	}
	return func(v row.Value) row.Value {
		if !c.fail.printable(&from, v) {
			return null
		}
		return c.fail.bounded(string(pgtext.Append(make([]byte, 0, 32), from, v, c.scope.Zone)))
	}
}

// limit truncates or pads to the length of a type.
func (c pgConverter) limit(t row.Type) step {
	name, length, _ := strings.Cut(strings.TrimSuffix(t.Postgres, ")"), "(")
	n, _ := strconv.ParseInt(length, 10, 64)
	if name == "char" {
		n = 1
	}
	if n <= 0 {
		return nil
	}
	return func(v row.Value) row.Value {
		if name == "bpchar" {
			return (&call{binder: c.binder, fail: c.fail}).padded(values{v, row.FromInt(n)}, false)
		}
		return row.FromText(v.Text[:offsetOf(v.Text, n)])
	}
}

func (c pgConverter) number(from, to row.Type) step {
	switch {
	case to.Kind == row.Double && pgIsExact(from):
		return func(v row.Value) row.Value { return c.fail.unless(pgtext.Parse(to, v.Text, nil)) }
	case to.Postgres == "float4":
		return numberStep(from, to, c.fail).then(c.fail.single)
	case to.Kind == row.Double:
		return numberStep(from, to, c.fail)
	case from.Kind == row.Double && isWhole(to):
		return func(v row.Value) row.Value {
			f := math.RoundToEven(v.Float())
			return c.fail.integer(&to, int64(f), f >= -1<<63 && f < 1<<63)
		}
	case from.Kind == row.Double:
		digits := 15 // those that survive any round trip
		if from.Postgres == "float4" {
			digits = 6
		}
		return func(v row.Value) row.Value {
			return c.fail.unless(pgtext.Parse(to, strconv.FormatFloat(v.Float(), 'g', digits, 64), nil))
		}
	case to.Kind == row.Numeric && pgIsExact(from), isWhole(to) && pgRank(pgNumbers, from) <= pgRank(pgNumbers, to):
		return nil
	case isWhole(to):
		return func(v row.Value) row.Value {
			n, ok := numberOf(v).Round(0).Unscaled()
			return c.fail.integer(&to, n, ok)
		}
	}
	return func(v row.Value) row.Value {
		n := numberOf(v).Round(to.Scale)
		if to.Kind == row.Decimal && !n.Fits(to.Precision-to.Scale) {
			return c.fail(whyOverflow)
		}
		return row.FromText(n.String())
	}
}

// single rounds a DOUBLE to the precision of a real.
func (fail failure) single(v row.Value) row.Value {
	return fail.float(float64(float32(v.Float())), !finite(v.Float()), v.Float() == 0)
}

// float returns f, or fails if it is infinite or zero although the operands do not explain that.
func (fail failure) float(f float64, mayBeInfinite, mayBeZero bool) row.Value {
	switch {
	case math.IsInf(f, 0) && !mayBeInfinite:
		return fail(whyOverflow)
	case f == 0 && !mayBeZero:
		return fail(whyUnderflow)
	case math.IsNaN(f):
		f = math.NaN() // CPUs differ in its bits
	}
	return row.FromFloat(f)
}

func (c pgConverter) fromJSON(to row.Type) (step, bool) {
	wanted, convert := jsonb.KindNumber, step(nil)
	switch {
	case to.Nested():
		as := c.scope.Times.parsedAs(to)
		return func(v row.Value) row.Value {
			parsed := c.fail.unless(pgtext.FromJSON(as, v.Text, c.scope.Zone))
			if parsed.Set {
				c.checkText(&to, v.Text)
			}
			return c.scope.Times.Fit(to, parsed)
		}, true
	case to.Kind == row.Boolean:
		wanted, convert = jsonb.KindBoolean, func(v row.Value) row.Value { return row.FromBool(v.Text == "true") }
	case pgIsNumber(to):
		convert = c.number(pgNumeric, to)
	default:
		return nil, false
	}
	return func(v row.Value) row.Value {
		if jsonb.KindOf(v.Text) != wanted {
			return c.fail(whyJSONKind)
		}
		return convert.on(v)
	}, true
}

// zoneOf returns the zone in which the fields of a value of t are read.
func (b *binder) zoneOf(t row.Type) *time.Location {
	if t.Kind != row.Timestamp || t.Postgres == "timestamp" || b.scope.Zone == nil {
		return time.UTC
	}
	return b.scope.Zone
}

func (c pgConverter) moment(from, to row.Type) step {
	fromZone, toZone := c.zoneOf(from), c.zoneOf(to)
	fromDate, toDate, toTime := from.Kind == row.Date, to.Kind == row.Date, to.Kind == row.Time
	if from.Kind == to.Kind && fromZone == toZone {
		return nil
	}
	return c.fail.unlessInfinite(from, to, func(v row.Value) row.Value {
		local := calendar.ToLocal(v.Int(), fromZone)
		switch days, clock := calendar.Split(local); {
		case toDate:
			return row.FromInt(days)
		case toTime:
			return row.FromInt(clock).AddMicros(v.SubMillis())
		case fromDate:
			local *= dayMs
		}
		return c.fail.timestamp(calendar.FromLocal(local, toZone)).AddMicros(v.SubMillis())
	})
}

func (c pgConverter) fields(from, to row.Type) (step, bool) {
	places, steps := make([]int, len(to.Fields)), make([]step, len(to.Fields))
	unchanged := len(from.Fields) == len(to.Fields)
	for i, f := range to.Fields {
		ok := !pgIsRecord(from)
		if places[i] = pgFieldSource(from, to, i); places[i] >= 0 {
			steps[i], ok = c.step(from.Fields[places[i]].Type, f.Type)
		}
		if !ok {
			return nil, false
		}
		unchanged = unchanged && places[i] == i && steps[i] == nil
	}
	if unchanged {
		return nil, true
	}
	return c.fail.eachField(places, steps), true
}
