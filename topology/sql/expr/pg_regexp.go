package expr

import (
	"cmp"
	"math"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

var pgTextOperators = map[string][]overload{
	"~": pgMatches("", true), "~*": pgMatches("i", true), "!~": pgMatches("", false), "!~*": pgMatches("i", false),
	"~~": pgLikes(false, true), "~~*": pgLikes(true, true), "!~~": pgLikes(false, false), "!~~*": pgLikes(true, false),
	"^@": pgStartsWith,
	"||": pgStrict("bytea bytea -> bytea", func(c *call, a values) row.Value { return c.fail.concatenated(a[0].Text, a[1].Text) }),
}

var pgRegexpFunctions = []*builtin{
	{names: "REGEXP_LIKE", forms: "(text, pattern [, flags]) → BOOLEAN", about: "Whether the pattern matches, as text ~ pattern.",
		overloads: pgMatches("", true)},
	{names: "REGEXP_MATCH", forms: "(text, pattern [, flags]) → ARRAY<VARCHAR>", about: "The groups of the first match, or all of it.",
		overloads: pgBuilt("text text text? -> text[]", func(c *call) Compiled {
			return c.withPgRegexp(2, func(p *pgRegexp, a values) row.Value { return c.fail.groups(a[0].Text, p.find(a[0].Text, 0)) })
		})},
	{names: "REGEXP_MATCHES", forms: "(text, pattern [, flags]) → rows", about: "REGEXP_MATCH as a row; with the flag g, one for each match.",
		overloads: pgSet("text text text? -> text[]", pgRegexpMatches)},
	{names: "REGEXP_COUNT", forms: "(text, pattern [, from [, flags]]) → INT", about: "The number of matches.",
		overloads: pgBuilt("text text int? text? -> int", func(c *call) Compiled {
			return c.withPgRegexp(3, func(p *pgRegexp, a values) row.Value {
				n, _ := c.fail.countMatches(p, a, math.MaxInt64)
				return n
			})
		})},
	{names: "REGEXP_SUBSTR", forms: "(text, pattern [, from [, n]]) → VARCHAR", about: "The first or nth match, or NULL.",
		overloads: pgBuilt("text text int? int? -> text", func(c *call) Compiled {
			return c.withPgRegexp(4, func(p *pgRegexp, a values) row.Value {
				_, places := c.fail.countMatches(p, a, cmp.Or(a[3], row.FromInt(1)).Int())
				return groupOf(a[0].Text, places, 0)
			})
		})},
	{names: "REGEXP_SPLIT_TO_ARRAY", forms: "(text, pattern [, flags]) → ARRAY<VARCHAR>", about: "The parts between matches.",
		overloads: pgBuilt("text text text? -> text[]", pgRegexpSplit)},
	{names: "REGEXP_SPLIT_TO_TABLE", forms: "(text, pattern [, flags]) → rows", about: "The parts between matches.",
		overloads: pgSet("text text text? -> text[]", func(c *call) Set { return c.elementsOf(pgRegexpSplit(c)) })},
	{names: "SIMILAR_TO_ESCAPE", forms: "(pattern [, escape]) → VARCHAR", about: "The regular expression for a pattern of SIMILAR TO.",
		overloads: pgStrict("text text? -> text", func(c *call, a values) row.Value {
			return c.fail.similar(a[0], cmp.Or(a[1], row.FromText(`\`)))
		})},
}

// maxMatchSteps bounds the worst case of one match to a few seconds.
const maxMatchSteps = 1 << 28

var whySlowMatch = reason("54000", "the text is too long for a pattern of this size")

// affords reports whether a pattern with so many steps may be matched against s, and fails if not.
func (fail failure) affords(s string, steps int) bool {
	if int64(len(s))*int64(steps) > maxMatchSteps {
		fail(whySlowMatch)
		return false
	}
	return true
}

// likeSteps is 1 for a pattern that needs no regular expression.
func likeSteps(pattern string, anyCase bool) int {
	if anyCase || strings.Contains(pattern, "_") {
		return len(pattern)
	}
	return 1
}

func (fail failure) similar(pattern, escape row.Value) row.Value {
	if characters(escape.Text) > 1 {
		return fail(whyEscape)
	}
	return fail.bounded(similarPattern(pattern.Text, escape.Text))
}

// preparePgRegexp replaces the second argument, a pattern, by its flags and itself, so that both are compiled and cached together.
func (c *call) preparePgRegexp(flagsAt int) (get func(string) (*pgRegexp, bool), ok bool) {
	flags := operand{constant(typeVarchar, row.FromText("")), c.e}
	if flagsAt < len(c.args) {
		flags, c.args = c.args[flagsAt], c.args[:flagsAt]
	}
	c.args[1].Compiled = c.pair(typeVarchar, flags, c.args[1], func(u, v row.Value) row.Value { return row.Pack(u, v) })
	return prepared(c.binder, c.args[1], "regular expression", keptPatterns, func(both string) (*pgRegexp, error) {
		if isGlobal(row.FromText(both)) && c.name != "REGEXP_REPLACE" && c.name != "REGEXP_MATCHES" {
			return nil, errRegexpFlag
		}
		pattern := partAt(both, 1).Text
		if c.name == "REGEXP_SPLIT_TO_ARRAY" && !c.scope.postgres() {
			pattern = wordBoundaries.Replace(pattern)
		}
		return c.compilePgRegexp(pattern, partAt(both, 0).Text)
	})
}

// wordBoundaries translates ksqlDB's spelling to PostgreSQL's.
var wordBoundaries = strings.NewReplacer(`\\`, `\\`, `\b`, `\y`, `\B`, `\Y`)

func isGlobal(flagsAndPattern row.Value) bool {
	return strings.Contains(partAt(flagsAndPattern.Text, 0).Text, "g")
}

func (c *call) withPgRegexp(flagsAt int, f func(*pgRegexp, values) row.Value) Compiled {
	get, ok := c.preparePgRegexp(flagsAt)
	if !ok {
		return Compiled{}
	}
	return c.strict(c.result, func(a values) row.Value {
		if p, ok := get(a[1].Text); ok && c.fail.affords(a[0].Text, p.steps) {
			return f(p, a)
		}
		return null
	})
}

func pgMatches(flags string, wanted bool) []overload {
	return pgBuilt("text text text? -> bool", func(c *call) Compiled {
		c.args = append(c.args, operand{constant(typeVarchar, row.FromText(flags)), c.e})
		return c.withPgRegexp(2, func(p *pgRegexp, a values) row.Value {
			return row.FromBool((strings.Contains(a[0].Text, p.literal) && p.matches(a[0].Text)) == wanted)
		})
	})
}

func pgLikes(anyCase, wanted bool) []overload {
	return pgBuilt("text text -> bool", func(c *call) Compiled {
		compile := func(pattern string) (*likePattern, error) { return c.compileLike(pattern, `\`, anyCase) }
		return withPrepared(c, 1, "pattern of LIKE", compile, func(p *likePattern, a values) row.Value {
			if !c.fail.affords(a[0].Text, likeSteps(a[1].Text, anyCase)) {
				return null
			}
			return row.FromBool(p.matches(a[0].Text) == wanted)
		})
	})
}

// groupOf returns a group of a match, or NULL if that has none.
func groupOf(s string, places []int, group int) row.Value {
	if 2*group >= len(places) || places[2*group] < 0 {
		return null
	}
	return row.FromText(s[places[2*group]:places[2*group+1]])
}

func (fail failure) groups(s string, places []int) row.Value {
	if places == nil {
		return null
	}
	all := make(row.Row, 0, 8)
	for group := min(len(places)/2-1, 1); 2*group < len(places); group++ {
		all = append(all, groupOf(s, places, group))
	}
	return fail.array(all)
}

func pgRegexpMatches(c *call) Set {
	get, _ := c.preparePgRegexp(2) // an error rejects the statement
	return c.strictSet(func(args row.Row) func(row.Row) bool {
		p, more := get(args[1].Text)
		more = more && c.fail.affords(args[0].Text, p.steps)
		next := p.scanner(args[0].Text, 0)
		return func(out row.Row) bool {
			if !more {
				return false
			}
			out[0], more = c.fail.groups(args[0].Text, next()), isGlobal(args[1])
			return out[0].Set
		}
	})
}

// countMatches counts up to most matches from the character a[2] on. It returns the last if there are that many.
func (fail failure) countMatches(p *pgRegexp, a values, most int64) (count row.Value, last []int) {
	s, from := a[0].Text, cmp.Or(a[2], row.FromInt(1)).Int()-1
	if from < 0 || most < 1 {
		return fail("positions and matches count from 1"), nil
	}
	count = row.FromInt(0)
	if from > characters(s) {
		return count, nil
	}
	for next := p.scanner(s, offsetOf(s, from)); count.Int() < most; count.Num++ {
		if last = next(); last == nil {
			break
		}
	}
	return count, last
}

func pgRegexpSplit(c *call) Compiled {
	return c.withPgRegexp(2, func(p *pgRegexp, a values) row.Value {
		var packed []byte
		s, end, next := a[0].Text, 0, p.scanner(a[0].Text, 0)
		for places := next(); places != nil && len(packed) <= MaxResultBytes; places = next() {
			if places[0] < len(s) && places[1] > end {
				packed, end = row.AppendPacked(packed, row.FromText(s[end:places[0]])), places[1]
			}
		}
		return c.fail.bounded(string(row.AppendPacked(packed, row.FromText(s[end:]))))
	})
}

// pgSubstringMatch returns the first group, or the whole match. With an escape, the pattern is one of SIMILAR TO.
func pgSubstringMatch(c *call) Compiled {
	if len(c.args) == 3 {
		c.args[1].Compiled, c.args = c.pair(typeVarchar, c.args[1], c.args[2], c.fail.similar), c.args[:2]
	}
	return c.withPgRegexp(2, func(p *pgRegexp, a values) row.Value {
		return groupOf(a[0].Text, p.find(a[0].Text, 0), min(p.re.NumSubexp(), 1))
	})
}

func pgRegexpReplace(c *call) Compiled {
	return c.withPgRegexp(3, func(p *pgRegexp, a values) row.Value {
		var out []byte
		s, end, next, global := a[0].Text, 0, p.scanner(a[0].Text, 0), isGlobal(a[1])
		for places, work := next(), 0; places != nil; places = next() {
			out, end = appendReplacement(append(out, s[end:places[0]]...), a[2].Text, s, places), places[1]
			if work += len(a[2].Text); c.tooLarge(int64(len(out))) || work > MaxRowBytes {
				return c.fail(whyLarge)
			}
			if !global {
				break
			}
		}
		return c.fail.bounded(string(out) + s[end:])
	})
}

// appendReplacement expands \1 to \9, \& and \\.
func appendReplacement(dst []byte, by, s string, places []int) []byte {
	for i := 0; i < len(by) && len(dst) <= MaxResultBytes; i++ {
		if by[i] == '\\' && i+1 < len(by) {
			if group := strings.IndexByte("&123456789", by[i+1]); group >= 0 {
				dst = append(dst, groupOf(s, places, group).Text...)
				i++
				continue
			}
			if by[i+1] == '\\' {
				i++
			}
		}
		dst = append(dst, by[i])
	}
	return dst
}
