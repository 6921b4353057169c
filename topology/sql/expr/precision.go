package expr

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Every operation keeps the microseconds of its operands. The few that can make microseconds out of none, such as reading text or
// dividing an interval, pass their result through Precision.Fit. So a query in milliseconds never sees any.
//
// A query in microseconds may read a column that has only milliseconds. Its type has Millis, and constants that are compared with it
// are truncated as its records were: at = '10:15:00.0006' finds the record that was written with that time.

// Precision is that of the times which a query computes. Plans store it.
type Precision string

// The precisions.
const (
	// RoundedMillis is that of the plans of 0.3.0. They must go on rounding, or they could not retract what is in their state.
	RoundedMillis Precision = ""
	Millis        Precision = "ms"
	Micros        Precision = "us"
)

// Fit gives the times in a value the precision of their type, or else p.
func (p Precision) Fit(t row.Type, v row.Value) row.Value {
	if v.Text == "" || p == Micros && !micros.Any(t, micros.Coarse) {
		return v
	}
	return micros.Map(t, v, func(t row.Type, v row.Value) row.Value {
		switch {
		case t.Micros, p == Micros && !t.Millis:
			return v
		case p != RoundedMillis:
			return micros.Truncate(t, v)
		case t.Kind == row.Interval:
			return micros.Round(v, 1000, 0)
		}
		return micros.Round(v, 1000, firstMs*1000)
	})
}

// parsedAs returns the type for package pgtext, with which it does not round a time that Fit will shorten.
func (p Precision) parsedAs(t row.Type) row.Type {
	if p == Micros {
		return t
	}
	return micros.Mark(t, func(t *row.Type) { t.Millis = !t.Micros })
}

// parsed is Fit for the result of package pgtext. Plans in milliseconds have no infinity, since release 0.3.0 may run them.
func (p Precision) parsed(t row.Type, v row.Value, err error) (row.Value, error) {
	if v = p.Fit(t, v); err == nil && (roundedOut(t, v) || p != Micros && micros.HasInfinity(&t, v)) {
		return null, syntax.Codef("22008", syntax.Pos{}, "%s", Message(whyTimeField))
	}
	return v, err
}

// roundedOut reports whether rounding has taken a time to the end of its range.
func roundedOut(t row.Type, v row.Value) bool {
	return t.Kind == row.Time && v.Int() >= dayMs || t.Kind == row.Timestamp && v.Int() >= endMs && !row.IsInfinite(t.Kind, v)
}

// RoundedLiteral is the warning for a comparison with RoundedMillis whose literal is rounded up.
const RoundedLiteral = "the query rounds a compared time such as '23:59:59.999999' up to the next millisecond, as release 0.3.0 does; " +
	"write at most three digits after the second, or DROP and create it when the cluster's upgrade is complete"

// checkRounding takes a quoted literal, and the value of type t that it was read as.
func (b *binder) checkRounding(literal operand, t row.Type, v row.Value) {
	if b.scope.Inexact == nil || b.scope.Times != RoundedMillis || b.comparisons == 0 || !micros.Any(t, micros.IsTime) {
		return
	}
	if truncated, err := b.pgReader(t, Millis)(literal.Eval(nil)); err == nil && truncated != v {
		b.scope.Inexact(RoundedLiteral, true)
	}
}

// Truncates reports whether a query of this precision has only the milliseconds of a time of type t.
func (p Precision) Truncates(t row.Type) bool { return t.Millis || p != Micros && !t.Micros }

// Equates declares that columns of two types are tested for equality, and tells s.Inexact if only one of them has microseconds.
func (s Scope) Equates(a, b row.Type) {
	finer := func(a, b row.Type) bool { return micros.Any(a, micros.Fine) && micros.Any(b, s.Times.Truncates) }
	if s.Inexact != nil && finer(a, b) != finer(b, a) {
		s.Inexact("a time in milliseconds is compared with one in microseconds, so times that were equal may not match; "+
			"write date_trunc('milliseconds', …) around the finer one", true)
	}
}

func isComparison(e syntax.Expr) bool {
	switch e := e.(type) {
	case *syntax.Between, *syntax.In, *syntax.Quantified:
		return true
	case *syntax.Binary:
		return holds[e.Op] != [3]bool{}
	}
	return false
}

// comparedWith truncates the times of a constant if those of the other operand's type were truncated.
func (b *binder) comparedWith(x operand, other row.Type) operand {
	if !x.Constant || !micros.Any(x.Type, micros.IsTime) {
		return x
	}
	t := x.Type
	if !t.Nested() {
		t.Micros, t.Millis = false, other.Millis || other.Kind == row.BigInt
	} else if t.Equal(other) || len(t.Fields) > 0 && slices.EqualFunc(t.Fields, other.Fields, sameColumnType) {
		t = other
	}
	return operand{constant(x.Type, Micros.Fit(t, x.Eval(nil))), x.e}
}

func sameColumnType(a, b row.Column) bool { return a.Type.Equal(b.Type) }

// postgresEpochUs is 2000-01-01. PostgreSQL counts from there, which decides how it rounds.
const postgresEpochUs = 946_684_800_000_000

// rounded applies the precision that the type of a cast names, as in timestamp(0).
func (b *binder) rounded(x operand, fail failure) operand {
	if x.bad() || !micros.Any(x.Type, func(t row.Type) bool { return t.RoundTo != 0 }) {
		return x
	}
	round := func(t row.Type, v row.Value) row.Value {
		if row.IsInfinite(t.Kind, v) {
			return v
		}
		origin := int64(0)
		if t.Kind == row.Timestamp {
			origin = postgresEpochUs
		}
		if v = micros.Round(v, int64(max(t.RoundTo, 1)), origin); roundedOut(t, v) || !intervalOf(v).Valid() {
			return fail(whyTimeField)
		}
		return v
	}
	return b.apply(withoutRounding(x.Type), x, func(v row.Value) row.Value { return micros.Map(x.Type, v, round) })
}

func withoutRounding(t row.Type) row.Type { return micros.Mark(t, func(t *row.Type) { t.RoundTo = 0 }) }

// computedInterval returns an interval that may be finer than its operands.
func (c *call) computedInterval(i calendar.Interval) row.Value {
	return c.scope.Times.Fit(pgInterval, c.fail.interval(i))
}

// instant returns a TIMESTAMP, or fails if it is outside the years 1 to 9999.
func (fail failure) instant(v row.Value) row.Value {
	if !fail.timestamp(v.Int()).Set {
		return null
	}
	return v
}

// shifted returns the TIMESTAMP that is an interval after v, which may be out of range.
func shifted(v row.Value, by calendar.Interval, zone *time.Location) row.Value {
	return row.FromInt(by.After(v.Int(), zone)).AddMicros(v.SubMillis() + by.Us)
}

// timeOfDay drops the days of a TIMESTAMP or an INTERVAL.
func timeOfDay(v row.Value) row.Value {
	return row.FromInt(floorMod(v.Int(), dayMs)).AddMicros(v.SubMillis())
}

func wholeMillis(v row.Value) row.Value { return row.FromInt(v.Int()) }

func goTime(v row.Value) time.Time {
	return time.UnixMilli(v.Int()).Add(time.Duration(v.SubMillis()) * time.Microsecond).UTC()
}

func orderTimes(u, v row.Value) int {
	if u.Num != v.Num {
		return orderWhole(u, v)
	}
	return cmp.Compare(u.SubMillis(), v.SubMillis())
}
