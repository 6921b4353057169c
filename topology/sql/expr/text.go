package expr

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// concat is || and CONCAT: of BYTES if all parts are, or else of their texts. It skips NULL.
func (b *binder) concat(e syntax.Expr, all ...operand) Compiled {
	t, fail := row.Type{}, b.failure(e)
	for _, x := range all {
		if x.Type.Nested() {
			return b.refuse(x.e, "texts are joined, not %s%s", x.Type, castHint(shown(x.e), x.Type, typeVarchar))
		}
		if x.Type.Kind == row.Bytes && t.Kind != row.Varchar {
			t = x.Type
		} else if x.Type.Kind != row.Unknown {
			t = typeVarchar
		}
	}
	if t.Kind == row.Unknown {
		t = typeVarchar
	}
	for i, x := range all {
		s, _ := converter{how: casting, fail: fail}.step(x.Type, t)
		all[i] = b.apply(t, x, s)
	}
	return b.fold(t, func(r row.Row) row.Value {
		var room [128]byte
		joined := room[:0]
		for i := range all {
			part := all[i].Eval(r).Text
			if len(joined)+len(part) > MaxResultBytes {
				return fail(whyLarge)
			}
			b.building(len(joined)+len(part), 1)
			joined = append(joined, part...)
		}
		return row.FromText(string(joined))
	}, all...)
}

// ofText is a function from one text to another.
func ofText(f func(string) string) func(*call) Compiled {
	return func(c *call) Compiled {
		return c.apply(typeVarchar, c.args[0], func(v row.Value) row.Value {
			if len(v.Text) > maxOperandBytes {
				return c.fail(whyLargeOperand)
			}
			return c.fail.bounded(f(v.Text))
		}).Compiled
	}
}

func characters(s string) int64 { return int64(utf8.RuneCountInString(s)) }

// offsetOf is where character n begins, counted from 0, or the end of s.
func offsetOf(s string, n int64) int {
	for i := range s {
		if n <= 0 {
			return i
		}
		n--
	}
	return len(s)
}

// measure counts a VARCHAR in characters and BYTES in bytes.
func measure(t row.Type) (size func(string) int64, offset func(string, int64) int) {
	if t.Kind == row.Bytes {
		return func(s string) int64 { return int64(len(s)) }, func(s string, n int64) int { return int(min(max(n, 0), int64(len(s)))) }
	}
	return characters, offsetOf
}

func length(c *call) Compiled {
	size, _ := measure(c.args[0].Type)
	return c.apply(typeInt, c.args[0], func(v row.Value) row.Value { return row.FromInt(size(v.Text)) }).Compiled
}

func substring(c *call) Compiled {
	size, offset := measure(c.args[0].Type)
	return c.strict(c.args[0].Type, func(a values) row.Value {
		s, from := a[0].Text, a[1].Int()
		if from < 0 {
			from += size(s) + 1
		}
		if s = s[offset(s, max(from, 1)-1):]; a[2].Set {
			s = s[:offset(s, a[2].Int())]
		}
		return row.FromText(s)
	})
}

func replace(c *call) Compiled { return c.strict(typeVarchar, c.replaced) }

func (c *call) replaced(a values) row.Value {
	s, old, by := a[0].Text, a[1].Text, a[2].Text
	if more := int64(len(by) - len(old)); more > 0 && c.tooLarge(int64(len(s))+int64(strings.Count(s, old))*more) {
		return c.fail(whyLarge)
	}
	return row.FromText(strings.ReplaceAll(s, old, by))
}

func split(c *call) Compiled {
	return c.strict(row.ArrayOf(typeVarchar), func(a values) row.Value {
		var room [128]byte
		packed := room[:0]
		for part := range strings.SplitSeq(a[0].Text, a[1].Text) {
			if packed = row.AppendPacked(packed, row.FromText(part)); len(packed) > MaxResultBytes {
				return c.fail(whyLarge)
			}
		}
		return row.FromText(string(packed))
	})
}

