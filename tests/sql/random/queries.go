package random

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
)

// Query is the text of a SELECT. Where the systems differ, it has both spellings: «Millstream's¦PostgreSQL's».
type Query string

var spellings = regexp.MustCompile(`«(.*?)¦(.*?)»`)

// Text returns Millstream's spelling.
func (q Query) Text() string { return spellings.ReplaceAllString(string(q), "$1") }

// Postgres returns PostgreSQL's spelling.
func (q Query) Postgres() string { return spellings.ReplaceAllString(string(q), "$2") }

// View is a named query.
type View struct {
	Name string
	Query
}

// Case is a query with the views that it reads.
type Case struct {
	Views []View // each may read earlier ones; the last is the query itself
	Parts []Case // its subqueries, innermost first, which help to locate a fault
}

// String returns the statements that create the views.
func (c Case) String() (statements string) {
	for _, v := range c.Views {
		statements += fmt.Sprintf("CREATE MATERIALIZED VIEW %s AS %s;\n", v.Name, v.Text())
	}
	return statements
}

// Query returns the case as one query of Relations.
func (c Case) Query() Query {
	var with []string
	for _, v := range c.Views {
		with = append(with, fmt.Sprintf("%s AS (%s)", v.Name, v.Query))
	}
	if len(with) == 1 {
		return c.Views[0].Query
	}
	return Query("WITH " + list(with) + " SELECT * FROM " + c.Name())
}

// Name returns the name of the last view.
func (c Case) Name() string { return c.Views[len(c.Views)-1].Name }

// NewCase returns case number n of a seed.
func NewCase(seed, n int) Case {
	for attempt := uint64(1); ; attempt++ {
		g := &generator{dice: dice{rand.New(rand.NewPCG(uint64(seed), uint64(n)<<32|attempt))}, name: fmt.Sprint("m", n)}
		g.timed = n%4 == 3
		if g.query(n % 3); g.largest <= maxRows {
			last := len(g.parts) - 1
			return Case{Views: g.parts[last].Views, Parts: g.parts[:last]}
		}
	}
}

// Estimated numbers of rows: of a relation, and the most that a case may have at any point.
const (
	relationRows = 8
	maxRows      = 1000
)

type generator struct {
	dice
	name    string
	timed   bool // it prefers the constructs whose state a watermark bounds
	names   int
	views   []View
	parts   []Case
	largest int
}

// fragment is a SELECT or an item of FROM.
type fragment struct {
	text    string
	columns scope
	rows    int // an estimate
}

func (g *generator) newName(prefix string) string {
	g.names++
	return fmt.Sprint(prefix, g.names)
}

// query returns a SELECT with at most depth levels of queries in FROM.
func (g *generator) query(depth int) fragment {
	first := len(g.views)
	shapes := []func(int) fragment{g.plain, g.plain, g.grouped, g.grouped, g.setOperation, g.topN, g.over, g.windowed, g.withSubquery, g.with}
	if g.timed {
		shapes = append(shapes, g.windowed, g.windowed, g.trailing, g.trailing)
	}
	q := oneOf(g.dice, shapes...)(depth)
	g.parts = append(g.parts, Case{Views: append(slices.Clone(g.views[first:]), View{g.name, Query(q.text)})})
	return q
}

// selecting returns "head items FROM from tail", with the result columns c0, c1 and so on.
func (g *generator) selecting(head string, items scope, from fragment, tail string) fragment {
	q, written := fragment{rows: from.rows}, names(items)
	for i, item := range items {
		q.columns = append(q.columns, column{fmt.Sprint("c", i), item.kind})
		written[i] += " AS " + q.columns[i].name
	}
	q.text, g.largest = head+" "+list(written)+" FROM "+from.text+tail, max(g.largest, from.rows)
	return q
}

func (g *generator) where(s scope) string {
	if g.percent(70) {
		return ""
	}
	return " WHERE " + g.expression(s, boolean, 2)
}

func (g *generator) plain(depth int) fragment {
	from := g.from(depth, 75)
	return g.selecting(oneOf(g.dice, "SELECT", "SELECT", "SELECT DISTINCT"), g.items(from.columns, 5), from, g.where(from.columns))
}

