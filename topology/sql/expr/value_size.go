package expr

import (
	"math"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// maxOperandBytes bounds the operands of functions that need several times as much while they work. No record is that large; only the
// result of an aggregate such as string_agg can be. It covers the 32 MiB that a view may collect, and other arguments beside that.
const maxOperandBytes = 33 << 20

var whyLargeOperand = reason("54000", "the arguments are larger than 33 MiB; aggregate fewer rows, or take a part with SUBSTRING")

// readOnly has the functions and operators that take operands of any size, because they at most copy them once.
var readOnly = map[string]bool{
	"MD5": true, "SHA256": true, "OCTET_LENGTH": true, "BIT_LENGTH": true, "LEFT": true, "RIGHT": true, "SUBSTR": true, "SUBSTRING": true,
	"STRPOS": true, "POSITION": true, "INSTR": true, "STARTS_WITH": true, "SPLIT_PART": true, "REPLACE": true, "CONVERT_TO": true,
	"CONVERT_FROM": true, "CARDINALITY": true, "ARRAY_LENGTH": true, "ARRAY_LOWER": true, "ARRAY_UPPER": true, "JSONB_TYPEOF": true,
	"JSON_TYPEOF": true, "REGEXP_LIKE": true, "REGEXP_COUNT": true, "~": true, "~*": true, "!~": true, "!~*": true,
}

// admits precedes a call whose arguments have so many bytes. It polls, takes memory, and fails the call if they are too many.
func (c *call) admits(bytes int) bool {
	if c.poll(); bytes > maxOperandBytes && !readOnly[c.name] {
		c.fail(whyLargeOperand)
		return false
	}
	if w := c.scope.Workspace; w != nil && !readOnly[c.name] {
		w.operate(int64(bytes * weightOf(c.args...)))
	}
	return true
}

// concatenated is bounded for u + v, which it does not build if that is too large.
func (fail failure) concatenated(u, v string) row.Value {
	if len(u)+len(v) > MaxResultBytes {
		return fail(whyLarge)
	}
	return row.FromText(u + v)
}

// printable reports whether an expression may build the text or JSON of v, and fails if not.
func (fail failure) printable(t *row.Type, v row.Value) bool {
	if PrintedBytes(t, v) > MaxRowBytes {
		fail(whyLarge)
		return false
	}
	return true
}

// printableArguments is printable for values whose types are those of the arguments in rotation.
func (c *call) printableArguments(all row.Row) bool {
	var bytes int64
	for i, v := range all {
		bytes += PrintedBytes(&c.args[i%len(c.args)].Type, v)
	}
	if bytes > MaxRowBytes {
		return c.fail(whyLongText).Set
	}
	c.scope.Workspace.operate(bytes)
	return true
}

var whyLongText = reason("54000", "the JSON is larger than 32 MiB; aggregate fewer rows")

// PrintedBytes estimates the size of a value as text or JSON, without building that. It can be thousands of times the value's own
// size, since each element of an ARRAY of STRUCTs repeats the names of the fields.
func PrintedBytes(t *row.Type, v row.Value) int64 {
	if len(v.Text) <= shortBytes && t.Element == nil && t.Fields == nil {
		return int64(len(v.Text))
	}
	return printedBytes(t, v, 1)
}

// printedBytes takes the size of a quote, which doubles with each record or array around it.
func printedBytes(t *row.Type, v row.Value, quoteBytes int64) int64 {
	const leastBytes, maxQuoteBytes = 5, 32 // null and a comma; deeper records are written as JSON
	n := int64(leastBytes)
	switch {
	case !v.Set:
	case t.Nested():
		if pgIsRecord(*t) || t.Kind == row.Array && t.Element.Kind != row.Array {
			quoteBytes = min(2*quoteBytes, maxQuoteBytes)
		}
		for i, part := range parts(v.Text) {
			switch {
			case i < len(t.Fields):
				n += int64(len(t.Fields[i].Name)) + printedBytes(&t.Fields[i].Type, part, quoteBytes)
			case t.Kind == row.Array || t.Kind == row.Map && i%2 == 1:
				n += printedBytes(t.Element, part, quoteBytes)
			default:
				n += escapedBytes(part.Text, quoteBytes)
			}
		}
	case t.Kind == row.Double: // jsonb writes 1e300 with all its digits
		_, exponent := math.Frexp(v.Float())
		n += int64(max(exponent, -exponent)) * 3 / 10
	case t.Kind == row.Bytes:
		n += 2 * int64(len(v.Text))
	case t.Kind == row.Timestamp:
		n += int64(len("2006-01-02 15:04:05") + len(v.Text))
	default:
		n += escapedBytes(v.Text, quoteBytes)
	}
	return n
}

func escapedBytes(s string, quoteBytes int64) int64 {
	n := int64(len(s))
	for i := range len(s) {
		if s[i] < ' ' {
			n += int64(len("u0000"))
		} else if s[i] == '"' || s[i] == '\\' {
			n += quoteBytes - 1
		}
	}
	return n
}

// ResultBytes is what a value of c counts towards the MaxRowBytes of a continuous query's result. Only an ARRAY or a MAP of
// STRUCTs is measured by its text, which nothing else bounds.
func (c *Compiled) ResultBytes(v row.Value) int64 {
	if v.Text == "" || !repeatsNames(&c.Type, false) {
		return int64(len(v.Text))
	}
	return PrintedBytes(&c.Type, v)
}

// repeatsNames reports whether t has a STRUCT within an ARRAY or a MAP.
func repeatsNames(t *row.Type, within bool) bool {
	for i := range t.Fields {
		if within || repeatsNames(&t.Fields[i].Type, false) {
			return true
		}
	}
	return t.Element != nil && repeatsNames(t.Element, true)
}
