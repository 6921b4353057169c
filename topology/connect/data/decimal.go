package data

import (
	"math/big"
	"strconv"
	"strings"
)

// maxDigits exceeds the precision of databases, and bounds the work that an exponent causes.
const maxDigits = 200_000

// ParseDecimal parses digits with an optional sign, decimal point and exponent. The scale is as written, but never negative.
func ParseDecimal(s string) (d Decimal, ok bool) {
	exponent := 0
	if i := strings.IndexAny(s, "eE"); i >= 0 {
		e, err := strconv.ParseInt(s[i+1:], 10, 16)
		if err != nil {
			return d, false
		}
		s, exponent = s[:i], int(e)
	}
	whole, fraction, _ := strings.Cut(s, ".")
	if len(s) > maxDigits || strings.ContainsAny(fraction, "+-") {
		return d, false
	}
	d.Scale = len(fraction) - exponent
	if n, isShort := shortInteger(whole + fraction); isShort {
		d.Unscaled = big.NewInt(n)
	} else if d.Unscaled, ok = new(big.Int).SetString(whole+fraction, 10); !ok {
		return Decimal{}, false
	}
	if d.Scale < 0 {
		return d.Rescaled(0)
	}
	return d, true
}

// Rescaled returns the same number with another scale, or false if digits would be lost.
func (d Decimal) Rescaled(scale int) (Decimal, bool) {
	by := scale - d.Scale
	if by == 0 || max(by, -by) > maxDigits {
		return d, by == 0
	}
	n := new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(by, -by))), nil)
	if by > 0 {
		return Decimal{n.Mul(d.Unscaled, n), scale}, true
	}
	quotient, rest := new(big.Int).QuoRem(d.Unscaled, n, new(big.Int))
	if rest.Sign() != 0 {
		return d, false
	}
	return Decimal{quotient, scale}, true
}

// String returns all digits, without an exponent.
func (d Decimal) String() string {
	var text string
	if d.Unscaled != nil && d.Unscaled.IsInt64() { // several times as fast
		text = strconv.FormatInt(d.Unscaled.Int64(), 10)
	} else {
		text = d.Unscaled.String()
	}
	digits, negative := strings.CutPrefix(text, "-")
	switch {
	case d.Scale > 0:
		digits = strings.Repeat("0", max(0, d.Scale+1-len(digits))) + digits
		digits = digits[:len(digits)-d.Scale] + "." + digits[len(digits)-d.Scale:]
	case digits != "0":
		digits += strings.Repeat("0", -d.Scale)
	}
	if negative {
		return "-" + digits
	}
	return digits
}
