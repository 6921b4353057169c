package syntax

import (
	"cmp"
)

// afterItems lists the words that are not reserved, but continue a SELECT without FROM.
var afterItems = setOf("UNION INTERSECT EXCEPT ORDER GROUP LIMIT OFFSET FETCH WINDOW EMIT FOR INTO WITH")

// queryScope is the parser's state for the current SELECT. A subquery has its own.
type queryScope struct {
	clauses      map[string]bool // those that were written
	windows      map[string]*windowSpec
	uses         []*windowSpec // those that refer to a named window
	variables    []Name
	joins        int
	itemBrackets int // in the select list, 1 + the brackets that are open around it
}

// eitherQuery takes a query in the parser's grammar.
func (p *parser) eitherQuery() (*Select, *Query) {
	if p.full() {
		return nil, p.fullQuery(nil, p.tok.pos)
	}
	return p.enclosedQuery(), nil
}

// startsQuery reports whether a query begins n tokens ahead. Only SELECT is reserved, so the other words depend on what follows.
func (p *parser) startsQuery(n int) bool {
	t := p.tok
	if n > 0 {
		t = p.ahead(n)
	}
	switch {
	case !p.full():
		return false
	case t.is("WITH", "TABLE"):
		next := p.ahead(n + 1)
		return next.isName() && levels[next.key] == 0
	case t.key == "VALUES":
		return p.ahead(n+1).key == "("
	}
	return t.key == "SELECT"
}

// continuesQuery reports whether the query in parentheses before the current token is the start of a larger one.
func (p *parser) continuesQuery() bool {
	return p.tok.is("UNION", "INTERSECT", "EXCEPT", "ORDER", "LIMIT", "OFFSET", "FETCH")
}

// fullQuery takes a query that begins at from. first is its first operand if that is already consumed, or else nil.
func (p *parser) fullQuery(first QueryBody, from Pos) *Query {
	p.enter()
	defer p.leave()
	if first == nil {
		defer p.endSubtree(p.beginSubtree())
	}
	outer := p.scope
	p.scope = queryScope{}
	q := &Query{}
	if first == nil {
		q.With = p.commonTables()
		first = p.queryOperand()
	}
	q.Body = p.setOperations(first, "UNION", "EXCEPT")
	// ksqlDB's clauses may be in any order, so those of a single SELECT can follow LIMIT or EMIT.
	single, _ := q.Body.(*SelectBody)
	bare := q.With == nil
	for p.queryClause(q) || single != nil && p.selectClause(single) {
		bare = false
	}
	p.resolveWindows()
	p.scope = outer
	if inner, ok := q.Body.(*Query); ok && bare {
		return inner
	}
	q.Written = p.written(from)
	return q
}

func (p *parser) queryInParentheses() *Query {
	open := p.open("(")
	q := p.fullQuery(nil, p.tok.pos)
	p.close(open)
	return q
}

func (p *parser) commonTables() (all []CommonTable) {
	if !p.accept("WITH") {
		return nil
	}
	recursive := p.peek().isName() && p.accept("RECURSIVE")
	p.list(func() {
		t := CommonTable{Name: p.name("a name for the query"), Columns: p.columnNames(), Recursive: recursive}
		p.expect("AS")
		if !p.accept("MATERIALIZED") {
			p.acceptBoth("NOT", "MATERIALIZED")
		}
		if p.err == nil {
			t.Query = p.queryInParentheses()
		}
		if p.tok.is("SEARCH", "CYCLE") {
			p.refuse(p.tok.key, "keep the path in an array column")
		}
		all = append(all, t)
	})
	return all
}

// columnNames takes a list of names in parentheses, if there is one.
func (p *parser) columnNames() (names []Name) {
	if p.tok.key == "(" {
		p.bracketed(func() { names = append(names, p.anyName("the name of a column")) })
	}
	return names
}

// setOperations takes a chain of these operators after left. INTERSECT binds more tightly than the others.
func (p *parser) setOperations(left QueryBody, operators ...string) QueryBody {
	operand := func(first QueryBody) QueryBody {
		if operators[0] == "INTERSECT" {
			return first
		}
		return p.setOperations(first, "INTERSECT")
	}
	for left = operand(left); p.acceptAny(operators...); {
		s := &SetOperation{Pos: p.last.pos, Op: p.last.key, Left: left}
		s.All = !p.accept("DISTINCT") && p.accept("ALL")
		p.resolveWindows()
		p.scope = queryScope{}
		s.Right = operand(p.queryOperand())
		p.chained(s.Pos)
		left = s
	}
	return left
}

func (p *parser) queryOperand() QueryBody {
	switch t := p.tok; t.key {
	case "(":
		return p.queryInParentheses()
	case "VALUES":
		v := &ValuesBody{Pos: p.advance().pos}
		p.list(func() { v.Rows = append(v.Rows, p.expressionsInParentheses()) })
		return v
	case "TABLE":
		p.advance()
		return &SelectBody{Pos: t.pos, Items: []Item{{Pos: t.pos}}, From: p.tableName()}
	case "INSERT", "UPDATE", "DELETE", "MERGE":
		p.refuse(t.key+" within a query", "")
	}
	return p.selectBody()
}

func (p *parser) expressions() (all []Expr) {
	p.list(func() { all = append(all, p.expression()) })
	return all
}

func (p *parser) expressionsInParentheses() []Expr {
	defer p.close(p.open("("))
	return p.expressions()
}

