package expression

// Numbers and times often arrive as text: a captured numeric without a precision always does, and in plain JSON so do times, NaN and the
// infinities. Most operators reject text beside a number or a time. These accept it and give another result, which is a warning:
//
//	"1.5" + "2"      "1.52"
//	"9" < "10"       false
//	"5" == 5         false
//	"1.50" == "1.5"  false
//	"2024-01-01" == date("2024-01-01")   false
//
// string(…) around an operand says that text is meant. So does a literal, except in an order.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// askedText is the source of an operand that is a call of string.
const askedText = "string(…)"

// checkText warns if an operator takes a number or a time for text.
func (m *machine) checkText(op *operation) {
	l, r := op.left, op.right
	if l.source == askedText || r.source == askedText || l.tookText == m.loaded {
		return
	}
	hasLiteral, misreads := l.isLiteral || r.isLiteral, false
	switch op.operator {
	case "+":
		_, isNumber := numberIn(l.last)
		_, areNumbers := numberIn(r.last)
		misreads = isNumber && areNumbers && !hasLiteral
	case "<", "<=", ">", ">=":
		asText, asValues, ok := orders(l.last, r.last)
		misreads = ok && asText != asValues
	case "==", "!=":
		misreads = differOnlyInForm(l.last, r.last, hasLiteral)
	case "in":
		list, _ := r.last.([]any)
		misreads = slices.ContainsFunc(list, func(x any) bool { return differOnlyInForm(l.last, x, true) }) &&
			!slices.ContainsFunc(list, func(x any) bool { return isSame(l.last, x) })
	}
	if !misreads {
		return
	}
	named := l
	if l.tookText = m.loaded; l.isLiteral {
		named = r
	}
	m.warn(fmt.Sprintf("%s has taken a number or a time for text in the %s at %.100s, so its result may be wrong: write float(…) or "+
		"date(…) around that text, or string(…) around both operands if text is meant", l.key, op.operator, named.source))
}

// numberIn reads text that has only a number, as a database writes it.
func numberIn(x any) (float64, bool) {
	text, _ := x.(string)
	digits := strings.TrimPrefix(text, "-")
	if isSpecial := digits == "Infinity" || text == "NaN"; !isSpecial && strings.Trim(digits, "0123456789.") != "" || digits == "" {
		return 0, false
	}
	f, err := strconv.ParseFloat(text, 64)
	return f, err == nil
}

// timeIn reads text that has a date, or a date with a time.
func timeIn(x any) (time.Time, bool) {
	if text, _ := x.(string); len(text) >= len(time.DateOnly) && text[len("2006")] == '-' {
		for _, layout := range []string{time.RFC3339, "2006-01-02T15:04:05", time.DateTime, time.DateOnly} {
			if t, err := time.Parse(layout, text); err == nil {
				return t, true
			}
		}
	}
	return time.Time{}, false
}

// orders compares two texts as they are, and as the numbers or times in them. ok is false if they have none.
func orders(a, b any) (asText, asValues int, ok bool) {
	first, isText := a.(string)
	second, areTexts := b.(string)
	if !isText || !areTexts || first == second {
		return 0, 0, false
	}
	asText = strings.Compare(first, second)
	if x, isNumber := numberIn(a); isNumber {
		y, areNumbers := numberIn(b)
		areIdentifiers := x == y && !strings.Contains(first+second, ".") // with leading zeros, or with more digits than a float
		return asText, cmp.Compare(x, y), areNumbers && !areIdentifiers
	}
	from, isTime := timeIn(a)
	to, areTimes := timeIn(b)
	return asText, from.Compare(to), isTime && areTimes
}

// differOnlyInForm reports whether two values that the library finds unequal are the same number or time.
func differOnlyInForm(a, b any, textIsMeant bool) bool {
	if _, asValues, ok := orders(a, b); ok {
		return asValues == 0 && !textIsMeant
	}
	return isTextOf(a, b) || isTextOf(b, a)
}

func isTextOf(text, value any) bool {
	if t, isTime := value.(time.Time); isTime {
		written, ok := timeIn(text)
		return ok && written.Equal(t)
	}
	f, isNumber := nearest(value)
	if !isNumber {
		return false
	}
	written, ok := numberIn(text)
	return ok && written == f
}

// isSame reports whether a text, a number or a time equals x.
func isSame(scalar, x any) bool {
	switch scalar := scalar.(type) {
	case string:
		return x == scalar
	case time.Time:
		t, isTime := x.(time.Time)
		return isTime && t.Equal(scalar)
	}
	f, _ := nearest(scalar)
	other, isNumber := nearest(x)
	return isNumber && other == f
}
