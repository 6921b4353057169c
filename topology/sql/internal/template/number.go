package template

import (
	"math"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/sqlstate"
)

var (
	errNumberPattern = sqlstate.Define("0A000", "EEEE, RN and V are not supported in a template")
	errNumberSyntax  = sqlstate.Define("42601", "it has two decimal points, or two signs")
)

// Number is a compiled template for numbers.
type Number struct {
	Places int // digits after the point

	pieces               []numberPiece
	whole                int // digits before the point
	firstZero, afterZero int // the range of digits from the first 0 to the last
	point, unpadded      bool
	sign                 string // the pattern that places the sign; "": a minus or a space before the first digit
	signLast             bool
}

// numberPiece is a pattern in upper case and as it was written, or only a literal text.
type numberPiece struct{ pattern, text string }

var numberPatterns = strings.Fields("9 0 . , FM fm MI mi PL pl PR pr SG sg TH th EEEE eeee RN rn D d G g L l S s V v")

// ForNumber compiles a template for numbers.
func ForNumber(s string) (*Number, error) {
	n := &Number{firstZero: math.MaxInt}
	for s != "" {
		var p numberPiece
		p.text, s = cutAny(s, numberPatterns...)
		switch p.pattern = strings.ToUpper(p.text); p.pattern {
		case "":
			p.text, s = cutLiteral(s)
		case "9", "0":
			if at := n.whole + n.Places; p.pattern == "0" {
				n.firstZero, n.afterZero = min(n.firstZero, at), at+1
			}
			if n.point {
				n.Places++
			} else {
				n.whole++
			}
		case ".", "D":
			if n.point {
				return nil, errNumberSyntax
			}
			n.point = true
		case "FM":
			n.unpadded = true
		case "S", "MI", "SG", "PR":
			if n.sign != "" {
				return nil, errNumberSyntax
			}
			n.sign, n.signLast = p.pattern, n.whole+n.Places > 0
		case "EEEE", "RN", "V":
			return nil, errNumberPattern
		}
		n.pieces = append(n.pieces, p)
	}
	return n, nil
}

// layout returns a character for each digit of the template, and the range of those that are shown.
func (n *Number) layout(whole, fraction string) (digits string, from, to int) {
	if whole == "0" && n.Places > 0 && (!n.unpadded || strings.Trim(fraction, "0") != "" || n.afterZero > n.whole) {
		whole = ""
	}
	if max(len(whole), 1) > n.whole {
		return strings.Repeat("#", n.whole+n.Places), 0, n.whole + n.Places
	}
	digits = strings.Repeat("0", n.whole-len(whole)) + whole + fraction
	if n.unpadded {
		fraction = strings.TrimRight(fraction, "0")
	}
	return digits, min(n.whole-len(whole), n.firstZero), max(n.whole+len(fraction), n.afterZero)
}

// Format writes a number, given as decimal text with exactly Places digits after its point.
func (n *Number) Format(number string) string {
	number, negative := strings.CutPrefix(number, "-")
	whole, fraction, _ := strings.Cut(number, ".")
	digits, from, to := n.layout(whole, fraction)
	blank := " "
	if n.unpadded {
		blank = ""
	}
	signs := map[string]string{"": blank, "S": "+", "SG": "+", "MI": blank, "PL": "+", "<": blank, ">": blank}
	if negative {
		signs = map[string]string{"": "-", "S": "-", "SG": "-", "MI": "-", "PL": blank, "<": "<", ">": ">"}
	}
	var before, after string // directly at the digits
	switch {
	case n.sign == "PR":
		before, after = signs["<"], signs[">"]
	case n.sign == "S" && n.signLast:
		after = signs["S"]
	case n.sign == "S" || n.sign == "":
		before = signs[n.sign]
	}
	var out []byte
	at := 0
	for _, p := range n.pieces {
		switch p.pattern {
		case "9", "0":
			if at >= from && at < to {
				out, before = append(append(out, before...), digits[at]), ""
			} else {
				out = append(out, blank...)
			}
			if at++; at == len(digits) {
				out = append(out, after...)
			}
		case ".", "D":
			out, before = append(append(out, before...), "."[:min(n.Places, 1)]...), ""
		case ",", "G":
			if at > from {
				out = append(out, ',')
			} else {
				out = append(out, blank...)
			}
		case "MI", "SG", "PL":
			out = append(out, signs[p.pattern]...)
		case "L":
			out = append(out, ' ')
		case "TH":
			if !negative && !n.point && !strings.HasPrefix(digits, "#") {
				out = appendOrdinal(out, whole, p.text)
			}
		case "":
			out = append(out, p.text...)
		}
	}
	return string(out)
}
