package row

import (
	"cmp"
	"errors"
	"math"
	"math/big"
	"strconv"
	"strings"
)

var (
	errNoNumber     = errors.New("it is no number")
	errComma        = errors.New("it is no number: a comma may stand for the point or part thousands; write 1234.5")
	errFraction     = errors.New("it has a fraction, which only a DOUBLE or a DECIMAL holds")
	errBeyondInt    = errors.New("it is too large for an INT; a BIGINT holds more")
	errBeyondBigInt = errors.New("it is too large for a BIGINT")
	errBeyondDouble = errors.New("it is too large for a DOUBLE")
	errPrecision    = errors.New("it has more digits before the point than the DECIMAL holds")
)

// FromUnscaled makes the DECIMAL n / 10^t.Scale. It reports false if n has more digits than t.Precision.
func FromUnscaled(n *big.Int, t Type) (Value, bool) {
	if n.BitLen() > 4*t.Precision {
		return Value{}, false // before formatting it becomes expensive
	}
	digits, negative := strings.CutPrefix(n.String(), "-")
	v, err := numeral{negative: negative, whole: digits, point: len(digits) - t.Scale}.decimal(t)
	return v, err == nil
}

// Unscaled returns the digits of a DECIMAL without its point. The caller owns the result.
func (v Value) Unscaled() *big.Int {
	n, ok := new(big.Int).SetString(strings.Replace(v.Text, ".", "", 1), 10)
	if !ok {
		return new(big.Int) // NULL
	}
	return n
}

// numeral is a number as it was written. Its digits are whole followed by fraction, and point of them precede the decimal point.
type numeral struct {
	negative        bool
	whole, fraction string
	point           int
}

// farExponent exceeds the digits of any record, so larger exponents need not be distinguished.
const farExponent = 1 << 30

func parseNumeral(text string) (n numeral, err error) {
	var s string
	n.negative, s = cutSign(text)
	n.whole, s = cutDigits(s)
	if s != "" && s[0] == '.' {
		n.fraction, s = cutDigits(s[1:])
	}
	n.point = len(n.whole)
	if len(s) > 1 && s[0]|0x20 == 'e' {
		down, rest := cutSign(s[1:])
		if digits, rest := cutDigits(rest); digits != "" {
			exponent, _ := strconv.ParseInt(digits, 10, 64) // the largest, if it has too many digits
			if exponent = min(exponent, farExponent); down {
				exponent = -exponent
			}
			n.point, s = n.point+int(exponent), rest
		}
	}
	switch {
	case s != "" && s[0] == ',' && n.whole != "":
		return n, errComma
	case s != "" || n.whole == "" && n.fraction == "":
		return n, errNoNumber
	}
	return n, nil
}

func cutSign(s string) (negative bool, rest string) {
	if s != "" && (s[0] == '-' || s[0] == '+') {
		return s[0] == '-', s[1:]
	}
	return false, s
}

func cutDigits(s string) (digits, rest string) {
	i := 0
	for i < len(s) && s[i]-'0' <= 9 {
		i++
	}
	return s[:i], s[i:]
}

func (n numeral) count() int { return len(n.whole) + len(n.fraction) }

// digit is '0' before the first digit and after the last.
func (n numeral) digit(i int) byte {
	switch {
	case i < 0 || i >= n.count():
		return '0'
	case i < len(n.whole):
		return n.whole[i]
	}
	return n.fraction[i-len(n.whole)]
}

// significant is the index of the first digit at or after from that is not 0.
func (n numeral) significant(from int) (i int, ok bool) {
	for i = max(from, 0); i < n.count(); i++ {
		if n.digit(i) != '0' {
			return i, true
		}
	}
	return 0, false
}

