package random

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// scope is the columns that an expression may read, by their qualified names. Both sizes of integers have the kind integer.
type scope []column

func (s scope) of(k kind) scope {
	return slices.DeleteFunc(slices.Clone(s), func(c column) bool { return c.kind != k })
}

// forms lists expressions by their kind. {k} stands for an operand of the kind operands[k].
var forms = map[kind][]string{
	integer: {
		"({i} + {i})", "({i} - {i})", "({i} % 3)", "({i} / 2)", "({i} % 5 * {i} % 7)", "abs({i})", "length({s})", "CAST({d} AS bigint)",
		"cardinality({a})", "({a})[1]", "({y} - {y})", "({i} / nullif({i}, 0))",
	},
	text:      {"({s} || {s})", "lower({s})", "left({s}, 1)", "CAST({i} AS varchar)", "concat({s}, {i})"},
	double:    {"({x} + {x})", "({x} - {i})", "({x} * 2)", "abs({x})"},
	decimal:   {"({d} + {d})", "({d} - {i})", "({d} * 1.5)", "round({d}, 1)", "extract(second FROM {t})"},
	timestamp: {"({t} + INTERVAL '5 seconds')", "({t} - INTERVAL '1 us')", "date_trunc('second', {t})", "CAST({t} AS timestamptz(3))"},
	date:      {"({y} + 1)", "CAST({t} AS date)"},
	array:     {"({a} || {a})", "ARRAY[CAST({i} AS int), 1]"},
	boolean: {
		"({b} AND {b})", "({b} OR {b})", "(NOT {b})", "({b} IS NOT TRUE)", "({i} IN (0, 2, {i}))", "({i} BETWEEN 0 AND {i})", "({s} LIKE 'a%')",
		"({i} = ANY ({a}))", "({i} < {d})",
	},
}

// generalForms have any kind, for which {k} stands.
var generalForms = []string{"coalesce({k}, {k})", "CASE WHEN {b} THEN {k} ELSE {k} END", "CASE WHEN {b} THEN {k} END", "nullif({k}, {k})"}

var (
	operands    = map[byte]kind{'i': integer, 's': text, 'x': double, 'd': decimal, 'b': boolean, 't': timestamp, 'y': date, 'a': array}
	placeholder = regexp.MustCompile(`\{.\}`)
)

func (g *generator) fill(form string, s scope, k kind, depth int) string {
	return placeholder.ReplaceAllStringFunc(form, func(p string) string { return g.expression(s, cmp.Or(operands[p[1]], k), depth) })
}

func (g *generator) expression(s scope, k kind, depth int) string {
	switch columns := s.of(k); {
	case k == boolean && depth >= 0 && g.percent(60):
		return g.comparison(s, depth-1)
	case depth > 0 && g.percent(25):
		return g.fill(oneOf(g.dice, forms[k]...), s, k, depth-1)
	case depth > 0 && g.percent(10):
		return g.fill(oneOf(g.dice, generalForms...), s, k, depth-1)
	case len(columns) > 0 && g.percent(90):
		return oneOf(g.dice, columns...).name
	case k == text:
		return literal(k, g.value(k)) + "::text"
	}
	return literal(k, g.value(k))
}

func (g *generator) comparison(s scope, depth int) string {
	c := g.column(s)
	if g.percent(15) {
		return fmt.Sprintf("(%s IS %s)", c.name, oneOf(g.dice, "NULL", "NOT NULL", "NOT NULL"))
	}
	other := g.expression(s, c.kind, depth)
	if other == c.name {
		other = literal(c.kind, g.value(c.kind))
	}
	return fmt.Sprintf("(%s %s %s)", c.name, oneOf(g.dice, "=", "<>", "<>", "<", "<=", ">", ">=", "IS DISTINCT FROM"), other)
}

// column prefers integers, so that most relations can be joined.
func (g *generator) column(s scope) column {
	if integers := s.of(integer); len(integers) > 0 && g.percent(30) {
		s = integers
	} else if times := s.of(timestamp); len(times) > 0 && g.timed && g.percent(30) {
		s = times
	}
	return oneOf(g.dice, s...)
}

// columns returns between 1 and most different columns.
func (g *generator) columns(s scope, most int) (chosen scope) {
	for range 1 + g.IntN(most) {
		if c := g.column(s); !slices.Contains(chosen, c) {
			chosen = append(chosen, c)
		}
	}
	return chosen
}

// items returns a select list.
func (g *generator) items(s scope, most int) scope {
	chosen := g.columns(s, most)
	for i, c := range chosen {
		if g.percent(50) {
			chosen[i].name = g.expression(s, c.kind, 2)
		}
	}
	return chosen
}

// pair returns a comparable expression of each scope.
func (g *generator) pair(left, right scope) (l, r string) {
	for range 8 {
		a, b := g.column(left), g.column(right)
		numbers := []kind{integer, decimal, double}
		switch {
		case a.kind == integer && b.kind == integer && g.percent(15):
			return "(" + a.name + " % 2)", b.name
		case a.kind == b.kind, slices.Contains(numbers, a.kind) && slices.Contains(numbers, b.kind) && g.percent(15):
			return a.name, b.name
		}
	}
	return "(" + g.column(left).name + " IS NULL)", "(" + g.column(right).name + " IS NULL)"
}

