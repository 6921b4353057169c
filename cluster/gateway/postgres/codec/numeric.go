package codec

import (
	"encoding/binary"
	"strconv"
	"strings"
)

// A binary numeric is its number of digits, the weight of the first, its sign and its scale, and then digits of base 10,000.
// pgtype is not used for it: its decoder has no limit, and its encoder's digits are not normalized as PostgreSQL's are.
const (
	negativeSign = 0x4000
	// maxDigits bounds each side of a numeric's point. Ten bytes could otherwise stand for 131,072 digits.
	maxDigits = 1000
)

func numericText(b []byte) (string, error) {
	if len(b) < 8 || int64(len(b)-8) != 2*signed(b[:2]) {
		return "", errMalformed
	}
	weight, sign, scale, digits := int(signed(b[2:4])), signed(b[4:6]), int(binary.BigEndian.Uint16(b[6:])), b[8:]
	if sign != 0 && sign != negativeSign || 4*weight >= maxDigits || scale > maxDigits {
		return "", errNumeric
	}
	text := make([]byte, 0, 64)
	if sign == negativeSign {
		text = append(text, '-')
	}
	point := len(text) + 4*(max(weight, 0)+1)
	for power := max(weight, 0); len(text) < point+scale; power-- {
		var digit uint16
		if at := 2 * (weight - power); at >= 0 && at < len(digits) {
			digit = binary.BigEndian.Uint16(digits[at:])
		}
		if digit > 9999 {
			return "", errMalformed
		}
		text = append(text, '0'+byte(digit/1000), '0'+byte(digit/100%10), '0'+byte(digit/10%10), '0'+byte(digit%10))
	}
	return string(text[:point]) + "." + string(text[point:point+scale]), nil
}

func appendNumeric(dst []byte, text string) []byte {
	text, negative := strings.CutPrefix(text, "-")
	whole, fraction, _ := strings.Cut(text, ".")
	digits := "000"[:-len(whole)&3] + whole + fraction + "000"[:-len(fraction)&3]
	weight, sign := (len(whole)-1)/4, 0
	for ; strings.HasPrefix(digits, "0000"); weight-- {
		digits = digits[4:]
	}
	for strings.HasSuffix(digits, "0000") {
		digits = digits[:len(digits)-4]
	}
	if digits == "" {
		weight = 0
	} else if negative {
		sign = negativeSign
	}
	for _, n := range []int{len(digits) / 4, weight, sign, len(fraction)} {
		dst = binary.BigEndian.AppendUint16(dst, uint16(n))
	}
	for ; digits != ""; digits = digits[4:] {
		digit, _ := strconv.Atoi(digits[:4])
		dst = binary.BigEndian.AppendUint16(dst, uint16(digit))
	}
	return dst
}
