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
// string(…) around an operand says that text is meant. In a sum, so does a literal.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/expr-lang/expr/ast"
)

// longestText bounds the work of reading a number or a time, which the budget does not charge.
const longestText = 128

const textRemedy = "write float(… ?? 0) around a number, or date(…) around a time that is not nil, with the layout " +
	"'2006-01-02T15:04:05' if it has no zone. If text is meant, write string(…) around it"

// meansText reports whether an expression makes text itself. It is called before the node is rewritten.
func (o *opening) meansText(node ast.Node) bool {
	switch n := node.(type) {
	case *ast.BuiltinNode:
		return n.Name == "string"
	case *ast.PredicateNode:
		return o.texts[n.Node]
	case *ast.SliceNode, *ast.CallNode: // the only calls are those of methods, such as Format
		return true
	case *ast.BinaryNode:
		_, beginsWithText := n.Left.(*ast.StringNode)
		_, endsWithText := n.Right.(*ast.StringNode)
		return n.Operator == "+" && (beginsWithText || endsWithText || o.texts[n.Left] || o.texts[n.Right])
	}
	return false
}

// checkText warns if an operator takes a number or a time for text.
func (m *machine) checkText(op *operation) {
	l, r := op.left, op.right
	isText := func(o *operand) bool {
		_, isString := o.last.(string)
		return isString && o.meansText
	}
	if isText(l) || isText(r) || !misreads(op.operator, l, r) {
		return
	}
	if l.isLiteral {
		l = r
	}
	m.warnOfText(l, textRemedy)
}

func misreads(operator string, l, r *operand) bool {
	switch operator {
	case "+":
		_, leftIsNumber := numberIn(l.last)
		_, rightIsNumber := numberIn(r.last)
		return leftIsNumber && rightIsNumber && !l.isLiteral && !r.isLiteral
	case "<", ">=":
		asText, asValues, ok := orders(l.last, r.last)
		return ok && (asText < 0) != (asValues < 0)
	case ">", "<=":
		asText, asValues, ok := orders(l.last, r.last)
		return ok && (asText > 0) != (asValues > 0)
	case "==", "!=":
		return differOnlyInForm(l.last, r.last)
	case "in":
		if span, isRange := r.last.([]int); isRange && len(span) > 0 {
			_, isNumber := numberIn(l.last)
			return isNumber
		}
		list, _ := r.last.([]any)
		return slices.ContainsFunc(list, func(x any) bool { return differOnlyInForm(l.last, x) }) &&
			!slices.ContainsFunc(list, func(x any) bool { return isSame(l.last, x) })
	}
	return false
}

// checkSorted warns of any number or time in text, since it sees one key at a time. Dates have the same order either way.
func (m *machine) checkSorted(o *operand) {
	hasOtherOrder := func(x any) bool {
		text, _ := x.(string)
		_, isNumber := numberIn(x)
		_, isTime := timeIn(x)
		return isNumber || isTime && len(text) > len(time.DateOnly)
	}
	if list, _ := o.last.([]any); !o.meansText && hasOtherOrder(o.last) || slices.ContainsFunc(list, hasOtherOrder) {
		m.warnOfText(o, "in the key of a sortBy, "+textRemedy)
	}
}

func (m *machine) warnOfText(o *operand, remedy string) {
	if o.tookText != m.loaded {
		o.tookText = m.loaded
		m.warn(fmt.Sprintf("%s has taken a number or a time for text at %.100s, so its result may be wrong: %s", o.key, o.source, remedy))
	}
}

// numberIn reads text that has only a number, as a database writes it.
func numberIn(x any) (float64, bool) {
	text, _ := x.(string)
	digits := strings.TrimPrefix(text, "-")
	if digits == "" || len(text) > longestText {
		return 0, false
	}
	if isSpecial := digits == "Infinity" || text == "NaN"; !isSpecial && strings.Trim(digits, "0123456789.") != "" {
		return 0, false
	}
	f, err := strconv.ParseFloat(text, 64)
	return f, err == nil
}

// timeIn reads text that has a date, or a date with a time.
func timeIn(x any) (time.Time, bool) {
	if text, _ := x.(string); len(text) >= len(time.DateOnly) && len(text) <= longestText && text[len("2006")] == '-' {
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
	first, _ := a.(string)
	second, _ := b.(string)
	if first == "" || second == "" || max(len(first), len(second)) > longestText || first == second {
		return 0, 0, false
	}
	asText = strings.Compare(first, second)
	if x, isNumber := numberIn(a); isNumber {
		y, ok := numberIn(b)
		areIdentifiers := x == y && !strings.Contains(first+second, ".") // with leading zeros, or with more digits than a float
		return asText, cmp.Compare(x, y), ok && !areIdentifiers
	}
	from, isTime := timeIn(a)
	to, ok := timeIn(b)
	return asText, from.Compare(to), isTime && ok
}

// differOnlyInForm reports whether two values that the library finds unequal are the same number or time.
func differOnlyInForm(a, b any) bool {
	if _, asValues, ok := orders(a, b); ok {
		return asValues == 0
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
