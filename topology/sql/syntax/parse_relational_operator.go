package syntax

import (
	"cmp"
	"math"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	// otherOperators share the precedence of ||, as all of PostgreSQL's operators without one of their own do.
	otherOperators = setOf("~ !~ ~* !~* ~~ !~~ ~~* !~~* & | # << >> -> ->> #> #>> #- @> <@ && ? ?| ?& ^@")

	prefixFunctions = map[string]string{"@": "abs", "|/": "sqrt", "||/": "cbrt"}
	likeSymbols     = map[string]string{"LIKE": "~~", "ILIKE": "~~*"}

	// bytewiseCollations are the names of the only order that there is.
	bytewiseCollations = setOf("DEFAULT C POSIX UCS_BASIC C.UTF8 C.UTF-8")
)

// level returns the precedence of the operator at the current token, or 0. Words that may be aliases depend on what follows.
func (p *parser) level() level {
	switch t := p.tok; {
	case !p.full():
	case t.is("->", ".") && p.peek().key == "*":
		return 0
	case t.key == ".", t.key == "->" && p.isField(1):
		return postfixLevel
	case otherOperators[t.key], t.key == "OPERATOR" && p.peek().key == "(":
		return concatLevel
	case t.key == "AT" && p.peek().key == "TIME", t.key == "COLLATE" && p.peek().isName():
		return zoneLevel
	case t.key == "SIMILAR" && p.peek().key == "TO", t.key == "OVERLAPS" && p.peek().key == "(":
		return matchLevel
	case t.is("ISNULL", "NOTNULL") && p.postgres():
		return isLevel
	}
	return levels[p.tok.key]
}

// isField reports whether the token n ahead, which follows an arrow, names a field. Otherwise the arrow is the operator of JSON.
func (p *parser) isField(n int) bool {
	kind := p.ahead(n).kind
	return (kind == wordToken || kind == quotedToken) && !p.ahead(n+1).is("(", ".")
}

// relationalOperator consumes the rest of an operation that the full grammar adds or extends. It returns nil for the others.
func (p *parser) relationalOperator(x Expr, op token, l level) Expr {
	switch op.key {
	case "[":
		return p.subscript(x, op)
	case ".", "->":
		if l != postfixLevel {
			return p.binary(x, op, l)
		}
		return &Field{op.pos, x, p.anyName("the name of a field")}
	case "AT":
		p.expectAll("TIME", "ZONE")
		return callOf(op.pos, "timezone", p.operation(zoneLevel+1), x)
	case "COLLATE":
		p.skipSchema()
		if !bytewiseCollations[capitals(p.tok.text)] {
			p.refuse("the collation "+shown(p.tok.text), `text is ordered by its bytes, as with COLLATE "C"`)
		}
		name := capitals(p.advance().text)
		if name == "DEFAULT" {
			return x
		}
		rules := &dbtype.Rules{Class: dbtype.Collate, Collation: dbtype.PostgresCollation(name, name)}
		rules.Collation.Explicit = true
		return &Cast{op.pos, x, row.Type{Kind: row.Varchar, Rules: rules}}
	case "SIMILAR":
		return p.similar(x, op.pos)
	case "OVERLAPS":
		p.refuse("OVERLAPS", "compare the starts and the ends")
		return x
	case "ISNULL", "NOTNULL":
		return p.nullTest(x, op.pos, op.key == "NOTNULL")
	case "OPERATOR":
		open := p.advance()
		p.skipSchema()
		if t := p.tok; t.kind != signToken || t.is("[", "::") || levels[t.key] == 0 && !otherOperators[t.key] {
			p.unexpected("an operator")
		}
		op = p.advance()
		p.close(open)
		return p.binary(x, op, l)
	}
	return nil
}

// skipSchema consumes the schema before a type, an operator or a collation.
func (p *parser) skipSchema() {
	if isSchema(p.tok.name()) && p.peek().key == "." {
		p.advance()
		p.advance()
	}
}

func (p *parser) binary(x Expr, op token, l level) Expr {
	if op.key == "!=" {
		op.key = "<>"
	}
	like := strings.Contains(op.key, "~~")
	if (levels[op.key] == compareLevel || otherOperators[op.key]) && p.atQuantifier() {
		return p.quantified(x, op.pos, op.key)
	}
	y := p.operation(l + 1)
	switch {
	case like:
		return negated(op.key[0] == '!', &Like{op.pos, x, y, `\`, strings.HasSuffix(op.key, "*")})
	case levels[op.key] == compareLevel:
		return p.compared(op.pos, op.key, x, y)
	}
	return &Binary{op.pos, op.key, x, y}
}

func negated(not bool, e Expr) Expr {
	if not {
		return &Unary{e.Position(), "NOT", e}
	}
	return e
}

// subscript takes x[i] or the slice x[low:high].
func (p *parser) subscript(x Expr, open token) Expr {
	defer p.close(open)
	var low, high Expr
	if p.tok.key != ":" {
		low = p.inner()
	}
	if !p.accept(":") {
		return &Index{open.pos, x, low}
	}
	if p.tok.key != "]" {
		high = p.inner()
	}
	return callOf(open.pos, "array_slice", x, cmp.Or(low, intLiteral(open.pos, 1)), cmp.Or(high, intLiteral(open.pos, math.MaxInt32)))
}

func (p *parser) similar(x Expr, at Pos) Expr {
	p.expect("TO")
	pattern := callOf(at, "similar_to_escape", p.operation(matchLevel+1))
	if p.accept("ESCAPE") {
		pattern.Args = append(pattern.Args, p.operation(matchLevel+1))
	}
	return &Binary{at, "~", x, pattern}
}

func (p *parser) atQuantifier() bool {
	return p.full() && p.tok.is("ANY", "SOME", "ALL") && p.peek().key == "("
}

func (p *parser) quantified(x Expr, at Pos, op string) Expr {
	q := &Quantified{Pos: at, Op: op, X: x, All: p.advance().key == "ALL"}
	defer p.close(p.advance())
	q.Array = p.expressionOrQuery()
	if s := scalarSubquery(q.Array); s != nil {
		s.Kind = ArraySubquery
	}
	return q
}

func (p *parser) in(x Expr, at Pos) Expr {
	list := p.enclosedList()
	if s := scalarSubquery(list[0]); s != nil && len(list) == 1 {
		s.Kind = ArraySubquery
		return &Quantified{Pos: at, Op: "=", X: x, Array: s}
	}
	if p.rowFields(x) == nil {
		return &In{at, x, list}
	}
	for i := 0; i < len(list) && p.err == nil; i++ {
		list[i] = p.compared(at, "=", p.again(x), list[i])
	}
	return balanced(at, "OR", list)
}

func (p *parser) between(x Expr, at Pos) Expr {
	symmetric := p.postgres() && !p.accept("ASYMMETRIC") && p.accept("SYMMETRIC")
	low := p.operation(matchLevel + 1)
	p.expect("AND")
	high := p.operation(matchLevel + 1)
	within := func(low, high Expr) Expr {
		if p.rowFields(x) != nil {
			return &Binary{at, "AND", p.compared(at, ">=", x, low), p.compared(at, "<=", p.again(x), high)}
		}
		return &Between{at, x, low, high}
	}
	if symmetric {
		return &Binary{at, "OR", within(low, high), p.again(within(high, low))}
	}
	return within(low, high)
}
