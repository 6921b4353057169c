package syntax

import (
	"unicode/utf8"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Operators are parsed by precedence climbing. operation(least) takes an operand, and then loops over the operators
// whose level is at least that. Each takes its right operand with its own level plus one, so a stronger operator is
// consumed by the inner call, and an equal one is left to the loop, which groups to the left. For a - b * c - d:
//
//	operation(orLevel)              takes a and -
//	  operation(addLevel + 1)       takes b * c, and stops at the second -
//	                                has a - (b * c), and takes the second -
//	  operation(addLevel + 1)       takes d
//	                                returns (a - (b * c)) - d
//
// Special cases:
//   - a < b < c is an error, as in PostgreSQL. After a = ANY (…) a comparison may follow, since the parentheses have
//     ended the first.
//   - A minus belongs to the number after it, unless a postfix operator or a unit follows: -1::text negates a text.
//   - Negated forms have no nodes of their own. NOT IN is NOT around IN, and IS TRUE is NOT around IS DISTINCT FROM TRUE.
//   - Later stages recurse over the tree, so its depth is bounded, and separately the parser's own recursion.
//   - Without a dialect (parser.full), the newer forms are not accepted. parse_relational_operator.go has them.

// level is the precedence of an operator. The order is PostgreSQL's.
type level int

const (
	orLevel level = iota + 1
	andLevel
	notLevel
	isLevel
	compareLevel
	matchLevel  // IN, BETWEEN, LIKE
	concatLevel // and all operators without a level of their own
	addLevel
	multiplyLevel
	powerLevel
	zoneLevel // AT TIME ZONE, COLLATE
	signLevel
	postfixLevel // [], ->, ::, and what has no operator
)

const distinctFrom = "IS DISTINCT FROM"

// levels maps the operators that follow an operand to their precedence. NOT is included for NOT IN and similar forms.
var levels = map[string]level{
	"OR": orLevel, "AND": andLevel, "IS": isLevel, distinctFrom: isLevel,
	"=": compareLevel, "<>": compareLevel, "!=": compareLevel, "<": compareLevel, "<=": compareLevel, ">": compareLevel, ">=": compareLevel,
	"NOT": matchLevel, "IN": matchLevel, "BETWEEN": matchLevel, "LIKE": matchLevel, "ILIKE": matchLevel,
	"||": concatLevel, "+": addLevel, "-": addLevel, "*": multiplyLevel, "/": multiplyLevel, "%": multiplyLevel,
	"^": powerLevel, "[": postfixLevel, "->": postfixLevel, "::": postfixLevel,
}

// binaryLevel returns the precedence of a Binary's operator.
func binaryLevel(op string) level {
	if l := levels[op]; l != 0 && l != postfixLevel {
		return l
	}
	return concatLevel
}

// maxNesting bounds the parser's own recursion. A level of a tree may cost it two: an operand, and the parentheses around that.
const maxNesting = 2 * MaxDepth

// expression takes an expression that is no part of another.
func (p *parser) expression() Expr {
	defer p.endSubtree(p.beginSubtree())
	e := p.inner()
	if p.err != nil {
		return e
	}
	// A chain is parsed by a loop, so only the finished tree shows its depth.
	p.size.depth += depthOf(e, MaxDepth)
	if p.size.depth > MaxDepth {
		p.tooDeep(e.Position())
	}
	return e
}

// inner takes an expression within another, which checks the depth of both.
func (p *parser) inner() Expr { return p.operation(orLevel) }

func (p *parser) tooDeep(at Pos) {
	p.failCode(tooComplex, at, "this expression has more than %d operators in a row or inside each other; for many values write IN (…)",
		MaxDepth)
}

// operation takes an operand and the operators after it that bind at least as tightly as least.
func (p *parser) operation(least level) Expr {
	p.nesting++
	if p.nesting > maxNesting {
		p.tooDeep(p.tok.pos)
	}
	x := p.operators(p.prefixed(), least)
	p.nesting--
	return x
}

// operators is operation after its first operand.
func (p *parser) operators(x Expr, least level) Expr {
	afterComparison := false
	for p.level() >= least {
		l := p.level()
		op := p.advance()
		if l == compareLevel && afterComparison {
			p.fail(op.pos, "comparisons cannot be chained; write a < b AND b < c")
		}
		afterComparison = l == compareLevel && !p.atQuantifier()
		x = p.operator(x, op, l)
	}
	if least == orLevel { // if the next word is an error, it may be a misspelling of one of these
		p.tried = append(p.tried, "AND", "LIKE", "BETWEEN")
	}
	return x
}

// prefixed takes an operand with the operators before it.
func (p *parser) prefixed() Expr {
	switch t := p.tok; t.key {
	case "NOT":
		p.advance()
		return &Unary{t.pos, "NOT", p.operation(notLevel)}
	case "+":
		if p.peek().kind == numberToken {
			p.advance()
		} else if p.full() {
			p.advance()
			return p.operation(signLevel)
		}
	case "~":
		p.advance()
		return &Unary{t.pos, "~", p.operation(concatLevel + 1)}
	case "@", "|/", "||/":
		p.advance()
		return callOf(t.pos, prefixFunctions[t.key], p.operation(concatLevel+1))
	case "-":
		p.advance()
		// The sign belongs to a number, or the least BIGINT could not be written.
		next := p.peek().key
		postfix := levels[next] == postfixLevel && (next != "->" || p.isField(2))
		if isBareNumber := p.tok.kind == numberToken && !postfix && !isUnit(next); isBareNumber {
			return p.number(t.pos, "-")
		}
		return &Unary{t.pos, "-", p.operation(signLevel)}
	}
	return p.operand()
}

// operator consumes the rest of an operation, after x and op.
func (p *parser) operator(x Expr, op token, l level) Expr {
	if p.full() {
		if e := p.relationalOperator(x, op, l); e != nil {
			return e
		}
	}
	switch op.key {
	case "[":
		e := &Index{op.pos, x, p.inner()}
		p.close(op)
		return e
	case "->":
		if p.tok.key == "*" {
			p.refuse("->*", "name the fields")
		}
		return &Field{op.pos, x, p.anyName("the name of a field")}
	case "::":
		return &Cast{op.pos, x, p.castType()}
	case "IS":
		return p.is(x, op.pos)
	case "NOT":
		if p.tok.key == "NULL" {
			p.fail(op.pos, "IS is missing; write IS NOT NULL")
		}
		if p.full() && p.accept("SIMILAR") {
			return &Unary{op.pos, "NOT", p.similar(x, op.pos)}
		}
		p.expect("IN", "BETWEEN", "LIKE", "ILIKE")
		if symbol := likeSymbols[p.last.key]; symbol != "" && p.atQuantifier() {
			return p.quantified(x, op.pos, "!"+symbol)
		}
		return &Unary{op.pos, "NOT", p.match(x, p.last)}
	case "IN", "BETWEEN", "LIKE", "ILIKE":
		return p.match(x, op)
	}
	return p.binary(x, op, l)
}

// is consumes what follows IS.
func (p *parser) is(x Expr, at Pos) (e Expr) {
	not := p.accept("NOT")
	if p.full() && p.tok.key == "UNKNOWN" {
		p.tok.key = "NULL"
	}
	switch t := p.tok; p.expect("NULL", "DISTINCT", "TRUE", "FALSE") {
	case "DISTINCT":
		p.expect("FROM")
		e = p.compared(at, distinctFrom, x, p.operation(isLevel+1))
	case "TRUE", "FALSE":
		e = &Binary{at, distinctFrom, x, &Literal{t.pos, row.Of(row.Boolean), row.FromBool(t.key == "TRUE")}}
		not = !not // e means IS NOT TRUE or IS NOT FALSE
	default:
		return p.nullTest(x, at, not)
	}
	if not {
		return &Unary{at, "NOT", e}
	}
	return e
}

// match consumes what follows IN, BETWEEN, LIKE or ILIKE.
func (p *parser) match(x Expr, op token) Expr {
	switch op.key {
	case "IN":
		if p.full() {
			return p.in(x, op.pos)
		}
		e := &In{Pos: op.pos, X: x}
		p.bracketed(func() { e.List = append(e.List, p.inner()) })
		return e
	case "BETWEEN":
		return p.between(x, op.pos)
	}
	if p.atQuantifier() {
		return p.quantified(x, op.pos, likeSymbols[op.key])
	}
	e := &Like{Pos: op.pos, X: x, Pattern: p.operation(matchLevel + 1), AnyCase: op.key == "ILIKE"}
	if p.postgres() {
		e.Escape = `\`
	}
	if p.accept("ESCAPE") {
		at := p.tok.pos
		e.Escape = p.stringLiteral("a character")
		if utf8.RuneCountInString(e.Escape) > 1 {
			p.fail(at, "ESCAPE takes one character")
		}
	}
	return e
}
