package expr

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/jsonscan"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	whySubstring = reason("22011", "the length of the substring is negative")
	whyCodePoint = reason("54000", "the number is no character")
)

var pgTextFunctions = []*builtin{
	{names: "CHAR_LENGTH CHARACTER_LENGTH", forms: "(text) → INT", about: "The length in characters.",
		overloads: pgBuilt("text -> int", length)},
	{names: "OCTET_LENGTH", forms: "(text) → INT", about: "The length in bytes.", overloads: pgByteLength(1)},
	{names: "BIT_LENGTH", forms: "(text) → INT", about: "The length in bits.", overloads: pgByteLength(8)},
	{names: "LEFT", forms: "(text, n) → VARCHAR", about: "The first n characters, or all but the last -n.",
		overloads: pgStrict("text int -> text", func(_ *call, a values) row.Value {
			return row.FromText(a[0].Text[:pgOffset(a[0].Text, a[1].Int(), a[1].Int() < 0)])
		})},
	{names: "RIGHT", forms: "(text, n) → VARCHAR", about: "The last n characters, or all but the first -n.",
		overloads: pgStrict("text int -> text", func(_ *call, a values) row.Value {
			return row.FromText(a[0].Text[pgOffset(a[0].Text, -a[1].Int(), a[1].Int() >= 0):])
		})},
	{names: "STRPOS POSITION", forms: "(text, part) → INT", about: "The position of part from 1, or 0.",
		overloads: pgStrict("text|bytea: T T -> int", pgPosition)},
	{names: "STARTS_WITH", forms: "(text, prefix) → BOOLEAN", about: "Whether the text begins with prefix.", overloads: pgStartsWith},
	{names: "BTRIM", forms: "(text [, characters]) → VARCHAR", about: "Removes spaces, or the characters, at both ends.",
		overloads: pgTrim(strings.TrimFunc)},
	{names: "LTRIM", forms: "(text [, characters]) → VARCHAR", about: "BTRIM at the start.", overloads: pgTrim(strings.TrimLeftFunc)},
	{names: "RTRIM", forms: "(text [, characters]) → VARCHAR", about: "BTRIM at the end.", overloads: pgTrim(strings.TrimRightFunc)},
	{names: "SPLIT_PART", forms: "(text, delimiter, n) → VARCHAR", about: "The nth part between delimiters; -1 is the last.",
		overloads: pgStrict("text text int -> text", pgSplitPart)},
	{names: "OVERLAY", forms: "(text PLACING new FROM n [FOR length]) → as text", about: "Replaces the characters from position n.",
		overloads: pgStrict("text|bytea: T T int int? -> T", pgOverlay)},
	{names: "TRANSLATE", forms: "(text, from, to) → VARCHAR",
		about:     "Replaces each character of from with the one at its place in to, if any.",
		overloads: pgStrict("text text text -> text", pgTranslate)},
	{names: "REPEAT", forms: "(text, n) → VARCHAR", about: "The text n times.", overloads: pgStrict("text int -> text", pgRepeat)},
	{names: "REVERSE", forms: "(text) → VARCHAR", about: "The characters in reverse order.",
		overloads: pgBuilt("text -> text", ofText(func(s string) string {
			all := []rune(s)
			slices.Reverse(all)
			return string(all)
		}))},
	{names: "INITCAP", forms: "(text) → VARCHAR", about: "Capitalizes each word. In the dialect ksql, only white space ends a word.",
		takes: []*class{texts}, scalar: capitalize(unicode.IsSpace),
		overloads: pgBuilt("text -> text", capitalize(func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }))},
	{names: "ASCII", forms: "(text) → INT", about: "The code point of the first character, or 0.",
		overloads: pgStrict("text -> int", func(_ *call, a values) row.Value {
			r, _ := utf8.DecodeRuneInString(cmp.Or(a[0].Text, "\x00"))
			return row.FromInt(int64(r))
		})},
	{names: "CHR", forms: "(n) → VARCHAR", about: `The character with a code point, or in ksql with UTF-16 escapes such as \u00e9.`,
		takes: []*class{{name: "INT or VARCHAR", takes: ofKinds(row.Int, row.BigInt, row.Varchar), cast: typeInt}}, scalar: pgChr,
		overloads: pgBuilt("int -> text", pgChr)},
	{names: "CONCAT_WS", forms: "(separator, x, …) → VARCHAR", about: "The arguments that are not NULL, joined; BYTES if all are BYTES.",
		overloads: pgBuilt("text any any* -> text; bytea bytea bytea* -> bytea", pgConcatWith)},
}

func pgByteLength(unit int64) []overload {
	return pgStrict("text|bytea: T -> int", func(_ *call, a values) row.Value { return row.FromInt(unit * int64(len(a[0].Text))) })
}

// pgOffset is offsetOf, counted from either end.
func pgOffset(s string, n int64, fromEnd bool) int {
	if fromEnd {
		n += characters(s)
	}
	return offsetOf(s, n)
}

var pgStartsWith = pgStrict("text text -> bool", func(_ *call, a values) row.Value {
	return row.FromBool(strings.HasPrefix(a[0].Text, a[1].Text))
})

func pgPosition(c *call, a values) row.Value {
	before, _, found := strings.Cut(a[0].Text, a[1].Text)
	if !found {
		return row.FromInt(0)
	}
	size, _ := measure(c.args[0].Type)
	return row.FromInt(size(before) + 1)
}

