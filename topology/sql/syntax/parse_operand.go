package syntax

import (
	"math"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// operand consumes an expression without operators. After an error it returns NULL.
func (p *parser) operand() Expr {
	switch t := p.tok; {
	case t.kind == numberToken && isUnit(p.peek().key) && !p.unitIsAlias():
		e := p.intervalLiteral(t.pos)
		p.unitEnd = p.last.end
		return e
	case t.kind == numberToken:
		e := p.number(t.pos, "")
		p.tried = append(p.tried, unitNames...)
		return e
	case t.kind == stringToken:
		return &Literal{t.pos, row.Of(row.Varchar), row.FromText(p.advance().text)}
	case t.kind == parameterToken:
		return p.parameter()
	case t.key == "(" && p.full():
		return p.enclosed()
	case t.key == "(":
		return p.parenthesized()
	case t.kind == wordToken, t.kind == quotedToken:
		if e := p.keywordOperand(); e != nil {
			return e
		}
		if p.full() {
			return p.relationalOperand()
		}
		return p.named()
	}
	p.unexpected("an expression")
	return &Literal{}
}

func (p *parser) parenthesized() Expr {
	open := p.advance()
	e := p.inner()
	if p.tok.key == "," {
		// The following tokens distinguish a lambda and a list from an unclosed parenthesis.
		ahead, t := p.lexer, p.tok
		for t.key == "," || t.kind != signToken && t.kind != endToken && !reserved[t.key] {
			t = ahead.next()
		}
		if t.key == ")" && ahead.next().key == "=>" {
			p.fail(open.pos, "a lambda"+unsupportedSuffix)
		} else if t.key == ")" {
			p.fail(open.pos, "a list of values in parentheses"+unsupportedSuffix+"; write them one by one")
		}
	}
	p.close(open)
	return e
}

// keywordOperand consumes an operand that starts with a keyword, or returns nil if the word is a name here. Most of these words
// are keywords only because of what follows.
func (p *parser) keywordOperand() Expr {
	t, next := p.tok, p.peek()
	switch kind := kinds[t.key]; {
	case t.key == "NULL":
		return &Literal{Pos: p.advance().pos}
	case t.key == "TRUE", t.key == "FALSE":
		return &Literal{p.advance().pos, row.Of(row.Boolean), row.FromBool(t.key == "TRUE")}
	case t.key == "CASE":
		return p.caseOf(p.advance().pos)
	case t.key == "SELECT" && p.last.key == "(" && !p.full():
		p.subquery()
	case next.key == "BY" && (t.key == "GROUP" || t.key == "PARTITION" || t.key == "ORDER"), t.key == "EMIT" && next.key == "CHANGES":
		p.unexpected("an expression")
	case t.key == "INTERVAL" && (next.kind == stringToken || next.kind == numberToken):
		return p.intervalLiteral(p.advance().pos)
	case next.kind == stringToken && (kind == row.Date || kind == row.Time || kind == row.Timestamp) && !p.full():
		p.advance()
		return &Cast{t.pos, p.operand(), row.Of(kind)}
	case t.key == "CAST" && next.key == "(":
		p.advance()
		open, x := p.advance(), p.inner()
		p.expect("AS")
		e := &Cast{t.pos, x, p.castType()}
		p.close(open)
		return e
	case kind == row.Array && next.key == "[", (kind == row.Map || kind == row.Struct) && next.key == "(":
		return p.construct(p.advance().pos, kind)
	}
	return nil
}

// named takes a column or a call.
func (p *parser) named() Expr {
	name := p.name("an expression")
	switch {
	case p.tok.key == "(":
		return p.call(name)
	case p.accept("."):
		e := &ColumnRef{Pos: name.Pos, Of: name, Name: p.anyName("the name of a column")}
		if p.tok.key == "." {
			p.fail(p.tok.pos, "a dot stands only between a stream or a table and its column; for a field of a STRUCT write ->")
		}
		return e
	}
	return &ColumnRef{Pos: name.Pos, Name: name}
}

func (p *parser) call(name Name) Expr {
	c, open := &Call{Pos: name.Pos, Name: name}, p.advance()
	if p.tok.key != ")" && !p.accept("*") {
		c.Distinct = p.accept("DISTINCT")
		p.list(func() { c.Args = append(c.Args, p.inner()) })
	}
	if name.Matches("SUBSTRING") && len(c.Args) == 1 && p.accept("FROM") {
		c.Args = append(c.Args, p.inner())
		if p.accept("FOR") {
			c.Args = append(c.Args, p.inner())
		}
	}
	if p.tok.key == "ORDER" && p.peek().key == "BY" {
		p.refuse("ORDER BY", "")
	}
	if p.tok.key == "FROM" && name.Matches("EXTRACT") {
		p.fail(name.Pos, "EXTRACT"+unsupportedSuffix+"; FORMAT_TIMESTAMP gives the parts of a time")
	}
	p.close(open)
	p.filter(c)
	if p.tok.key == "OVER" && p.peek().key == "(" {
		p.refuse("OVER", "write WINDOW and GROUP BY")
	}
	return c
}

func (p *parser) filter(c *Call) {
	if p.acceptBoth("FILTER", "(") {
		open := p.last
		p.expect("WHERE")
		c.Filter = p.inner()
		p.close(open)
	}
}

func (p *parser) caseOf(at Pos) Expr {
	c := &Case{Pos: at}
	if p.tok.key != "WHEN" {
		c.Operand = p.inner()
		// In CASE WEHN x, the misspelt word was taken for a column.
		if ref, ok := c.Operand.(*ColumnRef); ok && closest(ref.Name.Text, []string{"WHEN"}) != "" {
			p.misspelt = &Error{Pos: ref.Pos, Message: "there is no keyword " + ref.Name.Text + "; did you mean WHEN?"}
		}
	}
	for more := p.expect("WHEN") != ""; more; more = p.accept("WHEN") {
		condition := p.inner()
		p.expect("THEN")
		c.Whens = append(c.Whens, When{condition, p.inner()})
	}
	if p.accept("ELSE") {
		c.Else = p.inner()
	}
	p.expect("END")
	return c
}

func (p *parser) construct(at Pos, kind row.Kind) Expr {
	c, open := &Construct{Pos: at, Kind: kind}, p.advance()
	if p.tok.key != ")" && p.tok.key != "]" {
		p.list(func() {
			switch kind {
			case row.Array:
				if p.full() && p.tok.key == "[" {
					c.Parts = append(c.Parts, p.innerArray())
					return
				}
			case row.Map:
				c.Parts = append(c.Parts, p.inner())
				p.expect(":=")
			case row.Struct:
				c.Names = append(c.Names, p.anyName("the name of a field"))
				p.expect(":=")
			}
			c.Parts = append(c.Parts, p.inner())
		})
	}
	p.close(open)
	return c
}

func (p *parser) intervalLiteral(at Pos) Expr {
	if p.postgres() || p.full() && p.atMonths() {
		return p.calendarInterval(at)
	}
	return &Literal{at, row.Of(row.BigInt), row.FromInt(p.interval())}
}

// number takes a number, whose sign was "" or "-".
func (p *parser) number(at Pos, sign string) Expr {
	text := p.advance().text
	if strings.ContainsAny(text, "eE") {
		if p.postgres() {
			return &Cast{at, textLiteral(at, sign+text), row.Of(row.Numeric)}
		}
		f, err := strconv.ParseFloat(sign+text, 64)
		if err != nil {
			p.fail(at, "%s is too large for a DOUBLE, which ends at %.1e", shown(text), math.MaxFloat64)
		}
		return &Literal{at, row.Of(row.Double), row.FromFloat(f)}
	}
	if n, err := strconv.ParseInt(sign+text, 10, 64); err == nil {
		if n == int64(int32(n)) {
			return &Literal{at, row.Of(row.Int), row.FromInt(n)}
		}
		return &Literal{at, row.Of(row.BigInt), row.FromInt(n)}
	}
	whole, fraction, _ := strings.Cut(strings.TrimLeft(text, "0"), ".")
	t := row.Type{Kind: row.Decimal, Precision: max(1, len(whole)+len(fraction)), Scale: len(fraction)}
	if t.Precision > row.MaxPrecision {
		if p.postgres() {
			return &Cast{at, textLiteral(at, sign+text), row.Of(row.Numeric)}
		}
		p.fail(at, "this number has %d digits, and a DECIMAL at most %d; with e0 after it, it is a DOUBLE", t.Precision, row.MaxPrecision)
	}
	if whole == "" {
		if whole = "0"; strings.Trim(fraction, "0") == "" {
			sign = ""
		}
	}
	return &Literal{at, t, row.FromText(strings.TrimSuffix(sign+whole+"."+fraction, "."))}
}

// wholeNumber takes a number without sign, point or exponent.
func (p *parser) wholeNumber(what string) int64 {
	t := p.tok
	n, err := strconv.ParseInt(t.text, 10, 64)
	if t.kind != numberToken {
		p.unexpected(what)
	} else if err != nil {
		p.fail(t.pos, "%s is a whole number of at most 18 digits, and %s is not", what, shown(t.text))
	}
	p.advance()
	return n
}
