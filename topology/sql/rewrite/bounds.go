package rewrite

import (
	"math"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A join of two streams can forget old rows if it knows how far apart the times of a pair can be. timeBounds finds that
// range:
//
//  1. Each comparison is brought into the form right time - left time op constant, if its operands are sums of those
//     two columns and of constants (difference).
//  2. For each such pair of columns, the comparisons narrow an interval (pairBounds).
//  3. A pair with both a lower and an upper bound becomes the join's Bounds. The conditions that these imply are dropped.
//
// For u.at BETWEEN s.at - INTERVAL '1' SECOND AND s.at + INTERVAL '1' MINUTE:
//
//	Join inner where u.at BETWEEN …          Join inner with u.at - s.at from -1s to 1m
//	  Scan s                             →     Scan s
//	  Scan u                                   Scan u
//
// Special cases:
//   - Bounds are inclusive, so in milliseconds u.at > s.at - INTERVAL '1' SECOND gives -999ms.
//   - A BIGINT may be a time in milliseconds, or any other number. So the first pair of TIMESTAMPs wins, and else the
//     first of BIGINTs.
//   - An interval with months gives no bound, since a month has no fixed length.
//   - Conditions that contradict each other give no bounds, and stay as they are.
//   - With microseconds, and for a strict comparison of timestamps, the condition stays beside the bounds; see
//     pairBounds.

const (
	// maxBound keeps sums of bounds far from an overflow. In milliseconds it is 35,000 years, in microseconds 35.
	maxBound = 1 << 50
	// maxTimePairs bounds the pairs of columns for which all conditions of a join are examined.
	maxTimePairs = 16

	dayMs = 24 * 60 * 60 * 1000
)

// interval holds the inclusive bounds of a whole number.
type interval struct{ low, high int64 }

// isBounded reports whether both ends have been narrowed from the range of an int64.
func (i *interval) isBounded() bool { return i.low != math.MinInt64 && i.high != math.MaxInt64 }

// narrow applies the condition e, and reports whether the interval now implies it. bound returns c if comparing x with y means
// comparing the number with c.
func (i *interval) narrow(e syntax.Expr, bound func(x, y syntax.Expr) (c int64, ok bool)) bool {
	all := comparisons(e)
	implied := all != nil
	for _, b := range all {
		c, ok := bound(b.X, b.Y)
		if !ok {
			c, ok = bound(b.Y, b.X) // the number may be on the right, as in 3 >= n
			b.Op = mirrored[b.Op]
		}
		tooLarge := c < -maxBound || c > maxBound
		switch {
		case !ok || b.Op == "<>" || tooLarge:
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
			i.low = max(i.low, c)
			i.high = min(i.high, c)
		}
	}
	return implied
}

// timeBounds finds a column of each side whose difference the conditions bound in both directions. It returns those that remain.
func (r *rewriter) timeBounds(conditions []syntax.Expr, middle int) (found *rel.TimeBounds, remaining []syntax.Expr) {
	remaining = conditions
	for _, pair := range r.timePairs(conditions, middle) {
		ms, rest := r.pairBounds(conditions, pair)
		if isEmpty := ms.low > ms.high; !ms.isBounded() || isEmpty {
			continue
		}
		if found == nil || pair.kind == row.Timestamp {
			found = &rel.TimeBounds{Left: pair.minus, Right: pair.plus - middle, LowMs: ms.low, HighMs: ms.high}
			remaining = rest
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
	inMicros := pair.kind == row.Timestamp && (r.plan.Times == expr.Micros || pair.micros)
	keepsStrict := pair.kind == row.Timestamp && r.plan.Times != expr.RoundedMillis
	// If x - y is the pair's difference plus a constant, then x op y means that difference op -constant.
	bound := func(x, y syntax.Expr) (int64, bool) {
		d, ok := r.difference(x, y)
		isPair := ok && d.columns() == pair
		if inMicros {
			return -d.ms*1000 - d.us, isPair
		}
		return -d.ms, isPair && d.us == 0
	}
	_, rest = split(conditions, func(e syntax.Expr) bool {
		implied := bounds.narrow(e, bound)
		staysAnyway := inMicros || keepsStrict && isStrict(e)
		return implied && !staysAnyway
	})
	if inMicros && bounds.isBounded() {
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
	micros      bool // a column has microseconds
}

// timePairs lists the pairs of a left and a right column whose difference some condition compares. plus is the right one.
func (r *rewriter) timePairs(conditions []syntax.Expr, middle int) (pairs []timePair) {
	for _, e := range conditions {
		for _, c := range comparisons(e) {
			if d, ok := r.difference(c.X, c.Y); ok && len(pairs) < maxTimePairs {
				p := d.columns()
				if p.plus < p.minus {
					p.plus, p.minus = p.minus, p.plus
				}
				spansJoin := p.minus < middle && p.plus >= middle
				if spansJoin && !slices.Contains(pairs, p) {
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
	isSum := r.addTerms(&s, x, 1) && r.addTerms(&s, y, -1)
	hasBothColumns := s.plus != nil && s.minus != nil
	if !isSum || !hasBothColumns {
		return s, false
	}
	isTime := s.plus.Type.Kind == row.Timestamp || s.plus.Type.Kind == row.BigInt
	return s, isTime && sameValues(s.plus.Type, s.minus.Type)
}

// addTerms adds sign * e to s. It reports false for a second column with the same sign, and for a term that is no
// column, whole number or interval of a fixed length.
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
		ms += days * dayMs
		ok = months == 0
		s.us += sign * v.SubMillis()
	}
	s.ms += sign * ms
	isDuration := ok && v.Set && (t.Kind == row.Interval || isInteger(t))
	return isDuration && max(s.ms, -s.ms) <= maxBound
}
