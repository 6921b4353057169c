package syntax

import (
	"slices"
	"strings"
	"time"
)

var (
	// afterItem and afterRelation list the keywords that an alias after an item or a relation may be a misspelling of.
	afterItem     = strings.Fields("FROM AND LIKE BETWEEN FILTER")
	afterRelation = strings.Fields("WHERE WINDOW GROUP PARTITION HAVING EMIT LIMIT JOIN INNER LEFT FULL WITHIN")
	joinKinds     = strings.Fields("LEFT FULL INNER RIGHT OUTER CROSS")

	// noAlias lists the words that are not reserved, but continue the query after a stream or a table.
	noAlias = setOf("WINDOW GROUP PARTITION EMIT LIMIT INNER LEFT FULL RIGHT OUTER CROSS NATURAL WITHIN USING UNION INTERSECT EXCEPT OFFSET")
)

// enclosedQuery is a query that may stand in parentheses.
func (p *parser) enclosedQuery() *Select {
	if p.tok.key != "(" {
		return p.query()
	}
	open := p.advance()
	s := p.query()
	p.close(open)
	return s
}

func (p *parser) query() *Select {
	from, s := p.tok.pos, &Select{Limit: -1}
	if p.tok.key == "WITH" {
		p.refuse("WITH x AS (…)", "make a stream of it with CREATE STREAM x AS")
	}
	p.expect("SELECT")
	if p.tok.key == "DISTINCT" {
		p.refuse("SELECT DISTINCT", "GROUP BY the columns")
	}
	p.list(func() { s.Items = append(s.Items, p.item()) })
	if !p.accept("FROM") {
		p.unexpected("a comma or FROM")
	}
	s.From = p.relation()
	for j, ok := p.join(); ok; j, ok = p.join() {
		s.Joins = append(s.Joins, j)
	}
	seen := map[string]bool{}
	for t := p.tok; p.clause(s); t = p.tok {
		if seen[t.key] {
			p.fail(t.pos, "the query has %s twice; write it once", t.key)
		}
		seen[t.key] = true
	}
	s.Written = p.written(from)
	return s
}

func (p *parser) item() Item {
	it := Item{Pos: p.tok.pos}
	if p.accept("*") {
		return it
	}
	if ahead := p.lexer; (p.tok.kind == wordToken || p.tok.kind == quotedToken) && ahead.next().key == "." && ahead.next().key == "*" {
		it.Of = p.anyName("a name")
		p.advance()
		p.advance()
		return it
	}
	it.Expr = p.expression()
	if p.full() && (p.acceptBoth("->", "*") || p.acceptBoth(".", "*")) {
		it.Expand = true
		return it
	}
	if unit := p.last; unit.end == p.unitEnd && (p.tok.key == "," || p.tok.key == "FROM") {
		p.fail(unit.pos, "%s may be a unit or the name of the column; write INTERVAL before the number, or AS %[1]s", unit.text)
	}
	it.Alias = p.alias(!p.full() || !afterItems[p.tok.key] || p.peek().is(",", "FROM"), afterItem)
	return it
}

func (p *parser) relation() Relation {
	if p.tok.key == "(" {
		p.subquery()
	}
	r := Relation{Name: p.sourceName(), Alias: p.relationAlias()}
	if p.tok.key == "," {
		p.refuse("a join by a comma", "write JOIN … ON")
	}
	return r
}

func (p *parser) relationAlias() Name {
	ordered := p.tok.key == "ORDER" && p.peek().key == "BY"
	bare := p.tok.key != "AS"
	alias := p.alias(!noAlias[p.tok.key] && !ordered && (!slices.Contains(verbs, p.tok.key) || p.peek().ends() || p.postgres()), afterRelation)
	// LEFTT JOIN would parse, as an inner join.
	if meant := closest(alias.Text, joinKinds); meant != "" && bare && !alias.Quoted && p.tok.key == "JOIN" && !p.postgres() {
		p.fail(alias.Pos, "there is no keyword %s; did you mean %s? If it is an alias, write AS before it", alias.Text, meant)
	}
	return alias
}

func (p *parser) subquery() {
	p.refuse("a subquery", "make a stream or a table of it with CREATE … AS, and read that")
}

