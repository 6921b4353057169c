package numeric

import (
	"math"
	"math/big"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

// The errors of roots, logarithms and powers.
var (
	ErrLogarithm = sqlstate.Define("2201E", "only a positive number has a logarithm")
	ErrPower     = sqlstate.Define("2201F", "the power or root is no real number")
)

const (
	guardDigits    = 30      // computed beyond those of the result
	maxExpArgument = 6000    // as in PostgreSQL
	maxExactBits   = 100_000 // of a power that is computed without rounding
)

// Sqrt returns the square root.
func (n Number) Sqrt() (Number, error) {
	if n.Sign() < 0 {
		return n, ErrPower
	}
	exponent, _ := n.leading()
	return n.SqrtAt(inexactScale(exponent>>2*2+1, n.scale)), nil
}

// SqrtAt returns the square root at a scale. n must not be negative.
func (n Number) SqrtAt(scale int) Number {
	return FromBig(new(big.Int).Sqrt(n.Trunc(2*scale+2).digits()), scale+1).Round(scale)
}

// Exp returns e^n.
func (n Number) Exp() (Number, error) { return n.expAt(inexactScale(n.expExponent(), n.scale)) }

// expExponent estimates the decimal exponent of e^n.
func (n Number) expExponent() int {
	return int(min(max(n.Float(), -maxExpArgument), maxExpArgument) * 0.434294481903252)
}

// expAt sums the Taylor series of n / 2^halvings, and squares the sum as often.
func (n Number) expAt(scale int) (Number, error) {
	const halvings = 32
	if f := n.Float(); f >= maxExpArgument {
		return n, ErrOverflow
	} else if f <= -maxExpArgument {
		return New(0, scale), nil
	}
	working := scale + max(n.expExponent(), 0) + guardDigits
	x, sum, term := n.quotient(New(1<<halvings, 0), working, true), one, one
	for i := int64(1); term.Sign() != 0; i++ {
		term = term.Mul(x).quotient(New(i, 0), working, false)
		sum = sum.Add(term)
	}
	for range halvings {
		sum = sum.Mul(sum).Round(working)
	}
	return sum.Round(scale), nil
}

// Ln returns the natural logarithm.
func (n Number) Ln() (Number, error) {
	if n.Sign() <= 0 {
		return n, ErrLogarithm
	}
	return n.lnAt(inexactScale(n.lnExponent(), n.scale)), nil
}

// lnExponent estimates the decimal exponent of the logarithm.
func (n Number) lnExponent() int {
	if distance := n.Sub(one); distance.Abs().Cmp(New(1, 1)) <= 0 {
		exponent, _ := distance.leading()
		return exponent
	}
	exponent, _ := n.leading()
	n.scale += exponent
	return int(math.Log10(math.Abs(math.Log(n.Float()) + float64(exponent)*math.Ln10)))
}

// lnAt takes roots until n is near 1, where the series of 2 atanh((n-1) / (n+1)) converges quickly.
func (n Number) lnAt(scale int) Number {
	working, factor := scale+guardDigits, int64(2)
	if n.Cmp(one) < 0 {
		n, factor = one.quotient(n, working, true), -2
	}
	for ; n.Cmp(New(101, 2)) > 0; factor *= 2 {
		n = n.SqrtAt(working)
	}
	term := n.Sub(one).quotient(n.Add(one), working, true)
	sum, square := term, term.Mul(term).Round(working)
	for i := int64(3); term.Sign() != 0; i += 2 {
		term = term.Mul(square).Trunc(working)
		sum = sum.Add(term.quotient(New(i, 0), working, true))
	}
	return sum.Mul(New(factor, 0)).Round(scale)
}

// Log returns the logarithm of x to the base n.
func (n Number) Log(x Number) (Number, error) {
	switch {
	case n.Sign() <= 0 || x.Sign() <= 0:
		return n, ErrLogarithm
	case n.Cmp(one) == 0:
		return n, ErrZero
	}
	scale := inexactScale(x.lnExponent()-n.lnExponent(), max(n.scale, x.scale))
	working := scale + guardDigits + 2*max(-n.lnExponent(), 0)
	return x.lnAt(working).quotient(n.lnAt(working), scale, true), nil
}

// Pow returns n^y.
func (n Number) Pow(y Number) (Number, error) {
	whole := y.Trunc(0).Cmp(y) == 0
	times, small := y.Trunc(0).Unscaled()
	small = small && whole && times == int64(int32(times))
	scale := inexactScale(0, n.scale)
	switch size := max(times, -times); {
	case n.Sign() == 0 && y.Sign() < 0, n.Sign() < 0 && !whole:
		return n, ErrPower
	case small && size*int64(n.digits().BitLen()+3*n.scale) <= maxExactBits:
		exact := FromBig(new(big.Int).Exp(n.digits(), big.NewInt(size), nil), n.scale*int(size))
		if times < 0 {
			return one.quotient(exact, scale, true), nil
		}
		return exact.Round(scale), nil
	case n.Sign() == 0:
		return New(0, significantDigits), nil
	}
	yExponent, _ := y.leading()
	logarithm := n.Abs().lnAt(guardDigits - n.Abs().lnExponent()).Mul(y) // an estimate
	exponent := logarithm.expExponent()
	if !small {
		scale = inexactScale(exponent, max(n.scale, y.scale))
	}
	if math.Abs(logarithm.Float()) < maxExpArgument {
		logarithm = n.Abs().lnAt(guardDigits + scale + max(yExponent, 0) + max(exponent, 0)).Mul(y)
	}
	result, err := logarithm.expAt(scale)
	if n.Sign() < 0 && y.Mod(New(2, 0)).Sign() != 0 {
		result = result.Neg()
	}
	return result, err
}
