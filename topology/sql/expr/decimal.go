package expr

import (
	"math/big"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// smallDigits is how many digits an int64 always holds.
const smallDigits = 18

// Scales of results that cannot have all their digits.
const (
	leastQuotientScale = 6
	leastProductScale  = 18
)

var tens = func() (t [smallDigits + 1]int64) {
	t[0] = 1
	for i := 1; i < len(t); i++ {
		t[i] = 10 * t[i-1]
	}
	return t
}()

// decimalOf drops digits before the point if there are too many.
func decimalOf(whole, scale int) row.Type {
	return row.Type{Kind: row.Decimal, Precision: min(max(whole+scale, 1), row.MaxPrecision), Scale: scale}
}

// wholeDigits is how many digits a number of an exact type has before its point.
func wholeDigits(t row.Type) int {
	switch t.Kind {
	case row.Int:
		return 10
	case row.BigInt:
		return 19
	}
	return t.Precision - t.Scale
}

func decimalResult(op string, x, y row.Type) row.Type {
	xWhole, yWhole, scale := wholeDigits(x), wholeDigits(y), max(x.Scale, y.Scale)
	switch op {
	case "*":
		whole := xWhole + yWhole + 1
		return decimalOf(whole, min(x.Scale+y.Scale, max(row.MaxPrecision-whole, scale, leastProductScale)))
	case "/":
		whole := xWhole + y.Scale
		return decimalOf(whole, max(min(x.Scale+yWhole+y.Scale+1, row.MaxPrecision-whole), x.Scale, leastQuotientScale))
	case "%":
		return decimalOf(min(xWhole, yWhole), scale)
	}
	return decimalOf(max(xWhole, yWhole)+1, scale)
}

// decimalOperation accepts integers without conversion. It computes in an int64 if that is exact.
func decimalOperation(op string, x, y, t row.Type, fail failure) operation {
	exact := exactOperation(op, x.Scale, y.Scale, t.Scale)
	slow := func(u, v row.Value) row.Value {
		n := exact(unscaled(u), unscaled(v))
		if n == nil {
			return fail(whyZero)
		}
		return fail.decimal(n, t)
	}
	quick, xUp, yUp := add, t.Scale-x.Scale, t.Scale-y.Scale
	switch {
	case op == "-":
		quick = subtract
	case op == "*" && t.Scale == x.Scale+y.Scale:
		quick, xUp, yUp = multiply, 0, 0
	case op != "+":
		return slow
	}
	return func(u, v row.Value) row.Value {
		m, mOK := small(u, xUp)
		n, nOK := small(v, yUp)
		if n, ok := quick(m, n); ok && mOK && nOK {
			return row.FromText(smallText(n, t.Scale)) // t is wide enough, or has 38 digits
		}
		return slow(u, v)
	}
}

// exactOperation computes with unscaled numbers, which it may change. Its result is nil for a division by zero.
func exactOperation(op string, xScale, yScale, scale int) func(m, n *big.Int) *big.Int {
	return func(m, n *big.Int) *big.Int {
		switch {
		case op == "*":
			return shift(m.Mul(m, n), scale-xScale-yScale)
		case op == "+":
			return m.Add(shift(m, scale-xScale), shift(n, scale-yScale))
		case op == "-":
			return m.Sub(shift(m, scale-xScale), shift(n, scale-yScale))
		case n.Sign() == 0:
			return nil
		case op == "/":
			return quotient(shift(m, scale-xScale+yScale), n)
		}
		return m.Rem(shift(m, scale-xScale), shift(n, scale-yScale))
	}
}

func (fail failure) decimal(n *big.Int, t row.Type) row.Value {
	v, ok := row.FromUnscaled(n, t)
	if !ok {
		return fail(whyOverflow)
	}
	return v
}

// unscaled returns the digits of a DECIMAL or an integer; only a DECIMAL has text.
func unscaled(v row.Value) *big.Int {
	if n, ok := small(v, 0); ok {
		return big.NewInt(n)
	}
	return v.Unscaled()
}

// small returns unscaled times 10^up, if that fits an int64.
func small(v row.Value, up int) (int64, bool) {
	digits, negative := strings.CutPrefix(v.Text, "-")
	if len(digits) > smallDigits || up > smallDigits {
		return 0, false
	}
	n := v.Int()
	for i := range len(digits) {
		if digits[i] != '.' {
			n = n*10 + int64(digits[i]-'0')
		}
	}
	if negative {
		n = -n
	}
	return multiply(n, tens[up])
}

// smallText writes n / 10^scale in the form of a DECIMAL.
func smallText(n int64, scale int) string {
	var digitsRoom [20]byte
	var room [row.MaxPrecision + 4]byte
	digits, text := strconv.AppendInt(digitsRoom[:0], n, 10), room[:0]
	if n < 0 {
		digits, text = digits[1:], append(text, '-')
	}
	whole := max(len(digits)-scale, 0)
	if text = append(text, digits[:whole]...); whole == 0 {
		text = append(text, '0')
	}
	if scale > 0 {
		text = append(text, '.')
	}
	for range scale - len(digits) {
		text = append(text, '0')
	}
	return string(append(text, digits[whole:]...))
}

func power(digits int) *big.Int {
	if digits <= smallDigits {
		return big.NewInt(tens[digits])
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(digits)), nil)
}

// shift sets n to n times 10^digits, rounded.
func shift(n *big.Int, digits int) *big.Int {
	if digits < 0 {
		return quotient(n, power(-digits))
	}
	return n.Mul(n, power(digits))
}

// quotient sets m to m / n, with halves rounded away from zero.
func quotient(m, n *big.Int) *big.Int {
	sign, rest := m.Sign()*n.Sign(), new(big.Int)
	m.QuoRem(m, n, rest)
	if rest.Lsh(rest, 1).CmpAbs(n) >= 0 {
		m.Add(m, big.NewInt(int64(sign)))
	}
	return m
}

func negateDecimal(v row.Value) row.Value {
	if digits, negative := strings.CutPrefix(v.Text, "-"); negative || strings.Trim(digits, "0.") == "" {
		return row.FromText(digits)
	}
	return row.FromText("-" + v.Text)
}

// threshold is a DECIMAL prepared for comparison with integers: the nearest integer towards zero, and on which side of it the
// DECIMAL is.
type threshold struct {
	whole int64
	side  int
}

func thresholdOf(text string) threshold {
	digits, fraction, _ := strings.Cut(text, ".")
	n, err := strconv.ParseInt(digits, 10, 64) // the nearest, if it is out of range
	switch {
	case err == nil && strings.Trim(fraction, "0") == "":
		return threshold{n, 0}
	case strings.HasPrefix(text, "-"):
		return threshold{n, -1}
	}
	return threshold{n, 1}
}

// order compares n with the DECIMAL.
func (t threshold) order(n int64) int {
	switch {
	case n < t.whole:
		return -1
	case n > t.whole:
		return 1
	}
	return -t.side
}