func (g *generator) grouped(depth int) fragment {
	from := g.from(depth, 35)
	if g.percent(20) {
		return g.groupedBy(nil, from)
	}
	keys := g.columns(from.columns, 2)
	if keys[0].kind == integer && g.percent(30) {
		keys[0].name = "(" + keys[0].name + " % 2)"
	}
	return g.groupedBy(keys, from)
}

func (g *generator) groupedBy(keys scope, from fragment) fragment {
	items, tail := slices.DeleteFunc(slices.Clone(keys), func(column) bool { return g.percent(15) }), g.where(from.columns)
	for range 1 + g.IntN(3) {
		items = append(items, g.aggregate(from.columns, ""))
	}
	if len(keys) > 0 {
		tail += " GROUP BY " + list(names(keys))
	}
	if g.percent(25) {
		tail += " HAVING " + g.comparison(append(scope{g.aggregate(from.columns, "")}, keys...), 0)
	}
	q := g.selecting("SELECT", items, from, tail)
	q.rows = min(q.rows, 1+10*len(keys))
	return q
}

func (g *generator) setOperation(depth int) fragment {
	from := g.from(depth, 15)
	q := g.selecting("SELECT", g.items(from.columns, 2), from, g.where(from.columns))
	for range oneOf(g.dice, 1, 1, 2) {
		from, items := g.from(depth, 15), slices.Clone(q.columns)
		for i, c := range items {
			items[i].name = g.expression(from.columns, c.kind, 1)
		}
		op := oneOf(g.dice, " UNION", " UNION", " INTERSECT", " EXCEPT") + oneOf(g.dice, " ", " ALL ")
		q.text, q.rows = q.text+op+g.selecting("SELECT", items, from, g.where(from.columns)).text, q.rows+from.rows
	}
	return q
}

func (g *generator) partition(s scope) string {
	if g.percent(25) {
		return ""
	}
	return "PARTITION BY " + g.column(s).name + " "
}

func (g *generator) topN(depth int) fragment {
	from := g.from(depth, 25)
	items := g.columns(from.columns, 4)
	where, order := g.where(from.columns), "ORDER BY "+g.order(items)
	switch g.IntN(4) {
	case 0:
		return g.selecting("SELECT", items, from, fmt.Sprintf("%s %s LIMIT %d%s", where, order, 1+g.IntN(5), oneOf(g.dice, "", " OFFSET 2")))
	case 1:
		return g.selecting("SELECT DISTINCT ON ("+items[0].name+")", items, from, where+" "+order)
	}
	function := oneOf(g.dice, "row_number", "row_number", "rank", "dense_rank")
	if function != "row_number" {
		order = "ORDER BY " + g.order(items[:1])
	}
	rank := column{function + "() OVER (" + g.partition(from.columns) + order + ")", integer}
	ranked := g.derived(g.selecting("SELECT", append(items, rank), from, where))
	where = " WHERE " + ranked.columns[len(items)].name + oneOf(g.dice, " = 1", " = 1", " <= 2", " < 4", " = 2", " BETWEEN 2 AND 3")
	return g.selecting("SELECT", ranked.columns[:len(items)+g.IntN(2)], ranked, where)
}

func (g *generator) over(depth int) fragment {
	from := g.from(depth, 20)
	s := g.columns(from.columns, 4)
	// Functions that tell equal rows apart share one window, so that they agree on the order of those rows.
	items, window := slices.Clone(s), g.partition(s)+"ORDER BY "+g.order(s)+oneOf(g.dice, "", g.frame("ROWS", "%d"))
	for range 1 + g.IntN(2) {
		items = append(items, oneOf(g.dice, g.rowFunction(s, window), g.peerFunction(s, g.partition(s))))
	}
	return g.selecting("SELECT", items, from, g.where(from.columns))
}