// link compares a value of each scope with one of the operators.
func (g *generator) link(left, right scope, operators ...string) string {
	l, r := g.pair(left, right)
	return l + " " + oneOf(g.dice, operators...) + " " + r
}

// aggregateForms lists aggregates by the kind of their argument. {v} stands for that, {u} for DISTINCT, and {w} for FILTER and OVER.
var aggregateForms = map[kind][]column{
	integer: {
		{"CAST(sum({u}{v}){w} AS bigint)", integer}, {"(sum({u}{v}){w} + 0.0)", decimal}, {"round(avg({u}{v}){w}, 3)", decimal},
		{"round(var_pop({v}){w}, 3)", decimal},
	},
	decimal: {{"sum({u}{v}){w}", decimal}, {"round(avg({v}){w}, 3)", decimal}},
	double:  {{"sum({u}{v}){w}", double}, {"floor(avg({v}){w} * 16)", double}},
	boolean: {{"bool_and({v}){w}", boolean}, {"bool_or({v}){w}", boolean}},
}

// orderedForms cannot be window functions.
var orderedForms = map[kind][]column{
	text: {{"left(string_agg({u}{v}, ',' ORDER BY {v}){w}, 40)", text}, {"mode() WITHIN GROUP (ORDER BY {v}){w}", text}},
	integer: {
		{"(array_agg({u}{v}::int ORDER BY {v}::int DESC){w})[1:3]", array}, {"percentile_cont(0.5) WITHIN GROUP (ORDER BY {v}){w}", double},
	},
}

// aggregate returns a call of an aggregate, which over may turn into a window function.
func (g *generator) aggregate(s scope, over string) column {
	arg, distinct := g.column(s), ""
	choices := append([]column{{"count(*){w}", integer}, {"count({u}{v}){w}", integer}}, aggregateForms[arg.kind]...)
	if arg.kind != boolean && arg.kind != array {
		choices = append(choices, column{"min({v}){w}", arg.kind}, column{"max({v}){w}", arg.kind})
	}
	if over == "" {
		choices, distinct = append(choices, orderedForms[arg.kind]...), oneOf(g.dice, "", "DISTINCT ")
	}
	if g.percent(20) {
		over = " FILTER (WHERE " + g.expression(s, boolean, 1) + ")" + over
	}
	if g.percent(20) {
		arg.name = "coalesce(" + arg.name + ", " + g.expression(s, arg.kind, 1) + ")"
	}
	c := oneOf(g.dice, choices...)
	c.name = strings.NewReplacer("{u}", distinct, "{v}", arg.name, "{w}", over).Replace(c.name)
	return c
}

func (g *generator) order(s scope) string {
	keys := names(s)
	for i := range keys {
		keys[i] += oneOf(g.dice, "", "", " DESC", " DESC", " NULLS FIRST", " DESC NULLS LAST")
	}
	return list(keys)
}

// frame returns a frame whose offsets have the format offset.
func (g *generator) frame(unit, offset string) string {
	start := g.IntN(4)
	bound := func(n int) string {
		by := fmt.Sprintf(offset, g.IntN(4))
		return []string{"UNBOUNDED PRECEDING", by + " PRECEDING", "CURRENT ROW", by + " FOLLOWING", "UNBOUNDED FOLLOWING"}[n]
	}
	return fmt.Sprintf(" %s BETWEEN %s AND %s", unit, bound(start), bound(max(start, 1+g.IntN(4))))
}

var rangeOffsets = map[kind]string{
	integer: "%d", double: "%d.5", decimal: "%d.5", timestamp: "INTERVAL '%d5 seconds'", date: "INTERVAL '%d days'",
}

// peerFunction returns a window function that gives all peers the same result.
func (g *generator) peerFunction(s scope, partition string) column {
	key := g.column(s)
	window := partition + "ORDER BY " + g.order(scope{key})
	switch n := g.IntN(7); {
	case n == 0:
		return column{oneOf(g.dice, "rank", "dense_rank") + "() OVER (" + window + ")", integer}
	case n == 1:
		return column{"floor(64 * " + oneOf(g.dice, "percent_rank", "cume_dist") + "() OVER (" + window + "))", double}
	case n == 2:
		window = partition
	case n == 3:
		window += g.frame("GROUPS", "%d")
	case n < 6 && rangeOffsets[key.kind] != "":
		window += g.frame("RANGE", rangeOffsets[key.kind])
	}
	return g.aggregate(s, " OVER ("+window+")")
}

// rowFunction returns a window function that needs a window which is ordered by all of s.
func (g *generator) rowFunction(s scope, window string) column {
	over, c := " OVER ("+window+")", g.column(s)
	switch g.IntN(4) {
	case 0:
		return column{oneOf(g.dice, "row_number()", "ntile(3)") + over, integer}
	case 1:
		return g.aggregate(s, over)
	}
	form := oneOf(g.dice, "lag(%s)", "lead(%s, 2)", "lag(%s, 1, %[1]s)", "first_value(%s)", "last_value(%s)", "nth_value(%s, 2)")
	return column{fmt.Sprintf(form, c.name) + over, c.kind}
}
