package syntax

import (
	"cmp"
	"slices"
	"strings"
)

var (
	trimFunctions = map[string]string{"BOTH": "btrim", "LEADING": "ltrim", "TRAILING": "rtrim"}

	// intervalParameters are those of make_interval, the one function that is commonly called with named arguments.
	intervalParameters = strings.Fields("YEARS MONTHS WEEKS DAYS HOURS MINS SECS")
)

// relationalCall takes a call in the full grammar, after its name.
func (p *parser) relationalCall(name Name) *Call {
	c, open := &Call{Pos: name.Pos, Name: name}, p.advance()
	if p.tok.key != ")" && !p.accept("*") && !p.keywordArguments(c) {
		c.Distinct = p.accept("DISTINCT")
		if p.postgres() && !c.Distinct && !p.accept("ALL") && p.tok.key == "VARIADIC" {
			p.refuse("VARIADIC", "")
		}
		p.arguments(c)
		p.laterKeywordArguments(c)
		if p.acceptBoth("ORDER", "BY") {
			c.OrderBy = p.orders(p.inner)
		}
	}
	p.refuseIgnoreNulls()
	p.close(open)
	if c.OrderBy == nil && p.acceptBoth("WITHIN", "GROUP") {
		open = p.open("(")
		p.expectAll("ORDER", "BY")
		c.OrderBy, c.WithinGroup = p.orders(p.inner), true
		p.close(open)
	}
	p.filter(c)
	p.refuseIgnoreNulls()
	c.Over = p.over()
	return c
}

func (p *parser) refuseIgnoreNulls() {
	if !p.acceptBoth("RESPECT", "NULLS") && p.tok.key == "IGNORE" && p.peek().key == "NULLS" {
		p.refuse("IGNORE NULLS", "")
	}
}

func (p *parser) arguments(c *Call) {
	p.list(func() {
		if p.atLambda() {
			c.Args = append(c.Args, p.lambda())
		} else {
			c.Args = append(c.Args, p.inner())
		}
	})
}

// keywordArguments takes the arguments of the standard's special forms that differ from a list at their start, if c is one.
func (p *parser) keywordArguments(c *Call) bool {
	switch t := p.tok; {
	case c.Name.Matches("EXTRACT") && (t.isName() || t.kind == stringToken) && p.peek().key == "FROM":
		p.advance()
		p.advance()
		c.Args = []Expr{textLiteral(t.pos, strings.ToLower(t.text)), p.inner()}
	case c.Name.Matches("POSITION") && t.key != "DISTINCT":
		p.positionArguments(c)
	case c.Name.Matches("TRIM") && p.atTrimKeyword():
		c.Name.Text = cmp.Or(trimFunctions[t.key], "btrim")
		p.acceptAny("BOTH", "LEADING", "TRAILING")
		from := p.accept("FROM")
		if p.arguments(c); !from && len(c.Args) == 1 && p.accept("FROM") {
			c.Args = []Expr{p.inner(), c.Args[0]}
		}
	case c.Name.Matches("MAKE_INTERVAL") && p.peek().is("=>", ":="):
		p.intervalArguments(c)
	default:
		return false
	}
	return true
}

// positionArguments takes part IN text, or a plain list. In the dialect KSQL, a IN (b) stays the argument of a user-defined function.
func (p *parser) positionArguments(c *Call) {
	first := p.operation(matchLevel + 1)
	if (p.postgres() || p.peek().key != "(") && p.accept("IN") {
		c.Args = []Expr{p.inner(), first}
		return
	}
	if c.Args = []Expr{p.operators(first, orLevel)}; p.accept(",") {
		p.arguments(c)
	}
}

func (p *parser) atTrimKeyword() bool {
	next := p.peek()
	return p.postgres() || p.tok.key == "FROM" ||
		trimFunctions[p.tok.key] != "" && next.kind != signToken && levels[next.key] == 0
}

// laterKeywordArguments takes the rest of the special forms that have a keyword after their first argument.
func (p *parser) laterKeywordArguments(c *Call) {
	after := func(keyword string) Expr {
		if p.accept(keyword) {
			return p.inner()
		}
		return nil
	}
	switch {
	case len(c.Args) != 1:
	case c.Name.Matches("TRIM") && p.accept("FROM"):
		c.Name.Text, c.Args = "btrim", []Expr{p.inner(), c.Args[0]}
	case c.Name.Matches("SUBSTRING") && p.accept("FROM"):
		c.Args = append(c.Args, p.inner(), after("FOR"))
	case c.Name.Matches("SUBSTRING") && p.accept("FOR"):
		length := p.inner()
		c.Args = append(c.Args, cmp.Or(after("FROM"), intLiteral(c.Pos, 1)), length)
	case c.Name.Matches("OVERLAY") && p.accept("PLACING"):
		c.Args = append(c.Args, p.inner())
		p.expect("FROM")
		c.Args = append(c.Args, p.inner(), after("FOR"))
	case c.Name.Matches("TRY_CAST") && p.tok.key == "AS":
		p.refuse("TRY_CAST", "in a persistent query, a CAST that fails is NULL")
	}
	c.Args = slices.DeleteFunc(c.Args, func(e Expr) bool { return e == nil })
}

func (p *parser) intervalArguments(c *Call) {
	named := map[string]Expr{}
	p.list(func() {
		name := p.expect(intervalParameters...)
		if named[name] != nil {
			p.fail(p.last.pos, "the call has %s twice; write it once", name)
		}
		p.expect("=>", ":=")
		named[name] = p.inner()
	})
	for _, name := range intervalParameters {
		c.Args = append(c.Args, cmp.Or(named[name], intLiteral(c.Pos, 0)))
	}
}

// atLambda reports whether x => or (x, y) => comes next.
func (p *parser) atLambda() bool {
	if p.tok.key != "(" {
		return p.tok.isName() && p.peek().key == "=>"
	}
	for ahead := p.lexer; ahead.next().isName(); {
		if t := ahead.next(); t.key != "," {
			return t.key == ")" && ahead.next().key == "=>"
		}
	}
	return false
}

func (p *parser) lambda() Expr {
	l, outer := &Lambda{Pos: p.tok.pos}, p.scope.variables
	if l.Parameters = p.columnNames(); l.Parameters == nil {
		l.Parameters = []Name{p.advance().name()}
	}
	p.expect("=>")
	if p.scope.variables = slices.Concat(outer, l.Parameters); len(p.scope.variables) > maxVariables {
		p.failCode(tooComplex, l.Pos, "these lambdas have more than %d parameters", maxVariables)
	}
	l.Body = p.inner()
	p.scope.variables = outer
	return l
}