func (p *parser) join() (j Join, ok bool) {
	j.Pos = p.tok.pos
	switch key := p.tok.key; {
	case key == "RIGHT":
		p.refuse("RIGHT JOIN", "let the sides change places, and write LEFT JOIN")
	case key == "CROSS", key == "NATURAL":
		p.refuse(key+" JOIN", "write JOIN … ON")
	case key == "OUTER":
		p.fail(j.Pos, "OUTER JOIN does not say which rows it keeps; write LEFT JOIN or FULL JOIN")
	case p.accept("LEFT"):
		j.Kind = LeftJoin
		p.accept("OUTER")
	case p.accept("FULL"):
		j.Kind = FullJoin
		p.accept("OUTER")
	case p.accept("INNER"), key == "JOIN":
	default:
		p.tried = append(p.tried, "JOIN")
		return j, false
	}
	p.expect("JOIN")
	j.Right = p.relation()
	p.within(&j)
	if p.tok.key == "USING" {
		p.refuse("JOIN … USING", "write ON a.x = b.x")
	}
	p.expect("ON")
	j.On = p.expression()
	p.within(&j)
	return j, true
}

// within takes WITHIN, which may stand before ON or after it.
func (p *parser) within(j *Join) {
	if j.Within != nil || !p.accept("WITHIN") {
		return
	}
	if p.tok.key == "(" {
		p.refuse("WITHIN (before, after)", "write one duration, and compare the times in WHERE")
	}
	j.Within = new(p.duration())
	if p.accept("GRACE") {
		p.expect("PERIOD")
		j.Grace = new(p.duration())
	}
}

// clause consumes one of the clauses after FROM and its joins, if there is one. They may be in any order.
func (p *parser) clause(s *Select) bool {
	switch t := p.tok; {
	case p.accept("WHERE"):
		s.Where = p.expression()
	case p.accept("WINDOW"):
		s.Window = p.window(t.pos)
	case p.accept("GROUP"):
		p.expect("BY")
		p.list(func() { s.GroupBy = append(s.GroupBy, p.expression()) })
	case p.accept("PARTITION"):
		p.expect("BY")
		s.PartitionBy = p.expression()
		if p.tok.key == "," {
			p.refuse("PARTITION BY of several expressions", "join them into one")
		}
	case p.accept("HAVING"):
		s.Having = p.expression()
	case p.accept("EMIT"):
		s.Emit, s.EmitPos = EmitChanges, t.pos
		if p.expect("CHANGES", "FINAL") == "FINAL" {
			s.Emit = EmitFinal
		}
	case p.accept("LIMIT"):
		s.Limit, s.LimitPos = p.wholeNumber("the number of rows"), t.pos
	case t.key == "ORDER":
		p.refuse("ORDER BY", "rows come in the order in which they are computed")
	case t.key == "UNION":
		p.refuse("UNION", "INSERT INTO … SELECT writes a second query into the same stream")
	case t.key == "INTERSECT", t.key == "EXCEPT", t.key == "OFFSET":
		p.refuse(t.key, "")
	default:
		return false
	}
	return true
}

func (p *parser) window(at Pos) *Window {
	if p.tok.key == "SESSION" {
		if p.full() {
			return p.sessionWindow(at)
		}
		p.refuse("a session window", "there are TUMBLING and HOPPING")
	}
	hopping := p.tok.key != "(" && p.expect("TUMBLING", "HOPPING") == "HOPPING"
	w := &Window{Pos: at}
	var size, advance *time.Duration
	p.bracketed(func() {
		t, part := p.tok, &size
		switch p.expect("SIZE", "ADVANCE", "GRACE", "RETENTION") {
		case "ADVANCE":
			p.expect("BY")
			part = &advance
		case "GRACE":
			p.expect("PERIOD")
			part = &w.Grace
		case "RETENTION":
			part = &w.Retention
		}
		if *part != nil {
			p.fail(t.pos, "the window has %s twice; write it once", t.key)
		}
		*part = new(p.duration())
		if **part == 0 && (part == &size || part == &advance) {
			p.fail(t.pos, "%s cannot be 0; write at least 1 MILLISECOND", t.key)
		}
		if key := p.tok.key; key == "ADVANCE" || key == "GRACE" || key == "RETENTION" {
			p.fail(p.tok.pos, "a comma is missing before %s", key)
		}
	})
	switch {
	case size == nil:
		p.fail(at, "the window has no size; write SIZE 5 MINUTES or the like")
	case hopping && advance == nil:
		p.fail(at, "a HOPPING window says how far it hops; write ADVANCE BY 1 MINUTE or the like after its size")
	case !hopping && advance != nil:
		p.fail(at, "a window with ADVANCE BY does not tumble; write WINDOW HOPPING")
	case hopping && *advance > *size:
		p.fail(at, "the window advances by more than its size, so rows between two windows would be lost; write a smaller ADVANCE BY")
	case hopping:
		w.Size, w.Advance = *size, *advance
	default:
		w.Size = *size
	}
	return w
}
