package random

import (
	"fmt"
	"slices"
)

// from returns a FROM clause, which has a join with the given probability.
func (g *generator) from(depth, joinPercent int) fragment {
	from := g.input(depth)
	for ; g.percent(joinPercent); joinPercent /= 3 {
		if g.percent(10) {
			from = g.lateral(from)
		} else {
			from = g.join(from, g.input(depth))
		}
	}
	if arrays := from.columns.of(array); len(arrays) > 0 && g.percent(10) {
		return g.unnest(from, oneOf(g.dice, arrays...))
	}
	return from
}

func (g *generator) input(depth int) fragment {
	if depth == 0 || g.percent(30) {
		return g.aliased(g.relation())
	}
	q := g.query(depth - 1)
	if g.percent(80) {
		return g.derived(q)
	}
	name := g.newName(g.name + "_")
	g.views, q.text = append(g.views, View{name, Query(q.text)}), name
	return g.aliased(q)
}

func (g *generator) relation() fragment {
	r := oneOf(g.dice, Relations...)
	if r.eventTime || g.timed && g.percent(90) {
		return fragmentOf(Relation{Name: "e", columns: events.columns}, 2*relationRows)
	}
	return fragmentOf(r, relationRows)
}

func fragmentOf(r Relation, rows int) fragment {
	f := fragment{r.Name, slices.Clone(r.columns), rows}
	for i, c := range f.columns {
		if c.kind == bigint {
			f.columns[i].kind = integer
		}
	}
	return f
}

func (g *generator) derived(q fragment) fragment {
	return g.aliased(fragment{"(" + q.text + ")", q.columns, q.rows})
}

func (g *generator) aliased(f fragment) fragment {
	alias := g.newName("r")
	f.text, f.columns = f.text+" "+alias, slices.Clone(f.columns)
	for i, c := range f.columns {
		f.columns[i].name = alias + "." + c.name
	}
	return f
}

func (g *generator) join(left, right fragment) fragment {
	how := oneOf(g.dice, "INNER", "INNER", "INNER", "LEFT", "LEFT", "LEFT", "RIGHT", "FULL", "FULL", "CROSS")
	joined := fragment{left.text + " " + how + " JOIN " + right.text, slices.Concat(left.columns, right.columns), left.rows * right.rows}
	if how != "CROSS" {
		joined.text += " ON " + g.joinCondition(left.columns, right.columns, how == "FULL") // PostgreSQL's FULL JOIN needs an equation
		joined.rows = max(joined.rows/2, left.rows, right.rows)
	}
	return joined
}

func (g *generator) joinCondition(left, right scope, needsEquation bool) string {
	condition := g.link(left, right, "=")
	if !needsEquation && g.percent(25) {
		condition = oneOf(g.dice, g.link(left, right, "<", ">=", "<>"), g.link(left, right, "IS NOT DISTINCT FROM"),
			"("+condition+" OR "+g.link(left, right, "=")+")")
	}
	switch l, r := left.of(timestamp), right.of(timestamp); {
	case len(l) > 0 && len(r) > 0 && (g.percent(15) || g.timed && g.percent(70)):
		condition += fmt.Sprintf(oneOf(g.dice, " AND %s BETWEEN %s - INTERVAL '10 seconds' AND %[2]s + INTERVAL '15 seconds'",
			" AND %s > %s AND %[1]s < %[2]s + INTERVAL '15.000002 seconds'"), l[0].name, r[0].name)
	case g.percent(15):
		condition += " AND " + g.link(left, right, "=", "<=", "<>")
	case g.percent(15):
		condition += " AND " + g.comparison(oneOf(g.dice, left, right), 0)
	}
	return condition
}

func (g *generator) lateral(left fragment) fragment {
	from := g.input(0)
	items, tail := g.columns(from.columns, 3), " WHERE "+g.joinCondition(from.columns, left.columns, false)
	if g.percent(60) {
		tail += " ORDER BY " + g.order(items) + " LIMIT 2"
	} else {
		items = scope{g.aggregate(from.columns, "")}
	}
	right := g.derived(g.selecting("SELECT", items, from, tail))
	on := oneOf(g.dice, "true", "true", g.link(left.columns, right.columns, "=", "<="))
	joined := fmt.Sprintf("%s %s JOIN LATERAL %s ON %s", left.text, oneOf(g.dice, "INNER", "LEFT"), right.text, on)
	return fragment{joined, slices.Concat(left.columns, right.columns), 2 * left.rows}
}

func (g *generator) unnest(left fragment, of column) fragment {
	call := fragment{text: "unnest(" + of.name + ")", columns: scope{{"tag", integer}}}
	if g.percent(40) {
		call.text, call.columns = call.text+" WITH ORDINALITY", append(call.columns, column{"n", integer})
	}
	right, form := g.aliased(call), oneOf(g.dice, "%s CROSS JOIN %s (%s)", "%s LEFT JOIN LATERAL %s (%s) ON true")
	joined := fmt.Sprintf(form, left.text, right.text, list(names(call.columns)))
	return fragment{joined, slices.Concat(left.columns, right.columns), 2 * left.rows}
}

// postgresHop finds the windows of a relation's rows, given their advance and size.
const postgresHop = "(SELECT i.*, w AS window_start, w + %[3]s AS window_end FROM %[1]s i, " +
	"generate_series(date_bin(%[2]s, ts, timestamptz 'epoch'), ts - %[3]s, - %[2]s) w WHERE w + %[3]s > ts)"

// postgresSession numbers the sessions of a relation's rows by the gaps before them. Event time has whole milliseconds.
const postgresSession = "(SELECT *, min(ms) OVER w AS window_start, max(ms) OVER w + %[2]s AS window_end FROM " +
	"(SELECT *, count(*) FILTER (WHERE gap > %[2]s) OVER (PARTITION BY ok ORDER BY ts) AS session FROM " +
	"(SELECT *, ms - lag(ms) OVER (PARTITION BY ok ORDER BY ts) AS gap FROM %[1]s, date_trunc('ms', ts) ms WHERE ts IS NOT NULL) i) i " +
	"WINDOW w AS (PARTITION BY ok, session))"

// timeWindows returns TUMBLE, HOP or SESSION of a relation. Its last columns are the bounds of the window.
func (g *generator) timeWindows() fragment {
	f := g.relation()
	advance := fmt.Sprintf("INTERVAL '%d seconds'", oneOf(g.dice, 10, 15))
	size, call := advance, fmt.Sprintf("TUMBLE(%s, ts, %s)", f.text, advance)
	if g.percent(50) {
		size = "INTERVAL '30 seconds'"
		call, f.rows = fmt.Sprintf("HOP(%s, ts, %s, %s)", f.text, advance, size), 3*f.rows
	}
	postgres := fmt.Sprintf(postgresHop, f.text, advance, size)
	if g.percent(25) {
		call = fmt.Sprintf("TABLE(SESSION(TABLE %s PARTITION BY ok, DESCRIPTOR(ts), %s))", f.text, advance)
		postgres = fmt.Sprintf(postgresSession, f.text, advance)
	}
	f.text = "«" + call + "¦" + postgres + "»"
	f.columns = append(f.columns, column{"window_start", timestamp}, column{"window_end", timestamp})
	return g.aliased(f)
}
