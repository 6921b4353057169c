package numeric

import (
	"math"
	"math/big"
	"math/bits"
)

// A Number is an integer and a scale, so each operation is one on integers. It is tried in an int64, with a check for
// overflow, and repeated with big.Int only if that fails. The scale of the result is PostgreSQL's:
//
//	1.5 + 2.25     150 + 225 at scale 2       3.75                       the larger scale
//	1.5 * 2.25     15 * 225 at scale 3        3.375                      the sum of the scales
//	10 / 3         10^17 / 3 at scale 16      3.3333333333333333         at least 16 significant digits
//	1 / 3          10^20 / 3 at scale 20      0.33333333333333333333
//
// Special cases:
//   - PostgreSQL stores digits in base 10,000, and estimates the size of a quotient from the first of those on each
//     side. Div imitates that, since the scale shows in the text of the result.
//   - A quotient has at least the scales of its operands, but at most maxInexactScale.
//   - Rounding is a division by 1 at the wanted scale. Rounding 1250 to -2 places gives 13 at scale -2, which is
//     extended to 1300.

// An inexact result has about so many significant digits, and at most so many places.
const (
	significantDigits = 16
	maxInexactScale   = 1000
)

// Neg returns -n.
func (n Number) Neg() Number {
	if n.large != nil {
		return FromBig(new(big.Int).Neg(n.large), n.scale)
	}
	return Number{small: -n.small, scale: n.scale}
}

// Abs returns n without its sign.
func (n Number) Abs() Number {
	if n.Sign() < 0 {
		return n.Neg()
	}
	return n
}

// Cmp returns -1, 0 or 1 as n is below, equal to or above m.
func (n Number) Cmp(m Number) int { return n.Sub(m).Sign() }

// Add returns n + m, with the larger of their scales.
func (n Number) Add(m Number) Number {
	if n.scale < m.scale {
		n = n.extend(m.scale)
	} else if m.scale < n.scale {
		m = m.extend(n.scale)
	}
	sum := n.small + m.small
	// Unless it has wrapped around, a sum is above n exactly if m is positive.
	if fits := n.large == nil && m.large == nil && (sum > n.small) == (m.small > 0); fits {
		return New(sum, n.scale)
	}
	return FromBig(new(big.Int).Add(n.digits(), m.digits()), n.scale)
}

// Sub returns n - m, with the larger of their scales.
func (n Number) Sub(m Number) Number { return n.Add(m.Neg()) }

// Mul returns n * m, with the sum of their scales.
func (n Number) Mul(m Number) Number {
	high, low := bits.Mul64(n.magnitude(), m.magnitude())
	if fits := n.large == nil && m.large == nil && high == 0 && low <= math.MaxInt64; fits {
		return Number{small: n.small * m.small, scale: n.scale + m.scale}
	}
	return FromBig(new(big.Int).Mul(n.digits(), m.digits()), n.scale+m.scale)
}

// magnitude returns the absolute value of small.
func (n Number) magnitude() uint64 { return uint64(max(n.small, -n.small)) }

// extend appends zeros up to a scale.
func (n Number) extend(scale int) Number {
	more := scale - n.scale
	if more <= smallDigits {
		return n.Mul(Number{small: tens[more], scale: more})
	}
	return n.Mul(FromBig(powerOfTen(more), more))
}

// Div returns n / m. m must not be 0. The scale moves in steps of 4, since PostgreSQL estimates it in base 10,000.
func (n Number) Div(m Number) Number {
	nExponent, nFirst := n.leading()
	mExponent, mFirst := m.leading()
	weight := nExponent>>2 - mExponent>>2 // the quotient is near 10,000^weight
	// These are the first digits in base 10,000. For equal ones, PostgreSQL assumes that the quotient is the smaller.
	if nFirst/tens[3-nExponent&3] <= mFirst/tens[3-mExponent&3] {
		weight--
	}
	return n.quotient(m, inexactScale(4*weight, max(n.scale, m.scale)), true)
}

// inexactScale returns the scale for a result near 10^exponent.
func inexactScale(exponent, least int) int {
	return min(max(significantDigits-exponent, least), maxInexactScale)
}

// Quo returns n / m, truncated to an integer. m must not be 0.
func (n Number) Quo(m Number) Number { return n.quotient(m, 0, false) }

// Mod returns the remainder of Quo.
func (n Number) Mod(m Number) Number { return n.Sub(n.Quo(m).Mul(m)) }

// quotient returns n / m at a scale, rounded or truncated.
func (n Number) quotient(m Number, scale int, round bool) Number {
	up := scale - n.scale + m.scale
	sign := int64(n.Sign() * m.Sign())
	if up < 0 { // the digits of the result are those of n * 10^up / m, so the divisor gets the zeros
		m = m.extend(m.scale - up)
		up = 0
	}
	if fits128Bits := n.large == nil && m.large == nil && up <= smallDigits; fits128Bits {
		if high, low := bits.Mul64(n.magnitude(), uint64(tens[up])); high < m.magnitude() { // or else Div64 would panic
			if q, rest := bits.Div64(high, low, m.magnitude()); q < math.MaxInt64 { // with room to round up
				if round && 2*rest >= m.magnitude() {
					q++
				}
				return New(sign*int64(q), scale)
			}
		}
	}
	q, rest := new(big.Int).QuoRem(n.extend(n.scale+up).digits(), m.digits(), new(big.Int))
	if round && rest.Lsh(rest, 1).CmpAbs(m.digits()) >= 0 {
		q.Add(q, big.NewInt(sign))
	}
	return FromBig(q, scale)
}

var one = New(1, 0)

// Round rounds to a number of places, which may be negative. The result has that scale, or 0.
func (n Number) Round(places int) Number { return n.rescale(places, true) }

// Trunc is like Round, but rounds towards zero.
func (n Number) Trunc(places int) Number { return n.rescale(places, false) }

func (n Number) rescale(places int, round bool) Number {
	if places < n.scale {
		n = n.quotient(one, places, round)
	}
	return n.extend(max(places, 0))
}

// Floor rounds down to an integer.
func (n Number) Floor() Number {
	whole := n.Trunc(0)
	if n.Sign() < 0 && whole.Cmp(n) != 0 {
		return whole.Sub(one)
	}
	return whole
}

// Ceil rounds up to an integer.
func (n Number) Ceil() Number { return n.Neg().Floor().Neg() }
