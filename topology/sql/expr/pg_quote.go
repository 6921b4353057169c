package expr

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var pgQuoteFunctions = []*builtin{
	{names: "FORMAT", forms: "(template, x, …) → VARCHAR",
		about: "Fills in %s, %I (an identifier) and %L (a literal); %2$-5s has a position and width.",
		overloads: pgBuilt("text any* -> text", func(c *call) Compiled {
			c.asOutput()
			return c.lax(pgFormat)
		})},
	{names: "QUOTE_IDENT", forms: "(text) → VARCHAR", about: "The text as an identifier, quoted if PostgreSQL needs that.",
		overloads: pgBuilt("text -> text", ofText(pgtext.QuoteIdentifier))},
	{names: "QUOTE_LITERAL", forms: "(x) → VARCHAR", about: "The value as a quoted literal.", overloads: pgQuoting(null)},
	{names: "QUOTE_NULLABLE", forms: "(x) → VARCHAR", about: "QUOTE_LITERAL, but NULL becomes that word.",
		overloads: pgQuoting(row.FromText("NULL"))},
	{names: "PARSE_IDENT", forms: "(text [, strict]) → ARRAY<VARCHAR>", about: "The parts of a qualified name.",
		overloads: pgStrict("text bool? -> text[]", pgParseIdentifier)},
	{names: "PG_TYPEOF", forms: "(x) → VARCHAR", about: "PostgreSQL's name for the type of x.",
		overloads: pgBuilt("raw -> text", func(c *call) Compiled {
			return constant(typeVarchar, row.FromText(pgtext.TypeName(c.args[0].known())))
		})},
	{names: "PG_SIZE_PRETTY", forms: "(bytes) → VARCHAR", about: "A size with a unit, such as 12 MB.",
		overloads: pgStrict("numeric -> text", pgSizePretty)},
}

var (
	identifierPart  = regexp.MustCompile(`^\s*(?:"((?:[^"]|"")+)"|([\pL_][\pL\d_$]*))\s*(\.?)`)
	formatSpecifier = regexp.MustCompile(`^(?:([1-9]\d{0,5})\$)?(-?)(\d{0,7}|\*)([sIL])`)
)

func quoteLiteral(s string) string {
	if s = "'" + strings.ReplaceAll(s, "'", "''") + "'"; strings.Contains(s, `\`) {
		return "E" + strings.ReplaceAll(s, `\`, `\\`)
	}
	return s
}

func pgQuoting(ofNull row.Value) []overload {
	return pgBuilt("any -> text", func(c *call) Compiled {
		c.args[0] = c.pgCoerce(c.args[0], typeVarchar)
		return c.lax(func(c *call, args row.Row) row.Value {
			if !args[0].Set {
				return ofNull
			}
			return c.fail.bounded(quoteLiteral(args[0].Text))
		})
	})
}

func pgParseIdentifier(c *call, a values) row.Value {
	var names []byte
	for rest, strict := a[0].Text, !a[1].Set || a[1].True(); ; {
		m := identifierPart.FindStringSubmatch(rest)
		if m == nil || strict && m[3] == "" && m[0] != rest {
			return c.fail("the text is no qualified name")
		}
		names, rest = row.AppendPacked(names, row.FromText(strings.ReplaceAll(m[1], `""`, `"`)+strings.ToLower(m[2]))), rest[len(m[0]):]
		if c.poll(); m[3] == "" || len(names) > MaxResultBytes {
			return c.fail.bounded(string(names))
		}
	}
}

var whyNullIdentifier = reason("22004", "NULL cannot be written as an identifier")

func pgFormat(c *call, args row.Row) row.Value {
	var out []byte
	for rest, next := args[0].Text, 1; args[0].Set; {
		plain, after, found := strings.Cut(rest, "%")
		if out = append(out, plain...); !found || len(out) > MaxResultBytes {
			return c.fail.bounded(string(out))
		}
		c.building(len(out), 1)
		if rest, found = strings.CutPrefix(after, "%"); found {
			out = append(out, '%')
			continue
		}
		c.poll()
		m := formatSpecifier.FindStringSubmatch(rest)
		if m == nil {
			return c.fail("the template has a % that is not %s, %I, %L or %%")
		}
		if m[3] == "*" && next < len(args) {
			m[3], next = args[next].Text, next+1
		}
		if position, err := strconv.Atoi(m[1]); err == nil {
			next = position
		}
		if next >= len(args) {
			return c.fail("the template needs more arguments")
		}
		text := args[next].Text
		switch set := args[next].Set; {
		case m[4] == "I" && !set:
			return c.fail(whyNullIdentifier)
		case m[4] == "I":
			text = pgtext.QuoteIdentifier(text)
		case m[4] == "L" && !set:
			text = "NULL"
		case m[4] == "L":
			text = quoteLiteral(text)
		}
		width, _ := strconv.ParseInt(m[3], 10, 24) // the nearest, which exceeds MaxResultBytes, if it is out of range
		if c.tooLarge(int64(len(out)) + max(width, -width)) {
			return c.fail(whyLarge)
		}
		if padding := strings.Repeat(" ", int(max(max(width, -width)-characters(text), 0))); m[2] == "-" || width < 0 {
			text += padding
		} else {
			text = padding + text
		}
		out, rest, next = append(out, text...), rest[len(m[0]):], next+1
	}
	return null
}

func pgSizePretty(_ *call, a values) row.Value {
	size, unit := numberOf(a[0]), "bytes"
	for i, larger := range []string{"kB", "MB", "GB", "TB", "PB"} {
		if size.Abs().Cmp(numeric.New(10<<10, 0)) >= 0 {
			halves := numberOf(a[0]).Quo(numeric.New(512<<(10*i), 0))
			size, unit = halves.Mul(numeric.New(5, 1)).Round(0), larger
		}
	}
	return row.FromText(size.String() + " " + unit)
}