func instr(c *call) Compiled {
	return c.strict(typeInt, func(a values) row.Value {
		from, occurrence := int64(1), int64(1)
		if a[2].Set {
			from = a[2].Int()
		}
		if a[3].Set {
			occurrence = a[3].Int()
		}
		at := find(a[0].Text, a[1].Text, from, occurrence)
		if at < 0 {
			return row.FromInt(0)
		}
		return row.FromInt(characters(a[0].Text[:at]) + 1)
	})
}

// find returns the offset of an occurrence of part, or -1. It searches forwards from a character, or backwards from one that is
// counted from the end. Occurrences do not overlap.
func find(s, part string, from, occurrence int64) int {
	if from == 0 || occurrence < 1 || from > max(characters(s), 1) {
		return -1
	}
	if part == "" {
		occurrence = 1
	}
	at := -1
	if from < 0 {
		for end := offsetOf(s, characters(s)+from+1); occurrence > 0 && end >= 0; occurrence-- {
			at = strings.LastIndex(s[:end], part)
			end = at
		}
		return at
	}
	for next := offsetOf(s, from-1); occurrence > 0; occurrence-- {
		i := strings.Index(s[next:], part)
		if i < 0 {
			return -1
		}
		at, next = next+i, next+i+len(part)
	}
	return at
}

func pad(left bool) func(*call) Compiled {
	return func(c *call) Compiled {
		return c.strict(typeVarchar, func(a values) row.Value { return c.padded(a, left) })
	}
}

func (c *call) padded(a values, left bool) row.Value {
	s, n, with := a[0].Text, a[1].Int(), " "
	if a[2].Set {
		with = a[2].Text
	}
	if n < 0 || with == "" {
		return null
	}
	missing := n - characters(s)
	if missing <= 0 {
		return row.FromText(s[:offsetOf(s, n)])
	}
	if c.tooLarge(n) {
		return c.fail(whyLarge)
	}
	padding := strings.Repeat(with, int(missing/characters(with))) + with[:offsetOf(with, missing%characters(with))]
	if left {
		return c.fail.bounded(padding + s)
	}
	return c.fail.bounded(s + padding)
}

// maskAll is MASK.
func maskAll(c *call) Compiled {
	return masking(c, operand{constant(typeInt, row.FromInt(0)), c.e}, c.args[1:], false, true)
}

// maskPart masks the n characters at one end of a text, or all others if it keeps them.
func maskPart(right, keep bool) func(*call) Compiled {
	return func(c *call) Compiled { return masking(c, c.args[1], c.args[2:], right, keep) }
}

func masking(c *call, count operand, given []operand, right, keep bool) Compiled {
	return c.fold(typeVarchar, func(r row.Row) row.Value {
		v, n := c.args[0].Eval(r), count.Eval(r)
		if !v.Set || !n.Set || !c.admits(len(v.Text)) {
			return null
		}
		if n.Int() < 0 {
			return c.fail("the number of characters is negative")
		}
		marks := [4]rune{'X', 'x', 'n', '-'} // for upper case, lower case, digits and others; -1 leaves them unchanged
		for i := range given {
			if mark := given[i].Eval(r).Text; mark == "" {
				marks[i] = -1
			} else {
				marks[i], _ = utf8.DecodeRuneInString(mark)
			}
		}
		s, cut := v.Text, n.Int()
		if right {
			cut = characters(s) - cut
		}
		at := offsetOf(s, cut)
		if right == keep {
			return c.fail.bounded(masked(s[:at], marks) + s[at:])
		}
		return c.fail.bounded(s[:at] + masked(s[at:], marks))
	}, c.args...)
}

func masked(s string, marks [4]rune) string {
	return strings.Map(func(r rune) rune {
		mark := marks[3]
		switch {
		case unicode.IsUpper(r):
			mark = marks[0]
		case unicode.IsLower(r):
			mark = marks[1]
		case unicode.IsDigit(r):
			mark = marks[2]
		}
		if mark < 0 {
			return r
		}
		return mark
	}, s)
}