func parseWhole(s string) (int64, error) {
	if negative, digits := cutSign(s); digits != "" && len(digits) <= 18 {
		if n, ok := smallNumber(digits); ok && negative {
			return -n, nil
		} else if ok {
			return n, nil
		}
	}
	n, err := parseNumeral(s)
	if err != nil {
		return 0, err
	}
	first, ok := n.significant(0)
	if !ok {
		return 0, nil
	}
	if _, ok := n.significant(n.point); ok {
		return 0, errFraction
	}
	if n.point-first > 19 {
		return 0, errBeyondBigInt
	}
	var size uint64
	for i := first; i < n.point; i++ {
		size = size*10 + uint64(n.digit(i)-'0')
	}
	switch {
	case n.negative && size <= 1<<63:
		return int64(-size), nil
	case size <= math.MaxInt64:
		return int64(size), nil
	}
	return 0, errBeyondBigInt
}

// smallNumber reads at most 18 digits.
func smallNumber(digits string) (n int64, ok bool) {
	for i := range len(digits) {
		d := digits[i] - '0'
		if d > 9 {
			return 0, false
		}
		n = n*10 + int64(d)
	}
	return n, true
}

func parseDouble(s string) (Value, error) {
	if _, err := parseNumeral(s); err != nil { // strconv would take 0x1p4 and 1_0 too
		_, word := cutSign(s)
		if !strings.EqualFold(s, "NaN") && !strings.EqualFold(word, "Infinity") && !strings.EqualFold(word, "Inf") {
			return Value{}, err
		}
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		return Value{}, errBeyondDouble
	}
	return FromFloat(f), nil
}

func parseDecimal(s string, t Type) (Value, error) {
	n, err := parseNumeral(s)
	if err != nil {
		return Value{}, err
	}
	var room [MaxPrecision + 4]byte
	text, err := n.appendDecimal(room[:0], t)
	switch {
	case err != nil:
		return Value{}, err
	case string(text) == s:
		return FromText(s), nil // as most are written: no copy
	}
	return FromText(string(text)), nil
}

func (n numeral) decimal(t Type) (Value, error) {
	var room [MaxPrecision + 4]byte
	text, err := n.appendDecimal(room[:0], t)
	if err != nil {
		return Value{}, err
	}
	return FromText(string(text)), nil
}

// appendDecimal writes n in the one form that a DECIMAL of type t has.
func (n numeral) appendDecimal(dst []byte, t Type) ([]byte, error) {
	first, ok := n.significant(0)
	if !ok {
		first = n.point
	}
	if n.point-first > t.Precision-t.Scale {
		return nil, errPrecision
	}
	var room [MaxPrecision + 2]byte
	digits := append(room[:0], '0') // takes the carry, or stands before the point
	for i := min(first, n.point); i < n.point+t.Scale; i++ {
		digits = append(digits, n.digit(i))
	}
	if n.digit(n.point+t.Scale) >= '5' {
		i := len(digits) - 1
		for ; digits[i] == '9'; i-- {
			digits[i] = '0'
		}
		digits[i]++
	}
	zeros := 0
	for zeros < len(digits) && digits[zeros] == '0' {
		zeros++
	}
	if len(digits)-zeros > t.Precision {
		return nil, errPrecision
	}
	if n.negative && zeros < len(digits) {
		dst = append(dst, '-')
	}
	point := len(digits) - t.Scale
	dst = append(dst, digits[min(zeros, point-1):point]...)
	if t.Scale > 0 {
		dst = append(append(dst, '.'), digits[point:]...)
	}
	return dst, nil
}

// compareDecimals also orders those of different scales.
func compareDecimals(a, b string) int {
	aNegative, a := cutSign(a)
	bNegative, b := cutSign(b)
	switch {
	case aNegative && bNegative:
		a, b = b, a
	case aNegative:
		return -1
	case bNegative:
		return 1
	}
	aWhole, aFraction, _ := strings.Cut(a, ".")
	bWhole, bFraction, _ := strings.Cut(b, ".")
	return cmp.Or(cmp.Compare(len(aWhole), len(bWhole)), strings.Compare(aWhole, bWhole),
		strings.Compare(strings.TrimRight(aFraction, "0"), strings.TrimRight(bFraction, "0")))
}