// runeIndex returns a function that finds a character's first position in s, or -1, in constant time.
func runeIndex(s string) func(rune) int {
	all := []rune(s)
	if len(all) <= 64 {
		return func(r rune) int { return slices.Index(all, r) }
	}
	places := map[rune]int{}
	for i, r := range slices.Backward(all) {
		places[r] = i + 1
	}
	return func(r rune) int { return places[r] - 1 }
}

func pgTrim(trim func(string, func(rune) bool) string) []overload {
	return pgStrict("text text? -> text", func(_ *call, a values) row.Value {
		if !a[1].Set {
			return row.FromText(trim(a[0].Text, func(r rune) bool { return r == ' ' }))
		}
		index := runeIndex(a[1].Text)
		return row.FromText(trim(a[0].Text, func(r rune) bool { return index(r) >= 0 }))
	})
}

func pgTranslate(c *call, a values) row.Value {
	index, to := runeIndex(a[1].Text), append([]rune(a[2].Text), -1)
	return c.fail.bounded(strings.Map(func(r rune) rune {
		if i := index(r); i >= 0 {
			return to[min(i, len(to)-1)]
		}
		return r
	}, a[0].Text))
}

func pgSplitPart(c *call, a values) row.Value {
	s, delimiter, n := a[0].Text, a[1].Text, a[2].Int()
	switch {
	case n == 0:
		return c.fail("the parts count from 1, or backwards from -1")
	case delimiter == "" && (n == 1 || n == -1):
		return a[0]
	case n < 0:
		n += int64(strings.Count(s, delimiter)) + 2
	}
	for more := delimiter != ""; more; n-- {
		var part string
		if part, s, more = strings.Cut(s, delimiter); n == 1 {
			return row.FromText(part)
		}
	}
	return row.FromText("")
}

var pgSubstr = pgStrict("text|bytea: T int int? -> T", func(c *call, a values) row.Value {
	_, offset := measure(c.result)
	s := a[0].Text
	if a[2].Int() < 0 {
		return c.fail(whySubstring)
	}
	if a[2].Set {
		s = s[:offset(s, a[1].Int()-1+a[2].Int())]
	}
	return row.FromText(s[offset(s, a[1].Int()-1):])
})

func pgOverlay(c *call, a values) row.Value {
	size, offset := measure(c.result)
	s, from, length := a[0].Text, a[2].Int()-1, cmp.Or(a[3], row.FromInt(size(a[1].Text))).Int()
	if from < 0 {
		return c.fail(whySubstring)
	}
	return c.fail.bounded(s[:offset(s, from)] + a[1].Text + s[offset(s, from+length):])
}

func pgRepeat(c *call, a values) row.Value {
	if c.tooLarge(int64(len(a[0].Text)) * a[1].Int()) {
		return c.fail(whyLarge)
	}
	return row.FromText(strings.Repeat(a[0].Text, int(max(a[1].Int(), 0))))
}

func pgPad(left bool) []overload {
	return pgStrict("text int text? -> text", func(c *call, a values) row.Value {
		if a[1].Int() < 0 || a[2].Set && a[2].Text == "" {
			return row.FromText(a[0].Text[:offsetOf(a[0].Text, a[1].Int())])
		}
		return c.padded(a, left)
	})
}

func pgReplace(c *call, a values) row.Value {
	if a[1].Text == "" {
		return a[0]
	}
	return c.replaced(a)
}

func capitalize(endsWord func(rune) bool) func(*call) Compiled {
	return ofText(func(s string) string {
		all := []rune(strings.ToLower(s))
		for i, r := range all {
			if i == 0 || endsWord(all[i-1]) {
				all[i] = unicode.ToUpper(r)
			}
		}
		return string(all)
	})
}

var utf16Escapes = regexp.MustCompile(`^(\\u[[:xdigit:]]{4})+$`)

func pgChr(c *call) Compiled {
	return c.strict(typeVarchar, func(a values) row.Value {
		n := a[0].Int()
		if c.args[0].Type.Kind == row.Varchar {
			if utf16Escapes.MatchString(a[0].Text) {
				return row.FromText(jsonscan.Unquote(`"` + a[0].Text + `"`))
			}
			return null
		}
		switch {
		case n < 0:
			return c.fail("the code point is negative")
		case n > utf8.MaxRune, !utf8.ValidRune(rune(n)), n == 0 && c.scope.postgres():
			return c.fail(whyCodePoint)
		}
		return row.FromText(string(rune(n)))
	})
}

// asOutput converts all arguments to text, as their output functions write them.
func (c *call) asOutput() {
	for i, x := range c.args {
		c.args[i] = c.apply(typeVarchar, x, pgConverter{c.binder, c.fail}.output(x.Type))
	}
}

func pgConcatWith(c *call) Compiled {
	if c.result.Kind == row.Varchar {
		c.asOutput()
	}
	return c.lax(func(c *call, args row.Row) row.Value { return c.joined(args[1:], args[0]) })
}

// joined skips the texts that are NULL. It is NULL if the separator is.
func (c *call) joined(texts row.Row, separator row.Value) row.Value {
	if !separator.Set {
		return null
	}
	var out strings.Builder
	before := ""
	for _, v := range texts {
		if v.Set && out.Len() <= MaxResultBytes {
			c.building(out.Len()+len(before)+len(v.Text), 1)
			out.WriteString(before)
			out.WriteString(v.Text)
			before = separator.Text
		}
	}
	return c.fail.bounded(out.String())
}