// trailing has window functions that only look back in time.
func (g *generator) trailing(depth int) fragment {
	from := g.from(depth, 20)
	times := from.columns.of(timestamp)
	if len(times) == 0 {
		return g.groupedBy(nil, from)
	}
	s := append(scope{oneOf(g.dice, times...)}, g.columns(from.columns, 3)...)
	window := " OVER (" + g.partition(s[1:]) + "ORDER BY " + s[0].name
	byRows := window + ", " + g.order(s[1:]) + oneOf(g.dice, ")", " ROWS 2 PRECEDING)", " ROWS UNBOUNDED PRECEDING)")
	call := oneOf(g.dice, g.aggregate(s, window+oneOf(g.dice, ")", " RANGE INTERVAL '10 seconds' PRECEDING)")), g.aggregate(s, byRows),
		column{"lag(" + s[1].name + ")" + byRows, s[1].kind}, column{"row_number()" + byRows, integer})
	return g.selecting("SELECT", append(s, call), from, g.where(from.columns))
}

func (g *generator) windowed(int) fragment {
	from := g.timeWindows()
	bounds := from.columns[len(from.columns)-2:]
	if g.percent(20) {
		return g.selecting("SELECT", slices.Concat(bounds, g.items(from.columns, 2)), from, g.where(from.columns))
	}
	keys := oneOf(g.dice, nil, g.columns(from.columns, 1), from.columns.of(boolean))
	return g.groupedBy(slices.Concat(oneOf(g.dice, bounds, bounds, bounds[:1], bounds[1:]), keys), from)
}

// with joins a WITH query to itself.
func (g *generator) with(depth int) fragment {
	name, common := g.newName("w"), g.grouped(0)
	if depth > 0 {
		common = g.query(depth - 1)
	}
	use := fragment{name, common.columns, common.rows}
	from := g.join(g.aliased(use), g.aliased(use))
	return g.selecting("WITH "+name+" AS ("+common.text+") SELECT", g.items(from.columns, 4), from, g.where(from.columns))
}

func (g *generator) withSubquery(depth int) fragment {
	from := g.from(depth, 15)
	items, sub := g.items(from.columns, 3), g.subquery(from, depth)
	if g.percent(30) {
		return g.selecting("SELECT", append(items, sub), from, g.where(from.columns))
	}
	if sub.kind != boolean {
		sub.name += oneOf(g.dice, " = ", " <= ", " > ", " <> ") + g.expression(from.columns, sub.kind, 0)
	}
	if g.percent(25) {
		sub.name += oneOf(g.dice, " AND ", " OR ") + g.comparison(from.columns, 0)
	}
	return g.selecting("SELECT", items, from, " WHERE "+sub.name)
}

// subquery returns an expression with a subquery, which may read the columns of outer.
func (g *generator) subquery(outer fragment, depth int) column {
	from := g.from(depth, 15)
	g.largest = max(g.largest, outer.rows*from.rows/2)
	where := g.where(from.columns)
	if g.percent(65) {
		where = " WHERE " + g.joinCondition(from.columns, outer.columns, false)
		if depth > 0 && g.percent(25) {
			where += " AND " + g.subquery(fragment{"", slices.Concat(from.columns, outer.columns), from.rows}, 0).name + " IS NOT NULL"
		}
	}
	rest, not := " FROM "+from.text+where, oneOf(g.dice, "", "NOT ")
	l, r := g.pair(outer.columns, from.columns)
	switch n := g.IntN(10); {
	case n < 2:
		return column{"(" + not + "EXISTS (SELECT 1" + rest + "))", boolean}
	case n < 4:
		return column{fmt.Sprintf("(%s %sIN (SELECT %s%s))", l, not, r, rest), boolean}
	case n == 4:
		l2, r2 := g.pair(outer.columns, from.columns)
		return column{fmt.Sprintf("((%s, %s) %sIN (SELECT %s, %s%s))", l, l2, not, r, r2, rest), boolean}
	case n == 5:
		return column{fmt.Sprintf("(%s %s (SELECT %s%s))", l, oneOf(g.dice, "< ANY", ">= ALL", "<> ALL", "<> ANY"), r, rest), boolean}
	case n == 6:
		c := g.column(from.columns)
		return column{"(SELECT " + c.name + rest + " ORDER BY " + g.order(scope{c}) + " LIMIT 1)", c.kind}
	}
	c := g.aggregate(from.columns, "")
	return column{"(SELECT " + c.name + rest + ")", c.kind}
}
