package numeric

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

// MaxDigits bounds the digits on each side of the point, and with them the time that any operation takes.
const MaxDigits = 4096

const smallDigits = 18 // an int64 always holds so many

// The errors of parsing and arithmetic.
var (
	ErrSyntax    = sqlstate.Define("22P02", "it is no number")
	ErrOverflow  = sqlstate.Define("22003", "the number is too large for its type")
	ErrZero      = sqlstate.Define("22012", "division by zero")
	ErrNotFinite = sqlstate.Define("0A000", "a NUMERIC cannot be NaN or infinite; a DOUBLE can")
)

var tens = [smallDigits + 1]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// Number is an integer divided by 10^scale. The zero Number is 0.
type Number struct {
	small int64    // never math.MinInt64, so that it can be negated
	large *big.Int // nil if small holds the digits
	scale int
}

// New returns n / 10^scale.
func New(n int64, scale int) Number {
	if n == math.MinInt64 {
		return Number{large: big.NewInt(n), scale: scale}
	}
	return Number{small: n, scale: scale}
}

// FromBig returns n / 10^scale. The caller gives up n.
func FromBig(n *big.Int, scale int) Number {
	if n.IsInt64() {
		return New(n.Int64(), scale)
	}
	return Number{large: n, scale: scale}
}

// Of reads text that String has written.
func Of(text string) (n Number) {
	digits, negative := strings.CutPrefix(text, "-")
	if len(digits) > smallDigits {
		whole, fraction, _ := strings.Cut(text, ".")
		if large, ok := new(big.Int).SetString(whole+fraction, 10); ok {
			return FromBig(large, len(fraction))
		}
		return n
	}
	for i := range len(digits) {
		if digits[i] == '.' {
			n.scale = len(digits) - i - 1
		} else {
			n.small = n.small*10 + int64(digits[i]-'0')
		}
	}
	if negative {
		n.small = -n.small
	}
	return n
}

// Parse reads a number with an optional sign, point and exponent.
func Parse(s string) (Number, error) {
	s, negative := strings.CutPrefix(s, "-")
	if !negative {
		s = strings.TrimPrefix(s, "+")
	}
	var exponent int64
	if at := strings.IndexAny(s, "eE"); at >= 0 {
		var err error
		if exponent, err = strconv.ParseInt(s[at+1:], 10, 30); errors.Is(err, strconv.ErrSyntax) {
			return Number{}, ErrSyntax
		}
		s = s[:at]
	}
	whole, fraction, _ := strings.Cut(s, ".")
	if len(whole)+len(fraction) == 0 || !isDigits(whole) || !isDigits(fraction) {
		if slices.Contains([]string{"nan", "inf", "infinity"}, strings.ToLower(s)) {
			return Number{}, ErrNotFinite
		}
		return Number{}, ErrSyntax
	}
	if len(whole)+int(exponent) > MaxDigits || len(fraction)-int(exponent) > MaxDigits {
		return Number{}, ErrOverflow
	}
	n := Of(s)
	if n.scale -= int(exponent); negative {
		n = n.Neg()
	}
	return n.Round(max(n.scale, 0)), nil
}

func isDigits(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r < '0' || r > '9' })
}

// String writes all digits, without an exponent.
func (n Number) String() string {
	if n.large == nil && n.scale == 0 {
		return strconv.FormatInt(n.small, 10)
	}
	var digitsRoom, room [48]byte
	var digits []byte
	if n.large == nil {
		digits = strconv.AppendInt(digitsRoom[:0], n.small, 10)
	} else {
		digits = n.large.Append(digitsRoom[:0], 10)
	}
	text := room[:0]
	if digits[0] == '-' {
		digits, text = digits[1:], append(text, '-')
	}
	whole := max(len(digits)-n.scale, 0)
	if text = append(text, digits[:whole]...); whole == 0 {
		text = append(text, '0')
	}
	if n.scale > 0 {
		text = append(text, '.')
	}
	for range n.scale - len(digits) {
		text = append(text, '0')
	}
	return string(append(text, digits[whole:]...))
}

// Trim drops the zeros at the end of a fraction, so that equal numbers have equal text.
func Trim(text string) string {
	if !strings.Contains(text, ".") {
		return text
	}
	return strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
}

// AppendKey appends bytes that sort as the number in text does, and are no prefix of another number's. Keys are stored.
func AppendKey(dst []byte, text string) []byte {
	digits, negative := strings.CutPrefix(Trim(text), "-")
	whole, fraction, _ := strings.Cut(digits, ".")
	from := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, 1<<15|uint16(len(whole)))
	dst = append(append(append(dst, whole...), fraction...), 0)
	for i := from; negative && i < len(dst); i++ {
		dst[i] = ^dst[i]
	}
	return dst
}

// Scale returns the number of digits after the point.
func (n Number) Scale() int { return n.scale }

// Unscaled returns the digits without the point, if they fit an int64.
func (n Number) Unscaled() (int64, bool) {
	if n.large != nil {
		return n.large.Int64(), n.large.IsInt64()
	}
	return n.small, true
}

// Float returns the nearest float64, which may be infinite.
func (n Number) Float() float64 {
	if n.large == nil && n.magnitude() < 1<<53 && n.scale >= 0 && n.scale <= smallDigits { // both operands are exact
		return float64(n.small) / float64(tens[n.scale])
	}
	f, _ := strconv.ParseFloat(n.String(), 64)
	return f
}

// Sign returns -1, 0 or 1.
func (n Number) Sign() int {
	if n.large != nil {
		return n.large.Sign()
	}
	return cmp.Compare(n.small, 0)
}

// Fits reports whether n has at most so many digits before its point.
func (n Number) Fits(whole int) bool {
	if bound := whole + n.scale; n.large == nil {
		return bound > smallDigits || max(n.small, -n.small) < tens[bound]
	}
	return n.large.BitLen() <= 3*(whole+n.scale) || n.large.CmpAbs(powerOfTen(whole+n.scale)) < 0
}

// digits returns the unscaled number, which the caller must not change.
func (n Number) digits() *big.Int {
	if n.large != nil {
		return n.large
	}
	return big.NewInt(n.small)
}

func powerOfTen(exponent int) *big.Int {
	if exponent <= smallDigits {
		return big.NewInt(tens[exponent])
	}
	return new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(exponent)), nil)
}

// leading returns the decimal exponent of the first digit, and the first four digits. Both are 0 for 0.
func (n Number) leading() (exponent int, first int64) {
	if n.large != nil {
		text := strings.TrimPrefix(n.large.String(), "-")
		return len(text) - 1 - n.scale, Of(text[:4]).small
	}
	size := max(n.small, -n.small)
	if size == 0 {
		return 0, 0
	}
	for exponent < smallDigits && size >= tens[exponent+1] {
		exponent++
	}
	return exponent - n.scale, size * tens[max(3-exponent, 0)] / tens[max(exponent-3, 0)]
}