func (p *parser) selectBody() *SelectBody {
	defer p.endSubtree(p.beginSubtree())
	s := &SelectBody{Pos: p.tok.pos}
	p.expect("SELECT")
	switch {
	case p.acceptBoth("DISTINCT", "ON"):
		s.DistinctOn = p.expressionsInParentheses()
	case p.accept("DISTINCT"):
		s.Distinct = true
	case p.postgres():
		p.accept("ALL")
	}
	if !p.postgres() || !p.tok.is("FROM", "WHERE") || s.Distinct {
		p.scope.itemBrackets = 1 + p.brackets
		p.list(func() { s.Items = append(s.Items, p.item()) })
		p.scope.itemBrackets = 0
	}
	if p.tok.key == "INTO" {
		p.refuse("SELECT INTO", "write CREATE MATERIALIZED VIEW")
	}
	if p.accept("FROM") {
		s.From = p.from()
	}
	for more := true; more; {
		more = p.selectClause(s)
	}
	return s
}

// once fails if the query already has the clause.
func (p *parser) once(at Pos, clause string) {
	if p.scope.clauses[clause] {
		p.fail(at, "the query has %s twice; write it once", clause)
	}
	if p.scope.clauses == nil {
		p.scope.clauses = map[string]bool{}
	}
	p.scope.clauses[clause] = true
}

// selectClause consumes one of the clauses after FROM that belong to a single SELECT, if there is one.
func (p *parser) selectClause(s *SelectBody) bool {
	t := p.tok
	switch {
	case p.accept("WHERE"):
		s.Where = p.expression()
	case p.accept("WINDOW"):
		if p.peek().key == "AS" {
			p.list(p.namedWindow)
			return true
		}
		if p.tok.isName() && p.peek().is("TUMBLING", "HOPPING", "SESSION") {
			p.advance() // ksqlDB allows a name, which nothing can refer to
		}
		s.Window = p.window(t.pos)
	case p.accept("GROUP"):
		p.expect("BY")
		s.GroupBy = p.keyExpressions(p.grouping)
	case p.accept("PARTITION"):
		p.expect("BY")
		s.PartitionBy = p.keyExpressions(p.expression)
	case p.accept("HAVING"):
		s.Having = p.expression()
	default:
		return false
	}
	p.once(t.pos, t.key)
	return true
}

// keyExpressions takes the list of GROUP BY or PARTITION BY, where (a, b) means a, b.
func (p *parser) keyExpressions(entry func() Expr) (all []Expr) {
	p.list(func() {
		t := p.tok
		e := entry()
		if fields := p.rowFields(e); fields != nil && t.key == "(" {
			all = append(all, fields...)
		} else {
			all = append(all, e)
		}
	})
	return all
}

// grouping takes an entry of GROUP BY. GROUPING SETS is a call, as ROLLUP and CUBE are, and () is an empty row.
func (p *parser) grouping() Expr {
	switch at := p.tok.pos; {
	case p.acceptBoth("(", ")"):
		return p.rowOf(at, nil)
	case p.acceptBoth("GROUPING", "SETS"):
		p.enter()
		defer p.leave()
		sets := callOf(at, "grouping sets")
		p.bracketed(func() { sets.Args = append(sets.Args, p.grouping()) })
		return sets
	}
	return p.expression()
}

// queryClause consumes one of the clauses that apply to the result of set operations, if there is one.
func (p *parser) queryClause(q *Query) bool {
	t := p.tok
	switch {
	case p.accept("ORDER"):
		p.expect("BY")
		q.OrderBy = p.orders(p.expression)
	case p.accept("LIMIT"):
		if !p.accept("ALL") {
			q.Limit = p.expression()
		}
	case p.accept("OFFSET"):
		q.Offset = p.expression()
		p.acceptAny("ROW", "ROWS")
	case p.accept("FETCH"):
		q.Limit, t.key = p.fetchFirst(), "LIMIT"
	case p.accept("EMIT"):
		q.Emit, q.EmitPos = EmitFinal, t.pos
		if p.accept("ON") {
			p.expectAll("WINDOW", "CLOSE")
		} else if p.expect("CHANGES", "FINAL") == "CHANGES" {
			q.Emit = EmitChanges
		}
	case p.acceptBoth("FOR", "READ"):
		p.expect("ONLY")
	case t.key == "FOR":
		p.refuse("locking rows with FOR UPDATE or FOR SHARE", "leave it out")
	case t.key == "QUALIFY":
		p.refuse("QUALIFY", "compute the window function in a subquery, and write WHERE")
	default:
		return false
	}
	p.once(t.pos, t.key)
	return true
}

func (p *parser) fetchFirst() (count Expr) {
	p.expect("FIRST", "NEXT")
	at := p.tok.pos
	if !p.tok.is("ROW", "ROWS") {
		count = p.expression()
	}
	p.expect("ROW", "ROWS")
	if p.tok.key == "WITH" {
		p.refuse("WITH TIES", "filter on rank() OVER (ORDER BY …)")
	}
	p.expect("ONLY")
	return cmp.Or(count, intLiteral(at, 1))
}

// orders takes the list after ORDER BY.
func (p *parser) orders(expression func() Expr) (all []Order) {
	p.list(func() {
		o := Order{Expr: expression()}
		if p.accept("USING") {
			o.Descending = p.expect("<", ">") == ">"
		} else {
			o.Descending = !p.accept("ASC") && p.accept("DESC")
		}
		o.NullsFirst = o.Descending
		if p.accept("NULLS") {
			o.NullsFirst = p.expect("FIRST", "LAST") == "FIRST"
			o.NullsAsUsual = o.NullsFirst == o.Descending
		}
		all = append(all, o)
	})
	return all
}
