package rewrite

import (
	"math"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const (
	// maxBound keeps sums of bounds far from an overflow. In milliseconds it is 35,000 years, in microseconds 35.
	maxBound = 1 << 50
	// maxTimePairs bounds the pairs of columns for which all conditions of a join are examined.
	maxTimePairs = 16

	dayMs = 24 * 60 * 60 * 1000
)

// interval holds the inclusive bounds of a whole number.
type interval struct{ low, high int64 }

// narrow applies the condition e, and reports whether the interval now implies it. bound returns c if comparing x with y means
// comparing the number with c.
func (i *interval) narrow(e syntax.Expr, bound func(x, y syntax.Expr) (c int64, ok bool)) bool {
	all := comparisons(e)
	implied := all != nil
	for _, b := range all {
		c, ok := bound(b.X, b.Y)
		if !ok {
			c, ok = bound(b.Y, b.X)
			b.Op = mirrored[b.Op]
		}
		switch {
		case !ok || b.Op == "<>" || c < -maxBound || c > maxBound:
			implied = false
		case b.Op == "<":
			i.high = min(i.high, c-1)
		case b.Op == "<=":
			i.high = min(i.high, c)
		case b.Op == ">":
			i.low = max(i.low, c+1)
		case b.Op == ">=":
			i.low = max(i.low, c)
		default:
			i.low, i.high = max(i.low, c), min(i.high, c)
		}
	}
	return implied
}

// timeBounds finds a column of each side whose difference the conditions bound in both directions. It returns those that remain.
func (r *rewriter) timeBounds(conditions []syntax.Expr, middle int) (found *rel.TimeBounds, remaining []syntax.Expr) {
	remaining = conditions
	for _, pair := range r.timePairs(conditions, middle) {
		ms, rest := r.pairBounds(conditions, pair)
		if ms.low == math.MinInt64 || ms.high == math.MaxInt64 || ms.low > ms.high {
			continue
		}
		// A BIGINT may be any number, so timestamps have priority.
		if found == nil || pair.kind == row.Timestamp {
			found, remaining = &rel.TimeBounds{Left: pair.minus, Right: pair.plus - middle, LowMs: ms.low, HighMs: ms.high}, rest
		}
		if pair.kind == row.Timestamp {
			break
		}
	}
	return found, remaining
}

// pairBounds returns the bounds of a difference in milliseconds, and the conditions that they do not imply. Joins apply bounds to whole
// milliseconds, so those of times with microseconds are rounded outwards, and imply nothing. Two equal infinities are within any
// bounds, so a strict condition stays too, unless the plan must be that of release 0.3.0.
func (r *rewriter) pairBounds(conditions []syntax.Expr, pair timePair) (bounds interval, rest []syntax.Expr) {
	bounds = interval{math.MinInt64, math.MaxInt64}
	fine := pair.kind == row.Timestamp && (r.plan.Times == expr.Micros || pair.micros)
	_, rest = split(conditions, func(e syntax.Expr) bool {
		return bounds.narrow(e, func(x, y syntax.Expr) (int64, bool) {
			d, ok := r.difference(x, y)
			if fine {
				return -d.ms*1000 - d.us, ok && d.columns() == pair
			}
			return -d.ms, ok && d.us == 0 && d.columns() == pair
		}) && !fine && (pair.kind != row.Timestamp || r.plan.Times == expr.RoundedMillis || !isStrict(e))
	})
	if fine && bounds.low != math.MinInt64 && bounds.high != math.MaxInt64 {
		bounds = interval{row.FromMicros(bounds.low).Int(), row.FromMicros(bounds.high + 999).Int()}
	}
	return bounds, rest
}

func isStrict(e syntax.Expr) bool {
	for _, b := range comparisons(e) {
		if b.Op == "<" || b.Op == ">" {
			return true
		}
	}
	return false
}

// timePair stands for the difference of two columns.
type timePair struct {
	plus, minus int
	kind        row.Kind
	micros      bool // a column has them
}

func (r *rewriter) timePairs(conditions []syntax.Expr, middle int) (pairs []timePair) {
	for _, e := range conditions {
		for _, c := range comparisons(e) {
			if d, ok := r.difference(c.X, c.Y); ok && len(pairs) < maxTimePairs {
				p := d.columns()
				p.plus, p.minus = max(p.plus, p.minus), min(p.plus, p.minus)
				if p.minus < middle && p.plus >= middle && !slices.Contains(pairs, p) {
					pairs = append(pairs, p)
				}
			}
		}
	}
	return pairs
}

// timeSum is plus - minus + ms + us.
type timeSum struct {
	plus, minus *rel.Ref
	ms, us      int64
}

func (s timeSum) columns() timePair {
	return timePair{s.plus.Column, s.minus.Column, s.plus.Type.Kind, s.plus.Type.Micros || s.minus.Type.Micros}
}

// difference returns x - y if that is the difference of two times of one type, plus a constant.
func (r *rewriter) difference(x, y syntax.Expr) (s timeSum, ok bool) {
	ok = r.addTerms(&s, x, 1) && r.addTerms(&s, y, -1) && s.plus != nil && s.minus != nil
	return s, ok && sameValues(s.plus.Type, s.minus.Type) && (s.plus.Type.Kind == row.Timestamp || s.plus.Type.Kind == row.BigInt)
}

func (r *rewriter) addTerms(s *timeSum, e syntax.Expr, sign int64) bool {
	switch e := e.(type) {
	case *rel.Ref:
		slot := &s.plus
		if sign < 0 {
			slot = &s.minus
		}
		free := *slot == nil
		*slot = e
		return free
	case *syntax.Binary:
		if e.Op == "+" {
			return r.addTerms(s, e.X, sign) && r.addTerms(s, e.Y, sign)
		}
		if e.Op == "-" {
			return r.addTerms(s, e.X, sign) && r.addTerms(s, e.Y, -sign)
		}
	}
	t, v, ok := r.constant(e)
	ms := v.Int()
	if ms < -maxBound || ms > maxBound {
		return false
	}
	if t.Kind == row.Interval && v.Set {
		months, days, _ := v.Interval()
		ms, ok = ms+days*dayMs, months == 0
		s.us += sign * v.SubMillis()
	}
	s.ms += sign * ms
	return ok && v.Set && (t.Kind == row.Interval || isInteger(t)) && max(s.ms, -s.ms) <= maxBound
}
